package engine

import (
	"encoding/hex"
	"time"

	"github.com/raftfleet/raftfleet/internal/rsm"
	"github.com/raftfleet/raftfleet/internal/typed"
)

// PendingLedger describes the keys, messages and transactions of a group.
type PendingLedger struct {
	Keys, MaxKeys, Messages int
	Receivers               []PendingReceiver // the first ones by name
	Decisions               int
	// Of the transaction that holds the object, if there is one.
	Lock, Coordinator string
	LockedAt          time.Time
}

// PendingReceiver has the messages to one group that are not acknowledged.
type PendingReceiver struct {
	To, Operation string // the operation is that of the first message
	Messages      int
}

// pendingLedger lists at most limit receivers. The caller holds machineMu.
func (m *member) pendingLedger(limit int) *PendingLedger {
	s := &m.applyState.state
	counts := s.Counts()
	p := &PendingLedger{Keys: counts.Keys, MaxKeys: m.maxKeys(), Messages: counts.Messages, Decisions: counts.Decisions}
	for pair := range s.Pairs() {
		if len(p.Receivers) == limit {
			break
		}
		for first := range s.Messages(pair.To, 0) {
			p.Receivers = append(p.Receivers, PendingReceiver{To: pair.To, Operation: typed.Operation(first.Command), Messages: pair.Count})
			break
		}
	}
	if l, locked := s.Lock(s.Holder()); locked {
		p.Lock, p.Coordinator, p.LockedAt = hex.EncodeToString(l.ID[:]), l.Coordinator, time.Unix(0, m.applyState.ledgerInfo().lockedAt).UTC()
	}
	return p
}

func (m *member) maxKeys() int { return rsm.TermsOf(typed.Of(m.typ), 0, 0).MaxKeys }

// LedgerTotals sums up the ledgers of groups.
type LedgerTotals struct {
	Keys, Messages, Locks int64
	FullestKeys           float64       // the highest share of its limit that a group has used
	OldestLock            time.Duration // by the time of the groups
}

// LedgerTotals returns those of the groups that are led here and are in memory.
func (h *Host) LedgerTotals() (t LedgerTotals) {
	var led []*member
	h.mu.RLock()
	for _, m := range h.members {
		if m.leading.Load() != 0 && m.applyState.ledger.Load() != nil && m.applyState.sealed.Load() == 0 {
			led = append(led, m)
		}
	}
	h.mu.RUnlock()
	now := h.Now().UnixNano()
	for _, m := range led {
		l := m.applyState.ledgerInfo()
		keys := int64(l.keys.Load())
		t.Keys, t.Messages = t.Keys+keys, t.Messages+int64(l.messages.Load())
		t.FullestKeys = max(t.FullestKeys, float64(keys)/float64(m.maxKeys()))
		if l.Holder != (rsm.ID{}) {
			t.Locks, t.OldestLock = t.Locks+1, max(t.OldestLock, time.Duration(now-l.lockedAt))
		}
	}
	return t
}
