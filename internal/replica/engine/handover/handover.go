// Package handover moves the leadership of a group to another voter: when a caller asks for it, when the leader's node is slow or full, and when the
// leader's build cannot serve a call. It needs only the member's core. After a method has started a transfer, the caller collects the core's output.
//
// A Handover belongs to its member's event loop, but any goroutine may use an Advisor. Times are monotonic.
package handover

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/atomics"
	"github.com/raftfleet/raftfleet/internal/base/errortable"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/replica/engine/builds"
)

const (
	// tenure is longer than the pause between two attempts of a call, so the calls for which a leader got the group arrive in it.
	tenure = 500 * time.Millisecond
	// handoverMemory is how long a member remembers that it has handed over, and its guess.
	handoverMemory = time.Minute
	// transferTimeout is how long after the start of a transfer the caller still waits for a new leader.
	transferTimeout = 10 * time.Second
	// A group takes no commands during a transfer, and a slow leader is better than none. So it chooses only a voter that lacks at most
	// maxSuccessorLag committed entries, and tries only once in slowRetry.
	maxSuccessorLag = 250
	slowRetry       = 5 * time.Second
)

// ErrAborted is returned when a transfer of leadership did not finish in time, or another member was elected.
var ErrAborted = errortable.ErrTransferAborted

// A Handover is the state of one member.
type Handover struct {
	transfer  *transferWait
	handovers atomics.Pointer[handovers] // nil in most groups
}

// transferWait is a caller that waits for a transfer of leadership.
type transferWait struct {
	to    consensus.MemberID
	term  uint64
	until int64
	done  func(error)
}

// handovers is what a member remembers of its offers.
type handovers struct {
	mu           sync.Mutex
	term         uint64 // in which it has last wanted to hand over
	wantedAt, at int64  // since when it has in that term, and when it last began to
	to           ident.NodeID
	guess        uint64
	guessTerm    uint64
	guessedAt    int64
}

func (ho *Handover) own() *handovers {
	if atomics.Load(&ho.handovers) == nil {
		atomics.CompareAndSwap(&ho.handovers, nil, new(handovers))
	}
	return atomics.Load(&ho.handovers)
}

// Transfer starts a transfer for a caller. Unless the core refuses it, Check or Fail calls done later.
func (ho *Handover) Transfer(core *consensus.Core, to consensus.MemberID, now int64, done func(error)) error {
	err := core.TransferLeader(to)
	if err == nil {
		ho.transfer = &transferWait{to, core.Term(), now + int64(transferTimeout), done}
	}
	return err
}

// Awaited reports whether a caller waits for a transfer.
func (ho *Handover) Awaited() bool { return ho.transfer != nil }

// Check answers the caller once the result of the transfer is known.
func (ho *Handover) Check(core *consensus.Core, exec scheduler.Exec) {
	t := ho.transfer
	if t == nil {
		return
	}
	switch {
	case core.Leader() == t.to:
		ho.answer(nil)
	case core.Role() != consensus.Leader && core.Leader() == 0 && exec.Monotonic() < t.until:
		// This member has stepped down, and the next leader is not known yet.
	case core.Role() == consensus.Leader && core.Term() == t.term && core.TransferTarget() == t.to:
		// The new leader has not caught up yet.
	default:
		ho.answer(ErrAborted)
	}
}

// Fail ends the wait of a caller, if there is one.
func (ho *Handover) Fail(err error) {
	if ho.transfer != nil {
		ho.answer(err)
	}
}

func (ho *Handover) answer(err error) {
	t := ho.transfer
	ho.transfer = nil
	t.done(err)
}

// Follow transfers the leadership to a voter of an offer, unless this leader's tenure is not over. Those who need it ask again. It reports whether it
// has started a transfer.
func (ho *Handover) Follow(o *Offer, core *consensus.Core, now int64) bool {
	if !o.HasVoters() || core.Role() != consensus.Leader {
		return false
	}
	past := ho.own()
	past.mu.Lock()
	defer past.mu.Unlock()
	if transferring := core.TransferTarget() != 0; transferring || past.term != core.Term() { // a transfer that fails begins another tenure
		if past.term, past.wantedAt = core.Term(), now; transferring {
			return false
		}
	}
	others := o.able
	if past.at != 0 && now-past.at < int64(handoverMemory) {
		if now-past.wantedAt < int64(tenure) {
			return false
		}
		others = maps.Clone(o.able)
		delete(others, past.to)
	}
	if !ToBestOf(core, others) && !ToBestOf(core, o.able) {
		return false
	}
	target, _ := core.Configuration().Member(core.TransferTarget())
	past.to = ident.NodeID(target.Node)
	if past.at, past.wantedAt = now, now; o.guess != 0 {
		past.guess, past.guessTerm, past.guessedAt = o.guess, past.term, now
	}
	return true
}

// LeaveSlowNode is like ToBestOf, but only chooses a voter that can take over at once, and whose build serves the group.
func (ho *Handover) LeaveSlowNode(core *consensus.Core, able map[ident.NodeID]bool, g builds.Group, now int64) bool {
	past := ho.own()
	past.mu.Lock()
	defer past.mu.Unlock()
	if past.at != 0 && now-past.at < int64(slowRetry) {
		return false
	}
	s, ready := core.Status(), make(map[ident.NodeID]bool)
	for _, v := range s.Config.Voters {
		node := ident.NodeID(v.Node)
		lags := slices.ContainsFunc(s.Members, func(o consensus.MemberStatus) bool { return o.ID == v.ID && o.Match+maxSuccessorLag < s.Commit })
		ready[node] = able[node] && !lags && g.Suits(node, g.Spec.Type, &s.Config)
	}
	if !ToBestOf(core, ready) {
		return false
	}
	past.at = now
	return true
}

// ToBestOf transfers leadership to the voter on an able node that has most of the log. It returns false if there is
// none. No other transfer may be in progress.
func ToBestOf(core *consensus.Core, able map[ident.NodeID]bool) bool {
	s := core.Status()
	var to consensus.MemberStatus
	for _, v := range s.Config.Voters {
		if !able[ident.NodeID(v.Node)] {
			continue
		}
		next := consensus.MemberStatus{ID: v.ID, RecentlyActive: s.Asleep} // then nobody lacks much of the log
		for _, known := range s.Members {
			if known.ID == v.ID {
				next = known
			}
		}
		if next.RecentlyActive && (to.ID == 0 || next.Match > to.Match) {
			to = next
		}
	}
	return to.ID != 0 && core.TransferLeader(to.ID) == nil
}
