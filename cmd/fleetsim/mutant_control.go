package main

import (
	"context"
	"fmt"
	"os/exec"
	"slices"
	"strings"

	"github.com/raftfleet/raftfleet/internal/testing/mutants"
)

// confirm repeats the seed or scope that has caught a bug, without the bug. If that fails too, the check is broken and
// has caught nothing. args are for a run that has not said how to repeat it.
func (r *mutantRow) confirm(ctx context.Context, g *plantedBuild, args []string) {
	args = append(slices.Clone(args), "--count", "1")
	if _, replay, ok := strings.Cut(r.Replay, "./cmd/fleetsim "); ok {
		args = strings.Fields(strings.TrimPrefix(replay, "--plant "+r.Name))
	}
	cmd := exec.CommandContext(ctx, g.binary, append(args, "--no-shrink")...)
	if r.Level == levelCore {
		cmd = exec.CommandContext(ctx, g.core, "-test.run", coreTest, "-seed", args[len(args)-1])
	}
	if _, passes := g.controls.Load(cmd.String()); passes {
		return
	}
	interruptible(cmd)
	out, err := cmd.CombinedOutput()
	r.computed(cmd)
	if err != nil {
		r.Caught, r.broken = false, true
		r.Error = fmt.Sprintf("%v: %s: %s", mutants.ErrBrokenTest, strings.Join(args, " "), lastLine(out))
		return
	}
	g.controls.Store(cmd.String(), true)
}
