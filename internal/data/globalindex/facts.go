package globalindex

import (
	"slices"

	"github.com/raftfleet/raftfleet/internal/data/typedef"
)

// A KeyUse says what one call of a transaction function has done with a unique key.
type KeyUse struct {
	Key     string `msgpack:"k"`
	Had     bool   `msgpack:"b,omitempty"` // the object had the key before the call
	Has     bool   `msgpack:"a,omitempty"` // and after it
	Asked   bool   `msgpack:"q,omitempty"` // the call has tried to take it, and so depends on other objects
	Refused bool   `msgpack:"r,omitempty"` // see typedef.Step.Refused
}

// IndexUses are the uses in one index, sorted by key.
type IndexUses struct {
	Shape Shape    `msgpack:"s"`
	Keys  []KeyUse `msgpack:"k"`
}

// UsesFormat is the format of typedef.TrialAnswer.Keys.
var UsesFormat = typedef.NewFormat[[]IndexUses]()

// Facts are what a transaction has observed and cannot lock. They describe the fleet before the transaction's own
// changes.
type Facts struct {
	Indexes []IndexFacts `msgpack:"i,omitempty"`
	Absent  []string     `msgpack:"a,omitempty"` // names that have no object
	// Called has the transaction's objects. Of any other owner of a key, it has observed only that there is one.
	Called []string `msgpack:"c,omitempty"`
	// Waits says that the reader has locked nothing, and so may wait for other transactions.
	Waits bool `msgpack:"w,omitempty"`
	// Transaction is set by a coordinator, whose own locks are not in the way.
	Transaction [16]byte `msgpack:"t"`
}

// IndexFacts are the facts about one unique index.
type IndexFacts struct {
	Type  string    `msgpack:"t"`
	Shape Shape     `msgpack:"s"`
	Ready bool      `msgpack:"r,omitempty"` // the index must be ready for lookups
	Keys  []KeyFact `msgpack:"k"`
}

// A KeyFact says which objects have a key.
type KeyFact struct {
	Key string `msgpack:"k"`
	// Owners is sorted, and has several names only if the index has duplicates. An object that Read.Prefix hides is
	// Hidden.
	Owners []string `msgpack:"o,omitempty"`
	// MovesTo is set by a coordinator. The transaction's locks must then free the key in all other owners.
	MovesTo string `msgpack:"m,omitempty"`
}

// Hidden stands for an owner that the caller may not know.
const Hidden = ""

// Add adds a fact about a key.
func (f *Facts) Add(typeName string, shape Shape, fact KeyFact) {
	for i := range f.Indexes {
		if x := &f.Indexes[i]; x.Type == typeName && x.Shape == shape {
			x.Keys = append(x.Keys, fact)
			return
		}
	}
	f.Indexes = append(f.Indexes, IndexFacts{Type: typeName, Shape: shape, Keys: []KeyFact{fact}})
}

// Alike reports whether two lists of a key's owners look the same to the transaction.
func (f *Facts) Alike(owners, others []string) bool {
	isStranger := func(name string) bool { return name != Hidden && !slices.Contains(f.Called, name) }
	known := func(names []string) []string { return slices.DeleteFunc(slices.Clone(names), isStranger) }
	return slices.ContainsFunc(owners, isStranger) == slices.ContainsFunc(others, isStranger) &&
		slices.Equal(known(owners), known(others))
}

// Count returns the number of facts.
func (f *Facts) Count() int {
	n := len(f.Absent)
	for i := range f.Indexes {
		n += len(f.Indexes[i].Keys)
	}
	return n
}

// Read returns the read with the verb Owners or Confirm.
func (f *Facts) Read(verb Verb) *Read {
	r := &Read{Verb: verb, Facts: f}
	if len(f.Indexes) > 0 { // errors name the index
		r.Type, r.Shape = f.Indexes[0].Type, f.Indexes[0].Shape
	}
	return r
}

// maxFactIndexes is how many indexes the objects and lookups of one transaction can have.
const maxFactIndexes = typedef.MaxGroups*MaxIndexes + typedef.MaxSteps

// fit reports whether a transaction could have the facts.
func (f *Facts) fit() bool {
	for i := range f.Indexes {
		if !f.Indexes[i].Shape.Unique {
			return false
		}
	}
	return max(len(f.Absent), len(f.Called)) <= typedef.MaxGroups && len(f.Indexes) <= maxFactIndexes
}

// A Survey answers the verbs Owners and Confirm.
type Survey struct {
	Owners [][]string `msgpack:"o,omitempty"` // for each key of each index
	Time   int64      `msgpack:"t,omitempty"` // see typedef.TrialAnswer.Time
	// Changed is empty if the facts are confirmed. Otherwise it is an object that exists now, or Reserved for a key.
	Changed string `msgpack:"c,omitempty"`
	// Contended says that the key has not changed yet, but another write is about to change it.
	Contended bool `msgpack:"w,omitempty"`
}
