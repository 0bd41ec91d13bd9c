package documents

// atB points fleetctl at a node of its own, so that the default ports stay free for the node of built-in-types.md.
const atB = "export FLEET_ADDR=127.0.0.1:7910"

// guidePages are the guides for programmers.
var guidePages = part{
	machines: map[string][]page{
		"guides": {
			{path: "docs/guides/objects.md", start: atB + "; join=; nodes b; settled"},
			{path: "docs/guides/tables.md", start: atB},
			{path: "docs/guides/global-indexes.md", start: atB},
			{path: "docs/guides/streams.md", start: atB},
			{path: "docs/guides/effects.md", start: atB},
			{path: "docs/guides/watches.md", start: atB},
			{path: "docs/guides/messages.md", start: atB},
			{path: "docs/guides/transactions.md", start: atB},
			{path: "docs/guides/deploys.md", start: atB},
			{path: "docs/guides/schema-changes.md", start: atB},
			{path: "docs/guides/state-machines.md", start: atB},
			{path: "docs/guides/embedding.md"},
			{path: "docs/guides/built-in-types.md", before: map[string]string{
				"post kv/groups/settings/call": "until fleetctl doctor > /dev/null; do sleep 0.2; done",
			}},
			{path: "docs/guides/http.md"},
		},
		"chat": {{path: "examples/chat/main.go", before: map[string]string{
			"curl localhost:8080/users -d": "until curl -s localhost:8080; do sleep 0.2; done",
		}}},
		"conduit": {{path: "examples/conduit/main.go", before: map[string]string{
			"curl localhost:8080/api/users": "until curl -s localhost:8080; do sleep 0.2; done",
		}}},
	},
	notRun: map[string][]string{
		"only names a command, or leaves something to fill in": {
			"fleetctl group rm --force", "fleetctl group rows", "fleetctl node check",
			"go mod edit -replace github.com/raftfleet/raftfleet=PATH/TO/CLONE", "go mod tidy",
		},
		"calls a type that the reader has written": {
			"fleetctl watch room/42 users --type room",
		},
	},
	elsewhere: []string{
		"examples/shop/main.go", // its own test runs it with these flags and requests
	},
}
