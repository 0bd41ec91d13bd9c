package object

import (
	"github.com/raftfleet/raftfleet/internal/base/atomics"
	"github.com/raftfleet/raftfleet/internal/data/tables"
)

// KeyChecks returns what this build knows about the keys of the object's rows, nil if there is nothing to check.
func (o *Object) KeyChecks(schema *tables.Schema) *tables.KeyChecks {
	if o == nil || o.rows == nil || schema == nil {
		return nil
	}
	if atomics.Load(&o.keys) == nil { // queries may get here together
		atomics.CompareAndSwap(&o.keys, nil, new(tables.KeyChecks))
	}
	return atomics.Load(&o.keys)
}

// FollowKeyChecks tells the checks how the rows are now. They begin again if another leader has changed the rows.
func (o *Object) FollowKeyChecks() {
	if o != nil && atomics.Load(&o.keys) != nil {
		atomics.Load(&o.keys).Follow(o.Rows().Total().Sum)
	}
}

// UseKeyChecks lets an object go on with the checks from before it was unloaded, as far as they still hold. It keeps the checks that
// calls have begun since then.
func (o *Object) UseKeyChecks(k *tables.KeyChecks) {
	o.FollowKeyChecks()
	begun := atomics.Swap(&o.keys, k)
	o.Forget() // its queries have the former ones
	o.FollowKeyChecks()
	k.Adopt(begun)
}

// KeyStatus is tables.KeyChecks.Status.
func (o *Object) KeyStatus() (unfinished bool, found *tables.Misfit) {
	if o == nil {
		return false, nil
	}
	return atomics.Load(&o.keys).Status()
}
