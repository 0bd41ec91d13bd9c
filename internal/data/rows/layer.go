package rows

import (
	"iter"

	"github.com/raftfleet/raftfleet/internal/base/atomics"
)

// Large tables have three layers. A read asks them from the top:
//
//	Memory  the changes since the last snapshot began
//	Frozen  the changes in that snapshot, until the disk has them
//	Disk    all else
//
// The disk gets changes only after their snapshot is durable. Rows read the same before and after that, so it needs no lock and no sync.

// A Disk has the rows of one member as they were at a snapshot. Any goroutine may use it.
type Disk interface {
	Source
	// ID tells these rows from others of the member, such as those that it is receiving.
	ID() uint64
	Total() Size
	// Pin returns one that later snapshots do not change. It holds space until it is garbage.
	Pin() Disk
	// Err returns why reads fail. They find nothing then, so whatever was computed from them must be dropped.
	Err() error
	// Damaged makes all later reads fail.
	Damaged(why error)
}

// Frozen is what lies below a Memory.
type Frozen struct{ layers atomics.Pointer[layers] }

type layers struct {
	changes *Memory // nil if the disk has them
	disk    Disk
}

func freeze(changes *Memory, d Disk) *Frozen {
	if changes != nil {
		changes = &Memory{spaces: changes.spaces, total: changes.total, below: freeze(nil, d), tried: changes.tried}
	}
	f := new(Frozen)
	atomics.Store(&f.layers, &layers{changes, d})
	return f
}

func (f *Frozen) source() Source {
	l := atomics.Load(&f.layers)
	if l.changes != nil {
		return l.changes
	}
	return l.disk
}

// Disk returns the lowest layer.
func (f *Frozen) Disk() Disk { return atomics.Load(&f.layers).disk }

// Rows returns all rows. Call it and Changes only before Stored.
func (f *Frozen) Rows() Reader { return atomics.Load(&f.layers).changes }

// Buffered returns about how many bytes of memory the changes need.
func (f *Frozen) Buffered() int64 {
	top, _ := atomics.Load(&f.layers).changes.Buffered()
	return top
}

// InUse reports whether commands have run on these rows here, as on a leader. They are then likely to be read again.
func (f *Frozen) InUse() bool { return atomics.Load(&f.layers).changes.tried }

// Inherits reports whether the rows that the disk has in a space still count.
func (f *Frozen) Inherits(space string) bool {
	s := atomics.Load(&f.layers).changes.spaces[space]
	return s != nil && s.inherits
}

// Changes yields those of a space that has rows, in order. A nil value is a delete.
func (f *Frozen) Changes(space string) iter.Seq2[[]byte, []byte] {
	return atomics.Load(&f.layers).changes.spaces[space].scan(Range{})
}

// Stored frees the changes, since a disk has them now.
func (f *Frozen) Stored(d Disk) { atomics.Store(&f.layers, &layers{disk: d}) }

// Disk returns nil if all rows are in memory.
func (m *Memory) Disk() Disk {
	if m == nil || m.below == nil {
		return nil
	}
	return m.below.Disk()
}

// Err returns that of the disk.
func (m *Memory) Err() error {
	if d := m.Disk(); d != nil {
		return d.Err()
	}
	return nil
}

// Buffered returns about how many bytes of memory the top layer and the frozen one need.
func (m *Memory) Buffered() (top, frozen int64) {
	if m == nil {
		return 0, 0
	}
	for _, s := range m.spaces {
		top += s.buffered
	}
	if m.below != nil {
		frozen, _ = atomics.Load(&m.below.layers).changes.Buffered()
	}
	return top, frozen
}

// Freeze begins a new top layer, and returns all that the disk lacks. If there is no disk yet, it calls create. What it has returned before must be
// stored by now, or never.
func (m *Memory) Freeze(create func() Disk) *Frozen {
	if m.below == nil {
		m.below = freeze(nil, create())
	}
	l, top := atomics.Load(&m.below.layers), make(map[string]*keySpace, len(m.spaces))
	for name, s := range m.spaces {
		top[name] = newSpace(s.size, true)
		atomics.Store(&top[name].gaps, atomics.Load(&s.gaps))
		if s.inherits && l.changes != nil {
			merged := l.changes.spaces[name].clone()
			for key, value := range s.scan(Range{}) {
				merged.set(key, value)
			}
			merged.size, m.spaces[name] = s.size, merged
		}
	}
	m.below = freeze(m, l.disk)
	m.spaces, m.tried = top, false
	return m.below
}

// Pinned returns a version that outlasts the next Freeze.
func (m *Memory) Pinned() *Memory {
	v := m.clone()
	if m.below != nil {
		l := atomics.Load(&m.below.layers)
		v.below = freeze(l.changes, l.disk.Pin())
	}
	return v
}

// Replay applies the changes of a Journal, followed by its sizes. It reads nothing from disk.
func (m *Memory) Replay(changes []byte) error { return Apply(changes, replayer{m}) }

// Replayer returns the writer that Replay uses. The sizes are right only once the journal's sizes have been replayed.
func (m *Memory) Replayer() Writer { return replayer{m} }

type replayer struct{ *Memory }

func (r replayer) Set(space string, key, value []byte) []byte {
	if s := r.spaces[space]; s != nil && s.inherits {
		r.notes.set(space, key)
		s.set(key, value)
		return nil
	}
	return r.Memory.Set(space, key, value)
}

func (r replayer) resized(space string, size Size) {
	if s := r.spaces[space]; s != nil && s.inherits {
		r.grow(space, s, size.minus(s.size))
	}
}
