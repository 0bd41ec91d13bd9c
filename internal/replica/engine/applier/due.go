package applier

import (
	"cmp"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/replica/engine/durable"
	"github.com/raftfleet/raftfleet/internal/replica/engine/liveness"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/storage/store"
)

// These methods tell from the published state what a group has to do later, and so whether its member may leave the memory. Any goroutine may
// call them, except ReplaysQuickly.

// NextDue returns when the group's first timer fires or, if it has none, when it ends unused. The trimming of its history may
// come earlier. It returns 0 for never.
func (a *Applier) NextDue() int64 {
	if a.Sealed() != 0 {
		return 0
	}
	return rsm.Earliest(cmp.Or(a.NextTimer(), a.UnusedAt()), a.TrimDue())
}

// HasDue reports whether the group has something to do at a later time, or timers that wait.
func (a *Applier) HasDue() bool {
	return a.NextDue() != 0 || a.TimerCount() != 0 && a.Sealed() == 0
}

// UnusedAt returns when the group will have been unused for so long that it ends, 0 for never. Pending timers and effects
// keep it. While the group is watched, it returns when the time must move.
func (a *Applier) UnusedAt() int64 {
	l := a.Ledger()
	if l.Dormant {
		return l.EndsAt
	}
	after := a.RemoveAfter()
	if after == 0 || a.TimerCount() != 0 {
		return 0
	}
	if a.Leadership.HasEffects() && (l.Errands || !l.Inherited) {
		return 0
	}
	if a.IsWatched() {
		return a.Time() + after/4
	}
	return durable.EndsUnusedAt(a.Time(), time.Duration(after))
}

// IsWatched reports whether any query is watched through this member.
func (a *Applier) IsWatched() bool { return a.Queries.Watched().InUse() }

// ServesProgram reports whether watched queries are being computed, or hooks are running.
func (a *Applier) ServesProgram() bool {
	return !a.Queries.Watched().IsIdle() || len(a.Leadership.RunningHooks()) != 0
}

// UnloadAfter returns how long the member sleeps before it is unloaded, 0 for always.
func (a *Applier) UnloadAfter() time.Duration {
	if a.spec.Group.IsCatalog() || a.HasHooks() {
		return 0
	}
	c := a.Config()
	if c.SleepAfter < 0 { // always awake, also after a restart
		return 0
	}
	return max(0, c.UnloadAfter)
}

// MarkAt returns the mark for the state as it was published last. Release 2 would leave a member with timers on disk for good, so such a member gets
// none while a node may go back to that release.
func (a *Applier) MarkAt(index uint64) durable.IdleMark {
	mark := a.dueMarkAt(index)
	if t := a.TimerTrouble(); t != nil && mark.Index != 0 {
		mark.Trouble = &durable.TimerTrouble{Timers: *t}
	}
	return mark
}

func (a *Applier) dueMarkAt(index uint64) durable.IdleMark {
	switch timers := a.TimerCount(); {
	case a.Sealed() != 0:
	case a.Ledger().EndsAt != 0: // to a start, the end of a dormant group is like a timer
		return durable.IdleMark{Index: index, Due: store.Due{Time: a.Time(), Timer: a.Ledger().EndsAt, Timers: 1}}
	case timers == 0 && a.RemoveAfter() == 0:
		return durable.IdleMark{Index: index}
	case a.AllNodesKnow(feature.IdleTimers) && !a.TimersWait() && a.Time() != 0 && a.Time() <= a.node.Now().Add(liveness.ClockTolerance).UnixNano():
		return durable.IdleMark{Index: index, Due: store.Due{Time: a.Time(), Timer: rsm.Earliest(a.NextTimer(), a.TrimDue()), Timers: uint32(timers)}}
	}
	return durable.IdleMark{}
}

// ReplaysQuickly reports whether the snapshot and the log of a sleeping member can take the place of its memory. It runs on the event loop.
func (a *Applier) ReplaysQuickly(core *consensus.Core) bool {
	size := a.Snapshots.SnapshotSize()
	saved, _ := core.SnapshotIndex()
	short := a.Snapshots.LogBytes() <= max(size, a.Config().SnapshotLeast) && a.Sealed() == 0 && core.ConfigIndex() <= saved
	return size > 0 && (saved == core.LastIndex() || short)
}
