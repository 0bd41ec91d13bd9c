// Package catchup brings the members of a returning node up to date, a batch of groups at a time.
//
// The leader of an idle object stays asleep or on disk for that, and the follower stays a record, see
// consensus.CatchUp. Any other group is woken, and Raft does the rest. Each batch is charged to the node's budget for
// background work.
package catchup

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/budget"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/replica/engine/durable"
	"github.com/raftfleet/raftfleet/internal/replica/engine/residency"
	"github.com/raftfleet/raftfleet/internal/storage/store"
	"github.com/raftfleet/raftfleet/internal/storage/wal"
)

const (
	// batchSize is how many groups begin together.
	batchSize = 128
	// crowdedBatchSize replaces it while woken groups crowd the memory. Only one such batch begins with each Tick, so
	// that they have time to leave.
	crowdedBatchSize = 8
	// stragglers is how many groups may still be in flight when the next batch begins.
	stragglers = batchSize / 8
	// timeout is how long a group is in flight at most. One whose follower has not answered is then woken.
	timeout = time.Second
	// mostBytes limits the entries of one message. A follower that lacks more gets the state instead.
	mostBytes = 64 << 10
)

// A Host is what a Sender needs from its node. Any goroutine may call its methods, and only State may block.
type Host interface {
	// HasNext reports whether Next may return something. It is never called while Next runs.
	HasNext() bool
	// Next returns at most n groups in which a node that is back may lack entries.
	Next(n int) []ident.GroupID
	// Crowded reports whether the loaded members are well beyond their memory limit.
	Crowded() bool
	// Begin leads to exactly one call of Push, Wake or Skip for a group.
	Begin(ident.GroupID)
	Send(to ident.NodeID, g ident.GroupID, msg consensus.Message)
	// State returns the message with the whole state of a leader, or false if the leader must be woken to send it.
	State(g ident.GroupID, c *consensus.CatchUp, note []byte) (consensus.Message, bool)
	// Wake wakes a group, which it loads if necessary.
	Wake(ident.GroupID)
	// CaughtUp reports a complete CatchUp.
	CaughtUp(ident.GroupID, consensus.CatchUp)
	// Go runs a function that may wait for the disk.
	Go(func())
}

// A Sender catches up the other nodes' members of the groups that sleep on one node. Set its exported fields before
// the first use. Any goroutine may use it.
type Sender struct {
	Host   Host
	Exec   scheduler.Exec
	Log    *wal.Log
	Budget *budget.Budget

	busy atomic.Bool // some group is in flight

	mu       sync.Mutex
	inFlight map[ident.GroupID]*flight
	starting int   // groups of the batch that have yet to get Push, Wake or Skip
	began    int64 // the batch, 0 if there is none
	full     bool  // the last batch had batchSize groups, so the next one need not wait for Tick
	slow     bool  // the last batch had crowdedBatchSize groups
	woke     bool  // a group was woken since it began
	waiting  bool  // for the budget, or for Host.Next
	lacking  []lack
	reading  bool // a goroutine works on lacking
}

// A flight is a group that is being caught up.
type flight struct {
	consensus.CatchUp
	woken bool // so Raft does the work, and only Follower.Node is set
	note  []byte
	until int64
}

func wokenFor(node uint64) *flight {
	return &flight{CatchUp: consensus.CatchUp{Follower: consensus.Member{Node: node}}, woken: true}
}

// A lack says where the log of a follower ends.
type lack struct {
	group       ident.GroupID
	flight      *flight
	index, term uint64
}

// Tick gives up the groups that have timed out, and begins a batch if one is due. It runs with each heartbeat.
func (s *Sender) Tick() {
	var unanswered []ident.GroupID
	s.mu.Lock()
	now := s.Exec.Monotonic()
	for _, g := range slices.Sorted(maps.Keys(s.inFlight)) { // sorted for the simulator
		switch f := s.inFlight[g]; {
		case f.until > now:
		case f.woken:
			delete(s.inFlight, g)
		default:
			unanswered = append(unanswered, g)
			s.fly(g, wokenFor(f.Follower.Node))
		}
	}
	s.goOn(true)
	s.mu.Unlock()
	for _, g := range unanswered {
		s.Host.Wake(g)
	}
}

// HasBacklog reports whether the last batch was a full one, and more groups may follow.
func (s *Sender) HasBacklog() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.slow || s.full && (s.waiting || s.began != 0)
}

// goOn ends the batch if it is done. If due is true, it then schedules the next one. The caller holds s.mu.
func (s *Sender) goOn(due bool) {
	s.busy.Store(len(s.inFlight) > 0)
	if s.waiting || s.starting > 0 || len(s.inFlight) > stragglers {
		return
	}
	if s.began != 0 {
		s.Budget.Charge(budget.CatchUp, s.began)
		s.began = 0
	}
	if !due {
		return
	}
	if !s.Host.HasNext() {
		s.slow = false
		return
	}
	s.waiting = true
	if delay := s.Budget.Delay(budget.CatchUp); delay > 0 {
		s.Exec.AfterFunc(delay, func() { s.Host.Go(s.beginBatch) })
	} else {
		s.Host.Go(s.beginBatch)
	}
}

func (s *Sender) beginBatch() {
	began := s.Exec.Monotonic()
	size := s.nextSize()
	groups := s.Host.Next(size)
	s.mu.Lock()
	s.slow = size == crowdedBatchSize && len(groups) == size
	s.waiting, s.full, s.starting = false, len(groups) == batchSize, len(groups)
	if len(groups) > 0 {
		s.began = began
	}
	s.mu.Unlock()
	for _, g := range groups {
		s.Host.Begin(g)
	}
}

func (s *Sender) nextSize() int {
	s.mu.Lock()
	woke := s.woke
	s.woke = false
	s.mu.Unlock()
	if woke && s.Host.Crowded() {
		return crowdedBatchSize
	}
	return batchSize
}

// Push catches up a follower without its leader. note is the Note for the leader's messages.
func (s *Sender) Push(g ident.GroupID, u consensus.CatchUp, note []byte) {
	f := &flight{CatchUp: u, note: note}
	s.started(g, f)
	s.send(g, f, u.Probe())
}

// Wake wakes a group for the member on a node.
func (s *Sender) Wake(g ident.GroupID, node uint64) {
	s.started(g, wokenFor(node))
	s.Host.Wake(g)
}

// Skip leaves a group as it is.
func (s *Sender) Skip(g ident.GroupID) { s.started(g, nil) }

func (s *Sender) started(g ident.GroupID, f *flight) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.starting--
	if f != nil {
		s.fly(g, f)
	}
	s.goOn(s.full)
}

// fly needs s.mu.
func (s *Sender) fly(g ident.GroupID, f *flight) {
	if s.inFlight == nil {
		s.inFlight = make(map[ident.GroupID]*flight)
	}
	s.inFlight[g], f.until = f, s.Exec.Monotonic()+int64(timeout)
	s.woke = s.woke || f.woken
}

func (s *Sender) send(g ident.GroupID, f *flight, msg consensus.Message) {
	msg.Note = f.note
	s.Host.Send(ident.NodeID(f.Follower.Node), g, msg)
}

// Step looks at an encoded message from a node. It returns true if the message must not reach the member, which it
// would wake.
func (s *Sender) Step(from ident.NodeID, g ident.GroupID, body []byte) (taken bool) {
	if !s.busy.Load() {
		return false
	}
	s.mu.Lock()
	f, answer := s.inFlight[g], consensus.Unrelated
	var msg consensus.Message
	if f == nil || msg.Decode(body) != nil {
		s.mu.Unlock()
		return false
	}
	if !f.woken {
		answer = f.Step(uint64(from), &msg)
	}
	if answer == consensus.Lacking {
		s.lacking = append(s.lacking, lack{g, f, msg.HintIndex, msg.HintTerm})
		if !s.reading {
			s.reading = true
			s.Host.Go(s.sendLacking)
		}
	} else if answer == consensus.Complete || f.endsWith(from, &msg) {
		delete(s.inFlight, g)
		s.goOn(s.full)
	}
	s.mu.Unlock()
	if answer == consensus.Complete {
		s.Host.CaughtUp(g, f.CatchUp)
	}
	return answer == consensus.Lacking
}

// endsWith reports whether a message shows that an awake leader has taken over.
func (f *flight) endsWith(from ident.NodeID, msg *consensus.Message) bool {
	switch msg.Kind {
	case consensus.MsgAppend, consensus.MsgHeartbeat:
		return f.woken // another member leads
	case consensus.MsgAppendReply:
		return f.woken && !msg.Reject && uint64(from) == f.Follower.Node
	}
	return false
}

// sendLacking supplies the followers that have said where their logs end.
func (s *Sender) sendLacking() {
	for {
		s.mu.Lock()
		all := s.lacking
		s.lacking, s.reading = nil, len(all) > 0
		s.mu.Unlock()
		if len(all) == 0 {
			return
		}
		for i := range all {
			s.supply(&all[i])
		}
	}
}

// supply sends a follower the entries that it lacks, or else the leader's state.
func (s *Sender) supply(l *lack) {
	f := l.flight
	if entries := s.read(l); entries != nil {
		s.send(l.group, f, f.Append(l.index, l.term, entries))
		return
	}
	if l.index < f.Last { // only a core can repair a log that is as long as the leader's
		if msg, ok := s.Host.State(l.group, &f.CatchUp, f.note); ok {
			s.Host.Send(ident.NodeID(f.Follower.Node), l.group, msg)
			return
		}
	}
	s.wakeInstead(l.group, f)
}

func (s *Sender) wakeInstead(g ident.GroupID, f *flight) {
	s.mu.Lock()
	if s.inFlight[g] == f {
		s.fly(g, wokenFor(f.Follower.Node))
	}
	s.mu.Unlock()
	s.Host.Wake(g)
}

// read returns all entries that a follower lacks. It returns nil if they are too many for a record, if the log no
// longer has them, or if the follower's last entry is not the leader's. They are committed, so they cannot change.
func (s *Sender) read(l *lack) []consensus.Entry {
	f := l.flight
	key := durable.LogKey(store.Key{Group: l.group, Member: ident.MemberID(f.Leader)})
	logged, ok := s.Log.Load(key)
	if !ok || l.index >= f.Last || l.index < logged.Base || f.Last-l.index > residency.MaxTail {
		return nil
	}
	stored, err := s.Log.Entries(key, max(l.index, logged.Base+1), f.Last+1, mostBytes)
	if err != nil || stored[len(stored)-1].Index != f.Last {
		return nil
	}
	term := logged.BaseTerm
	if stored[0].Index == l.index {
		term, stored = stored[0].Term, stored[1:]
	}
	if term != l.term {
		return nil
	}
	entries := make([]consensus.Entry, len(stored))
	for i, e := range stored {
		entries[i] = consensus.Entry{Index: e.Index, Term: e.Term, Kind: consensus.EntryKind(e.Kind), Data: e.Data}
	}
	return entries
}
