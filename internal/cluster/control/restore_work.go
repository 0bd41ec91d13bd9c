package control

import (
	"io"
	"sync/atomic"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/cluster/backup"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
)

// dueWorkOf returns what a group of a backup will do as soon as it serves, and the state, of which it reads a part.
func (ctl *Restores) dueWorkOf(g *backup.Group, state io.Reader) (rsm.DueWork, io.Reader, error) {
	if g.Kept { // an archive does nothing
		return rsm.DueWork{}, state, nil
	}
	return rsm.ReadDueWork(state, ctl.Clock.Now())
}

// A workTally sums the due work of the groups that a restore adds. It is safe for concurrent use.
type workTally struct{ timers, effects, paused atomic.Int64 }

func (t *workTally) add(work rsm.DueWork) {
	t.timers.Add(int64(work.Timers))
	t.effects.Add(int64(work.Effects))
}

// countPause counts a group that is paused in the backup, or by an earlier attempt.
func (t *workTally) countPause(g *backup.Group, earlier bool) {
	if (g.EffectsPaused || earlier) && !g.Kept {
		t.paused.Add(1)
	}
}

func (t *workTally) report(to *view.Restored, head *backup.Head) {
	if to.StillPaused = int(t.paused.Load()); head.EffectsPaused {
		to.StillPaused = to.Groups + to.Already // with those that nobody had used
	}
	to.OverdueTimers, to.PendingEffects = int(t.timers.Load()), int(t.effects.Load())
}
