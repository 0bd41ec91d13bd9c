package indexes

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/cluster/indexes/shard"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/routing/router"
)

const (
	// claimTime is how long an object waits for one round of claims. Its other writes wait as long. It must end well before the router
	// gives up on a command's attempt, or the caller would learn only that the outcome is unknown.
	claimTime = router.AttemptTimeout * 3 / 4
	// maxRounds limits the evaluations of the same commands. A command that looks for a free key needs one for each key that is taken.
	maxRounds = 200
	// lockTime is how long the query of an owner may wait before a request asks too. The query waits for locks, also for those of the claimant's transaction.
	lockTime = 50 * time.Millisecond
	// pendingTime is how long a claim waits for an owner that is about to commit or to give up. That owner may be waiting for this claimant in turn.
	pendingTime = 400 * time.Millisecond
)

// Confirm implements engine.Indexes.
func (s *Service) Confirm(c *globalindex.Claims, v *globalindex.Verdicts, done func()) {
	v.Again, v.Rounds = false, v.Rounds+1
	started := s.Exec.Background(func(ctx context.Context) {
		defer done()
		s.confirm(ctx, c, v)
	})
	if !started {
		v.Again, v.Exhausted = true, true
		done()
	}
}

func (s *Service) confirm(ctx context.Context, c *globalindex.Claims, v *globalindex.Verdicts) {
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
		rounds[i] = round{Service: s, of: c, claims: byIndex[i], first: v.Rounds == 1}
		rounds[i].run(ctx)
		return nil
	})
	for i := range rounds {
		r := &rounds[i]
		for key, err := range r.refused {
			v.Refuse(globalindex.Key{Index: r.claims[0].Index, Key: key}, err)
		}
		v.Again = v.Again || r.again
		s.Claims.add(r)
	}
	v.Exhausted = v.Rounds >= maxRounds
	for i := range rounds {
		if r := &rounds[i]; r.index != nil && !c.Trial && (v.Again || c.Doubtful) {
			s.checkLater(r.index, r.entries())
		}
	}
}

// A round asks for the keys that one evaluation takes in one index.
type round struct {
	*Service
	of     *globalindex.Claims
	claims []globalindex.Claim
	first  bool

	index   *globalindex.Index // nil if the fleet does not have it
	refused map[string]error   // by key
	again   bool               // the commands must run again, because the index is recorded now
}

func (r *round) refuse(key string, err error) {
	if r.refused == nil {
		r.refused = make(map[string]error)
	}
	if old := r.refused[key]; old == nil || globalindex.IsUnavailable(old) {
		r.refused[key] = err
	}
}

// unavailable returns the verdict for a failure. Only the log has its details, which may name the owner of a key.
func (r *round) unavailable(err error) error {
	why, own := errors.AsType[notReady](err)
	if !own {
		why = "one of its shards or the object that last had the key does not answer"
		r.Log.Debug("a key of a global index cannot be claimed", "type", r.of.Type, "index", r.claims[0].Index, "group", r.of.Object, "error", err)
	}
	return globalindex.Unavailable(r.claims[0].Index, string(why))
}

func (r *round) run(ctx context.Context) {
	limited, cancel := r.Exec.WithTimeout(ctx, claimTime)
	defer cancel()
	if err := r.find(limited); err != nil {
		verdict := r.unavailable(err)
		for _, c := range r.claims {
			r.refuse(c.Key.Key, verdict)
		}
		return
	}
	if r.index == nil || r.again {
		return
	}
	for _, t := range targets(r.index) { // one after another, so that no layout gets a key that an older one knows to be taken
		all := parcels(t, r.entries(), placeOfEntry)
		refused := make([]map[string]error, len(all))
		_ = r.Exec.Each(len(all), parallelCalls, func(i int) error {
			refused[i] = r.claimAt(limited, t, all[i].shard, all[i].items)
			return nil
		})
		for _, some := range refused {
			for key, err := range some {
				r.refuse(key, err)
			}
		}
	}
}

// entries returns those of the keys that are not refused.
func (r *round) entries() (entries []globalindex.Entry) {
	for _, c := range r.claims {
		if r.refused[c.Key.Key] == nil {
			place := globalindex.Place{Key: []byte(c.Key.Key), Object: r.of.Object}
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
		changed, c := r.Catalog.Changed(), r.Catalog.Load()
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

// claimAt claims entries in one shard, and returns the verdicts on those that are refused.
func (r *round) claimAt(ctx context.Context, t target, n int, entries []globalindex.Entry) (refused map[string]error) {
	refuse := func(key []byte, err error) {
		if refused == nil {
			refused = make(map[string]error)
		}
		refused[string(key)] = cmp.Or(refused[string(key)], err)
	}
	var proofs []globalindex.Entry
	for len(entries) > 0 {
		rivals, err := r.rivalsOf(ctx, t, n, entries, proofs)
		if errors.Is(err, errMoved) && t.layout.Stage == globalindex.Retired { // else the record was too old to name the layout that decides
			break
		} else if err != nil {
			verdict := r.unavailable(err)
			for i := range entries {
				refuse(entries[i].Place.Key, verdict)
			}
			break
		}
		retried := make(map[string]bool)
		proofs = nil
		for i, j := range r.judgeAll(ctx, rivals) {
			if key := rivals[i].Place.Key; j.verdict != nil {
				refuse(key, j.verdict)
			} else if !r.of.Trial {
				proofs, retried[string(key)] = append(proofs, *j.proof), true
			}
		}
		entries = slices.DeleteFunc(slices.Clone(entries), func(e globalindex.Entry) bool {
			return !retried[string(e.Place.Key)] || refused[string(e.Place.Key)] != nil
		})
	}
	return refused
}

// rivalsOf claims entries after removing those that have proofs, and returns the entries of other objects that are in the way. A trial only looks.
func (r *round) rivalsOf(ctx context.Context, t target, n int, entries, proofs []globalindex.Entry) (rivals []globalindex.Entry, err error) {
	name := t.shardName(n)
	if r.outages.has(name) {
		return nil, errOutage
	}
	if !r.of.Trial {
		rivals, err = r.write(ctx, t, n, shard.Changes{Remove: proofs, Claim: entries})
	} else {
		keys := make([][]byte, len(entries))
		for i := range entries {
			keys[i] = entries[i].Place.Key
		}
		var found shard.Entries
		found, err = r.scan(ctx, t, n, shard.Range{Keys: keys})
		rivals = slices.DeleteFunc(found.Entries, func(e globalindex.Entry) bool { return e.Place.Object == r.of.Object })
	}
	if err != nil && (ctx.Err() != nil || errors.Is(err, context.DeadlineExceeded)) {
		r.outages.note(r.Exec, name, func(ctx context.Context) error {
			_, err := r.write(ctx, t, n, shard.Changes{})
			return err
		})
	}
	return rivals, err
}

// A judgment says whether the entry of another object keeps its key. It has a verdict, or else a proof unless the round is a trial.
type judgment struct {
	verdict error
	proof   *globalindex.Entry
}

func (r *round) judgeAll(ctx context.Context, rivals []globalindex.Entry) []judgment {
	all, objects := make([]judgment, len(rivals)), byObject(rivals)
	_ = r.Exec.Each(len(objects), parallelCalls, func(n int) error {
		open := objects[n]
		err := r.judge(ctx, rivals, &open, all)
		for _, i := range open {
			all[i].verdict = r.unavailable(err)
		}
		return nil
	})
	return all
}

var errPending = notReady("another write is about to take or free the key")

// judge asks one object about its entries, whose positions are open. It leaves those there for which it returns an error.
//
// A query is enough unless the claim of an entry may still be committed, or the object is locked. A request then moves the object's log past that claim.
func (r *round) judge(ctx context.Context, rivals []globalindex.Entry, open *[]int, into []judgment) error {
	x, object := r.index, rivals[(*open)[0]].Place.Object
	if r.outages.has(object) {
		return errOutage
	}
	entriesOf := func() (entries []globalindex.Entry) {
		for _, i := range *open {
			entries = append(entries, rivals[i])
		}
		return entries
	}
	decide := func(found []finding, byQuery bool) {
		var left []int
		for n, i := range *open {
			if j, decided := r.judgmentOf(&rivals[i], &found[n], byQuery); decided {
				into[i] = j
			} else {
				left = append(left, i)
			}
		}
		*open = left
	}
	patience := pendingTime/2 + time.Duration(r.Rand(int(pendingTime)))
	for attempt, answered, until := 0, false, r.Exec.Monotonic()+int64(patience); ; attempt++ {
		wait := claimTime
		if r.inTransaction() {
			wait = lockTime << attempt
		}
		asking, cancel := r.Exec.WithTimeout(ctx, wait)
		found, err := r.probe(asking, x, entriesOf(), false)
		late := asking.Err() != nil || errors.Is(err, context.DeadlineExceeded) // the router may notice first
		if cancel(); err == nil {
			decide(found, true)
			answered = true
		}
		switch {
		case len(*open) == 0:
			return nil
		case err != nil && ctx.Err() != nil && !answered:
			r.outages.note(r.Exec, object, func(ctx context.Context) error {
				_, err := r.inquire(ctx, x.Type, object, probeOf(x, rivals[:1], false))
				return err
			})
			return err
		case err != nil && !late:
			return err
		case ctx.Err() != nil, answered && attempt > 0 && r.Exec.Monotonic() > until:
			return errPending
		case err == nil && slices.ContainsFunc(found, finding.isFrozen): // that takes long
			return errPending
		}
		entries := entriesOf()
		asking, cancel = r.Exec.WithTimeout(ctx, patience)
		answer, err := r.request(asking, object, 0, probeOf(x, entries, false))
		if cancel(); errors.Is(err, group.ErrNoGroup) && attempt > 0 { // a restore has reserved the key, which takes long too
			return errPending
		} else if err == nil {
			if found, err = readFindings(entries, answer, nil); err == nil {
				decide(found, false)
			}
		}
		if len(*open) == 0 {
			return nil
		}
		if attempt > 0 {
			_ = r.Router.Backoff(ctx, attempt-1, nil)
		}
	}
}

func (r *round) inTransaction() bool {
	return slices.ContainsFunc(r.claims, func(c globalindex.Claim) bool { return c.Transaction != [16]byte{} })
}

// judgmentOf says what a finding means. One that a request has got past a lock may show a row that is gone by now, unless the lock is the claimant's own.
func (r *round) judgmentOf(rival *globalindex.Entry, f *finding, byQuery bool) (j judgment, decided bool) {
	locked := f.holder != [16]byte{}
	sibling := locked && slices.ContainsFunc(r.claims, func(c globalindex.Claim) bool {
		return c.Transaction == f.holder && c.Key.Key == string(rival.Place.Key)
	})
	switch {
	case len(f.rows) > 0 && (byQuery || !locked || sibling):
		return judgment{verdict: globalindex.Taken(r.index.Name)}, true
	case len(f.rows) > 0:
		return j, false
	case f.locks && sibling:
		return judgment{verdict: globalindex.TakenTwice(r.index.Name, f.holder)}, true
	}
	return judgment{proof: f.proof}, f.proof != nil || r.of.Trial
}
