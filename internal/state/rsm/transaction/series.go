package transaction

import (
	"bytes"
	"encoding/binary"
	"iter"
	"slices"

	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm/ledger"
	"github.com/raftfleet/raftfleet/internal/state/rsm/lifecycle"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// Direct transactions of the same two groups can lock their participant together, as a series. The first one is the holder. Each successor runs
// on the results of those before it, as if they had committed, and its vote names its predecessor. The coordinator accepts such a vote only if it has
// committed that very lock. So the commits of a series are always a prefix of it, and an abort drops all later locks.
//
// A series is made in one entry and never grows, so other work waits for it about as long as for a single transaction. Its locks are resolved in their
// order. Each successor becomes the holder in its turn.

// MaxSeries is how many transactions lock an object together. Each one first repeats the changes of all its predecessors.
const MaxSeries = 16

var successorPrefix = ledger.KeyOf(ledger.RecordSuccessor, "")

// A series has the locks that the present evaluation has taken, as long as another one may follow them.
type series []Lock

// takes reports whether an item is a prepare that can be the next one of the series.
func (s series) takes(it *protocol.Item, head protocol.Head, l *ledger.Ledger) bool {
	if len(s) == 0 || len(s) == MaxSeries || head.Kind != protocol.RequestPrepare {
		return false
	}
	terms, r, err := protocol.ReadItem(it.Body)
	if err != nil || r.SeriesOf() != s[0].Coordinator {
		return false
	}
	// The keys of the series are not in the ledger yet, so it must not have one twice, or more than there is room for.
	key := r.DirectPrepare().Key
	if key.ID != (protocol.ID{}) && !key.Brief && l.Keys(ledger.SharedQuota).Keys+len(s) >= terms.MaxKeys {
		return false
	}
	return !slices.ContainsFunc(s, func(earlier Lock) bool {
		return earlier.ID == head.Transaction() || bytes.HasPrefix(earlier.Key, key.ID[:])
	})
}

// extend is called after each direct prepare that has taken a lock. open says that its steps have succeeded, and have not ended the object.
func (c *call) extend(l *Lock, r *protocol.DirectPrepare, open bool) {
	if open && r.InSeries && !r.NoWait && c.Action == lifecycle.Serve {
		c.stage.series = append(c.stage.series, *l)
	} else {
		c.stage.series = nil
	}
}

// after returns the typedef.Outcome.After for the next lock of the series.
func (s series) after() []byte {
	if len(s) == 0 {
		return nil
	}
	last := &s[len(s)-1]
	return binary.BigEndian.AppendUint64(bytes.Clone(last.ID[:]), last.Token)
}

// nextKey returns the key in the ledger for the next lock of the series.
func (s series) nextKey() string {
	if len(s) == 0 {
		return ledger.LockKey
	}
	return successorPrefix + string(rune(len(s)))
}

// Predecessor returns the transaction and the token that a vote relies on, or zero.
func Predecessor(vote typedef.Outcome) (id protocol.ID, token uint64) {
	if len(vote.After) != len(id)+8 {
		return id, 0
	}
	return protocol.ID(vote.After), binary.BigEndian.Uint64(vote.After[len(id):])
}

// follows reports whether the coordinator has committed the predecessor of a vote, and returns the time of that commit. If it has forgotten the
// decision already, the transaction only has to start over, outside of any series.
func (c *call) follows(participant string, vote typedef.Outcome) (at int64, committed bool) {
	id, token := Predecessor(vote)
	for _, p := range Participants(c.Ledger, id) {
		if p.Name == participant && p.Token == token && token != 0 {
			if vote.Time != 0 {
				o, _ := typedef.OutcomeFormat.Decode(p.Outcome)
				at = o.Time
			}
			return at, true
		}
	}
	return 0, false
}

// advance is called when the holder is gone. If that has committed, its successor takes its place, and otherwise all successors go too.
func (c *call) advance(committed bool) {
	c.stage.series = nil
	var keys []string
	var next []byte
	for position, lock := range c.Scan(successorPrefix, "") {
		if keys = append(keys, successorPrefix+position); committed {
			next = lock
			break
		}
	}
	for _, key := range keys {
		c.Remove(key)
	}
	if next != nil {
		c.Set(ledger.LockKey, next)
	}
}

// Successors returns the transactions that are prepared after the holder, in their order.
func Successors(l *ledger.Ledger) []protocol.ID {
	if l.Count(ledger.RecordSuccessor) == 0 { // as nearly always, and the loop allocates
		return nil
	}
	var ids []protocol.ID
	for _, lock := range l.Scan(successorPrefix, "") {
		ids = append(ids, protocol.ID(lock))
	}
	return ids
}

// AllPrepared yields the locks of the transactions that another group decides: that of Prepared, and then those of the Successors.
func AllPrepared(l *ledger.Ledger) iter.Seq[Lock] {
	if l.Holder() == (protocol.ID{}) { // each backup asks all busy objects, and a closure with a Lock is large
		return func(func(Lock) bool) {}
	}
	holder, held := Prepared(l)
	return withSuccessors(l, holder, held)
}

// Locks is AllPrepared for locks of any kind.
func Locks(l *ledger.Ledger) iter.Seq[Lock] {
	holder, held := LockOf(l, l.Holder())
	return withSuccessors(l, holder, held)
}

func withSuccessors(l *ledger.Ledger, holder Lock, held bool) iter.Seq[Lock] {
	return func(yield func(Lock) bool) {
		if !held || !yield(holder) {
			return
		}
		for _, encoded := range l.Scan(successorPrefix, "") {
			if lock, _ := decodeLock(encoded); !yield(lock) {
				return
			}
		}
	}
}
