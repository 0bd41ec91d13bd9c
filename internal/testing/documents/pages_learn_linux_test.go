package documents

// learnPages are the README, the pages under docs/learn, and the documents for developers.
var learnPages = part{
	machines: map[string][]page{
		"newcomer": {
			{path: "README.md"},
			{path: "examples/rooms/main.go"},
			{path: "TESTING.md"},
			{path: "docs/README.md", start: "nodes a b c; fleetctl group add orders --type counter -y; settled a b c"},
			{path: "docs/learn/coming-from.md"},
		},
	},
	notRun: map[string][]string{
		"only names a command, or leaves something to fill in": {
			"fleetctl log inspect DIR",
			"fleetctl group show", "fleetctl group recover", "go test ./PACKAGE",
			"go test -run '^$' -fuzz '^NAME$' -fuzztime 1000000x ./PACKAGE", "go run ./cmd/fleetsim --seed N …",
		},
		"is a step of .ci/run": {
			"go run ./cmd/fleetd demo", "go test ./internal/testing/integration/calls -run Linearizable",
			"go test ./internal/transport/attempts",
			"RAFTFLEET_INTEGRATION=1 go test ./internal/testing/integration/nodes -run Nginx",
		},
		"tests or measures for minutes": {
			"go test ./...", "RAFTFLEET_INTEGRATION=1 go test -timeout 30m ./...", ".ci/run",
			"go run ./cmd/fleetsim --for 10m", "go run ./cmd/fleetsim --level model --seed 10000 --for 20m",
			"go run ./cmd/fleetsim --level space --for 15m", "go run ./cmd/fleetsim --mutants",
			"go run ./cmd/fleetsim --level platform --for 15m", "go run ./cmd/fleetchaos --platform",
			"go run ./cmd/fleetsim --level runbooks --for 20m",
			"go run ./cmd/fleetsim --level fleet --seed 500000000000 --for 10m",
			"go run ./cmd/fleetsim --level fleet --seed 1000000000000 --for 10m",
			"go run ./cmd/fleetsim --level fleet --seed 2000000000000 --for 10m",
			"RAFTFLEET_INTEGRATION=1 go test ./internal/testing/lan -run DNS -timeout 20m -nodes 12 -outage 5m",
			"RAFTFLEET_INTEGRATION=1 go test ./cmd/fleetctl -run DisasterDrill -v -timeout 1h -drill-rounds 20 " +
				"-drill-faults writer,deploy,outage",
			"RAFTFLEET_SEED=$RANDOM$RANDOM go test -v -timeout 0 ./cmd/fleetctl -run TestHazard350_ -for 15m",
			"go test ./internal/testing/mutants -mutants . -timeout 60m", "go test ./internal/testing/explore -complete",
			"cd internal/testing/differential && go test .",
			"RAFTFLEET_INTEGRATION=1 go test ./internal/testing/harness",
			"RAFTFLEET_INTEGRATION=1 go test ./internal/testing/documents",
			"RAFTFLEET_INTEGRATION=1 go test ./internal/testing/worst -heavy",
			"go run ./cmd/fleetchaos --for 10m --faults link --round-trip 70ms --rate 300", "go run ./cmd/fleetchaos --soak --for 90m",
			"go run ./cmd/fleetchaos --for 30m", "go test -tags powerfail ./internal/testing/powerfail", ".ci/kubernetes",
			"cd internal/testing/browser && RAFTFLEET_INTEGRATION=1 go test .", "go run ./cmd/fleetbench churn",
			"go test ./internal/cluster/backup -run TestScheduleProperties -for 15m -timeout 0",
			"go test ./internal/cluster/backup/series -run SeriesProperties -seeds 1000",
			"RAFTFLEET_INTEGRATION=1 go test ./cmd/fleetctl -run DisasterDrill -v -timeout 1h -drill-rounds 20 " +
				"-drill-faults writer,deploy,outage",
			"go test -tags npm ./internal/testing/typescript",
			"RAFTFLEET_INTEGRATION=1 go test ./fleet/fleets3 ./cmd/fleetctl",
		},
	},
	elsewhere: []string{
		"docs/learn/tutorial.md",         // see TestTutorial
		"docs/learn/tutorial-operate.md", // likewise
		"docs/reference/performance.md",  // measures for an hour; cmd/fleetbench checks the flags
		"CONTRIBUTING.md",                // .ci/run and .ci/search run its commands
		"ARCHITECTURE.md",                // names commands, and tells nobody to run them
	},
}
