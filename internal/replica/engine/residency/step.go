package residency

import (
	"bytes"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// A record handles one message at a time. If that needs a sync, the table keeps showing the former values until the
// write is durable, and later messages wait. So nothing that the table shows can be lost in a crash.
//
// A load does not wait for such a write, because the disk may be full. The loaded member may or may not find the write
// there, and gets the message again before anything else. A core decides as the record did, so it writes the same.

// maxDelayed is how many messages may wait for a record. A member that gets more is busy enough to be loaded.
const maxDelayed = 8

// A Message is an encoded consensus.Message for one group.
type Message struct {
	From ident.NodeID
	Boot uint64 // of the process that has sent it, 0 if that is not known
	Body []byte
}

// A Draft is a copy of a record's values, which a step changes.
type Draft struct {
	Numbers
	Common Common
	Nodes  Nodes
}

// Raft returns the record for the rules of package consensus.
func (d *Draft) Raft() consensus.Record {
	c := &d.Common
	return consensus.Record{
		ID: consensus.MemberID(c.Member), State: consensus.HardState{Term: c.Term, Vote: c.Vote, Commit: d.Index},
		Leader: c.Leader, Last: d.Last(), LastTerm: c.LastTerm, ConfigIndex: d.ConfigIndex, Round: d.Round,
		PromiseTicks: c.Promise,
	}
}

// SetRaft is the inverse of Raft.
func (d *Draft) SetRaft(r *consensus.Record) {
	c := &d.Common
	c.Term, c.Vote, c.Leader, c.LastTerm = r.State.Term, r.State.Vote, r.Leader, r.LastTerm
	d.Index, d.Open, d.Round = r.State.Commit, uint8(r.Last-r.State.Commit), r.Round
}

// An Outcome says what has become of a message for a record.
type Outcome uint8

const (
	NeedsLoad Outcome = iota // the record cannot handle it, or the member is no record
	Delayed                  // it waits until the record's write or fold has ended
	Handled
	NeedsSync     // the caller writes to the log, and then calls Synced
	NeedsSnapshot // the caller stores a snapshot, and then calls Folded
)

// A Write is a step of a record that is not durable yet.
type Write struct {
	group ident.GroupID
	next  Draft
}

// Group returns whose write it is.
func (w *Write) Group() ident.GroupID { return w.group }

// Step passes a message to a record. decide gets the record's values in d, may change them, and returns any Outcome
// but Delayed. It runs while the table is locked. The Write is nil unless something must become durable.
//
// Step, Synced and Folded run on the event loop of the group.
func (t *Table) Step(g ident.GroupID, m Message, d *Draft, decide func() Outcome) (Outcome, *Write) {
	t.mu.Lock()
	defer t.mu.Unlock()
	row := t.unloaded.row(g)
	switch {
	case row == nil || t.loading[g] != nil:
		return NeedsLoad, nil
	case row.stage != OnDisk && len(t.delayed[g]) >= maxDelayed:
		return NeedsLoad, nil
	case row.stage != OnDisk:
		t.delay(g, m)
		return Delayed, nil
	}
	was := t.unloaded.commonOf(row)
	*d = Draft{row.Numbers, *was, *valueOf(&t.unloaded.nodes, row.nodes)}
	outcome := decide()
	if outcome == Handled {
		t.adopt(row, d)
	}
	if outcome == NeedsSnapshot {
		row.become(Folding)
		return outcome, &Write{g, *d}
	}
	if outcome != NeedsSync {
		return outcome, nil
	}
	if d.Common.Term != was.Term || d.Common.Vote != was.Vote { // a core that knew the old leader would refuse the vote
		t.unloaded.change(row, func(c *Common) { c.Leader, c.LeaderNode = 0, 0 })
	}
	w := &Write{g, *d}
	row.become(Writing)
	t.writing[g] = w
	t.delay(g, m)
	return NeedsSync, w
}

func (t *Table) delay(g ident.GroupID, m Message) {
	t.delayed[g] = append(t.delayed[g], Message{m.From, m.Boot, bytes.Clone(m.Body)})
}

func (t *Table) takeDelayed(g ident.GroupID) []Message {
	messages := t.delayed[g]
	delete(t.delayed, g)
	return messages
}

// adopt makes a draft the record.
func (t *Table) adopt(row *unloadedRow, d *Draft) {
	t.countTail(row.Tail, d.Tail)
	if t.agenda.queueOf(row.Work) != t.agenda.queueOf(d.Work) {
		t.moveDue(row, 0)
		row.Work = d.Work
	}
	t.moveDue(row, d.Due)
	row.Numbers = d.Numbers
	if *t.unloaded.commonOf(row) != d.Common {
		t.unloaded.change(row, func(c *Common) { *c = d.Common })
	}
}

// Synced ends a Write, and returns the messages that have waited for it. It returns false if the write has failed or a
// load has taken over. The caller must then not reply.
func (t *Table) Synced(w *Write, durable bool) (waiting []Message, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.writing[w.group] != w {
		return nil, false
	}
	delete(t.writing, w.group)
	row := t.unloaded.row(w.group)
	row.become(OnDisk)
	if durable {
		t.adopt(row, &w.next)
	} else {
		t.unloaded.change(row, func(c *Common) { c.Follows = false })
	}
	return t.takeDelayed(w.group)[1:], durable // the first one has caused the write
}

// overtakeWrite lets a load take over from the write of a record, if there is one. It also updates u, the caller's
// copy.
func (t *Table) overtakeWrite(row *unloadedRow, u *Unloaded) {
	w := t.writing[row.group]
	delete(t.writing, row.group)
	if w != nil && u.Common.Unlogged && !w.next.Common.Unlogged {
		t.unloaded.change(row, func(c *Common) { c.LogBegins = true })
		u.Common = t.unloaded.commonOf(row)
	}
}

// Follows reports whether the member of a group is a record that may take messages.
func (v View) Follows(g ident.GroupID) bool {
	row := v.t.unloaded.row(g)
	if row == nil {
		return false
	}
	c := v.t.unloaded.commonOf(row)
	return c.Follows && !c.Leads()
}

// GiveUpOutlook reports whether a record still does not know what follows from its last entry, which has an index. It
// is then due, so that the agenda looks after it if its load fails.
func (t *Table) GiveUpOutlook(g ident.GroupID, index uint64, now int64) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	row := t.unloaded.row(g)
	waits := row != nil && row.Work == WorkUnknown && row.Last() == index
	if waits {
		t.moveDue(row, now)
	}
	return waits
}

// BeginPoll gives a new round to a record that leads an idle group, and returns it, see consensus.Poll. It returns nil
// for any other member, for one that is popular, and if admit refuses it. admit runs while the table is locked.
//
// For memory, the poll counts as a load that ends at once. So the member is loaded if more calls follow soon.
func (t *Table) BeginPoll(g ident.GroupID, memory *Memory, admit func(*Unloaded) bool) *Unloaded {
	t.mu.Lock()
	defer t.mu.Unlock()
	row := t.unloaded.row(g)
	if row == nil || row.stage != OnDisk || row.Open > 0 || row.Work != NoWork || t.closed() {
		return nil
	}
	u := new(t.unloaded.member(row))
	c := u.Common
	probation := memory.Probation(&u.Numbers)
	if !c.Leads() || !c.Follows || c.LastTerm != c.Term || c.Changing || probation == 0 || !admit(u) {
		return nil
	}
	memory.LeftEarly()
	row.Round++
	row.LeftAt, row.Probation = memory.UnloadedEarly(), probation
	u.Numbers = row.Numbers
	return u
}

// LeadOn makes a record without a leader the leader of its term again, and reports whether it did. It must still be
// idle at the term and index that it had as the leader. admit runs while the table is locked.
func (t *Table) LeadOn(g ident.GroupID, here ident.NodeID, was consensus.Rested, admit func(*Unloaded) bool) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	row := t.unloaded.row(g)
	if row == nil || row.stage != OnDisk || row.Open > 0 || row.Work != NoWork || row.Index != was.Index || t.closed() {
		return false
	}
	u := Unloaded{Nodes: *valueOf(&t.unloaded.nodes, row.nodes), Common: t.unloaded.commonOf(row)}
	c := u.Common
	if c.Leader != 0 || c.Term != was.Term || c.LastTerm != was.Term || !c.Follows || c.Changing || !admit(&u) {
		return false
	}
	row.Round = was.Round
	t.unloaded.change(row, func(c *Common) {
		c.Leader, c.LeaderNode, c.Inherited = consensus.MemberID(c.Member), here, true
	})
	if t.unloaded.commonOf(row).Serves() {
		t.leaders++
	}
	return true
}
