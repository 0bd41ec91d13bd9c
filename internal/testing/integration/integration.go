// Package integration marks the tests that a plain "go test ./..." leaves out: those that
// run fleets of processes, plant bugs, or take more than a few seconds. They run with
//
//	RAFTFLEET_INTEGRATION=1 go test -timeout 30m ./...
package integration

import (
	"errors"
	"fmt"
	"os"
)

// Test has the methods of *testing.T that this package uses.
type Test interface {
	Helper()
	Name() string
	Skip(args ...any)
	Fatalf(format string, args ...any)
}

// More reports whether RAFTFLEET_MORE asks for more runs of a kind: further seeds, rounds or sizes. .ci/search sets it.
func More() bool { return os.Getenv("RAFTFLEET_MORE") != "" }

// OnlyMore skips t, a test that repeats the checks of another one, unless More.
func OnlyMore(t interface {
	Helper()
	Skip(args ...any)
}) {
	t.Helper()
	if !More() {
		t.Skip("one more run of its kind: run with RAFTFLEET_MORE=1")
	}
}

// folder is that of the package under test, also after a test has left it.
var folder, _ = os.Getwd()

// Only skips t, a test or subtest, unless the slow tests were asked for.
func Only(t Test) {
	t.Helper()
	if !Enabled(t) {
		t.Skip("slow: run with RAFTFLEET_INTEGRATION=1")
	}
}

// Enabled reports whether the slow tests were asked for. A quick test calls it to decide whether it also runs its slow part.
//
// It appends the folder, a tab and the name of t to the file that RAFTFLEET_SLOW_LIST names. From that list, .ci/run learns which
// tests to run after the quick ones. So t must have the same name in every run.
func Enabled(t Test) bool {
	t.Helper()
	if file := os.Getenv("RAFTFLEET_SLOW_LIST"); file != "" {
		if err := appendLine(file, folder+"\t"+t.Name()); err != nil {
			t.Fatalf("list the slow test: %v", err)
		}
	}
	return os.Getenv("RAFTFLEET_INTEGRATION") != ""
}

func appendLine(file, line string) error {
	f, err := os.OpenFile(file, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(f, line)
	return errors.Join(err, f.Close())
}
