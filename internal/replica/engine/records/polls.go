package records

import (
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/barging"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/replica/engine/residency"
)

const (
	// pollTick is how often open polls are looked at. One that has waited for a whole tick asks all voters, and it
	// fails after pollTicks. It waits as long as a leader waits for its quorum, because a load would only slow down an
	// overloaded fleet further.
	pollTick  = 25 * time.Millisecond
	pollTicks = 40
	// fastFor is how long the nodes that have answered first are the only ones to be asked.
	fastFor = 100 * time.Millisecond
)

// Polls confirm that records still lead their groups, see consensus.Poll. Any goroutine may use them. Set the exported
// fields before the first use.
type Polls struct {
	Exec scheduler.Exec
	Send func(to ident.NodeID, g ident.GroupID, msg consensus.Message) // must not block

	mu        barging.RWMutex
	open      map[ident.GroupID]*poll
	ticking   atomic.Bool // some poll may be open; written under mu
	fast      []uint64    // the nodes that were the first to answer polls which asked all voters
	fastUntil int64       // monotonic
}

type poll struct {
	consensus.Poll
	voters   [5]consensus.Member // room for those of most groups
	askedAll bool
	ticks    int
	done     func(confirmed bool)
}

// Begin starts the poll of a record that residency.Table.BeginPoll has returned. It calls done once, from any
// goroutine. done must not block.
func (ps *Polls) Begin(g ident.GroupID, u *residency.Unloaded, done func(confirmed bool)) {
	p := &poll{done: done}
	p.Poll = consensus.Poll{Leader: u.Common.Leader, Term: u.Common.Term, Round: u.Round}
	p.Voters = u.AppendVoters(p.voters[:0])
	if p.Missing() == 0 {
		done(true)
		return
	}
	ps.mu.Lock()
	if ps.open[g] != nil {
		ps.mu.Unlock()
		done(false) // the group is busy enough to be loaded
		return
	}
	if ps.open == nil {
		ps.open = make(map[ident.GroupID]*poll)
	}
	ps.open[g] = p
	if !ps.ticking.Swap(true) {
		ps.Exec.AfterFunc(pollTick, ps.tick)
	}
	asked := ps.choose(p, make([]consensus.Member, 0, len(p.voters)))
	ps.mu.Unlock()
	ps.ask(g, p, asked)
}

// choose returns the voters that a new poll asks: as many fast ones as it needs, or else all. The caller holds ps.mu.
func (ps *Polls) choose(p *poll, asked []consensus.Member) []consensus.Member {
	if ps.Exec.Monotonic() < ps.fastUntil {
		for _, node := range ps.fast {
			if i := slices.IndexFunc(p.Voters, func(m consensus.Member) bool { return m.Node == node }); i >= 0 {
				asked = append(asked, p.Voters[i])
			}
			if len(asked) == p.Missing() {
				return asked
			}
		}
	}
	p.askedAll = true
	return p.Voters
}

func (ps *Polls) ask(g ident.GroupID, p *poll, voters []consensus.Member) {
	for _, voter := range voters {
		if voter.ID != p.Leader {
			ps.Send(ident.NodeID(voter.Node), g, p.Heartbeat(voter.ID))
		}
	}
}

// Step takes an encoded message from a node, and reports whether it was an answer to an open poll.
func (ps *Polls) Step(from ident.NodeID, g ident.GroupID, body []byte) bool {
	if !ps.ticking.Load() {
		return false
	}
	var msg consensus.Message
	ps.mu.Lock()
	p := ps.open[g]
	if p == nil || msg.Decode(body) != nil {
		ps.mu.Unlock()
		return false
	}
	if !p.Step(uint64(from), &msg) {
		deposed := msg.Term > p.Term
		if deposed {
			delete(ps.open, g)
		}
		ps.mu.Unlock()
		if deposed {
			p.done(false)
		}
		return false
	}
	if p.askedAll {
		ps.noteFast(uint64(from))
	}
	confirmed := p.Missing() == 0
	if confirmed {
		delete(ps.open, g)
	}
	ps.mu.Unlock()
	if confirmed {
		p.done(true)
	}
	return true
}

// noteFast needs ps.mu.
func (ps *Polls) noteFast(node uint64) {
	if now := ps.Exec.Monotonic(); now >= ps.fastUntil {
		ps.fast, ps.fastUntil = ps.fast[:0], now+int64(fastFor)
	}
	if !slices.Contains(ps.fast, node) {
		ps.fast = append(ps.fast, node)
	}
}

func (ps *Polls) tick() {
	var later []func()
	ps.mu.Lock()
	for _, g := range slices.Sorted(maps.Keys(ps.open)) { // sorted for the simulator
		p := ps.open[g]
		switch p.ticks++; {
		case p.ticks == pollTicks:
			delete(ps.open, g)
			later = append(later, func() { p.done(false) })
		case p.ticks > 1 && !p.askedAll:
			p.askedAll = true
			later = append(later, func() { ps.ask(g, p, p.Voters) })
		}
	}
	ps.ticking.Store(len(ps.open) > 0)
	if len(ps.open) > 0 {
		ps.Exec.AfterFunc(pollTick, ps.tick)
	}
	ps.mu.Unlock()
	for _, f := range later {
		f()
	}
}
