package indexes

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/cluster/indexes/shard"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/routing/router"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

const (
	// claimTime is how long an object waits for one round of claims. Its other writes wait as long. It must end well before the router
	// gives up on a command's attempt, or the caller would learn only that the outcome is unknown.
	claimTime = router.AttemptTimeout * 3 / 4
	// maxRounds limits the evaluations of the same commands. A command that looks for a free key needs one for each key that is taken.
	maxRounds = 200
	// maxWaits limits how often one evaluation or confirmation waits for rivals.
	maxWaits = 4
)

// Confirm implements engine.Indexes.
func (s *Service) Confirm(c *globalindex.Claims, v *globalindex.Verdicts, done func()) {
	v.Again, v.Rounds = false, v.Rounds+1
	started := s.Exec.Background(func(ctx context.Context) {
		defer done()
		scheduler.GrowStack()
		s.confirm(ctx, c, v)
	})
	if !started {
		v.Again, v.Exhausted = true, true
		done()
	}
}

func (s *Service) confirm(ctx context.Context, c *globalindex.Claims, v *globalindex.Verdicts) {
	v.Exhausted = v.Rounds >= maxRounds
	var rounds []round
	for waits := 0; ; waits++ {
		rounds = s.runRounds(ctx, c, v.Rounds == 1, rounds)
		var rivals []rival
		granted := 0
		foundTaken := slices.ContainsFunc(rounds, func(r round) bool { return len(r.owners) > 0 })
		for i := range rounds {
			r := &rounds[i]
			r.dropNeedlessRivals(foundTaken)
			r.report(v)
			rivals, granted = append(rivals, r.rivals...), granted+len(r.claims)-len(r.refused)
		}
		if !v.Again && len(rivals) == 0 && slices.ContainsFunc(rounds, func(r round) bool { return len(r.deferred) > 0 }) {
			continue
		}
		if !v.Again && len(rivals) == 0 && len(c.Relied) > 0 {
			rivals = s.confirmRelied(ctx, c, v)
		}
		mayWait := len(rivals) > 0 && !v.Again && waits < maxWaits && s.outranks(c, granted, rivals)
		if mayWait && s.awaitRivals(ctx, rivals) {
			continue
		}
		for _, r := range rivals {
			v.Refuse(globalindex.Key{Index: r.index.Name, Key: string(r.entry.Place.Key)}, globalindex.ErrContended)
		}
		if len(rivals) > 0 {
			v.Await = s.watchRivals(rivals)
		}
		for i := range rounds {
			r := &rounds[i]
			s.Claims.add(r)
			if r.index != nil && !c.Trial && (v.Again || c.Doubtful) {
				s.checkLater(r.index, r.entries())
			}
		}
		return
	}
}

// outranks reports whether an evaluation may keep its claims while it waits for rivals. It waits only for the
// evaluations of later names, so there is no cycle, and the first name wins. One that has got none of several keys
// would only delay the winner.
func (s *Service) outranks(c *globalindex.Claims, granted int, rivals []rival) bool {
	yields := func(r rival) bool { return r.isLocked() || r.entry.Place.Object <= s.claimant(c) }
	return (granted > 0 || len(c.Keys) <= 1) && !slices.ContainsFunc(rivals, yields)
}

// runRounds runs one round for each index. last are the previous rounds for the same claims, or nil.
func (s *Service) runRounds(ctx context.Context, c *globalindex.Claims, first bool, last []round) []round {
	var byIndex [][]globalindex.Claim
	for _, claim := range c.Keys {
		if i := slices.IndexFunc(byIndex, func(some []globalindex.Claim) bool { return some[0].Index == claim.Index }); i >= 0 {
			byIndex[i] = append(byIndex[i], claim)
		} else {
			byIndex = append(byIndex, []globalindex.Claim{claim})
		}
	}
	rounds := make([]round, len(byIndex))
	_ = s.Exec.Each(len(rounds), parallelCalls, func(i int) error {
		rounds[i] = round{Service: s, of: c, claims: byIndex[i], first: first, defers: last == nil && len(c.Keys) > 1}
		if last != nil {
			rounds[i].proofs = last[i].deferred
		}
		rounds[i].run(ctx)
		return nil
	})
	return rounds
}

// A round asks for the keys that one evaluation takes in one index.
type round struct {
	*Service
	of     *globalindex.Claims
	claims []globalindex.Claim
	first  bool
	// defers says that the round does not replace abandoned entries yet. The claimant may have to step aside for another
	// key, and would then only have taken these from the winner. The next round gets their proofs.
	defers           bool
	proofs, deferred map[string][]globalindex.Entry // by key

	index   *globalindex.Index // nil if the fleet does not have it
	refused map[string]error   // by key
	owners  map[string]string  // of the refused keys that are taken
	rivals  []rival            // whose keys are refused with ErrContended
	again   bool               // the commands must run again, because the index is recorded now
}

// A judgment says what the entry of another object means for a claim. Without a verdict it has a proof, unless the
// round is a trial.
type judgment struct {
	rival
	verdict error
	proof   *globalindex.Entry
}

// note records a judgment that keeps a key from being granted. That a key is taken counts most, and that it is
// contended least.
func (r *round) note(j judgment) {
	if r.refused == nil {
		r.refused, r.owners = make(map[string]error), make(map[string]string)
		r.deferred = make(map[string][]globalindex.Entry)
	}
	key := string(j.entry.Place.Key)
	switch old := r.refused[key]; {
	case j.verdict == nil:
		r.refused[key], r.deferred[key] = cmp.Or(old, globalindex.ErrContended), append(r.deferred[key], *j.proof)
	case j.verdict == globalindex.ErrContended:
		r.refused[key], r.rivals = cmp.Or(old, j.verdict), append(r.rivals, j.rival)
	case old != nil && !globalindex.IsUnavailable(old):
	case globalindex.IsUnavailable(j.verdict):
		r.refused[key] = j.verdict
	default:
		r.refused[key], r.owners[key] = j.verdict, j.entry.Place.Object
	}
}

// dropNeedlessRivals forgets the rivals for keys that have another verdict. If some key is taken, the commands run
// again anyway and may then fail, so open claims can wait until it is clear that they matter.
func (r *round) dropNeedlessRivals(foundTaken bool) {
	r.rivals = slices.DeleteFunc(r.rivals, func(o rival) bool {
		return r.refused[string(o.entry.Place.Key)] != globalindex.ErrContended || foundTaken && !o.isLocked()
	})
}

// report adds all verdicts but those on contended keys.
func (r *round) report(v *globalindex.Verdicts) {
	v.Again = v.Again || r.again
	for _, c := range r.claims {
		switch err, owner := r.refused[c.Key.Key], r.owners[c.Key.Key]; {
		case owner != "":
			v.RefuseFor(owner, c.Key, err)
		case err != nil && err != globalindex.ErrContended:
			v.Refuse(c.Key, err)
		}
	}
}

// failAll returns the judgments for entries that cannot be claimed or judged.
func (r *round) failAll(entries []globalindex.Entry, err error) []judgment {
	all, verdict := make([]judgment, len(entries)), r.unavailable(err)
	for i := range entries {
		all[i].entry, all[i].verdict = entries[i], verdict
	}
	return all
}

const noAnswer = "one of its shards or the object that last had the key does not answer"

// unavailable returns the verdict for a failure. Only the log has its details, which may name the owner of a key.
func (r *round) unavailable(err error) error {
	why, own := errors.AsType[notReady](err)
	if !own {
		why = noAnswer
		r.Log.Debug("a key of a global index cannot be claimed", "type", r.of.Type, "index", r.claims[0].Index, "group", r.of.Object, "error", err)
	}
	return globalindex.Unavailable(r.claims[0].Index, string(why))
}

func (r *round) run(ctx context.Context) {
	limited, cancel := r.Exec.WithTimeout(ctx, claimTime)
	defer cancel()
	if err := r.find(limited); err != nil {
		for _, j := range r.failAll(r.entries(), err) {
			r.note(j)
		}
		return
	}
	if r.index == nil || r.again {
		return
	}
	for _, t := range targets(r.index) { // one after another, so that no layout gets a key that an older one knows to be taken
		claimed := parcels(t, r.entriesWhere(false), placeOfEntry)
		all := append(claimed, parcels(t, r.entriesWhere(true), placeOfEntry)...)
		refused := make([][]judgment, len(all))
		_ = r.Exec.Each(len(all), parallelCalls, func(i int) error {
			refused[i] = r.claimAt(limited, t, all[i], i >= len(claimed))
			return nil
		})
		for _, j := range slices.Concat(refused...) {
			r.note(j)
		}
	}
}

// entries returns those of the keys that are not refused.
func (r *round) entries() []globalindex.Entry {
	return append(r.entriesWhere(false), r.entriesWhere(true)...)
}

// entriesWhere is entries for the keys that move, or for the others.
func (r *round) entriesWhere(moves bool) (entries []globalindex.Entry) {
	for _, c := range r.claims {
		if r.refused[c.Key.Key] == nil && c.Moves == moves {
			place := globalindex.Place{Key: []byte(c.Key.Key), Object: r.claimant(r.of)}
			entries = append(entries, globalindex.Entry{Place: place, Stamp: r.of.Stamp, Life: r.of.Life})
		}
	}
	return entries
}

// find looks for the record of the index. It returns an error if no key can be taken now.
func (r *round) find(ctx context.Context) error {
	if err := r.awaitOpen(ctx); err != nil {
		return err
	}
	records, err := r.recordsAt(ctx, r.of.Type, r.of.Policy)
	if err != nil {
		return err
	}
	claim := &r.claims[0]
	r.index = live(records, r.of.Type, claim.Shape)
	switch x := r.index; {
	case claim.Unrecorded && !r.of.Trial:
		return r.awaitRecord(ctx)
	case x == nil && !claim.Unrecorded:
		if other := records.Find(r.of.Type, claim.Index); other != nil && !other.Dropped && other.Enforced {
			return notReady("it has another form now")
		}
	case x == nil || !x.Enforced:
	case x.At(globalindex.Filled, globalindex.Ready) == nil:
		return notReady("it is being built again")
	case slices.ContainsFunc(r.claims, func(c globalindex.Claim) bool { return c.Unchecked }):
		return notReady("the object is being indexed")
	}
	return nil
}

// awaitRecord is find for an index that only the build knows. While other builds lack it, it constrains nothing. But a program that all nodes have started
// with must not get duplicates just because it writes before the fleet has recorded the index.
func (r *round) awaitRecord(ctx context.Context) error {
	for shape := r.claims[0].Shape; r.index == nil; {
		changed, c := r.Catalog.Changed(), r.Catalog.View()
		if c != nil && !r.expected(c, r.of.Type, shape) {
			return nil
		}
		r.index = live(r.Catalog.Indexes(), r.of.Type, shape)
		if name := globalindex.SettingKey(r.of.Type, shape.Name); r.index == nil && (r.outages.has(name) || r.Exec.Await(ctx, 0, changed) != nil) {
			r.outages.note(r.Exec, name, func(ctx context.Context) error { return r.Exec.Await(ctx, 0) })
			return notReady("the fleet has not begun to build it yet")
		}
	}
	if !r.first {
		return notReady("the object is being indexed")
	}
	r.again = true
	return nil
}

// claimAt claims entries in one shard, and returns the judgments on those that are refused.
func (r *round) claimAt(ctx context.Context, t target, p parcel[globalindex.Entry], moves bool) (refused []judgment) {
	var proofs []globalindex.Entry
	for i := 0; len(r.proofs) > 0 && i < len(p.items); i++ {
		proofs = append(proofs, r.proofs[string(p.items[i].Place.Key)]...)
	}
	for entries := p.items; len(entries) > 0; {
		changes := shard.Changes{Remove: proofs, Claim: entries}
		if moves {
			changes = shard.Changes{Join: entries}
		}
		others, err := r.rivalsOf(ctx, t, p.shard, changes)
		switch {
		case errors.Is(err, errMoved) && t.layout.Stage == globalindex.Retired:
			// Else the record was too old to name the layout that decides.
			return refused
		case err != nil:
			return append(refused, r.failAll(entries, err)...)
		case len(others) == 0:
			return refused
		}
		retried := make(map[string]bool)
		proofs = nil
		for _, j := range r.judgeAll(ctx, others) {
			if j.verdict != nil || r.defers && !r.of.Trial {
				refused = append(refused, j)
			} else if !r.of.Trial {
				proofs, retried[string(j.entry.Place.Key)] = append(proofs, *j.proof), true
			}
		}
		for _, j := range refused {
			delete(retried, string(j.entry.Place.Key))
		}
		entries = slices.DeleteFunc(slices.Clone(entries), func(e globalindex.Entry) bool {
			return !retried[string(e.Place.Key)]
		})
	}
	return refused
}

// rivalsOf changes a shard, and returns the entries of other objects that are in the way of the claims. A trial only
// looks.
func (r *round) rivalsOf(
	ctx context.Context, t target, n int, c shard.Changes,
) (rivals []globalindex.Entry, err error) {
	name := t.shardName(n)
	if r.outages.has(name) {
		return nil, errOutage
	}
	if !r.of.Trial {
		rivals, err = r.write(ctx, t, n, c)
	} else {
		var found shard.Entries
		found, err = r.scan(ctx, t, n, shard.Range{Keys: keysOf(c.Claim)})
		own := r.claimant(r.of)
		rivals = slices.DeleteFunc(found.Entries, func(e globalindex.Entry) bool { return e.Place.Object == own })
	}
	if err != nil && (ctx.Err() != nil || errors.Is(err, context.DeadlineExceeded)) {
		r.outages.note(r.Exec, name, func(ctx context.Context) error {
			_, err := r.write(ctx, t, n, shard.Changes{})
			return err
		})
	}
	return rivals, err
}

func keysOf(entries []globalindex.Entry) [][]byte {
	keys := make([][]byte, len(entries))
	for i := range entries {
		keys[i] = entries[i].Place.Key
	}
	return keys
}

func (r *round) judgeAll(ctx context.Context, others []globalindex.Entry) []judgment {
	all := make([]judgment, len(others))
	_ = r.eachObject(others, func(own []globalindex.Entry, positions []int) error {
		for i, j := range r.judge(ctx, own) {
			all[positions[i]] = j
		}
		return nil
	})
	return all
}

// judge asks one object about its entries.
func (r *round) judge(ctx context.Context, entries []globalindex.Entry) []judgment {
	x, object := r.index, entries[0].Place.Object
	if r.outages.has(object) {
		return r.failAll(entries, errOutage)
	}
	var found []finding
	var err error
	if r.of.Trial { // it keeps nobody waiting
		found, err = r.probe(ctx, x, entries, false)
	} else {
		found, err = r.peek(ctx, x, entries)
	}
	if err != nil && (ctx.Err() != nil || errors.Is(err, context.DeadlineExceeded)) {
		r.outages.note(r.Exec, object, func(ctx context.Context) error {
			_, err := r.peek(ctx, x, entries[:1])
			return err
		})
	}
	if err != nil {
		return r.failAll(entries, err)
	}
	all := make([]judgment, len(entries))
	for i, f := range found {
		all[i] = judgment{rival{x, entries[i], f.changer}, r.verdictOn(&entries[i], &f), f.proof}
	}
	return all
}

var errPending = notReady("another write is about to take or free the key")

// verdictOn says what a finding means.
func (r *round) verdictOn(other *globalindex.Entry, f *finding) error {
	isSibling := func(c globalindex.Claim) bool {
		return c.Transaction == f.changer && c.Key.Key == string(other.Place.Key)
	}
	switch {
	case f.changer != protocol.ID{} && slices.ContainsFunc(r.claims, isSibling):
		if len(f.rows) > 0 && !r.Router.Versions.FleetHas(feature.TrackedKeys) {
			// No key can move yet. The commit of a function must get the same error as its trial, or it conflicts forever.
			return globalindex.Taken(r.index.Name)
		}
		return globalindex.TakenTwice(r.index.Name, f.changer)
	case f.isUndecided() && !r.of.Trial:
		return globalindex.ErrContended
	case len(f.rows) > 0:
		return globalindex.Taken(r.index.Name)
	case f.proof == nil && !r.of.Trial: // a rewind or a restore has reserved the key, which takes long
		return r.unavailable(errPending)
	}
	return nil
}
