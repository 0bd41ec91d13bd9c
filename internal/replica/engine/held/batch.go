// Package held changes the members of small, unloaded groups in batches.
//
// A change of members needs the Raft core of a member and its log, but not its state, an event loop or time. So small, unloaded members change in batches
// without being loaded. The caller holds them, drives their cores in lockstep, and carries their messages between the nodes.
//
// The cores run the ordinary protocol, and their writes go to the ordinary log. So a batch may end at any moment: a member that has not finished is loaded
// from its disk, as after a crash.
package held

import (
	"context"
	"encoding/binary"
	"errors"
	"iter"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/replica/engine/durable"
	"github.com/raftfleet/raftfleet/internal/replica/engine/liveness"
	"github.com/raftfleet/raftfleet/internal/replica/engine/residency"
	"github.com/raftfleet/raftfleet/internal/replica/engine/routes"
	"github.com/raftfleet/raftfleet/internal/replica/engine/workers"
	"github.com/raftfleet/raftfleet/internal/storage/wal"
)

// SmallState is the size of the largest snapshot with which a member is held, or that becomes a seed.
const SmallState = 16 << 10

// Host is what a batch needs from its node.
type Host struct {
	Node   ident.NodeID
	Ctx    context.Context // ends when the node closes
	Exec   scheduler.Exec
	Log    *wal.Log
	Disk   *durable.Disk
	Peers  *liveness.Peers
	Behind *liveness.Behind

	// Submit and DeleteLogs write to the disk as the node's other members do.
	Submit     func(b *wal.Batch, sync bool, done func(error)) error
	DeleteLogs func(logs []wal.Member, sync bool) error

	// Release ends the hold of one member, replaces what stays of it, and loads it if that is needed.
	Release func(ident.GroupID, *residency.Unloaded)
	// Fold asks for a load after the release, so that the member applies its log and takes a snapshot.
	Fold func(ident.GroupID)
	// Deliver passes a message to a member when it has been released and loaded.
	Deliver func(ident.GroupID, residency.Message)

	// Elected and Changed tell the node that a member has won an election, and that it has moved.
	Elected func(spec *durable.Spec, term uint64)
	Changed func(ident.GroupID, *residency.Unloaded)
}

// A Replica is a member without its state, as it was opened from the disk.
type Replica struct {
	Spec     *durable.Spec
	Core     *consensus.Core
	Disk     *durable.Member
	Snapshot *durable.SmallSnapshot
	Unlogged bool // the snapshot has everything, and there is no log. The next write begins one
}

// member is a Replica in a batch.
type member struct {
	Replica
	routes   routes.Table
	was      *residency.Unloaded
	sender   consensus.Member    // of the last message. Its own entry may have removed it from the configuration
	used     bool                // its core may have changed
	elected  bool                // it has won an election
	logged   bool                // a write has reached the log
	commands bool                // its snapshot may lack some that are committed
	setBack  bool                // it lacks entries that it has acknowledged, and takes no further part
	stays    *residency.Unloaded // after it has moved
}

// A Batch has unloaded members whose cores belong to the caller. Calls and messages for them wait until Release. It is not safe for concurrent use.
type Batch struct {
	host       Host
	driverBoot uint64 // of the process that drives the batch
	members    []*member
	byGroup    map[ident.GroupID]*member
	out        consensus.Output
	appender   durable.Appender
	writes     *wal.Batch // nil unless something waits for the next sync
	tickets    []ticket   // of those writes
	failed     error      // a write has failed, so the cores are ahead of the disk
}

type ticket struct {
	member *member
	number uint64
}

// NewBatch returns an empty batch. driver is the node whose members lead, or are about to.
func NewBatch(h Host, driver ident.NodeID) *Batch {
	return &Batch{host: h, driverBoot: h.Peers.Of(driver).Boot, byGroup: make(map[ident.GroupID]*member)}
}

// Add takes over a member that the caller holds, see residency.Table.Hold. was is what stayed of it in memory.
func (b *Batch) Add(r Replica, was *residency.Unloaded) {
	r.Core.AllowQuiet(true) // so that it falls asleep without messages
	m := &member{Replica: r, was: was, commands: r.Snapshot.Index != was.Index}
	b.members = append(b.members, m)
	b.byGroup[r.Spec.Group] = m
}

// Groups returns those whose members are held.
func (b *Batch) Groups() []ident.GroupID {
	groups := make([]ident.GroupID, len(b.members))
	for i, m := range b.members {
		groups[i] = m.Spec.Group
	}
	return groups
}

// Lead makes a held member campaign if its group has no leader. It returns false if another member leads.
func (b *Batch) Lead(g ident.GroupID) bool {
	core := b.byGroup[g].Core
	if core.Leader() == 0 {
		b.Core(g).Campaign()
	}
	return core.Leader() == 0 || core.Leader() == core.ID()
}

// Core returns the core of a held member. The caller may propose entries without commands.
func (b *Batch) Core(g ident.GroupID) *consensus.Core {
	m := b.byGroup[g]
	m.used = true
	return m.Core
}

// EachMessage yields the messages that Flush has returned for a node. Each follows its length in 4 bytes.
func EachMessage(all []byte) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for len(all) >= 4 {
			end := 4 + uint64(binary.LittleEndian.Uint32(all))
			if end < 4+routes.MessageHeader || end > uint64(len(all)) || !yield(all[4:end:end]) {
				return
			}
			all = all[end:]
		}
	}
}

// Step passes on the messages that Flush has returned on another node. It drops those that no held member can take.
func (b *Batch) Step(from ident.NodeID, messages []byte) {
	for body := range EachMessage(messages) {
		m := b.byGroup[ident.GroupID(binary.LittleEndian.Uint64(body))]
		if m == nil || m.setBack {
			continue
		}
		msg, err := consensus.DecodeMessage(body[routes.MessageHeader:])
		if err != nil || msg.Snapshot != nil || !m.routes.SpeaksFor(m.Core, from, msg.From) {
			continue
		}
		m.used, m.sender = true, consensus.Member{ID: msg.From, Node: uint64(from)}
		// After an error the move does not finish, and the member is loaded. The heartbeats of tellRemoval have no round, and prove nothing.
		if m.Core.Step(msg) == nil && msg.Context != 0 && durable.LacksAcknowledged(m.Core, &msg) {
			m.setBack = true
			proof := residency.Message{From: from, Body: body[routes.MessageHeader:]}
			b.host.Deliver(m.Spec.Group, proof) // so that it fails when it is loaded
		}
	}
}

// Flush makes the writes of all cores durable, with one sync, and returns their messages by node. After an error, only Release is of use.
func (b *Batch) Flush() (map[ident.NodeID][]byte, error) {
	messages := make(map[ident.NodeID][]byte)
	for b.failed == nil {
		for _, m := range b.members {
			if m.used && !m.setBack {
				b.collect(m, messages)
			}
		}
		if b.writes == nil {
			return messages, nil
		}
		b.failed = b.sync()
	}
	return nil, b.failed
}

// collect takes the output of a core.
func (b *Batch) collect(m *member, messages map[ident.NodeID][]byte) {
	out := &b.out
	send := func(msg *consensus.Message) {
		node := ident.NodeID(m.sender.Node)
		if msg.To != m.sender.ID {
			node = m.routes.NodeOf(m.Core, msg.To)
		}
		if node != 0 {
			at := len(messages[node])
			all := routes.AppendMessage(append(messages[node], 0, 0, 0, 0), m.Spec.Group, msg)
			binary.LittleEndian.PutUint32(all[at:], uint32(len(all)-at-4))
			messages[node] = all
		}
	}
	// An election is reported at once, since its winner may have left the group when the batch ends.
	if !m.elected && m.Core.Role() == consensus.Leader && m.Core.Term() > m.was.Common.Term {
		m.elected = true
		b.host.Elected(m.Spec, m.Core.Term())
	}
	if m.hasNewVoters() {
		m.Core.TellCommit()
	}
	for m.Core.HasOutput() {
		m.Core.Output(out)
		for i := range out.Messages {
			if msg := &out.Messages[i]; msg.Kind == consensus.MsgTimeoutNow {
				m.tellRemoval(send)
			} else {
				send(msg)
			}
		}
		if out.Write.Ticket != 0 {
			b.write(m, &out.Write)
		}
		for i := range out.Committed {
			m.commands = m.commands || out.Committed[i].Kind == consensus.EntryCommand
			m.Core.Applied(out.Committed[i].Index)
		}
	}
}

// hasNewVoters reports whether the last entry of a change is in the log.
func (m *member) hasNewVoters() bool {
	config := m.Core.Configuration()
	return m.Core.ConfigIndex() > m.was.ConfigIndex && !config.Joint() && len(config.Learners) == 0
}

// tellRemoval is for a leader that has removed itself. Its group needs no successor before the next call, but all voters must know of the commit.
func (m *member) tellRemoval(send func(*consensus.Message)) {
	term, _ := m.Core.TermOf(m.Core.Commit())
	for _, voter := range m.Core.Configuration().Voters {
		send(&consensus.Message{Kind: consensus.MsgHeartbeat, From: m.Core.ID(), To: voter.ID, Term: term, Commit: m.Core.Commit(), LogTerm: term})
	}
}

// write adds one write of a core to those that the next sync makes durable.
func (b *Batch) write(m *member, w *consensus.Write) {
	if b.writes == nil {
		b.writes = b.host.Log.NewBatch()
	}
	if m.Unlogged {
		m.Disk.BeginLog(b.writes, m.Core)
		m.Unlogged = false
	}
	b.appender.Write(b.writes, m.Disk, w)
	b.tickets = append(b.tickets, ticket{m, w.Ticket})
}

// sync submits the collected writes and waits for them. It cannot give up early, since a load must not read a log that is still being written.
func (b *Batch) sync() error {
	h, batch, tickets := &b.host, b.writes, b.tickets
	b.writes, b.tickets = nil, nil
	if h.Log.Full() {
		batch.Discard()
		return wal.ErrFull
	}
	_, err := workers.Await(h.Ctx, h.Exec, func(done func(struct{}, error)) {
		if err := h.Submit(batch, true, func(err error) { done(struct{}{}, err) }); err != nil {
			batch.Discard()
			done(struct{}{}, err)
		}
	})
	if errors.Is(err, wal.ErrFailed) {
		h.Disk.OnFailure(err)
	}
	if err != nil {
		return err
	}
	for _, t := range tickets {
		t.member.logged = true
		t.member.Core.Persisted(t.number)
	}
	return nil
}
