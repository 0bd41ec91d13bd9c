package txfunc

import (
	"context"
	"errors"
	"slices"

	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/data/tables"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
)

// A leader tries a call as if all keys were free, and reports which ones it has used. The attempt finds their owners.
// If another object has one, the attempt tries the call again with that key refused.

// tracking says whether the fleet has feature.TrackedKeys. The first answer of an attempt decides.
type tracking uint8

const (
	undecided tracking = iota
	tracked
	untracked
)

// isRefusedByRelease6 reports whether the first request of an attempt has failed because a node does not know it.
func (a *Attempt) isRefusedByRelease6(err error) bool {
	return a.tracking == undecided && errors.Is(err, tables.ErrInvalid)
}

// ErrTooManyTaken is the error of a call that keeps trying keys that are taken.
var ErrTooManyTaken = errors.New("the command has tried too many keys that are taken")

// maxVerdictRounds limits the trials of one call. A command that looks for a free key needs one for each key that is
// taken.
const maxVerdictRounds = 200

// tryWithKeys tries the last of an object's steps until it is refused exactly the keys that other objects have.
func (a *Attempt) tryWithKeys(
	ctx context.Context, to Object, o *object, steps typedef.Steps,
) (typedef.TrialAnswer, error) {
	step := &steps[len(steps)-1]
	step.Tracked = a.tracking != untracked
	for range maxVerdictRounds {
		answer, err := a.try(ctx, to, o, steps)
		if err != nil || answer.Status > typedef.Failed {
			return answer, err
		}
		a.progress(answer.Time)
		if !answer.Tracked && a.tracking == tracked { // this leader has not heard of the upgrade yet
			return typedef.TrialAnswer{Status: typedef.Conflicted}, nil
		} else if !answer.Tracked {
			a.tracking = untracked
			return answer, nil
		}
		a.tracking = tracked
		var uses []globalindex.IndexUses
		if len(answer.Keys) > 0 {
			if uses, err = globalindex.UsesFormat.Decode(answer.Keys); err != nil {
				return typedef.TrialAnswer{}, err
			}
		}
		taken, err := a.newlyTaken(ctx, to, uses)
		if err != nil {
			return typedef.TrialAnswer{}, err
		}
		if len(taken) == 0 {
			a.keys.note(to, uses, answer.Ended)
			return answer, nil
		}
		step.Refused = append(step.Refused, taken...)
	}
	return typedef.TrialAnswer{}, ErrTooManyTaken
}

// newlyTaken returns the keys that a call was given although other objects have them.
func (a *Attempt) newlyTaken(
	ctx context.Context, to Object, uses []globalindex.IndexUses,
) (taken []globalindex.Key, err error) {
	for _, in := range uses {
		x := a.keys.index(to.Type, in.Shape)
		var given []*uniqueKey
		for _, use := range in.Keys {
			if use.Asked && !use.Refused {
				given = append(given, x.key(use.Key))
			}
		}
		unknown := slices.DeleteFunc(slices.Clone(given), func(k *uniqueKey) bool { return k.known })
		for some := range slices.Chunk(unknown, globalindex.MaxOwners) {
			if err := a.findOwners(ctx, x, some, false); err != nil {
				return nil, err
			}
		}
		for _, k := range given {
			if len(without(a.keys.ownersNow(k), to.Name)) > 0 {
				taken = append(taken, globalindex.Key{Index: x.shape.Name, Key: k.key})
			}
		}
	}
	return taken, nil
}

// InTheWay returns the objects that have the keys which the last call was refused.
func (a *Attempt) InTheWay() (owners []string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	last := &a.steps[len(a.steps)-1]
	for _, x := range a.keys.indexes {
		for _, key := range last.Refused {
			if k := x.byKey[key.Key]; k != nil && x.typeName == last.Type && x.shape.Name == key.Index {
				owners = append(owners, a.keys.ownersNow(k)...)
			}
		}
	}
	return owners
}

// findOwners asks an index about keys. A key keeps its first answer, so that all calls of the attempt agree.
func (a *Attempt) findOwners(ctx context.Context, x *uniqueIndex, keys []*uniqueKey, forLookup bool) error {
	in := globalindex.IndexFacts{
		Type: x.typeName, Shape: x.shape, Ready: forLookup, Keys: make([]globalindex.KeyFact, len(keys)),
	}
	for i, k := range keys {
		in.Keys[i].Key = k.key
	}
	found, err := a.survey(ctx, globalindex.Owners, globalindex.Facts{Indexes: []globalindex.IndexFacts{in}})
	if err != nil {
		return err
	}
	for i, k := range keys {
		if !k.known {
			k.known, k.owners = true, found.Owners[i]
		}
	}
	a.tracking, x.ready = tracked, x.ready || forLookup
	a.progress(found.Time)
	return nil
}

var errBadSurvey = errors.New("the answer of a global index cannot be read")

func (a *Attempt) survey(
	ctx context.Context, verb globalindex.Verb, facts globalindex.Facts,
) (*globalindex.Survey, error) {
	facts.Waits = !a.holdsAfter("")
	result, err := a.function.Fleet.ReadIndex(ctx, facts.Read(verb))
	if err == nil && (result.Survey == nil || verb == globalindex.Owners && len(result.Survey.Owners) != facts.Count()) {
		err = errBadSurvey
	}
	return result.Survey, err
}

// awaitKeys waits for the transactions that are about to change the keys of an attempt that is over. The next attempt
// cannot do that once it holds objects.
func (a *Attempt) awaitKeys() {
	for _, x := range a.keys.indexes {
		for some := range slices.Chunk(x.keys, globalindex.MaxOwners) {
			if a.tracking != tracked || a.findOwners(a.ctx, x, some, false) != nil { // the next attempt meets the error itself
				return
			}
		}
	}
}
