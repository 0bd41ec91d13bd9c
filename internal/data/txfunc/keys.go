package txfunc

import (
	"slices"

	"github.com/raftfleet/raftfleet/internal/data/globalindex"
)

// keyView is what an attempt knows about unique keys: who had each one before the attempt, and what its own calls have
// changed. It keeps the order in which the keys were first used, so that a simulated run repeats exactly.
type keyView struct {
	indexes []*uniqueIndex
	ended   []string // the objects that the attempt has ended, which frees all their keys
}

type uniqueIndex struct {
	typeName string
	shape    globalindex.Shape
	ready    bool // it has served a lookup
	keys     []*uniqueKey
	byKey    map[string]*uniqueKey
}

type uniqueKey struct {
	key      string
	known    bool     // the index has been asked for its owners
	owners   []string // see globalindex.KeyFact
	observed bool     // an answer depends on these owners
	uses     []ownUse
}

// An ownUse sums up what the calls of one object have done with a key.
type ownUse struct {
	object   string
	had, has bool // before the first call, and after the last one
	claimed  bool // the commit claims the key if the object has it
}

func (v *keyView) index(typeName string, shape globalindex.Shape) *uniqueIndex {
	for _, x := range v.indexes {
		if x.typeName == typeName && x.shape == shape {
			return x
		}
	}
	x := &uniqueIndex{typeName: typeName, shape: shape, byKey: make(map[string]*uniqueKey)}
	v.indexes = append(v.indexes, x)
	return x
}

func (x *uniqueIndex) key(key string) *uniqueKey {
	k := x.byKey[key]
	if k == nil {
		k = &uniqueKey{key: key}
		x.byKey[key], x.keys = k, append(x.keys, k)
	}
	return k
}

// ownersNow returns the objects that have a key after the attempt's calls so far.
func (v *keyView) ownersNow(k *uniqueKey) []string {
	owners := slices.Clone(k.owners)
	for _, u := range k.uses {
		if owners = without(owners, u.object); u.has {
			owners = append(owners, u.object)
		}
	}
	return slices.DeleteFunc(owners, func(name string) bool { return slices.Contains(v.ended, name) })
}

func without(names []string, name string) []string {
	return slices.DeleteFunc(names, func(other string) bool { return other == name })
}

// note adds a call that the function gets the answer of.
func (v *keyView) note(to Object, uses []globalindex.IndexUses, ended bool) {
	for _, in := range uses {
		x := v.index(to.Type, in.Shape)
		for _, use := range in.Keys {
			k := x.key(use.Key)
			i := slices.IndexFunc(k.uses, func(u ownUse) bool { return u.object == to.Name })
			if i < 0 {
				i, k.uses = len(k.uses), append(k.uses, ownUse{object: to.Name, had: use.Had})
			}
			u := &k.uses[i]
			u.has, u.claimed, k.observed = use.Has, u.claimed || use.Asked && !use.Refused, k.observed || use.Asked
		}
	}
	if ended && !slices.Contains(v.ended, to.Name) {
		v.ended = append(v.ended, to.Name)
	}
}

// claimant returns the object whose lock will claim a key, or "".
func (v *keyView) claimant(k *uniqueKey) string {
	for _, u := range k.uses {
		if u.has && u.claimed && !slices.Contains(v.ended, u.object) {
			return u.object
		}
	}
	return ""
}

// facts returns the owners of some keys.
func (v *keyView) facts(wanted func(*uniqueKey) bool) (facts globalindex.Facts) {
	for _, x := range v.indexes {
		in := globalindex.IndexFacts{Type: x.typeName, Shape: x.shape, Ready: x.ready}
		for _, k := range x.keys {
			if wanted(k) {
				in.Keys = append(in.Keys, globalindex.KeyFact{Key: k.key, Owners: k.owners})
			}
		}
		if len(in.Keys) > 0 {
			facts.Indexes = append(facts.Indexes, in)
		}
	}
	return facts
}

// needsFact reports whether a commit must confirm the owners of a key. The claim of a free key does that by itself, so
// an ordinary insert needs no fact, and can be a direct transaction.
func (v *keyView) needsFact(k *uniqueKey) bool {
	wasFree := len(k.owners) == 0 && !slices.ContainsFunc(k.uses, func(u ownUse) bool { return u.had })
	return k.observed && !(wasFree && v.claimant(k) != "")
}

// movesTo returns the keys that an object gets from other objects.
func (v *keyView) movesTo(name string) (moves []globalindex.Key) {
	for _, x := range v.indexes {
		for _, k := range x.keys {
			if v.claimant(k) == name && slices.ContainsFunc(k.owners, func(owner string) bool { return owner != name }) {
				moves = append(moves, globalindex.Key{Index: x.shape.Name, Key: k.key})
			}
		}
	}
	return moves
}

// observedOwners returns the first objects whose keys the attempt has found taken.
func (v *keyView) observedOwners(limit int) (owners []Object) {
	for _, x := range v.indexes {
		for _, k := range x.keys {
			for _, name := range k.owners {
				o := Object{Name: name, Type: x.typeName}
				if k.observed && name != globalindex.Hidden && len(owners) < limit && !slices.Contains(owners, o) {
					owners = append(owners, o)
				}
			}
		}
	}
	return owners
}
