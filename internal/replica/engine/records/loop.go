// Package records does the work of members that are not loaded.
//
// Such a member is a record: a snapshot in the store, a tail of entries in the log, and a few numbers in package
// residency. The record of an object does a follower's ordinary job by the rules of consensus.Record, so a call loads
// only the leader. A sweep folds the tails into snapshots.
//
// Node is what the records of a node share, and any goroutine may use it. A Loop belongs to one event loop.
package records

import (
	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/durable"
	"github.com/raftfleet/raftfleet/internal/replica/engine/liveness"
	"github.com/raftfleet/raftfleet/internal/replica/engine/residency"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/state/rsm/logentry"
	"github.com/raftfleet/raftfleet/internal/storage/store"
	"github.com/raftfleet/raftfleet/internal/storage/wal"
)

const (
	// outlookTimeout is how long a record waits for the outlook after its last entry. Then it is loaded, and finds out
	// by itself. If the leader's node has died, that is known by then.
	outlookTimeout = liveness.NodeTimeout + 2*liveness.HeartbeatInterval
	// outlookWaits is how often it waits so long while the leader's process runs. That leader is most likely
	// overloaded, and followers that ask it would make that worse.
	outlookWaits = 4
)

// A Driver is what records need from their event loop.
type Driver interface {
	Now() int64 // monotonic
	// Down returns the nodes that are silent.
	Down() []ident.NodeID
	// TakesWrites reports whether the log accepts entries now.
	TakesWrites() bool
	// Batch returns the batch of the log to add to.
	Batch() *wal.Batch
	// Await calls Loop.Synced when that batch is durable or has failed.
	Await(Write)
	// Journal records for backups that a member is about to acknowledge entries.
	Journal(ident.GroupID)
	Send(to ident.NodeID, g ident.GroupID, msg *consensus.Message)
	// Redeliver handles a message that has waited as if it had just arrived.
	Redeliver(ident.GroupID, residency.Message)
}

// A Loop drives the records of one event loop.
type Loop struct {
	Node   *Node
	Driver Driver

	message  consensus.Message // that is being stepped
	draft    residency.Draft
	step     step
	appender durable.Appender
	awaited  []awaitedOutlook // the oldest first
}

// An awaitedOutlook is that for an entry which a record has acknowledged.
type awaitedOutlook struct {
	group ident.GroupID
	index uint64
	until int64 // monotonic
	waits int   // how many more times it may wait
}

// A step is what a record has decided to do for a message.
type step struct {
	consensus.RecordStep
	was         consensus.Record
	from        ident.NodeID
	nodes       residency.Nodes
	mark        wal.Mark
	beginsLog   bool // the member has no log, and one must begin before the write
	writes      bool
	awaits      bool // the outlook after the step is unknown
	newLeader   bool
	tellsCommit bool // the message has a commit index
}

// A Write is the step of a record that is not durable yet.
type Write struct {
	write *residency.Write
	step  step
}

// Step lets a record handle a message, and returns false if the member must be loaded for it.
func (l *Loop) Step(g ident.GroupID, m residency.Message) bool {
	msg := &l.message
	clear(msg.Entries)
	if msg.Decode(m.Body) != nil || !allOrdinary(msg.Entries) {
		return false
	}
	note, state := SplitNote(msg)
	outlook, mayWrite := ReadOutlook(note), l.Driver.TakesWrites()
	if msg.Kind == consensus.MsgSnapshot && (outlook.Kind != Idle || len(state) == 0) {
		return false
	}
	outcome, w := l.Node.Members.Step(g, m, &l.draft, func() residency.Outcome {
		switch {
		case !mayWrite || outlook.Kind == Unusual || !l.decide(&m, &outlook):
			return residency.NeedsLoad
		case l.step.Installs:
			return residency.NeedsSnapshot
		case l.step.Sync:
			return residency.NeedsSync
		}
		return residency.Handled
	})
	switch outcome {
	case residency.Handled:
		l.write(g, &l.step)
		l.finish(g, &l.step)
	case residency.NeedsSync:
		l.write(g, &l.step)
		l.Driver.Await(Write{w, l.step})
	case residency.NeedsSnapshot:
		l.install(g, Write{w, l.step}, m, &outlook, state)
	}
	return outcome != residency.NeedsLoad
}

func allOrdinary(entries []consensus.Entry) bool {
	for i := range entries {
		if e := &entries[i]; e.Kind != consensus.EntryEmpty && !logentry.IsOrdinary(e.Data) {
			return false
		}
	}
	return true
}

// decide computes the step for the present message, and changes the draft accordingly. It returns false if the member
// must be loaded.
func (l *Loop) decide(m *residency.Message, outlook *Outlook) bool {
	d, c, msg, s, from := &l.draft, &l.draft.Common, &l.message, &l.step, m.From
	record := d.Raft()
	if !c.Follows || c.Leads() || !d.Nodes.HasVoter(record.ID, l.Node.ID) || !d.Nodes.HasVoter(msg.From, from) {
		return false
	}
	if outlook.Kind == Idle { // the leader may have another build
		due, known := durable.DueOfMark(outlook.Mark, c.RemoveAfter)
		if !known {
			return false
		}
		outlook.At = rsm.Earliest(outlook.At, due)
	}
	leaderIsGone := record.Leader != 0 && !l.Node.Peers.Runs(c.LeaderNode, c.LeaderBoot)
	if leaderIsGone {
		record.Leader = 0
	}
	*s = step{was: record, from: from, nodes: d.Nodes, tellsCommit: msg.Commit != 0}
	var ok bool
	if s.RecordStep, ok = record.Step(msg); !ok || !l.lengthenTail(s.Entries) {
		return false
	}
	next := &s.Next
	if leaderIsGone && next.Leader != 0 && next.State.Term == c.Term && !l.Node.Peers.Runs(from, m.Boot) {
		return false // the message is from a process that has ended, and not from its successor
	}
	if s.newLeader = leaderIsGone || next.Leader != c.Leader || next.State.Term != c.Term; s.newLeader {
		c.LeaderNode, c.LeaderBoot = 0, 0
		if next.Leader != 0 {
			c.LeaderNode, c.LeaderBoot = from, m.Boot
		}
	}
	d.SetRaft(next)
	if s.Installs {
		l.adopt(outlook) // the snapshot takes the mark
		return true
	}
	if len(s.Entries) > 0 {
		d.Work = residency.WorkUnknown
	}
	if d.Work != residency.NoWork && d.Open == 0 && msg.Commit == next.Last {
		s.mark = l.adopt(outlook)
	}
	s.awaits = len(s.Entries) > 0 && d.Work == residency.WorkUnknown
	s.writes = s.Sync || !c.Unlogged && (s.mark.Set || next.State != record.State)
	if s.beginsLog = s.Sync && c.Unlogged; s.beginsLog {
		c.Unlogged = false
	}
	return true
}

// lengthenTail counts entries toward the draft's tail, and returns false if they do not fit.
func (l *Loop) lengthenTail(entries []consensus.Entry) bool {
	if len(entries) == 0 {
		return true
	}
	d, bytes := &l.draft, 0
	for i := range entries {
		bytes += len(entries[i].Data)
	}
	tail := int(d.Tail) + int(residency.TailOf(uint64(len(entries)), int64(bytes)))
	if tail > residency.MaxTail || d.Size > durable.LongSnapshot || !l.Node.HasRoom() {
		return false
	}
	d.Tail, d.LeftAt = uint8(tail), l.Node.Memory.UnloadedEarly()
	return true
}

// adopt notes in the draft what its leader says about the end of the log. It returns the mark to write.
func (l *Loop) adopt(o *Outlook) wal.Mark {
	switch d := &l.draft; {
	case o.Kind == Idle:
		d.Work, d.Due, d.Timers = residency.NoWork, o.At, residency.CountTimers(int64(o.Mark.Timers))
	case o.Kind != Unknown && d.Work == residency.WorkUnknown:
		d.Work, d.Due = o.Work(), l.Node.RoughNow()
	}
	return o.LogMark()
}

// write adds a step to the batch of the log.
func (l *Loop) write(g ident.GroupID, s *step) {
	if !s.writes {
		return
	}
	key := durable.LogKey(store.Key{Group: g, Member: ident.MemberID(s.Next.ID)})
	batch, state := l.Driver.Batch(), durable.LogState(s.Next.State)
	if s.beginsLog {
		batch.Reset(key, s.was.Last, s.was.LastTerm, durable.LogState(s.was.State))
	}
	if len(s.Entries) > 0 {
		l.appender.Append(batch, key, &state, s.Entries)
	}
	if state.Mark = s.mark; len(s.Entries) == 0 || s.mark.Set {
		batch.Append(key, &state, nil)
	}
	s.Entries = nil // they belong to the message
}

// Synced finishes a step whose write is durable or has failed.
func (l *Loop) Synced(w *Write, durable bool) {
	g := w.write.Group()
	waiting, ok := l.Node.Members.Synced(w.write, durable)
	if ok {
		if w.step.Next.Last > w.step.was.Last {
			l.Driver.Journal(g)
		}
		l.finish(g, &w.step)
	}
	for _, m := range waiting {
		l.Driver.Redeliver(g, m)
	}
}

// finish answers the message of a step that has taken effect.
func (l *Loop) finish(g ident.GroupID, s *step) {
	if s.awaits {
		l.awaitOutlook(g, s.Next.Last, outlookWaits-1)
	}
	l.noteBehind(g, s)
	if s.newLeader {
		l.Node.LeaderChanged(g)
	}
	if s.Reply.Kind != 0 {
		l.Driver.Send(s.from, g, &s.Reply)
	}
}

// noteBehind remembers which nodes miss the entries of a step, in case the leader is lost before they are back. Any
// other commit comes from a leader that looks after all nodes that are up. A poll says nothing about them.
func (l *Loop) noteBehind(g ident.GroupID, s *step) {
	behind, appended := l.Node.Behind, s.Next.Last > s.was.Last
	if appended || s.tellsCommit && behind.Of(g) != nil {
		behind.Set(g, s.nodes.Among(l.Driver.Down()), l.Node.Peers.Gone)
	}
}

// Greet lets the record of a new group's follower ask for its first entry. It is loaded if none comes.
func (l *Loop) Greet(g ident.GroupID) {
	v := l.Node.Members.View()
	var d residency.Draft
	if numbers, common := v.Unloaded(g); numbers != nil {
		d.Numbers, d.Common = *numbers, *common
	}
	v.Close()
	if !d.AwaitsFirstEntry() {
		return
	}
	l.awaitOutlook(g, d.Index, 0)
	if record := d.Raft(); record.Leader != 0 {
		l.Driver.Send(d.Common.LeaderNode, g, new(record.Greeting()))
	}
}

func (l *Loop) awaitOutlook(g ident.GroupID, index uint64, waits int) {
	l.awaited = append(l.awaited, awaitedOutlook{g, index, l.Driver.Now() + int64(outlookTimeout), waits})
}

// Tick loads the members that have waited too long for an outlook.
func (l *Loop) Tick() {
	for len(l.awaited) > 0 && l.awaited[0].until <= l.Driver.Now() {
		a := l.awaited[0]
		l.awaited = l.awaited[1:]
		if a.waits > 0 && l.awaitsRunningLeader(&a) {
			l.awaitOutlook(a.group, a.index, a.waits-1)
		} else if l.Node.Members.GiveUpOutlook(a.group, a.index, l.Node.RoughNow()) {
			l.Node.Load(a.group)
		}
	}
}

func (l *Loop) awaitsRunningLeader(a *awaitedOutlook) bool {
	v := l.Node.Members.View()
	defer v.Close()
	n, c := v.Unloaded(a.group)
	waits := n != nil && n.Work == residency.WorkUnknown && n.Last() == a.index
	return waits && l.Node.Peers.Runs(c.LeaderNode, c.LeaderBoot)
}
