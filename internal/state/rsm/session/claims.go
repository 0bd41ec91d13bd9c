package session

import (
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// Claims are the slots whose commands a leader has run for one entry.
type Claims struct {
	table  *Sessions
	now    int64
	first  [2]uint64 // zero until one is claimed. Many entries have no other
	others map[[2]uint64]bool
}

// Claims begins those of an entry with a time.
func (t *Sessions) Claims(now int64) Claims { return Claims{table: t, now: now} }

// Claim reports whether a command was certainly not applied yet, and whether it is the first one of its slot in this entry.
func (c *Claims) Claim(it *protocol.Item) bool {
	if it.Session == 0 {
		return true
	}
	slot := [2]uint64{it.Session, uint64(SlotOf(it.Sequence))}
	claimed := len(c.others)
	if c.first[0] != 0 {
		claimed++
	}
	if slot == c.first || c.others[slot] || c.table.foreign(it) || !c.table.fresh(it.Session, it.Sequence, c.now, claimed) {
		return false
	}
	switch {
	case claimed == 0:
		c.first = slot
	case c.others == nil:
		c.others = map[[2]uint64]bool{slot: true}
	default:
		c.others[slot] = true
	}
	return true
}
