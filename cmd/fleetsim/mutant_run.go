package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/internal/testing/mutants"
)

// enough is how many seeds run with a bug before it counts as not found. It is a number and
// not a time, so that a slow machine gets the same result. Each change of the code gives other runs, so it is about
// twenty times what the rarest bugs need on average. Only a miss costs that much.
var enough = map[string]int64{
	levelGroup: 5000, levelFleet: 800, levelSpace: 800, levelPlatform: 800, levelRunbooks: 800, levelCore: 20_000,
}

// grace is how much longer than its time limit a program with a bug may run, to finish its
// current seed or search.
const grace = time.Minute

// interruptible interrupts the command when its context ends.
func interruptible(cmd *exec.Cmd) {
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	cmd.WaitDelay = 5 * time.Second
}

// runProgram runs seeds or a search in the program with the bug.
func (r *mutantRow) runProgram(ctx context.Context, s *settings, g *plantedBuild, m *mutants.Mutant, a attempt) {
	binary, environment, want := g.binary, os.Environ(), ""
	if m != nil {
		var err error
		if binary, environment, err = g.program(ctx, m); err != nil {
			r.Error = err.Error()
			return
		}
		if binary == g.binary {
			want = m.Name
		}
	}
	limited, cancel := context.WithTimeout(ctx, s.timeout+grace)
	defer cancel()
	args := append([]string{
		"--json", "--no-shrink", "--workers", "1", // one worker, to find the first seed that fails
		"--for", s.timeout.String(), "--count", fmt.Sprint(cmp.Or(int64(s.count), enough[a.level])),
	}, a.args...)
	cmd := exec.CommandContext(limited, binary, args...)
	cmd.Env = environment
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	interruptible(cmd)
	out, err := cmd.Output()
	r.computed(cmd)
	var exit *exec.ExitError
	var found report
	switch {
	case limited.Err() != nil:
		r.Error = fmt.Sprintf("no end within %v", s.timeout+grace)
	case err != nil && !errors.As(err, &exit):
		r.Error = err.Error()
	case json.Unmarshal(out, &found) != nil:
		// A panic outside a step is not in the report.
		if what, ok := panicked(stderr.String()); ok {
			r.Caught, r.By = true, noPanic+": "+what
			return
		}
		r.Error = "no report: " + strings.TrimSpace(stderr.String())
	case found.Planted != want:
		r.Error = fmt.Sprintf("the bug that was on is %q", found.Planted)
	default:
		r.Seeds, r.States = r.Seeds+found.Seeds, r.States+found.States
		if len(found.Violations) > 0 {
			r.Caught, r.By, r.Replay = true, promise(a.level, found.Violations[0]), found.Replay
		}
	}
}

// computed adds the CPU time of a program that has ended.
func (r *mutantRow) computed(cmd *exec.Cmd) {
	if p := cmd.ProcessState; p != nil {
		r.CPU += (p.UserTime() + p.SystemTime()).Seconds()
	}
}

// runTest runs the test that was written for the bug.
func (r *mutantRow) runTest(ctx context.Context, g *plantedBuild, m *mutants.Mutant) {
	o, err := g.schemata.Test(ctx, g.root, g.dir, m)
	r.CPU += o.CPU.Seconds()
	if err != nil {
		r.Error, r.broken = err.Error(), errors.Is(err, mutants.ErrBrokenTest)
		return
	}
	if !o.Caught {
		r.Error = "this passes: go test " + m.CaughtBy
		return
	}
	r.Caught, r.By = true, "test "+failedTest(o.Output)
	r.Replay = fmt.Sprintf("go test ./internal/testing/mutants -run Caught -mutants '^%s$'", m.Name)
}

// failedTest returns the name of the first test that failed.
func failedTest(output string) string {
	for line := range strings.Lines(output) {
		if rest, ok := strings.CutPrefix(strings.TrimSpace(line), "--- FAIL: "); ok {
			name, _, _ := strings.Cut(rest, " ")
			return name
		}
	}
	return "that panics"
}

// panicked returns the message of a panic.
func panicked(stderr string) (string, bool) {
	for line := range strings.Lines(stderr) {
		if what, ok := strings.CutPrefix(line, "panic: "); ok {
			return strings.TrimSpace(what), true
		}
	}
	return "", false
}

// promise returns the invariant that was violated, without details. For a panic or a search
// it returns the whole line.
func promise(level, violation string) string {
	line, _, _ := strings.Cut(violation, "\n")
	if name, _, ok := strings.Cut(line, ": "); ok && name != noPanic && level != levelSearch {
		return name
	}
	return line
}
