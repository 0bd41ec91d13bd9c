package residency

import (
	"math"
	"slices"

	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// The entries behind the snapshot of a record are its tail. They stay in the log, whose index needs memory, and a start
// has to read them. So the tails of a node have a budget, and are folded into snapshots when they exceed it.

const (
	// MaxTail limits the tail of a record. An entry counts once for each tailUnit bytes that it has begun.
	MaxTail  = 32
	tailUnit = 512

	// The index of the log needs about tailOverhead bytes for a tail, and entryOverhead more for each of its entries.
	tailOverhead  = 64
	entryOverhead = 11
	// mostTailBytes is the largest budget. It limits the log that a start must read.
	mostTailBytes = 80 << 20
	// volumeShare is the inverse of the part of the volume that tails may fill.
	volumeShare = 16
)

// TailOf returns the Tail of some entries that have so many bytes together.
func TailOf(entries uint64, bytes int64) uint8 {
	if entries == 0 {
		return 0
	}
	return uint8(min(entries+uint64(bytes/tailUnit), math.MaxUint8))
}

func tailBytes(tail uint8) int64 {
	if tail == 0 {
		return 0
	}
	return tailOverhead + entryOverhead*int64(tail)
}

// TailBudget returns how much memory the tails may use: half of that for members. volume is the size of the
// log's volume, 0 if it has no limit. Longer tails would be folded less often, but each load replays one.
func (b *Memory) TailBudget(volume int64) int64 {
	budget := int64(mostTailBytes)
	if b.Limit > 0 {
		budget = min(budget, b.bound()/2)
	}
	if volume > 0 {
		budget = min(budget, volume/volumeShare/tailUnit*entryOverhead)
	}
	return budget
}

// SuspensionBudget returns how much memory the effects of unloaded leaders may use.
func (b *Memory) SuspensionBudget() int64 {
	if b.Limit <= 0 {
		return math.MaxInt64
	}
	return b.bound() * 3 / 8
}

// Tails returns how many records have a tail, and how much memory these need. It takes no lock.
func (t *Table) Tails() (count, bytes int64) { return t.tails.Load(), t.tailBytes.Load() }

// TailBytes returns the memory of the tails that counts toward the limit. What is far beyond their budget does not:
// it is being folded, and that may need loads.
func (t *Table) TailBytes(b *Memory) int64 { return min(t.tailBytes.Load(), b.TailBudget(0)*5/4) }

func (t *Table) countTail(was, now uint8) {
	if was != now {
		t.tails.Add(int64(min(now, 1)) - int64(min(was, 1)))
		t.tailBytes.Add(tailBytes(now) - tailBytes(was))
	}
}

// WithTails returns the groups whose records have a tail, in ascending order.
func (t *Table) WithTails() []ident.GroupID {
	groups := make([]ident.GroupID, 0, t.tails.Load())
	v := t.View()
	v.EachUnloaded(func(g ident.GroupID, n *Numbers, _ *Common) {
		if n.Tail > 0 {
			groups = append(groups, g)
		}
	})
	v.Close()
	slices.Sort(groups)
	return groups
}

// BeginFold gives the caller the disk of a record whose tail is committed, and returns the record, or else nil. Until
// Folded, its messages and loads wait.
func (t *Table) BeginFold(g ident.GroupID) *Unloaded {
	return t.beginFoldIf(g, func(row *unloadedRow) bool { return row.Tail > 0 })
}

// BeginMark is BeginFold for a record whose log ends at an index and was deleted, so that only its snapshot can take
// a mark.
func (t *Table) BeginMark(g ident.GroupID, index uint64) *Unloaded {
	return t.beginFoldIf(g, func(row *unloadedRow) bool { return t.unloaded.commonOf(row).Unlogged && row.Index == index })
}

func (t *Table) beginFoldIf(g ident.GroupID, wanted func(*unloadedRow) bool) *Unloaded {
	t.mu.Lock()
	defer t.mu.Unlock()
	row := t.unloaded.row(g)
	if row == nil || row.stage != OnDisk || !wanted(row) || row.Open > 0 || row.Work == WorkUnknown || t.closed() {
		return nil
	}
	row.become(Folding)
	return new(t.unloaded.member(row))
}

// A Fold is the result of folding a tail.
type Fold struct {
	Size     int64  // of the new snapshot, which is durable. 0 if there is none
	Unlogged bool   // the caller deletes the log
	Step     *Write // that has needed the snapshot, or nil
}

// Folded ends a fold, and returns the messages that have waited for it. Unless load is nil, the caller begins the load
// that has waited.
func (t *Table) Folded(g ident.GroupID, f Fold) (waiting []Message, load *Unloaded) {
	t.mu.Lock()
	defer t.mu.Unlock()
	row := t.unloaded.row(g)
	if f.Size > 0 && f.Step != nil {
		t.adopt(row, &f.Step.next)
	}
	if f.Size > 0 {
		row.Size = f.Size
	}
	if f.Unlogged {
		t.countTail(row.Tail, 0)
		row.Tail = 0
		t.unloaded.change(row, func(c *Common) { c.Unlogged = true })
	}
	if t.handOn(row, false) {
		load = new(t.unloaded.member(row))
	}
	return t.takeDelayed(g), load
}
