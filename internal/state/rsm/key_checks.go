package rsm

import "github.com/raftfleet/raftfleet/internal/data/tables"

// keyChecks returns what this build knows about the keys of the object's rows, nil if there is nothing to check.
func (s *State) keyChecks() *tables.KeyChecks {
	o := s.Object
	if o == nil || o.rows == nil || s.Build.Schema() == nil {
		return nil
	}
	if o.keys.Load() == nil { // queries may get here together
		o.keys.CompareAndSwap(nil, new(tables.KeyChecks))
	}
	return o.keys.Load()
}

func (o *Object) followKeyChecks() {
	if o != nil && o.keys.Load() != nil {
		o.keys.Load().Follow(o.Rows().Total().Sum)
	}
}

// UseKeyChecks lets an object go on with the checks from before it was unloaded, as far as they still hold. It keeps the checks that
// calls have begun since then.
func (o *Object) UseKeyChecks(k *tables.KeyChecks) {
	o.followKeyChecks()
	begun := o.keys.Swap(k)
	o.Forget() // its queries have the former ones
	o.followKeyChecks()
	k.Adopt(begun)
}

// KeyStatus is tables.KeyChecks.Status.
func (o *Object) KeyStatus() (unfinished bool, found *tables.Misfit) {
	if o == nil {
		return false, nil
	}
	return o.keys.Load().Status()
}

// CheckKeys compares some more rows of the tables in use with this build's key functions. It changes nothing that is replicated.
func (s *State) CheckKeys() {
	if unfinished, _ := s.Object.KeyStatus(); unfinished {
		_ = s.before(0, upkeepOperation)
		s.keyChecks().Step(s.Object.Rows())
	}
}

// CheckAllKeys repeats CheckKeys until all rows are compared.
func (s *State) CheckAllKeys() {
	for unfinished := true; unfinished; unfinished, _ = s.Object.KeyStatus() {
		s.CheckKeys()
	}
}
