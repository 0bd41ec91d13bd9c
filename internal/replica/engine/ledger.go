package engine

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/data/edit"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/replica/engine/applier"
	"github.com/raftfleet/raftfleet/internal/replica/engine/queue"
	"github.com/raftfleet/raftfleet/internal/replica/engine/reserve"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/state/rsm/lifecycle"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// ReadLedger calls read with the state of a group between two entries. read must not wait, or keep anything that the
// state may change. It loads a leader that has effects or messages. The error is ErrNotLeader if the group is not led
// here, is closed, or is unloaded without such work, and ErrBusy if a command runs for long.
func (h *Calls) ReadLedger(g ident.GroupID, read func(*rsm.State)) error {
	found, err := h.loader.withLeader(h.ctx, g, func(m *member) error {
		if m.applier.Leadership.Leading() == 0 {
			return ErrNotLeader
		}
		return h.readLedgerOf(m, read)
	})
	if !found && err == nil {
		return ErrNotLeader
	}
	return err
}

// ReadAnyLedger is ReadLedger for a member that need neither lead nor be loaded. It skips one that is busy, has failed
// or is gone, so an error means that this node could not load the member.
func (h *Calls) ReadAnyLedger(ctx context.Context, g ident.GroupID, read func(*rsm.State)) error {
	_, err := withLoaded(ctx, h.loader, g, func(m *member) ([]byte, error) {
		if err := h.readLedgerOf(m, read); errors.Is(err, applier.ErrUnloaded) {
			return nil, err
		}
		return nil, nil
	})
	if errors.Is(err, applier.ErrBusy) || errors.Is(err, group.ErrMemberFailed) || errors.Is(err, group.ErrNoMember) {
		return nil
	}
	return err
}

func (h *Calls) readLedgerOf(m *member, read func(*rsm.State)) error {
	return m.applier.Read(func(s *rsm.State) error {
		if !s.Ready() || !s.BetweenEntries() {
			return applier.ErrBusy
		}
		h.clock.RaiseCut(s.Cut.Number())
		read(s)
		return nil
	})
}

// LoadLedger is ReadAnyLedger for a caller that needs this very member. It waits until the member has its state, and
// keeps it loaded for a while, because a sealed group is unloaded even if it has messages left.
func (h *Calls) LoadLedger(ctx context.Context, g ident.GroupID, read func(*rsm.State)) error {
	_, err := withLoaded(ctx, h.loader, g, func(m *member) ([]byte, error) {
		m.stay.used.Store(true)
		if err := m.awaitMachine(ctx); err != nil {
			return nil, err
		}
		return nil, h.readLedgerOf(m, read)
	})
	return err
}

// IsGone reports whether the heartbeats of a node have stopped. Only nodes that share groups exchange them.
func (h *Health) IsGone(node ident.NodeID) bool { return h.peers.Gone(uint64(node)) }

// admit checks a command or request of a caller. It adds the leader's terms to a request, and makes one of a command for a dormant group.
func (m *member) admit(p *queue.Proposal) error {
	item, a := &p.Item, &m.applier
	command, settles, limit := item.Body, false, a.Config().MaxCommandBytes
	switch {
	case item.Kind == protocol.ItemRequest && !p.HasTerms:
		r, err := protocol.DecodeRequest(item.Body)
		if err != nil || m.spec.Group.IsCatalog() {
			return fmt.Errorf("group %q takes no such request: %w", m.spec.Name, group.ErrInvalidArgument)
		}
		m.host.Clock.RaiseCut(r.Cut)
		p.Describe(&r)
		if command = nil; r.RunsCommand() || r.Begins() || r.PreparesDirect() {
			command = r.Body
		}
		settles = !r.RunsCommand() && !r.Locks()
		if r.Kind == protocol.RequestHistory {
			settles = !r.NeedsSpace()
		}
		if !settles && r.Kind != protocol.RequestHistory && a.Ledger().Frozen {
			return fmt.Errorf("group %q: %w", m.spec.Name, protocol.ErrFrozen)
		}
		if r.Edits() { // a row or a state can be larger than the commands that have made it
			limit, settles = edit.MaxBytes, len(command) <= reserve.MaxFreeingBytes && edit.Deletes(command)
		}
	case item.Kind != protocol.ItemCommand:
		return nil
	case a.Ledger().Frozen:
		return fmt.Errorf("group %q: %w", m.spec.Name, protocol.ErrFrozen)
	}
	if len(command) > limit {
		return fmt.Errorf("group %q: the command has %d bytes, and MaxCommandBytes allows %d: %w", m.spec.Name, len(command), limit, group.ErrCommandTooLarge)
	}
	config := m.published().Config
	if err := m.host.Health.reserve.CheckCommand(&m.spec, config, a.Type(), command, settles); err != nil {
		return err
	}
	if item.Kind == protocol.ItemCommand {
		if !a.Ledger().Dormant {
			return nil
		}
		item.Kind, item.Body = protocol.ItemRequest, new(protocol.Command{Body: command}.Request()).Encode()
	}
	item.Body, p.HasTerms = m.terms().Item(item.Body), true
	return nil
}

func (m *member) terms() protocol.Terms {
	terms := protocol.TermsOf(typedef.Of(m.applier.Type()), m.host.Clock.Cut(), m.spec.Created)
	if m.host.Versions.FleetHas(feature.Lives) {
		terms.OnDemand = false // the catalog decides that
	}
	return terms
}

// checkRules returns why a request must not be proposed yet. It runs on the event loop.
func (m *member) checkRules() error {
	if m.reaches(feature.Requests) {
		return nil
	}
	return fmt.Errorf("group %q: not all nodes have said yet that they know keys, messages and transactions: %w", m.spec.Name, applier.ErrTransferring)
}

// mayRelease reports whether a full disk has room for so many bytes that end a transaction. They may be more than reserve.MaxDrawn: until then the object
// takes no command, not even one that frees space.
func (m *member) mayRelease(it *protocol.Item, size int) bool {
	return m.applier.Ledger().Releases(it) && m.host.Health.reserve.ForGroups() > int64(size)
}

// LedgerTotals sums up the ledgers of groups.
type LedgerTotals struct {
	Keys, Messages, Locks int64
	FullestKeys           float64       // the highest share of its limit that a group has used
	OldestLock            time.Duration // by the time of the groups
}

// LedgerTotals returns those of the groups that are led here and are in memory.
func (h *Reports) LedgerTotals() (t LedgerTotals) {
	led := h.membersIf(func(m *member) bool {
		return m.applier.Leadership.Leading() != 0 && m.applier.Ledger().Summary != (rsm.Summary{}) && m.applier.Sealed() == 0
	})
	now := h.clock.Now().UnixNano()
	for _, m := range led {
		l := m.applier.Ledger()
		keys, messages := l.Counts()
		t.Keys, t.Messages = t.Keys+keys, t.Messages+messages
		t.FullestKeys = max(t.FullestKeys, l.FullestKeys(m.applier.MaxKeys()))
		if l.Holder != (protocol.ID{}) {
			t.Locks, t.OldestLock = t.Locks+1, max(t.OldestLock, time.Duration(now-l.LockedAt))
		}
	}
	return t
}

// LeadsUnloaded reports whether LedgerTotals leaves out a group that is led here and has effects or messages.
func (h *Reports) LeadsUnloaded(g ident.GroupID) bool {
	_, u := h.find(g)
	return leadsWithWork(u)
}

// LifeOver is the life of a group that has ended for good.
const LifeOver = math.MaxUint64

// SealAndLife returns the seal and the life that this node's member has applied. Unlike Life, it also works while the
// group is sealed.
func (h *Calls) SealAndLife(ctx context.Context, g ident.GroupID) (sealed, life uint64, err error) {
	m, err := h.loader.loaded(ctx, g)
	if err != nil {
		return 0, 0, err
	}
	return m.applier.Sealed(), m.applier.Ledger().Life, nil
}

// Life returns the life of a group that is led here. It is 0 while the group is closed, as during a restore.
func (h *Calls) Life(ctx context.Context, g ident.GroupID) (uint64, error) {
	if info, here := h.directory.Info(g); here && info.Ended() {
		return LifeOver, nil
	} else if here && info.Sealed != 0 {
		return 0, nil
	}
	if _, err := h.Committed(ctx, g); err != nil {
		return 0, err
	}
	m, err := h.loader.loaded(ctx, g)
	if err != nil {
		return 0, err
	}
	_ = m.applier.Read(func(*rsm.State) error { return nil }) // the caller that has ended it may have its answer before the entry is published
	life := m.applier.Ledger().Life
	if m.applier.Sealed() == lifecycle.EndedSeal {
		return LifeOver, nil
	}
	return life, nil
}
