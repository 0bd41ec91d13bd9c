package engine

import (
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/binfmt"
	"github.com/raftfleet/raftfleet/internal/base/bufpool"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/base/timing"
	"github.com/raftfleet/raftfleet/internal/base/tracing"
	"github.com/raftfleet/raftfleet/internal/replica/engine/applier"
	"github.com/raftfleet/raftfleet/internal/replica/engine/borrowed"
	"github.com/raftfleet/raftfleet/internal/replica/engine/durable"
	"github.com/raftfleet/raftfleet/internal/replica/engine/inflight"
	"github.com/raftfleet/raftfleet/internal/replica/engine/parked"
	"github.com/raftfleet/raftfleet/internal/replica/engine/queue"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/state/rsm/logentry"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/trial"
)

// Proposal is a command for a group's log.
type Proposal struct {
	ID group.CommandID // if it is zero, a command that is proposed twice is applied twice
	// Slots is how many slots of the session were in use when the command began, as sessionclient.Client.Begin returned it. 0 means
	// unknown.
	Slots int
	Body  []byte // must not change afterwards
	// Owner is protocol.Item.Owner. Set it only once the fleet's rules know the owners of sessions.
	Owner uint32
	// Request says that Body is an encoded protocol.Request.
	Request bool
	// Timeout is how long the caller still waits. A command that has not been proposed by then is dropped. 0: no limit.
	Timeout time.Duration
	// Trace, if it is set, is told where the time of the command went, just before done is called. It is not told of most refusals.
	Trace func(*timing.Call)
	// Span is that of a traced caller. The prepare of a direct transaction continues it.
	Span tracing.Context
}

// NotLeaderError is returned by a member that does not lead. It matches ErrNotLeader and names the leader if the member
// knows it.
type NotLeaderError struct {
	Group  string       // its name, empty if another node sent the error
	Leader ident.NodeID // 0 when unknown
	Term   uint64
}

func (e *NotLeaderError) Error() string {
	which := "the group"
	if e.Group != "" {
		which = fmt.Sprintf("group %q", e.Group)
	}
	if e.Leader == 0 {
		return fmt.Sprintf("%s has no leader known here (term %d)", which, e.Term)
	}
	return fmt.Sprintf("%s is led by node %s (term %d)", which, e.Leader, e.Term)
}

func (e *NotLeaderError) Unwrap() error { return ErrNotLeader }

// Propose replicates a command through this node's member, which must lead. done is called exactly once, from any
// goroutine, and must not block. It gets the answer in the form that protocol.DecodeResult reads, or the error that prevented one;
// group.OutcomeOf tells what the error means for the command.
func (h *Calls) Propose(g ident.GroupID, c Proposal, done func(result []byte, err error)) {
	kind := protocol.ItemCommand
	if c.Request {
		kind = protocol.ItemRequest
	}
	p := queue.Proposal{Item: protocol.Item{
		Kind: kind, Owner: c.Owner, Session: c.ID.Session, Sequence: c.ID.Sequence, Slots: c.Slots, Body: c.Body,
	}, Done: done, Trace: c.Trace}
	p.Received = scheduler.Elapsed(h.exec)
	if c.Request && len(c.Body) > 0 && protocol.RequestKind(c.Body[0]) == protocol.RequestDirect {
		p.Direct = parked.New(c.Span)
	}
	if c.Timeout > 0 {
		p.Deadline = p.Received + int64(min(c.Timeout, longestTimeout))
	}
	h.offer(g, &p)
}

// Register opens a session in a group and passes its id to done.
func (h *Calls) Register(g ident.GroupID, done func(session uint64, err error)) {
	h.offer(g, &queue.Proposal{Item: protocol.Item{Kind: protocol.ItemRegister}, Done: func(result []byte, err error) {
		if err == nil {
			result, err = protocol.DecodeResult(result)
		}
		if err == nil && len(result) != 8 {
			err = fmt.Errorf("register a session: answer of %d bytes: %w", len(result), binfmt.ErrMalformed)
		}
		if err != nil {
			done(0, err)
			return
		}
		done(binary.LittleEndian.Uint64(result), nil)
	}})
}

// Configure replicates new settings for a group. done is called when they are in force.
func (h *Calls) Configure(g ident.GroupID, c group.Config, done func(error)) {
	if err := c.Validate(); err != nil {
		done(err)
		return
	}
	m, err := h.leading(g)
	if err != nil {
		h.loader.afterLoad(g, 0, err, func() { h.Configure(g, c, done) }, done)
		return
	}
	if err := durable.CheckLeaseChange(m.spec.Name, *m.applier.Config(), c.WithDefaults(),
		m.reaches(feature.LeaseChanges)); err != nil {
		done(err)
		return
	}
	h.propose(g, protocol.Item{Kind: protocol.ItemConfigure, Body: rsm.EncodeConfig(c)}, done)
}

// Seal closes a group for a removal: from then on commands and queries are refused with ErrRemoved. done is called when
// the seal is in force. The removals of a group are numbered from 1.
func (h *Calls) Seal(g ident.GroupID, number uint64, done func(error)) {
	h.propose(g, protocol.Item{Kind: protocol.ItemSeal, Body: appendUint64(nil, number)}, done)
}

// Unseal opens a group that was closed for a removal with at most the given number.
func (h *Calls) Unseal(g ident.GroupID, number uint64, done func(error)) {
	h.propose(g, protocol.Item{Kind: protocol.ItemUnseal, Body: appendUint64(nil, number)}, done)
}

func (h *Calls) propose(g ident.GroupID, item protocol.Item, done func(error)) {
	h.offer(g, &queue.Proposal{Item: item, Done: func(_ []byte, err error) { done(err) }})
}

func (h *Calls) proposeItem(g ident.GroupID, item protocol.Item, done func(answer []byte, err error)) {
	h.offer(g, &queue.Proposal{Item: item, Done: done})
}

// offer passes a proposal to this node's member of a group.
func (h *Calls) offer(g ident.GroupID, p *queue.Proposal) {
	item, done := &p.Item, p.Done
	m, err := h.leading(g)
	if err != nil {
		again := *p // so that only this copy is allocated
		h.loader.afterLoad(g, len(item.Body)+logentry.ItemOverhead, err, func() { h.offer(g, &again) }, func(err error) { done(nil, err) })
		return
	}
	// A copy of a direct transaction may wait for the slow step, see park.
	if err = m.admit(p); err == nil && p.Request.Kind != protocol.RequestDirect {
		err = m.applier.Busy()
	}
	if err == nil {
		err = m.refusalDuringRestore(item)
	}
	if err == nil {
		err = m.checkMachineCommand(p)
	}
	if k := m.applier.Kind(); err == nil && k != nil && !k.Evaluates() && item.Kind != protocol.ItemRequest {
		err, p.Checked = m.check(k, item), true
	}
	if err == nil {
		err = m.loop.propose(m, p)
	}
	if err != nil {
		done(nil, err)
	}
}

// leading returns this node's member of a group if its published Info says that it leads. So event loops get no calls
// that a follower must refuse.
func (h *Calls) leading(g ident.GroupID) (*member, error) {
	if h.config.Retired.Has(g) {
		return nil, noMember(g)
	}
	m := h.member(g)
	if m == nil {
		return nil, h.refusalOf(g)
	}
	switch info := m.published(); {
	case info.Failed != nil:
		return nil, info.Failed
	case info.Asleep && info.Leader == 0 && h.directory.MayElect(g):
		return nil, applier.ErrUnloaded // as if it were: load elects a leader
	case info.Role != consensus.Leader:
		return nil, &NotLeaderError{Group: m.spec.Name, Leader: info.Leader, Term: info.Term}
	case h.clock.isTooUnsure(info, &m.applier):
		return nil, &NotLeaderError{Group: m.spec.Name, Term: info.Term} // within a heartbeat this node hears other clocks
	}
	return m, nil
}

// refusalOf returns applier.ErrUnloaded if a member that is unloaded must serve a call, or else why it cannot.
func (h *Calls) refusalOf(g ident.GroupID) error {
	m, u := h.find(g)
	switch {
	case m != nil:
		return applier.ErrUnloaded // it was just loaded
	case u == nil:
		return h.directory.absence(g)
	}
	// Without a quorum, a member that tried to get elected would stay awake, and so in memory, until the others return.
	info := h.directory.infoOf(g, u)
	if info.Role != consensus.Leader && (info.Leader != 0 || !h.loader.health.tally(u).Quorum()) {
		return &NotLeaderError{Group: u.Name, Leader: info.Leader, Term: info.Term}
	}
	return applier.ErrUnloaded
}

// A proposer takes a member's proposals from their queue into its log.
type proposer struct {
	queue.Queue
	evaluation *evaluation // of the first ones in the queue, see evaluate.go
	confirming bool        // see directCoordinator.Confirm
	gathering  bool        // the member is in eventLoop.gathering
	tooLarge   bool        // the group is too large to become an object
}

// queueObject is a member as the queue.Object of its proposals.
type queueObject member

func (o *queueObject) Name() string                    { return o.spec.Name }
func (o *queueObject) Indexes() (applied, last uint64) { return o.appliedAt, o.core.LastIndex() }
func (o *queueObject) Now() int64                      { return o.loop.now() }
func (o *queueObject) FleetTime() int64                { return o.host.Clock.Now().UnixNano() }
func (o *queueObject) Terms() protocol.Terms           { return (*member)(o).terms() }
func (o *queueObject) Dropped(p *queue.Proposal)       { (*member)(o).reportDropped(p) }

func (o *queueObject) Lock() queue.Lock {
	l := o.applier.Ledger()
	return queue.Lock{Holder: l.Holder, Successors: l.Successors}
}

// isEmpty reports whether no proposal waits, is evaluated or is parked.
func (q *proposer) isEmpty() bool {
	return q.Len() == 0 && q.evaluation == nil && q.Open.Bytes() == 0
}

// gatheredCommands is how many small commands gather while one entry of their group is not committed yet, see mustGather.
const gatheredCommands = 16

// mustGather reports whether the commands that wait for this group stay where they are until there are more, until others are committed,
// or until the event loop has nothing else to do.
//
// An entry costs every member more than another command in an entry does. But answers wake their callers one by one, and so the next
// commands come one by one. So the more entries are not committed yet, the more commands the next one must have. A large command gains
// nothing from sharing an entry.
func (q *proposer) mustGather(m *member) bool {
	if m.core.Role() != consensus.Leader {
		return false // they are refused
	}
	last := &q.Waiting()[q.Len()-1].Item
	return m.loop.blocked || q.Len() < gatheredCommands*m.inflight.Len() && len(last.Body) < 4<<10
}

// wait lets a proposal wait for the next entry. It refuses it if too many wait, as they may while a command of an object runs.
func (q *proposer) wait(m *member, p *queue.Proposal) {
	if q.intercepts(m, p) || m.renewsHold(p) {
		return
	}
	if q.Bytes() > maxQueuedBytes && !m.applier.Ledger().Releases(&p.Item) {
		p.Done(nil, fmt.Errorf("group %q: it is busy with a command: %w", m.spec.Name, group.ErrOverloaded))
		return
	}
	q.Push(p)
}

// renewsHold answers a proposal if it renews a hold. That needs no entry, because only the leader's courier ends a hold
// that is overdue.
func (m *member) renewsHold(p *queue.Proposal) bool {
	hold := p.Request.Transaction()
	if !hold.IsHold() {
		return false
	}
	_, r, _ := protocol.ReadItem(p.Item.Body)
	if !r.RenewsHold() {
		return false
	}
	status := protocol.StatusBusy
	if renew := m.host.config.OnRenewHold; renew != nil && m.applier.Ledger().Holder == hold {
		status = renew(m.spec.Group, hold)
	}
	p.Done(protocol.StatusResult(status), nil)
	return true
}

// proposeWaiting proposes the commands that wait for this group, unless they must gather.
func (q *proposer) proposeWaiting(m *member) {
	if q.evaluation == nil || !q.evaluation.locks {
		q.GrantReservations((*queueObject)(m))
	}
	switch {
	case q.Len() == 0 || q.awaitsState(m):
	case q.mustGather(m):
		m.loop.gather(m)
	default:
		q.proposeGathered(m)
	}
}

// proposeGathered packs the commands that wait for this group into entries.
func (q *proposer) proposeGathered(m *member) {
	if m.core.Role() == consensus.Leader {
		m.upkeep.proposeHold(m)
		if q.awaitsState(m) {
			return
		}
		if m.applier.AwaitsRestore() { // these came before the member had read its snapshot
			q.Refuse(func(_ int, p *queue.Proposal) error { return m.refusalDuringRestore(&p.Item) })
			if q.Len() == 0 {
				return
			}
		}
		if q.DropLate((*queueObject)(m)) {
			return
		}
		if m.upkeep.addBuildItem(m); q.evaluate(m) {
			return
		}
		q.checkWaiting(m)
	}
	rest := q.Waiting()
	m.traffic.Add(m.loop.now(), len(rest), 0)
	for now := m.stamp(); len(rest) > 0; {
		rest = rest[m.proposeBatch(rest, now):]
	}
	q.Pop(q.Len())
	q.evaluation = nil
}

// longestTimeout keeps a deadline from overflowing.
const longestTimeout = 365 * 24 * time.Hour

// proposeBatch proposes an entry with the first proposals, and returns how many fit.
func (m *member) proposeBatch(proposals []queue.Proposal, now int64) int {
	n, size := queue.Fitting(proposals)
	b, memory := borrowed.Pool{Always: m.host.config.Manual}.NewEntry(size)
	b = logentry.AppendHeader(b, now)
	first := 0 // the position of the first command
	// New rules come ahead of the commands, which may need them. But some items count only as the first one.
	version, kind := m.nextRules(), proposals[0].Item.Kind
	if version > 0 && kind != protocol.ItemEndUnused && kind != protocol.ItemHold {
		b, first = logentry.AppendItem(b, &protocol.Item{Kind: protocol.ItemRules, Body: []byte{version}}), 1
	}
	for i := range proposals[:n] {
		b = logentry.AppendItem(b, &proposals[i].Item)
	}
	if version > 0 && kind == protocol.ItemHold {
		b = logentry.AppendItem(b, &protocol.Item{Kind: protocol.ItemRules, Body: []byte{version}})
	}
	_ = m.proposeEntry(b, memory, first, proposals[:n], nil) // the callers have the error
	return n
}

// proposeEntry appends an entry to the log, or else refuses its proposals. They are its items from the position first on.
func (m *member) proposeEntry(
	entry []byte, memory *bufpool.Buffer, first int, proposals []queue.Proposal, runs map[int]trial.ItemRun,
) error {
	index, term, err := m.proposeWithReceipts(entry)
	if err != nil {
		memory.Release()
		err = m.refusal(err)
		for i := range proposals {
			proposals[i].Done(nil, err)
		}
		return err
	}
	m.borrowed.Add(index, m.core.LastIndex(), memory)
	m.inflight.Proposed(m.loop.now(), m.host.tick)
	b := inflight.NewBatch(index, term, first+len(proposals))
	b.Runs, b.Appended = runs, m.loop.now()
	sealed := m.applier.Sealed() != 0 && m.appliedAt == index-1
	for i := range proposals {
		p := &proposals[i]
		if sealed = sealed && p.Item.Kind != protocol.ItemUnseal; sealed && p.IsCall() {
			p.Done = neverUnknown(m.spec.Name, p.Done)
		}
		if p.Direct != nil {
			p.Direct.Proposed(p.Request.Kind)
		}
		b.Waiters[first+i] = inflight.Waiter{Done: p.Done, Received: p.Received, Trace: p.Trace, Evaluated: p.Evaluated}
	}
	m.inflight.Push(b)
	return nil
}

// neverUnknown is for a command that a sealed group will not apply, even if its entry is committed. Such a group may be deleted at any moment, and
// the caller must then know that it can send the command to the next group of the name.
func neverUnknown(name string, done func([]byte, error)) func([]byte, error) {
	return func(result []byte, err error) {
		if errors.Is(err, applier.ErrLeadershipLost) {
			err = &NotLeaderError{Group: name}
		}
		done(result, err)
	}
}

// refusal translates an error of the core for the caller.
func (m *member) refusal(err error) error {
	switch {
	case errors.Is(err, consensus.ErrNotLeader):
		return m.notLeader()
	case errors.Is(err, consensus.ErrTransferring):
		err = applier.ErrTransferring
	case errors.Is(err, consensus.ErrOverloaded):
		err = group.ErrOverloaded
	}
	return fmt.Errorf("group %q: %w", m.spec.Name, err)
}

func (m *member) notLeader() error {
	e := &NotLeaderError{Group: m.spec.Name, Term: m.core.Term()}
	if id := m.core.Leader(); id != 0 && id != m.core.ID() {
		e.Leader = m.routes.NodeOf(m.core, id)
	}
	return e
}
