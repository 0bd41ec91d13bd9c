package followers

import (
	"sync/atomic"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/applier"
	"github.com/raftfleet/raftfleet/internal/replica/engine/durable"
	"github.com/raftfleet/raftfleet/internal/replica/engine/liveness"
	"github.com/raftfleet/raftfleet/internal/replica/engine/residency"
	"github.com/raftfleet/raftfleet/internal/storage/wal"
)

// Tails limits the tails of a node's unloaded members. Set its exported fields before the first use.
type Tails struct {
	Members   *residency.Table
	Memory    *residency.Memory
	Peers     *liveness.Peers
	Log       *wal.Log
	RoughNow  func() int64 // the time of the groups
	StoreFull func() bool
	// Load loads a member. After an error, the next message does.
	Load func(ident.GroupID)
	// Fold loads a member only so that it applies its tail and takes a snapshot.
	Fold func(ident.GroupID)
	// Redeliver passes a message to a member that was loaded while the message's entries were being written.
	Redeliver func(from ident.NodeID, g ident.GroupID, body []byte)

	most atomic.Int64 // how many unloaded members may have a tail now
}

func (t *Tails) hasRoom() bool { return t.Members.Tails() < t.most.Load() }

// allAreUp reports whether a message comes from the process that is known to lead, and no voter's node is down. While a node is down, the members must
// remember that it lacks entries.
func (t *Tails) allAreUp(u *residency.Unloaded, from ident.NodeID) bool {
	voters := t.Peers.Tally(u.AppendVoters(make([]consensus.Member, 0, 9)))
	return from == u.Common.LeaderNode && t.Peers.Runs(from, u.Common.LeaderBoot) && voters.Up == voters.All
}

// Sweep loads some members with tails, so that they take snapshots. It hurries if the tails need too much memory or disk. It runs with each heartbeat.
func (t *Tails) Sweep() {
	most := t.Memory.MostTails(t.Log.Volume())
	if t.Log.Tight() {
		most = 0
	}
	t.most.Store(most)
	tails, share := t.Members.Tails(), float64(liveness.HeartbeatInterval)/float64(sweepTime)
	if tails == 0 || t.Log.Full() || t.StoreFull() || t.Memory.RefusesLoads(1) {
		return
	}
	if tails > most+most/8 {
		share = 1
	}
	v := t.Members.View()
	loading := v.Counts().Loading
	v.Close()
	for _, g := range t.Members.Sweep(share, foldsAtOnce-loading) {
		t.Fold(g)
	}
}

// MayFollow reports whether a follower that leaves the memory may follow its leader without a load. The disk must have, or be about to get, its idle
// mark. A large state is loaded with its leader's, so that it is ready to take over.
func MayFollow(core *consensus.Core, a *applier.Applier, rested consensus.Rested) bool {
	lastTerm, _ := core.TermOf(rested.Index)
	inStep := rested.Leader != 0 && lastTerm == rested.Term && len(rested.Behind) == 0
	return inStep && mayHaveTail(a) && a.Config().ElectionTimeout >= liveness.NodeTimeout && core.Configuration().IsVoter(core.ID())
}

// mayHaveTail reports whether the member is a small object in which nothing goes on.
func mayHaveTail(a *applier.Applier) bool {
	if !a.IsObject() || !feature.Tails.In(a.Rules()) || a.TimerTrouble() != nil {
		return false
	}
	ledger := a.Ledger()
	return a.Sealed() == 0 && !ledger.Dormant && !ledger.Errands && a.Snapshots.SnapshotSize() <= durable.LongSnapshot
}

// LeaderKeepsTail reports whether a leader that makes room after a call may do without a snapshot, as its followers do. The idle mark on its disk must
// still be true, which it is unless the group has become due earlier. mark is the one that a snapshot would have.
func (t *Tails) LeaderKeepsTail(
	core *consensus.Core, a *applier.Applier, disk *durable.Member, mark durable.IdleMark,
) bool {
	if !mayHaveTail(a) || !t.hasRoom() || disk.Damaged() || a.Reconfigured() || disk.Mark().Trouble != nil {
		return false
	}
	stored, removeAfter := disk.Mark().IdleMark, time.Duration(a.RemoveAfter())
	due, storedDue := applier.DueAfterStart(mark.Due, removeAfter), applier.DueAfterStart(stored.Due, removeAfter)
	if storedDue != 0 && !t.Members.MayLeaveUntil(storedDue, t.RoughNow()) {
		return false // a start would load it for a timer that has fired
	}
	saved, _ := core.SnapshotIndex()
	tail, _ := residency.TailOf(stored.Index, mark.Index)
	short := tail > 0 && stored.Index == saved && a.Snapshots.LogBytes() <= residency.MaxTailBytes && a.ReplaysQuickly(core)
	return short && (due == 0 || storedDue != 0 && storedDue <= due)
}
