package documents

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

// A page is a document whose commands run on a machine of the test, one after the other.
type page struct {
	path   string
	start  string            // what was done before on this machine
	before map[string]string // what the text asks for before the commands that begin so
}

// functions are for what a reader does between the commands. node starts a node like docs/operating.md, and safe_node one like SECURITY.md.
// settled waits until these nodes serve and nothing moves any more. answer runs the next fleetctl on a terminal, and types the answer.
const functions = `
join=127.0.0.1:7946,127.0.0.1:7956,127.0.0.1:7966
node() { # a, b, c or d
    port=$((7946 + 10 * (0x$1 - 10)))
    FLEET_JOIN=$join fleetd run --data /tmp/fleet/$1 --name $1 --zone z$1 \
        --gossip 127.0.0.1:$port --listen 127.0.0.1:$((port + 1)) --admin 127.0.0.1:$((port - 46)) 2>> /tmp/$1.log &
}
safe_node() { # NAME HOST
    fleetd run --name $1 --data /tmp/fleet/$1 --join 10.0.0.1:7946,10.0.0.2:7946,10.0.0.3:7946 \
        --gossip $2:7946 --listen $2:7947 --admin $2:7900 \
        --tls-cert secrets/$1/node.pem --tls-key secrets/$1/node.key --tls-ca secrets/$1/ca.pem \
        --gossip-keys-file secrets/$1/gossip.keys --admin-token-file secrets/$1/admin.token --admin-tls 2>> /tmp/$1.log &
}
nodes() { for n; do node $n; done; for n; do fleetctl node wait $n; done; }
settled() { for n; do fleetctl node wait $n; done; fleetctl balance status --wait; until fleetctl doctor > /dev/null; do sleep 0.2; done; }
lose() { # until the nodes that are left have noticed
    for n; do pkill -9 -f "^[^ ]*fleetd run .*--name $n "; done
    for n; do until fleetctl node show $n | grep -q 'alive.*no'; do sleep 0.2; done; done
}
answer() { text=$1; fleetctl() { unset -f fleetctl; echo $text | script -qec "fleetctl $*" /dev/null; }; }
`

// machines are the pages on each machine.
var machines = map[string][]page{
	"operator": {
		{path: "docs/operating.md", before: map[string]string{
			"bin/fleetctl status":       "settled a b c",
			"fleetctl node drain a":     "nodes d",
			"fleetctl group add --from": `printf 'eu/ana\neu/bob\n' > names.txt`,
			"fleetctl node forget a":    "export FLEET_ADDR=127.0.0.1:7910; lose a; answer y",
			"fleetctl balance status":   "nodes a",
			"fleetctl doctor":           "fleetctl group place orders --any-node; fleetctl group scale orders --replicas 3; settled",
		}},
		{path: "docs/placement.md"},
		{path: "docs/alerts.md"},
		{path: "docs/console.md"},
		{path: "docs/inside.md"},
		{path: "docs/erase.md"},
		{path: "docs/releases.md"},
		{path: "docs/guarantees.md"},
		{path: "docs/objects.md"},
		{path: "docs/tables.md"},
		{path: "docs/together.md"},
		{path: "docs/change.md"},
		{path: "docs/faq.md"},
		{path: "docs/limits.md"},
		{path: "docs/capacity.md"},
		{path: "docs/coming-from-raft_fleet.md"},
		{path: "docs/coming-from-dragonboat.md"},
		{path: "docs/coming-from-hashicorp-raft.md"},
	},
	"programmer": {
		{path: "README.md"},
		{path: "examples/rooms/main.go"},
		{path: "docs/embedding.md"},
		{path: "docs/types.md", before: map[string]string{"post .settings/call": "until fleetctl doctor > /dev/null; do sleep 0.2; done"}},
		{path: "docs/http.md"},
		{path: "TESTING.md"},
	},
	"chat": {{path: "examples/chat/main.go", before: map[string]string{"curl localhost:8080/users -d": "until curl -s localhost:8080; do sleep 0.2; done"}}},
	"backup": {{
		path:  "docs/backup.md",
		start: "export FLEET_ADDR=127.0.0.1:7910; join=; nodes b; for g in orders acme/stock; do fleetctl group add $g --type counter --replicas 1 -y; done",
		before: map[string]string{
			"fleetctl backup restore tuesday.backup$": "unset FLEET_ADDR; until fleetctl doctor; do sleep 0.2; done", // the fleet of the new node is empty
		},
	}},
	"loss": {{
		path:  "docs/lost-nodes.md",
		start: "nodes a b c; for g in orders stock; do fleetctl group add $g --type counter -y; done; export FLEET_ADDR=127.0.0.1:7910; settled a b c",
		before: map[string]string{
			"fleetctl node forget a":             "lose a; answer y",
			"fleetctl catalog recover --dry-run": "rm -r /tmp/fleet/a; nodes a; fleetctl balance status --wait; lose a c; until fleetctl catalog recover --dry-run; do sleep 1; done",
			"fleetctl catalog recover$":          "answer catalog",
			"fleetctl group recover orders":      "answer orders",
			"fleetctl group recover --all":       "answer all",
		},
	}},
	"security": {{
		path: "SECURITY.md",
		before: map[string]string{
			"fleetd run":      "cp -r secrets/a /etc/fleetd; safe_node b 10.0.0.2; safe_node c 10.0.0.3",
			"fleetctl doctor": "export FLEET_ADDR=https://10.0.0.2:7900 FLEET_CA=secrets/ca.pem FLEET_TOKEN_FILE=secrets/admin.token; settled a b c",
		},
	}},
	"deploy": {
		{path: "deploy/README.md", before: map[string]string{
			"scp":     `scp() { cp "${@:1:$#-1}" /root; }`, // all machines are this one
			"useradd": "cd /root",
			"systemctl enable": `systemctl() {
				setpriv --reuid fleetd --regid fleetd --clear-groups $(sed -n 's/^ExecStart=//p' /etc/systemd/system/fleetd.service) 2> /tmp/a.log & }
				install -d -o fleetd /var/lib/fleetd`,
			"export":                 `cd "$OLDPWD"; safe_node b 10.0.0.2; safe_node c 10.0.0.3`,
			"fleetctl doctor":        "settled a b c",
			"fleetctl node drain a$": "safe_node d 10.0.0.4; fleetctl node wait d",
		}},
		{path: "deploy/Containerfile"},
		{path: "deploy/compose/compose.yaml"},
	},
}

// endless matches commands that run until they are stopped. They go on in the background, as in a terminal of their own.
var endless = regexp.MustCompile(`^(bin/)?fleetd run |^(bin/)?fleetctl (watch|top -w)|^curl -N|^go run ./examples/(rooms|chat)`)

// notRun says why the test does not run a command, or a block that begins with it.
var notRun = map[string][]string{
	"only names a command, or leaves something to fill in": {
		"fleetctl backup create", "fleetctl call", "fleetctl certs", "fleetctl group add", "fleetctl group recover", "fleetctl group show",
		"fleetctl node drain", "fleetctl node forget", "fleetctl -o json", "fleetd run", "fleetctl call --command-id ID",
		"fleetctl backup create FILE", "fleetd run --backup-dir DIR", "fleetctl catalog recover", "fleetctl log inspect DIR",
		"go test ./PACKAGE", "go test -run '^$' -fuzz '^NAME$' -fuzztime 1000000x ./PACKAGE", "go run ./cmd/fleetsim --seed N …",
		"go mod edit -replace github.com/raftfleet/raftfleet=PATH/TO/CLONE", "go mod tidy", "go test -v",
		"fleetd migrate --to FILE DIR...", "fleetctl group rm", "fleetctl group rm --force", "fleetctl node check",
		"fleetctl group rows", "fleetctl timer ls GROUP", "fleetctl timer cancel GROUP OPERATION", "fleetctl effect cancel", "fleetctl message cancel",
		"fleetctl --addr https://HOST/fleet --token-file secrets/admin.token doctor",
	},
	"is a step of .ci/run": {"go run ./cmd/fleetd demo", "go run ./cmd/fleetd demo --for 10m"},
	"calls a type that the reader has written": {
		`fleetctl watch room/42 look '"eve"' --type room`,
		"curl -N 'http://127.0.0.1:7900/v1/groups/room%2F42/watch/look?type=room&arg=%22eve%22'",
		"fleetctl group rows channel/7 posts --after 41", "fleetctl effect ls channel/7 --action export",
		"fleetctl group rows channel/7 events --reverse --limit 10", "fleetctl effect cancel channel/7 --action export",
		"fleetctl effect skip channel/7 export 42",
	},
	"needs a container engine": {
		"docker compose -f deploy/compose/compose.yaml up --build --detach", "docker compose -f deploy/compose/compose.yaml up --build",
		"docker compose -f deploy/compose/compose.yaml exec a /fleetctl status",
		"podman build -t fleetd -f deploy/Containerfile .", "podman run --read-only --cap-drop=all -v fleetd:/data fleetd",
	},
	"is run by the test of deploy/nginx": {"nginx -s reload"},
	"needs a running systemd":            {"systemctl reload fleetd"},
	"needs Kubernetes":                   {`files="ca.pem=secrets/ca.pem gossip.keys=secrets/gossip.keys admin.token=secrets/admin.token"`},
	"tests or measures for minutes": {
		"go test ./...", "RAFTFLEET_INTEGRATION=1 go test -timeout 30m ./...", ".ci/run", "go run ./cmd/fleetsim --for 10m",
		"go run ./cmd/fleetsim --level model --for 20m", "go run ./cmd/fleetsim --mutants", "fleetsim --mutants", "go test ./internal/testing/mutants -mutants . -timeout 60m",
		"go test ./internal/testing/explore -complete", "cd internal/testing/differential && go test .",
		"go test ./internal/testing/linearizable", "RAFTFLEET_INTEGRATION=1 go test ./internal/testing/harness",
		"RAFTFLEET_INTEGRATION=1 go test ./internal/testing/documents", "RAFTFLEET_INTEGRATION=1 go test ./internal/testing/worst -heavy",
		"go run ./cmd/fleetchaos --for 30m", "RAFTFLEET_POWERFAIL=1 go test ./internal/testing/powerfail",
		"cd internal/testing/browser && RAFTFLEET_INTEGRATION=1 go test .", "go run ./cmd/fleetbench churn",
		"go test ./internal/backup -run TestScheduleProperties -for 15m -timeout 0", "go run ./cmd/fleetsim --level space --for 15m",
		"RAFTFLEET_NPM=1 go test ./internal/testing/typescript", "RAFTFLEET_INTEGRATION=1 go test ./fleet/fleets3 ./cmd/fleetctl",
		"RAFTFLEET_INTEGRATION=1 RAFTFLEET_MORE=1 go test ./internal/testing/sim -run Hazard280_Zipf -v -timeout 30m",
	},
}

// elsewhere are documents with commands that are not on a machine.
var elsewhere = []string{
	"docs/performance.md",             // measures for an hour; cmd/fleetbench checks the flags
	"docs/client.md",                  // measures; cmd/fleetbench checks the flags
	"docs/migrate.md",                 // needs folders of release 1; the tests of cmd/fleetd have them
	"docs/backup-s3.md",               // see TestBackupsInS3
	"docs/rehearsal.md",               // see TestRehearsal
	"examples/shop/main.go",           // its own test runs it with these flags and requests
	"ARCHITECTURE.md", "CHANGELOG.md", // they name commands, and tell nobody to run them
}

func TestEveryDocumentIsOnAMachine(t *testing.T) {
	known := slices.Clone(elsewhere)
	for _, pages := range machines {
		for _, p := range pages {
			known = append(known, p.path)
		}
	}
	for _, pattern := range []string{"*.md", "docs/*.md", "deploy/*", "deploy/*/*", "examples/*/*.go"} {
		found, err := filepath.Glob(filepath.Join(root, pattern))
		if err != nil || found == nil {
			t.Fatal(pattern, err)
		}
		for _, path := range found {
			name := strings.TrimPrefix(path, root+"/")
			text, err := os.ReadFile(path)
			if err == nil && !slices.Contains(known, name) && len(Lines(name, string(text))) > 0 { // folders cannot be read
				t.Errorf("%s has commands, and no test runs them: add it to machines", name)
			}
		}
	}
}

// programs returns a folder with fleetd and fleetctl.
func programs(t *testing.T) string {
	bin := os.Getenv("RAFTFLEET_PROGRAMS")
	if bin == "" {
		bin = t.TempDir()
		if out, err := exec.Command("go", "build", "-o", bin, root+"/cmd/fleetd", root+"/cmd/fleetctl").CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
	}
	return bin
}

// Every command of the documents runs as it stands, or notRun says why not.
func TestEveryCommand(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	skipped := make(map[string]bool)
	for _, commands := range notRun {
		for _, c := range commands {
			skipped[c] = false
		}
	}
	bin := programs(t)
	for name, pages := range machines {
		script := "export PATH=" + bin + ":$PATH HOME=/root\n" + functions
		for _, p := range pages {
			script += "(:\n" + p.start + "\n"
			text, err := os.ReadFile(filepath.Join(root, p.path))
			if err != nil {
				t.Fatal(err)
			}
			for _, line := range Lines(p.path, string(text)) {
				command, _, _ := strings.Cut(line.Text, "  #")
				command = strings.TrimSpace(command)
				prepared := false
				for begin, do := range p.before {
					if regexp.MustCompile("^" + begin).MatchString(command) {
						script, prepared = script+do+"\n", true
					}
				}
				first, _, _ := strings.Cut(command, "\n") // of a block
				if _, skip := skipped[first]; skip && !prepared {
					skipped[first] = true
					continue
				}
				at := fmt.Sprintf("%s:%d", p.path, line.Number)
				script += fmt.Sprintf("printf '\\n%%d s: ' $SECONDS; cat <<'END'\n%s: %s\nEND\n", at, command)
				if endless.MatchString(command) {
					script += fmt.Sprintf("out=$(mktemp); %s > $out 2>&1 &\nuntil [ -s $out ] || ! kill -0 $!; do sleep 0.05; done; cat $out; kill -0 $!\n", command)
				} else {
					script += command + "\n"
				}
				script += fmt.Sprintf("[ $? = 0 ] || echo 'FAILED %s'\n", at)
			}
			script += ")\n"
		}
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if out := onMachine(t, script); strings.Contains(out, "FAILED ") || strings.Contains(out, `{"error":`) {
				t.Errorf("%s", out)
			} else {
				t.Log(out)
			}
		})
	}
	for command, found := range skipped {
		if !found {
			t.Errorf("no document has %q any more: remove it from notRun", command)
		}
	}
}
