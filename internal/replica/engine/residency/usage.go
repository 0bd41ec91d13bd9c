package residency

import (
	"cmp"
	"maps"
	"slices"

	"github.com/raftfleet/raftfleet/internal/base/atomics"
)

// Unloading cannot help against members that must stay loaded. So while memory is crowded, the event loops count what
// keeps their members in memory. The count tells operators what uses the memory, and lets the node refuse only those
// calls that would add to it. Nothing is counted while the members fit.

// A Cause is why a member is in memory.
type Cause uint8

// The causes. A member that has several counts for the last one.
const (
	Called   Cause = iota // it is in use, or is about to be unloaded
	Messages              // it has undelivered messages or open transactions
	Effects               // it has pending effects, which include the batches of consumers
	Outgrown              // its rows alone need more memory than the node has
	Kept                  // its settings or hooks rule out unloading
)

// Waits reports whether such a member can be unloaded once the program or another group has done something.
func (c Cause) Waits() bool { return c == Messages || c == Effects }

// A Holder stands for the members of one type that are in memory for the same cause.
type Holder struct {
	Type  string
	Cause Cause
}

// A Share is the memory that a Holder uses.
type Share struct {
	Holder
	Groups int
	Bytes  int64
	Rows   int64 // the part of Bytes that the rows of tables take
}

// A Census counts the members of one event loop.
type Census map[Holder]Share

// Add adds a share to the one with the same holder.
func (c Census) Add(s Share) {
	sum := c[s.Holder]
	c[s.Holder] = Share{
		Holder: s.Holder, Groups: sum.Groups + s.Groups, Bytes: sum.Bytes + s.Bytes, Rows: sum.Rows + s.Rows,
	}
}

// usage is the sum of the newest censuses. It never changes.
type usage struct {
	shares  Census
	called  int64 // bytes of the members that are Called
	waiting int64 // bytes of the members whose cause Waits
	rows    int64 // bytes of the rows of members that are Outgrown or Kept
}

var noUsage usage

func (b *Memory) usage() *usage { return cmp.Or(atomics.Load(&b.counted), &noUsage) }

// Report replaces the census of an event loop. The caller must not change c afterwards. It may be nil.
func (b *Memory) Report(loop int, c Census) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.censuses == nil {
		b.censuses = make(map[int]Census)
	}
	b.censuses[loop] = c
	sum := &usage{shares: make(Census)}
	for _, census := range b.censuses {
		for _, s := range census {
			sum.shares.Add(s)
			switch {
			case s.Cause == Called:
				sum.called += s.Bytes
			case s.Cause.Waits():
				sum.waiting += s.Bytes
			default:
				sum.rows += s.Rows
			}
		}
	}
	atomics.Store(&b.counted, sum)
}

// Shares returns what uses the memory while it is Crowded, the largest share first.
func (b *Memory) Shares() []Share {
	return slices.SortedFunc(maps.Values(b.usage().shares), func(x, y Share) int {
		return cmp.Or(cmp.Compare(y.Bytes, x.Bytes), cmp.Compare(x.Type, y.Type), cmp.Compare(x.Cause, y.Cause))
	})
}

// IsFullOfCalled reports whether the members that are in use exceed the bound all by themselves.
func (b *Memory) IsFullOfCalled() bool { return b.beyond(b.usage().called, 0) }

// RowsDoNotFit reports whether rows that no unloading can free are a quarter beyond the bound all by themselves.
func (b *Memory) RowsDoNotFit() bool {
	return b.HeapIsFullOfRows() || (b.beyond(b.usage().rows, 1) && b.Exceeds(1))
}

// HeapIsFullOfRows reports whether the heap is near its limit on a node that has nowhere else to put a row.
func (b *Memory) HeapIsFullOfRows() bool { return b.RowsStayInHeap && b.critical.Load() }

// The node refuses work in steps, as the members that wait take more and more quarters beyond the bound. The steps are
// apart, so that the work which one of them holds back does not cause the next one.
const (
	refuseWorkAt = 3
	overrunAt    = 4
)

// RefusesWork reports whether no further group of a type may begin to wait for effects or messages.
func (b *Memory) RefusesWork(typeName string) bool {
	return b.refuses(refuseWorkAt, typeName)
}

// IsOverrun reports whether the waiting groups of a type have kept growing despite that. The node then also refuses
// what runs before anybody knows whether it starts an effect or sends a message.
func (b *Memory) IsOverrun(typeName string) bool { return b.refuses(overrunAt, typeName) }

// refuses reports whether the waiting members are some quarters beyond the bound, or endanger the process, and a type
// is to blame. It is to blame if it takes an eighth of the bound for such members.
func (b *Memory) refuses(quarters int64, typeName string) bool {
	u := b.usage()
	if u.waiting == 0 {
		return false
	}
	endangers := b.critical.Load() && u.waiting > b.bound()
	if !endangers && !b.beyond(u.waiting, quarters) {
		return false
	}
	return u.shares[Holder{typeName, Effects}].Bytes+u.shares[Holder{typeName, Messages}].Bytes > b.bound()/8
}
