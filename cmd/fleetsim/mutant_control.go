package main

import (
	"cmp"
	"context"
	"fmt"
	"os/exec"
	"slices"
	"strings"

	"github.com/raftfleet/raftfleet/internal/testing/mutants"
)

// confirm repeats the seed or scope that has caught a bug, without the bug. If that fails too, the check is broken and
// has caught nothing. If the run has not said how to repeat it, all seeds of the attempt are repeated.
func (r *mutantRow) confirm(ctx context.Context, s *settings, g *plantedBuild, a attempt) {
	ctx, cancel := context.WithTimeout(ctx, s.timeout+grace)
	defer cancel()
	args := append(slices.Clone(a.args), "--count", fmt.Sprint(cmp.Or(int64(s.count), enough[a.level])))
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
		r.Error = fmt.Sprintf("%v: %s: %v: %s",
			mutants.ErrBrokenTest, strings.Join(args, " "), cmp.Or(ctx.Err(), err), lastLine(out))
		return
	}
	g.controls.Store(cmd.String(), true)
}
