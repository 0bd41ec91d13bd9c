package engine

import (
	"context"
	"encoding/binary"
	"errors"
	"iter"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/durable"
	"github.com/raftfleet/raftfleet/internal/replica/engine/residency"
	"github.com/raftfleet/raftfleet/internal/replica/engine/routes"
	"github.com/raftfleet/raftfleet/internal/replica/engine/workers"
	"github.com/raftfleet/raftfleet/internal/storage/store"
	"github.com/raftfleet/raftfleet/internal/storage/wal"
)

// A change of members needs the Raft core of a member and its log, but not its state, an event loop or time. So small, unloaded members change in batches
// without being loaded. The caller holds them, drives their cores in lockstep, and carries their messages between the nodes.
//
// The cores run the ordinary protocol, and their writes go to the ordinary log. So a batch may end at any moment: a member that has not finished is loaded
// from its disk, as after a crash.

// smallState is the size of the largest snapshot with which a member is held, or that becomes a Seed.
const smallState = 16 << 10

// Held is a batch of unloaded members whose cores belong to the caller. Calls and messages for them wait until Release. It is not safe for concurrent use.
type Held struct {
	host       *Host
	driverBoot uint64 // of the process that drives the batch
	members    []*heldMember
	byGroup    map[ident.GroupID]*heldMember
	writer     eventLoop // never runs. It only collects the writes
	failed     error     // a write has failed, so the cores are ahead of the disk
}

// heldMember is a member without its state.
type heldMember struct {
	*member
	was      *residency.Unloaded
	snapshot *durable.SmallSnapshot
	sender   consensus.Member    // of the last message. Its own entry may have removed it from the configuration
	used     bool                // its core may have changed
	elected  bool                // it has won an election
	logged   bool                // a write has reached the log
	commands bool                // its snapshot may lack some that are committed
	setBack  bool                // it lacks entries that it has acknowledged, and takes no further part
	stays    *residency.Unloaded // after it has moved
	saveErr  error               // of its new snapshot
}

// Hold holds those of the wanted members that are small and unloaded. driver is the node whose members lead, or are about to. The caller must call Release.
func (h *Lifecycle) Hold(ctx context.Context, driver ident.NodeID, wanted []store.Key) *Held {
	b := &Held{host: h.loader.host, driverBoot: h.health.peers.Of(driver).Boot, byGroup: make(map[ident.GroupID]*heldMember, len(wanted))}
	if b.writer.host = b.host; !h.HasRoom() {
		return b
	}
	rows := make([]*residency.Unloaded, len(wanted))
	for i, k := range wanted {
		rows[i] = h.members.Hold(k.Group, func(u *residency.Unloaded) bool {
			return u.Common.Member == k.Member && u.Common.Sealed == 0 && u.Size <= smallState
		})
	}
	submitted := h.submitAll(ctx) // an event loop may have deleted the log of one of them, which must not overtake our writes
	for i, u := range rows {
		if u == nil {
			continue
		}
		if m := b.open(wanted[i], u); m != nil && submitted {
			b.members, b.byGroup[m.spec.Group] = append(b.members, m), m
		} else {
			b.release(wanted[i].Group, u)
		}
	}
	return b
}

// MayHold reports whether the member of a group is small and unloaded.
func (h *Lifecycle) MayHold(g ident.GroupID) bool {
	_, u := h.find(g)
	return h.isSmall(g, u)
}

func (h *shared) isSmall(g ident.GroupID, u *residency.Unloaded) bool {
	return u != nil && u.Size <= smallState && u.Common.Sealed == 0 && !h.disk.Rows.Has(store.Key{Group: g, Member: u.Common.Member})
}

// HasRoom reports whether the disk is well enough for held members and seeds. Held members count as loading, so they would hold up the loads that shrink
// a tight log.
func (h *Lifecycle) HasRoom() bool {
	return !h.wal.Tight() && !h.health.StoreFull() && !h.disk.Rows.Tight() && h.health.mayBeHeard()
}

// submitAll reports whether the log has got everything that the event loops have written so far.
func (h *shared) submitAll(ctx context.Context) bool {
	for _, l := range h.loops {
		if left, err := ask(ctx, l, l.submitNow); left > 0 || err != nil {
			return false
		}
	}
	return true
}

// open makes the core of a member. It returns nil if the member has rows on disk or a long log, and also if it has a lease, since that needs ticks.
func (b *Held) open(k store.Key, u *residency.Unloaded) *heldMember {
	h := b.host
	m, snapshot, err := h.loader.reopen(k.Group, u)
	if err != nil || snapshot == nil || h.disk.Rows.Has(k) || h.disk.Rows.CheckPresent(k) != nil {
		return nil
	}
	if m.core.UsesLeases() || m.core.LogDiscarded() || m.core.LastIndex() != u.Index || u.Index > snapshot.Index+longLog {
		return nil
	}
	m.core.AllowQuiet(true) // so that it falls asleep without messages
	return &heldMember{member: m, was: u, snapshot: snapshot, commands: snapshot.Index != u.Index}
}

// Groups returns those whose members are held.
func (b *Held) Groups() []ident.GroupID {
	groups := make([]ident.GroupID, len(b.members))
	for i, m := range b.members {
		groups[i] = m.spec.Group
	}
	return groups
}

// Lead makes a held member campaign if its group has no leader. It returns false if another member leads.
func (b *Held) Lead(g ident.GroupID) bool {
	core := b.byGroup[g].core
	if core.Leader() == 0 {
		b.Core(g).Campaign()
	}
	return core.Leader() == 0 || core.Leader() == core.ID()
}

// Core returns the core of a held member. The caller may propose entries without commands.
func (b *Held) Core(g ident.GroupID) *consensus.Core {
	m := b.byGroup[g]
	m.used = true
	return m.core
}

// EachMessage yields the messages that Flush has returned for a node. Each follows its length in 4 bytes.
func EachMessage(all []byte) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for len(all) >= 4 {
			end := 4 + uint64(binary.LittleEndian.Uint32(all))
			if end < 4+messageHeader || end > uint64(len(all)) || !yield(all[4:end:end]) {
				return
			}
			all = all[end:]
		}
	}
}

// Step passes on the messages that Flush has returned on another node. It drops those that no held member can take.
func (b *Held) Step(from ident.NodeID, messages []byte) {
	for body := range EachMessage(messages) {
		m := b.byGroup[ident.GroupID(binary.LittleEndian.Uint64(body))]
		msg, err := consensus.DecodeMessage(body[messageHeader:])
		if m == nil || m.setBack || err != nil || msg.Snapshot != nil || !m.routes.SpeaksFor(m.core, from, msg.From) {
			continue
		}
		m.used, m.sender = true, consensus.Member{ID: msg.From, Node: uint64(from)}
		// After an error the move does not finish, and the member is loaded. The heartbeats of tellRemoval have no round, and prove nothing.
		if m.core.Step(msg) == nil && msg.Context != 0 && durable.LacksAcknowledged(m.core, &msg) {
			m.setBack = true
			b.host.loader.deliver(from, m.spec.Group, body[messageHeader:]) // so that it fails when it is loaded
		}
	}
}

// Flush makes the writes of all cores durable, with one sync, and returns their messages by node. After an error, only Release is of use.
func (b *Held) Flush() (map[ident.NodeID][]byte, error) {
	messages := make(map[ident.NodeID][]byte)
	for b.failed == nil {
		for _, m := range b.members {
			if m.used && !m.setBack {
				b.collect(m, messages)
			}
		}
		if b.writer.batch == nil {
			return messages, nil
		}
		b.failed = b.sync()
	}
	return nil, b.failed
}

// collect takes the output of a core.
func (b *Held) collect(m *heldMember, messages map[ident.NodeID][]byte) {
	out := &b.writer.out
	send := func(msg *consensus.Message) {
		node := ident.NodeID(m.sender.Node)
		if msg.To != m.sender.ID {
			node = m.routes.NodeOf(m.core, msg.To)
		}
		if node != 0 {
			at := len(messages[node])
			all := routes.AppendMessage(append(messages[node], 0, 0, 0, 0), m.spec.Group, msg)
			binary.LittleEndian.PutUint32(all[at:], uint32(len(all)-at-4))
			messages[node] = all
		}
	}
	// An election is reported at once, since its winner may have left the group when the batch ends.
	if report := b.host.config.OnElected; report != nil && !m.elected && m.core.Role() == consensus.Leader && m.core.Term() > m.was.Common.Term {
		m.elected = true
		report(Info{Group: m.spec.Group, Name: m.spec.Name, Type: m.spec.Type, Member: m.spec.Member, Role: consensus.Leader, Leader: b.host.node, Term: m.core.Term()})
	}
	if m.hasNewVoters() {
		m.core.TellCommit()
	}
	for m.core.HasOutput() {
		m.core.Output(out)
		for i := range out.Messages {
			if msg := &out.Messages[i]; msg.Kind == consensus.MsgTimeoutNow {
				m.tellRemoval(send)
			} else {
				send(msg)
			}
		}
		if out.Write.Ticket != 0 {
			b.writer.write(m.member, &out.Write)
		}
		for i := range out.Committed {
			m.commands = m.commands || out.Committed[i].Kind == consensus.EntryCommand
			m.core.Applied(out.Committed[i].Index)
		}
	}
}

// hasNewVoters reports whether the last entry of a change is in the log.
func (m *heldMember) hasNewVoters() bool {
	config := m.core.Configuration()
	return m.core.ConfigIndex() > m.was.ConfigIndex && !config.Joint() && len(config.Learners) == 0
}

// tellRemoval is for a leader that has removed itself. Its group needs no successor before the next call, but all voters must know of the commit.
func (m *heldMember) tellRemoval(send func(*consensus.Message)) {
	term, _ := m.core.TermOf(m.core.Commit())
	for _, voter := range m.core.Configuration().Voters {
		send(&consensus.Message{Kind: consensus.MsgHeartbeat, From: m.core.ID(), To: voter.ID, Term: term, Commit: m.core.Commit(), LogTerm: term})
	}
}

// sync submits the collected writes and waits for them. It cannot give up early, since a load must not read a log that is still being written.
func (b *Held) sync() error {
	h, batch, writes := b.host, b.writer.batch, b.writer.writes
	b.writer.batch, b.writer.writes = nil, nil
	if h.wal.Full() {
		batch.Discard()
		return wal.ErrFull
	}
	_, err := workers.Await(h.ctx, h.exec, func(done func(struct{}, error)) {
		if err := h.submit(batch, true, func(err error) { done(struct{}{}, err) }); err != nil {
			batch.Discard()
			done(struct{}{}, err)
		}
	})
	if errors.Is(err, wal.ErrFailed) {
		h.diskFailed(err)
	}
	if err != nil {
		return err
	}
	for _, t := range writes.tickets {
		b.byGroup[t.member.spec.Group].logged = true
		t.member.core.Persisted(t.number)
	}
	return nil
}
