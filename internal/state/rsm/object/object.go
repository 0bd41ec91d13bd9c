// Package object holds the encoded state and the rows of an object, and what this build has decoded or checked of them.
package object

import (
	"fmt"
	"hash/crc32"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/atomics"
	"github.com/raftfleet/raftfleet/internal/data/delta"
	"github.com/raftfleet/raftfleet/internal/data/rows"
	"github.com/raftfleet/raftfleet/internal/data/tables"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm/program"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// MaxObjectBytes is more than any type allows.
const MaxObjectBytes = 16 << 20

// Object is the state of a group whose entries hold results. Only data and rows are replicated; machines are decoded from data when they are needed.
// It is nil in a state machine, and the methods that read it allow that, except View and Footprint.
type Object struct {
	// data is the state as a machine's snapshot has it. It is replaced, never changed. It is empty until a command has succeeded: then the
	// state is that of a new group.
	data  []byte
	rows  *rows.Memory                     // nil until it has had any
	view  atomics.Pointer[program.Decoded] // of data, for queries
	drift atomics.Pointer[typedef.Drift]   // of data, if it was decoded
	keys  atomics.Pointer[tables.KeyChecks]

	// Incomplete is why a derivation could not read the old rows, or nil. The history is then wrong, and no snapshot may have it.
	Incomplete error

	evaluated   bool // this build has computed the next entry, so the drift stays
	ItemsWaited bool // for timers in the last evaluation, see schedule.Stage
	ItemsFirst  bool // what ItemsWaited was when the present entry was first evaluated
	// TimersResume is the time before which this leader fires no timer, because the first one has found a global index unavailable. It is not replicated.
	TimersResume int64
}

// Drift returns how the stored object differs from the type in this build, as far as commands and queries have found. It is nil if it does not.
func (o *Object) Drift() *typedef.Drift {
	if o == nil {
		return nil
	}
	return atomics.Load(&o.drift)
}

// Blank reports whether the state is that of an object on which no command has succeeded.
func (o *Object) Blank() bool { return o != nil && len(o.data) == 0 }

// Forget frees the machine of an object. The next query decodes the state again.
func (o *Object) Forget() {
	if o != nil {
		atomics.Store(&o.view, nil)
	}
}

// Data returns the state of an object without its rows, as its machine restores it. It is empty for a state machine and for a Blank object.
// The bytes never change, and the caller must not change them.
func (o *Object) Data() []byte {
	if o == nil {
		return nil
	}
	return o.data
}

// StoredSum returns the checksum of an object's state.
func (o *Object) StoredSum() uint32 {
	if o == nil {
		return 0
	}
	return crc32.ChecksumIEEE(o.data)
}

// Restored returns the object that a snapshot has. store may be nil.
func Restored(data []byte, store *rows.Memory) *Object { return &Object{data: data, rows: store} }

// Decode returns a machine for the present or a tried state, and remembers its drift.
func (o *Object) Decode(t group.Type, data []byte) *program.Decoded {
	d := program.Load(t, data)
	if o != nil {
		atomics.Store(&o.drift, d.Drift)
	}
	return d
}

// DecodeAnew returns a machine for one command or step of a transaction. It shares no memory with anything that ran before, so the next state depends
// only on the encoded one. A new object's state takes the same way: its constructor may return maps that the program also uses elsewhere.
func (o *Object) DecodeAnew(t group.Type, data []byte) *program.Decoded {
	d := o.Decode(t, data)
	if len(data) == 0 && d.Drift == nil {
		if first, err := d.Typed.AppendObject(nil); err == nil { // else the command must make it a state that can be encoded
			return o.Decode(t, first)
		}
	}
	return d
}

// View returns the machine that answers queries. If there is none, it decodes one, and gives it the Meta that meta returns.
func (o *Object) View(t group.Type, meta func() group.Meta) *program.Decoded {
	v := atomics.Load(&o.view)
	if v == nil { // queries that come together may each decode one
		v = o.Decode(t, o.data)
		v.At(meta())
		atomics.Store(&o.view, v)
	}
	return v
}

// ComputedHere says whether this build has computed the state in the next entry. If so, what is known about the drift stays true.
// It returns what was said before.
func (o *Object) ComputedHere(here bool) (was bool) {
	if o != nil {
		was, o.evaluated = o.evaluated, here
	}
	return was
}

// Change applies the change of the state in an evaluated batch.
func (o *Object) Change(change []byte) error {
	atomics.Store(&o.view, nil)
	ours := o.evaluated
	if o.evaluated = false; len(change) == 0 {
		return nil
	}
	data, err := delta.Apply(o.data, change, MaxObjectBytes)
	if err != nil {
		return fmt.Errorf("%w: %w", err, protocol.ErrDiffers)
	}
	o.data = data
	if !ours {
		atomics.Store(&o.drift, nil)
	}
	return nil
}

// Successor returns the blank object that takes the place of one that has ended. It gets the rows if they have a history, since the next entries
// move them into that. Even an empty history knows which times are settled. o remains for queries about the last state.
func (o *Object) Successor() *Object {
	next := new(Object)
	if o.KeepsHistory() {
		next.rows, next.Incomplete = o.rows, o.Incomplete
	}
	if o.RowsOnDisk() != nil || next.rows != nil { // the next snapshot deletes them
		o.rows = o.rows.Pinned()
		o.Forget()
	}
	return next
}

// Footprint returns about how many bytes of memory the object needs. saved is nil, or an earlier version of its rows that the group keeps.
func (o *Object) Footprint(sample int, saved *rows.Memory) int64 {
	decodedBytes := int64(0)
	if v := atomics.Load(&o.view); v != nil {
		decodedBytes = v.Footprint(sample)
	}
	top, frozen := o.rows.Buffered()
	if saved != nil { // most rows are in both
		earlier, _ := saved.Buffered()
		top = max(top, earlier)
	}
	return top + frozen + int64(len(o.data)) + max(decodedBytes, 2*int64(len(o.data))) // any query may decode it
}
