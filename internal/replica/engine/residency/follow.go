package residency

import (
	"math"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/storage/wal"
)

// An unloaded follower of an object answers its leader's heartbeats, and appends small entries that give it nothing to do, without being loaded. These
// entries are its tail. The next load applies the tail, and the next snapshot replaces it. A leader may be unloaded with a tail too.
//
// This covers only the simplest case of Raft: the known leader, in the known term, continues the log where it ends. Any other message loads the member,
// so only a core ever votes, truncates a log or changes its term.

const (
	// maxTail limits the tail of a member. An entry counts once for each tailUnit bytes that it has begun.
	maxTail  = 4
	tailUnit = 512
	// MaxTailBytes is the size of the largest tail.
	MaxTailBytes = maxTail * tailUnit
	// tailOverhead is about how much memory the log needs for the index of a tail.
	tailOverhead = 272
	// maxTails limits the members with tails, and so the log that a start must read.
	maxTails = 1 << 20
	// volumeShare is the inverse of the part of the volume that tails may fill.
	volumeShare = 16
)

// MostTails returns how many members may have a tail. They get half of the memory for members. volume is the size of the log's volume, 0 if it has no bound.
func (b *Memory) MostTails(volume int64) int64 {
	most := int64(maxTails)
	if b.Limit > 0 {
		most = min(most, (b.Limit-b.cut.Load())/2/tailOverhead)
	}
	if volume > 0 {
		most = min(most, volume/volumeShare/MaxTailBytes)
	}
	return most
}

// Tails returns how many members have a tail. It takes no lock.
func (t *Table) Tails() int64 { return t.tails.Load() }

// TailBytes returns how much memory they need. Those beyond the limit do not count: they are being folded, and that needs loads.
func (t *Table) TailBytes(b *Memory) int64 { return tailOverhead * min(t.Tails(), b.MostTails(0)) }

// TailOf returns the Tail of a member whose log goes on from its idle mark up to last. It returns 0 and false if no tail is so long.
func TailOf(mark, last uint64) (uint8, bool) {
	if last < mark || last-mark > maxTail {
		return 0, false
	}
	return uint8(last - mark), true
}

// Follows reports whether the member of a group is unloaded, and may take messages as it is.
func (v View) Follows(g ident.GroupID) bool {
	row := v.t.unloaded.row(g)
	return row != nil && v.t.unloaded.commonOf(row).Follows
}

// Followed is what the caller must do for an unloaded follower.
type Followed struct {
	Reply consensus.Message // to send now, unless its Kind is 0
	State *wal.State        // to write, unless it is nil
	// Append stands for the entries of the message. They are written with State, and Appended is called when they are durable.
	Append *Append
	Reset  bool // the member has no log. One must begin before these entries
}

// An Append is a write of an unloaded follower that is not durable yet. A member has at most one.
type Append struct {
	Group        ident.GroupID
	redeliver    func(error)
	last, commit uint64
	units        uint8
}

// Follow handles a message to an unloaded member. It returns false, and does nothing, if the member must be loaded for it. The caller has checked that all
// entries are commands of the message's term. admit, which runs while the table is locked, decides about everything that the table does not know. It gets
// no Name. If the member is loaded while the entries are being written, it may or may not find them, and redeliver must pass it the message.
// Follow and Appended run on the event loop of the group.
func (t *Table) Follow(
	g ident.GroupID, m *consensus.Message, admit func(Unloaded) bool, redeliver func(error),
) (f Followed, taken bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	row := t.unloaded.row(g)
	if row == nil || t.loading[g] != nil {
		return f, false
	}
	c, writing := t.unloaded.commonOf(row), t.appending[g]
	fromLeader := m.To == consensus.MemberID(c.Member) && m.From == c.Leader && m.Term == c.Term
	if !c.Follows || !fromLeader || waitingIn(&t.writeBack).Has(deferredEntry{group: g}) ||
		!admit(Unloaded{Numbers: row.Numbers, Nodes: *valueOf(&t.unloaded.nodes, row.nodes), Common: c}) {
		return f, false
	}
	end := m.Index + uint64(len(m.Entries))
	switch {
	case m.Kind == consensus.MsgHeartbeat && m.Commit <= row.Last() && m.HintIndex <= c.Promise: // only a core declines a promise
		if f.State = t.commit(row, m.Commit); m.Context != 0 { // else it only tells of a commit
			f.Reply = consensus.Message{Kind: consensus.MsgHeartbeatReply, From: m.To, To: m.From, Term: m.Term, Context: m.Context}
		}
	case m.Kind != consensus.MsgAppend || m.LogTerm != c.Term:
		return f, false
	case end <= row.Last(): // the leader has missed an acknowledgment
		f.State, f.Reply = t.commit(row, min(m.Commit, end)), acknowledgment(row, c)
	case writing != nil && end <= writing.last: // it is impatient, and does not tell of this commit again
		writing.commit = max(writing.commit, min(m.Commit, end))
	case writing != nil || m.Index != row.Last() || int(row.Tail)+unitsOf(m.Entries) > maxTail:
		return f, false
	default:
		f.Append = &Append{Group: g, redeliver: redeliver, last: end, commit: min(m.Commit, end), units: uint8(unitsOf(m.Entries))}
		f.State, f.Reset, t.appending[g] = stateOf(row, c), c.Unlogged, f.Append
	}
	row.Round = max(row.Round, m.Context)
	return f, true
}

func unitsOf(entries []consensus.Entry) (units int) {
	for i := range entries {
		units += 1 + len(entries[i].Data)/tailUnit
	}
	return units
}

// Appended ends an Append. It returns the new end of the log, or 0 if the write has failed or a load has taken over. leftAt is Memory.UnloadedEarly.
func (t *Table) Appended(a *Append, durable bool, leftAt uint32) (f Followed, last uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.appending[a.Group] != a {
		return f, 0
	}
	delete(t.appending, a.Group)
	row := t.unloaded.row(a.Group)
	if !durable {
		t.unloaded.change(row, func(c *Common) { c.Follows = false })
		return f, 0
	}
	if row.Tail == 0 {
		t.tails.Add(1)
	}
	row.Tail, row.Open, row.LeftAt = row.Tail+a.units, uint8(a.last-row.Index), leftAt
	if t.unloaded.commonOf(row).Unlogged {
		t.unloaded.change(row, func(c *Common) { c.Unlogged = false })
	}
	return Followed{State: t.commit(row, a.commit), Reply: acknowledgment(row, t.unloaded.commonOf(row))}, a.last
}

// commit moves the commit index of a row up to an index in its log. It returns the state to write, nil if nothing has changed.
func (t *Table) commit(row *unloadedRow, index uint64) *wal.State {
	if index <= row.Index {
		return nil
	}
	row.Index, row.Open = index, uint8(row.Last()-index)
	return stateOf(row, t.unloaded.commonOf(row))
}

func stateOf(row *unloadedRow, c *Common) *wal.State {
	return &wal.State{Term: c.Term, Vote: uint64(c.Vote), Commit: row.Index, Idle: true}
}

func acknowledgment(row *unloadedRow, c *Common) consensus.Message {
	return consensus.Message{Kind: consensus.MsgAppendReply, From: consensus.MemberID(c.Member), To: c.Leader, Term: c.Term, Index: row.Last()}
}

// AwaitsCommit reports whether an unloaded member has the entry of an index, and does not know that it is committed.
func (v View) AwaitsCommit(g ident.GroupID, index uint64) bool {
	row := v.t.unloaded.row(g)
	return row != nil && row.Open > 0 && row.Index < index
}

// Sweep goes on through the unloaded members by a share of them, and returns up to most that have a tail.
func (t *Table) Sweep(share float64, most int) (groups []ident.GroupID) {
	const mostLooks = 16 << 10
	t.mu.Lock()
	defer t.mu.Unlock()
	places := t.unloaded.count + len(t.unloaded.free)
	t.sweepDue = math.Min(t.sweepDue+share*float64(places), math.Min(float64(places), mostLooks))
	for ; t.sweepDue >= 1 && len(groups) < most; t.sweepDue-- {
		t.sweepAt = (t.sweepAt + 1) % places
		if row := t.unloaded.at(uint32(t.sweepAt)); row.Tail > 0 && t.loading[row.group] == nil {
			groups = append(groups, row.group)
		}
	}
	return groups
}
