package trial

import (
	"cmp"
	"maps"
	"slices"

	"github.com/raftfleet/raftfleet/internal/data/globalindex"
)

// A tracker notes what the calls of a transaction function do with unique keys. Only the function's caller knows what
// it has done in other objects, so the caller decides which keys are refused, and asks the coordinator to confirm why.
type tracker struct {
	on      bool
	refused []globalindex.Key
	uses    map[globalindex.Key]*keyUse // of the call that runs
}

type keyUse struct {
	globalindex.KeyUse
	shape      globalindex.Shape
	unrecorded bool
}

func (k *tracker) use(key globalindex.Key, shape globalindex.Shape, had bool) *keyUse {
	if k.uses == nil {
		k.uses = make(map[globalindex.Key]*keyUse)
	}
	if k.uses[key] == nil {
		k.uses[key] = &keyUse{KeyUse: globalindex.KeyUse{Key: key.Key, Had: had}, shape: shape}
	}
	return k.uses[key]
}

func (k *tracker) refuses(c globalindex.Claim) bool {
	u := k.use(c.Key, c.Shape, false)
	u.Asked, u.Refused, u.unrecorded = true, slices.Contains(k.refused, c.Key), c.Unrecorded
	return u.Refused
}

// TrackKeys says whether the following calls are typedef.Step.Tracked.
func (t *Trial) TrackKeys(on bool) { t.tracker = tracker{on: on} }

// BeginCall is called before each call of a function, with the keys that it must find taken.
func (t *Trial) BeginCall(refused []globalindex.Key) {
	t.tracker.refused, t.tracker.uses = refused, nil
}

// Frees notes that a command removes a key from a unique index.
func (t *Trial) Frees(shape globalindex.Shape, key []byte) {
	if t.tracker.on {
		t.tracker.use(globalindex.Key{Index: shape.Name, Key: string(key)}, shape, true)
	}
}

// EndCall returns the typedef.TrialAnswer.Keys of a call. One that has failed must be rolled back first.
func (t *Trial) EndCall(failed bool) []byte {
	uses := t.tracker.uses
	t.BeginCall(nil)
	if len(uses) == 0 {
		return nil
	}
	var all []globalindex.IndexUses
	for _, key := range slices.SortedFunc(maps.Keys(uses), compareKeys) {
		u := uses[key]
		u.Has = u.unrecorded && !failed && !u.Refused || t.HasKey(t, key)
		if len(all) == 0 || all[len(all)-1].Shape != u.shape {
			all = append(all, globalindex.IndexUses{Shape: u.shape})
		}
		last := &all[len(all)-1]
		last.Keys = append(last.Keys, u.KeyUse)
	}
	return globalindex.UsesFormat.Append(nil, all)
}

func compareKeys(a, b globalindex.Key) int {
	return cmp.Or(cmp.Compare(a.Index, b.Index), cmp.Compare(a.Key, b.Key))
}

// ClaimKept ends the tracking, and claims the keys that the calls since a mark have taken and still have. It returns
// the first verdict.
func (t *Trial) ClaimKept(since Mark, moves []globalindex.Key) error {
	taken := slices.Clone(t.claims[since.claims:])
	t.TrackKeys(false)
	t.ForgetClaims(since)
	moves = slices.SortedFunc(slices.Values(moves), compareKeys)
	for _, c := range taken {
		if !t.keeps(c) {
			continue
		}
		_, c.Moves = slices.BinarySearchFunc(moves, c.Key, compareKeys)
		if err := t.Claim(c); err != nil {
			return err
		}
	}
	return nil
}

func (t *Trial) keeps(c globalindex.Claim) bool {
	return !t.ended && (c.Unrecorded || t.HasKey(t, c.Key))
}

// KeepsClaimed reports whether the object still has all keys that it has claimed since a mark. Its lock would not
// protect the others.
func (t *Trial) KeepsClaimed(since Mark) bool {
	return !slices.ContainsFunc(t.claims[since.claims:], func(c globalindex.Claim) bool { return !t.keeps(c) })
}
