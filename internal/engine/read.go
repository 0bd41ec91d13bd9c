package engine

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/ident"
)

// ReadGrant allows one linearizable query to be answered from the local state. Ask Host.Expired after the answer is
// computed.
type ReadGrant struct {
	// Any member that has applied Index may also answer the query, at any later time.
	Index uint64
	// LeaseUntil is the monotonic time at which a grant under a lease ends, 0 if a quorum was asked.
	LeaseUntil int64
	member     *member
}

// Grant calls done when this node's member, which must lead, may answer a linearizable query.
func (h *Host) Grant(g ident.GroupID, done func(ReadGrant, error)) {
	m, err := h.leading(g)
	if err == nil {
		err = m.loop.read(readRequest{m, done})
	}
	if err != nil {
		h.afterLoad(g, itemOverhead, err, func() { h.Grant(g, done) }, func(err error) { done(ReadGrant{}, err) })
	}
}

func (h *Host) awaitGrant(ctx context.Context, g ident.GroupID) (ReadGrant, error) {
	return await(ctx, h.exec, func(done func(ReadGrant, error)) { h.Grant(g, done) })
}

// Expired reports whether an answer that was computed under a grant must be thrown away, because the lease has ended or
// the member was replaced. Then ask for another grant.
func (h *Host) Expired(g ReadGrant) bool {
	return g.LeaseUntil != 0 && h.exec.Monotonic() >= g.LeaseUntil ||
		g.member != nil && h.member(g.member.spec.Group) != g.member
}

// Query answers a linearizable query from this node's member, which must lead.
func (h *Host) Query(ctx context.Context, g ident.GroupID, q []byte) ([]byte, error) {
	for {
		grant, err := h.awaitGrant(ctx, g)
		if err != nil {
			return nil, err
		}
		result, err := h.QueryLocal(context.Background(), g, q)
		if !h.Expired(grant) {
			return result, err
		}
	}
}

// ReadIndex returns an index such that any member that has applied it can answer a linearizable query. This node's member
// must lead.
func (h *Host) ReadIndex(ctx context.Context, g ident.GroupID) (uint64, error) {
	grant, err := h.awaitGrant(ctx, g)
	return grant.Index, err
}

// QueryLocal answers from what this node's member has applied. If a command is being applied, it waits for its end, or
// until ctx ends.
func (h *Host) QueryLocal(ctx context.Context, g ident.GroupID, q []byte) ([]byte, error) {
	for {
		m, err := h.loaded(ctx, g)
		if err != nil {
			return nil, err
		}
		if !m.used.Load() {
			m.used.Store(true)
		}
		if result, err := m.query(ctx, q); err == nil || !errors.Is(err, errUnloaded) {
			return result, err
		}
	}
}

// QueryAt answers from this node's member once it has applied index.
func (h *Host) QueryAt(ctx context.Context, g ident.GroupID, index uint64, q []byte) ([]byte, error) {
	for {
		m, err := h.loaded(ctx, g)
		if err != nil {
			return nil, err
		}
		m.used.Store(true)
		var result []byte
		if err = m.awaitApplied(ctx, index); err == nil {
			result, err = m.query(context.Background(), q) // not QueryLocal: m may have been replaced by another member that is behind
		}
		if err == nil || !errors.Is(err, errUnloaded) {
			return result, err
		}
	}
}

// AwaitApplied returns once this node's member has applied index.
func (h *Host) AwaitApplied(ctx context.Context, g ident.GroupID, index uint64) error {
	for {
		m, err := h.loaded(ctx, g)
		if err != nil {
			return err
		}
		if err := m.awaitApplied(ctx, index); !errors.Is(err, errUnloaded) {
			return err
		}
	}
}

// readRound has the queries that arrived in one iteration of the event loop. They share a read index.
type readRound struct {
	id      uint64
	index   uint64
	allowed bool // the core has returned index
	waiters []func(ReadGrant, error)
}

// startReads asks for one read index for all queries of this iteration.
func (m *member) startReads() {
	if len(m.newReads) == 0 {
		return
	}
	waiters := m.newReads
	m.newReads = nil
	m.traffic.add(m.loop.now(), 0, len(waiters))
	m.noteUse()
	if until := m.core.LeaseUntil(); until > m.loop.now() {
		if index := m.core.LeaseIndex(); index > 0 && index <= m.appliedAt {
			for _, done := range waiters {
				done(ReadGrant{Index: index, LeaseUntil: until, member: m}, nil)
			}
			return
		}
	}
	m.lastRead++
	if err := m.core.Read(m.lastRead); err != nil {
		err = m.refusal(err)
		for _, done := range waiters {
			done(ReadGrant{}, err)
		}
		return
	}
	m.reads = append(m.reads, readRound{id: m.lastRead, waiters: waiters})
}

func (m *member) readReady(r consensus.ReadReady) {
	for i := range m.reads {
		if b := &m.reads[i]; b.id == r.ID {
			b.index, b.allowed = r.Index, true
			m.answerReads()
			return
		}
	}
}

// answerReads grants the queries whose index has been applied.
func (m *member) answerReads() {
	kept := m.reads[:0]
	for _, b := range m.reads {
		if !b.allowed || b.index > m.appliedAt {
			kept = append(kept, b)
			continue
		}
		for _, done := range b.waiters {
			done(ReadGrant{Index: b.index, member: m}, nil)
		}
	}
	clear(m.reads[len(kept):])
	m.reads = kept
}

func (m *member) failReads(err error) {
	for _, b := range append(m.reads, readRound{waiters: m.newReads}) {
		for _, done := range b.waiters {
			done(ReadGrant{}, err)
		}
	}
	m.reads, m.newReads = nil, nil
}

// query answers from the local state, and calls the hook.
func (m *member) query(ctx context.Context, q []byte) ([]byte, error) {
	if info := m.info.Load(); info.Failed != nil {
		return nil, info.Failed
	}
	result, answered, err := m.queryMachine(ctx, q)
	if h := m.hooks; answered && h != nil && h.OnQuery != nil {
		func() { // if the hook panics, the answer still counts
			m.answering.Add(1)
			defer m.answering.Add(-1)
			defer m.catchPanic("OnQuery")
			h.OnQuery(m.spec.Name, q, result, err)
		}()
	}
	return result, err
}

func (m *member) queryMachine(ctx context.Context, q []byte) (result []byte, answered bool, err error) {
	a := &m.applyState
	if err := m.lockForReading(ctx); err != nil {
		return nil, false, err
	}
	defer a.machineMu.RUnlock()
	if a.machine != nil && a.sealed.Load() != 0 {
		return nil, false, fmt.Errorf("group %q: %w", m.spec.Name, a.sealedError())
	}
	return m.queryLocked(q)
}

// queryLocked returns what callers get from the machine for a query. The caller holds machineMu.
func (m *member) queryLocked(q []byte) (result []byte, answered bool, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = queryPanicked(m.spec.Name, p)
		}
	}()
	a := &m.applyState
	if a.machine == nil {
		return nil, false, m.endedError()
	}
	result, err = answerQuery(m.answer, q)
	return result, true, err
}

func answerQuery(query func([]byte) ([]byte, error), q []byte) ([]byte, error) {
	result, err := query(q)
	if err != nil { // callers get the same error as from a command, whose result went through the log
		_, err = DecodeResult(encodeResult(nil, nil, err))
	}
	return result, err
}

// QueryNew answers a query from the state of a new machine, for a group that does not exist.
func (h *Host) QueryNew(name string, query func(now time.Time, q []byte) ([]byte, error), q []byte) (result []byte, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = queryPanicked(name, p)
		}
	}()
	return answerQuery(func(q []byte) ([]byte, error) { return query(h.Now().UTC(), q) }, q)
}

// QueryUnused answers a query from the state of a new machine of a type. known is false if this node does not have the type.
func (h *Host) QueryUnused(name, typeName string, q []byte) (result []byte, known bool, err error) {
	t, known := h.types[typeName]
	if !known {
		return nil, false, nil
	}
	result, err = h.QueryNew(name, func(now time.Time, q []byte) ([]byte, error) {
		machine := t.NewMachine()
		if with, ok := machine.(metaMachine); ok {
			return with.QueryWith(group.Meta{Time: now}, q)
		}
		return machine.Query(q)
	}, q)
	return result, true, err
}

func queryPanicked(name string, p any) error {
	return fmt.Errorf("group %q: the machine panicked in a query: %v: %w", name, p, group.ErrMemberFailed)
}

// metaMachine is a machine whose queries get the Meta of the last entry in its state.
type metaMachine interface {
	QueryWith(meta group.Meta, query []byte) ([]byte, error)
}

// answer asks the machine. The caller holds machineMu.
func (m *member) answer(q []byte) ([]byte, error) {
	a := &m.applyState
	if machine, ok := a.machine.(metaMachine); ok {
		// While a hook runs between two commands of an entry, the state contains a part of the entry after a.index.
		meta := m.meta(max(a.index, a.begun))
		meta.Rules = m.readableRules()
		return machine.QueryWith(meta, q)
	}
	return a.machine.Query(q)
}

// maxReaders limits the goroutines that wait for the lock of one machine. If a caller gives up, its goroutine stays
// until the running command returns, which may never happen.
const maxReaders = 1000

// lockForReading takes the machine's lock for reading, unless ctx ends before the running command.
func (m *member) lockForReading(ctx context.Context) error {
	mu := &m.applyState.machineMu
	if ctx.Done() == nil {
		mu.RLock()
		return nil
	}
	if mu.TryRLock() {
		return nil
	}
	readers := &m.applyState.readers
	if readers.Add(1) > maxReaders {
		readers.Add(-1)
		return fmt.Errorf("group %q: it is busy with a command: %w", m.spec.Name, group.ErrOverloaded)
	}
	locked := make(chan struct{})
	go func() {
		mu.RLock()
		readers.Add(-1)
		select {
		case locked <- struct{}{}:
		case <-ctx.Done():
			mu.RUnlock()
		}
	}()
	select {
	case <-locked:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("group %q: it is busy with a command: %w", m.spec.Name, ctx.Err())
	}
}
