package engine

import (
	"time"

	"github.com/raftfleet/raftfleet/internal/rsm"
)

// LedgerTotals sums up the ledgers of groups.
type LedgerTotals struct {
	Keys, Messages, Locks int64
	FullestKeys           float64       // the highest share of its limit that a group has used
	OldestLock            time.Duration // by the time of the groups
}

// LedgerTotals returns those of the groups that are led here and are in memory.
func (h *Host) LedgerTotals() (t LedgerTotals) {
	led := h.membersIf(func(m *member) bool {
		return m.applier.Leading() != 0 && m.applier.Ledger().Summary != (rsm.Summary{}) && m.applier.Sealed() == 0
	})
	now := h.Now().UnixNano()
	for _, m := range led {
		l := m.applier.Ledger()
		keys, messages := l.Counts()
		t.Keys, t.Messages = t.Keys+keys, t.Messages+messages
		t.FullestKeys = max(t.FullestKeys, float64(keys)/float64(m.applier.MaxKeys()))
		if l.Holder != (rsm.ID{}) {
			t.Locks, t.OldestLock = t.Locks+1, max(t.OldestLock, time.Duration(now-l.LockedAt))
		}
	}
	return t
}
