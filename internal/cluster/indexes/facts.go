package indexes

import (
	"context"
	"fmt"
	"slices"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
)

// A transaction cannot lock an absent object, a free key, or the owner of a key that it may not even know. It confirms
// these facts instead, after it has locked all else, and takes effect at a moment at which all of them are true.

// owners serves the verb globalindex.Owners.
func (s *Service) owners(ctx context.Context, r *globalindex.Read) (*globalindex.Survey, error) {
	ctx, cancel := s.Router.WithTimeout(ctx)
	defer cancel()
	if err := s.awaitTrackedKeys(ctx); err != nil {
		return nil, err
	}
	for waits := 0; ; waits++ {
		v := &survey{Service: s, facts: r.Facts, prefix: r.Prefix}
		if err := v.run(ctx); err != nil {
			return nil, err
		}
		locked := slices.DeleteFunc(v.rivals(), func(o rival) bool { return !o.isLocked() })
		if r.Facts.Waits && len(locked) > 0 && waits < maxWaits { // a busy key may always have a rival
			s.awaitRivals(ctx, locked) // the next survey reports what has failed
			continue
		}
		answer := &globalindex.Survey{Time: s.Router.Clock.Now().UnixNano()}
		for _, k := range v.keys {
			answer.Owners = append(answer.Owners, k.names(r.Prefix))
		}
		return answer, nil
	}
}

// awaitTrackedKeys fails during an upgrade from release 6. It waits while a new fleet has not agreed on its version.
func (s *Service) awaitTrackedKeys(ctx context.Context) error {
	return s.Router.AwaitFeature(ctx, feature.TrackedKeys,
		fmt.Errorf("%w: the cluster version is still that of release 6 or older", group.ErrInvalidArgument))
}

// confirmFacts serves the verb globalindex.Confirm.
func (s *Service) confirmFacts(ctx context.Context, r *globalindex.Read) (*globalindex.Survey, error) {
	ctx, cancel := s.Router.WithTimeout(ctx)
	defer cancel()
	if len(r.Facts.Indexes) > 0 {
		if err := s.awaitTrackedKeys(ctx); err != nil {
			return nil, err
		}
	}
	for waits := 0; ; waits++ {
		v := &survey{Service: s, facts: r.Facts, prefix: r.Prefix}
		changed, rivals, err := v.confirm(ctx)
		if changed == globalindex.Reserved && r.Facts.Waits && v.differsOnlyInTransit() {
			rivals = v.rivals()
		}
		if err != nil || len(rivals) == 0 {
			return &globalindex.Survey{Changed: changed}, err
		}
		mayWait := r.Facts.Waits || !slices.ContainsFunc(rivals, rival.isLocked) // an evaluation waits for no lock
		if waits == maxWaits || !mayWait || !s.awaitRivals(ctx, rivals) {
			return &globalindex.Survey{Changed: globalindex.Reserved, Contended: true}, nil
		}
	}
}

// confirmRelied checks that the keys on which an evaluation relies are still taken or free, and corrects the verdicts
// on those that are not. It returns the rivals that are about to change one.
func (s *Service) confirmRelied(ctx context.Context, c *globalindex.Claims, verdicts *globalindex.Verdicts) []rival {
	ctx, cancel := s.Exec.WithTimeout(ctx, claimTime)
	defer cancel()
	v := &survey{Service: s, facts: new(globalindex.Facts), except: s.claimant(c)}
	added := make(map[globalindex.Key]bool)
	for _, claim := range c.Relied {
		if !added[claim.Key] {
			added[claim.Key] = true
			fact := globalindex.KeyFact{Key: claim.Key.Key}
			if !claim.Vacant {
				fact.Owners = []string{globalindex.Hidden}
			}
			v.facts.Add(c.Type, claim.Shape, fact)
		}
	}
	changed, rivals, err := v.confirm(ctx)
	if err != nil || changed != "" && verdicts.Exhausted {
		for _, claim := range c.Relied {
			verdicts.Refuse(claim.Key, globalindex.Unavailable(claim.Index, noAnswer))
		}
		return nil
	}
	for _, k := range v.keys {
		switch key := (globalindex.Key{Index: k.of.Shape.Name, Key: k.Key}); {
		case v.isTrue(k):
		case len(k.owners) == 0:
			delete(verdicts.Refused, key)
		default: // a lock may be about to free it, so a command that fails at it must confirm it too
			verdicts.RefuseFor(k.owners[0].name, key, globalindex.Taken(key.Index))
			verdicts.Old = true
		}
	}
	verdicts.Again = changed != ""
	return rivals
}

// surveyPasses is how often a confirmation starts over because entries have changed, although the owners have not.
const surveyPasses = 3

// confirm returns the globalindex.Survey.Changed of the facts, or else the rivals that keep it from knowing.
//
// No object gets a key without changing its entry in the shard. So if the entries stay as they are, a key that was free
// at the first probe stays free, and one that an object has at both probes was there in between. The absent objects are
// confirmed at one moment between the probes.
func (v *survey) confirm(ctx context.Context) (changed string, rivals []rival, err error) {
	v.recorded = true
	for range surveyPasses {
		if err := v.run(ctx); err != nil {
			return "", nil, err
		}
		if changed, rivals = v.compare(); changed != "" || len(rivals) > 0 {
			return changed, rivals, nil
		}
		if changed, err = v.Control.Groups.FirstPresent(ctx, v.facts.Absent); changed != "" || err != nil {
			return changed, nil, err
		}
		if slices.ContainsFunc(v.keys, func(k *surveyedKey) bool { return len(k.owners) > 0 && !v.isCertain(k) }) {
			if err := v.probe(ctx); err != nil {
				return "", nil, err
			}
			if changed, rivals = v.compare(); changed != "" || len(rivals) > 0 {
				return changed, rivals, nil
			}
		}
		if same, err := v.hasSameEntries(ctx); same || err != nil {
			return "", nil, err
		}
	}
	return globalindex.Reserved, nil, nil
}

// compare returns what confirm does, as far as the last probes tell.
func (v *survey) compare() (changed string, rivals []rival) {
	if slices.ContainsFunc(v.keys, func(k *surveyedKey) bool { return !v.isTrue(k) }) {
		return globalindex.Reserved, nil
	}
	return "", v.rivals()
}

// differsOnlyInTransit reports whether each key that differs from its fact may only be moving between two objects. The
// old owner can learn of a commit before the new one does, and the key then seems free for a moment.
func (v *survey) differsOnlyInTransit() bool {
	return !slices.ContainsFunc(v.keys, func(k *surveyedKey) bool {
		return !v.isTrue(k) && (len(k.owners) > 0 || len(k.taking) == 0)
	})
}

func (v *survey) isTrue(k *surveyedKey) bool {
	if v.except != "" {
		return (len(k.owners) > 0) == (len(k.Owners) > 0)
	}
	if k.MovesTo != "" {
		keeps := func(o owner) bool { return !o.yields && o.name != k.MovesTo }
		if len(k.owners) == 0 || slices.ContainsFunc(k.owners, keeps) {
			return false
		}
	}
	return v.facts.Alike(k.names(v.prefix), k.Owners)
}

// isCertain reports whether one probe is enough for a key: it is taken, and is either the only fact or locked by the
// transaction.
func (v *survey) isCertain(k *surveyedKey) bool {
	return len(k.owners) > 0 && (v.facts.Count() == 1 || !slices.ContainsFunc(k.owners, func(o owner) bool {
		return !o.locked
	}))
}
