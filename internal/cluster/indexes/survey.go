package indexes

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/calloption"
	"github.com/raftfleet/raftfleet/internal/cluster/indexes/shard"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// A survey finds the owners of the keys in some facts. It waits for no lock.
type survey struct {
	*Service
	facts    *globalindex.Facts
	prefix   string // see globalindex.Read
	except   string // an object that does not count. The facts then only say whether some other object has each key
	recorded bool   // hasSameEntries will be called

	keys  []*surveyedKey // in the order of the facts
	scans []*keyScan
}

type surveyedKey struct {
	*globalindex.KeyFact
	of     *globalindex.IndexFacts
	owners []owner
	// The other writes that are about to free the key, and to take it.
	freeing, taking []rival
}

type owner struct {
	name           string
	locked, yields bool // the survey's transaction has locked it; that lock frees the key
}

// names returns the globalindex.KeyFact.Owners.
func (k *surveyedKey) names(prefix string) (names []string) {
	for _, o := range k.owners {
		if strings.HasPrefix(o.name, prefix) {
			names = append(names, o.name)
		} else {
			names = append(names, globalindex.Hidden)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// A keyScan reads the entries of some keys from one shard.
type keyScan struct {
	target
	shard    int
	wanted   [][]byte
	keys     map[string][]*surveyedKey
	reader   recordedQuery
	entries  []globalindex.Entry
	findings []finding
}

// rivals returns the writes that may have changed an owner already. Nobody can take a key before its owner has begun to
// free it.
func (v *survey) rivals() (all []rival) {
	for _, k := range v.keys {
		if all = append(all, k.freeing...); len(k.owners) == 0 {
			all = append(all, k.taking...)
		}
	}
	return all
}

// run reads the entries of the keys, and asks their objects.
func (v *survey) run(ctx context.Context) error {
	for {
		err := v.plan(ctx)
		if err == nil {
			err = v.Exec.Each(len(v.scans), parallelCalls, func(i int) error { return v.read(ctx, v.scans[i]) })
		}
		if err == nil {
			return v.probe(ctx)
		} else if !errors.Is(err, errMoved) {
			return err
		}
	}
}

// plan divides the keys by their shards.
func (v *survey) plan(ctx context.Context) error {
	v.keys, v.scans = nil, nil
	for i := range v.facts.Indexes {
		x := &v.facts.Indexes[i]
		layouts, err := v.layoutsFor(ctx, x)
		if err != nil {
			return err
		}
		var places []globalindex.Entry
		byKey := make(map[string][]*surveyedKey, len(x.Keys))
		for n := range x.Keys {
			k := &surveyedKey{KeyFact: &x.Keys[n], of: x}
			if place := (globalindex.Place{Key: []byte(k.Key)}); byKey[k.Key] == nil && place.Check() == nil {
				places = append(places, globalindex.Entry{Place: place})
			}
			v.keys, byKey[k.Key] = append(v.keys, k), append(byKey[k.Key], k)
		}
		for _, t := range layouts {
			for _, p := range parcels(t, places, placeOfEntry) {
				v.scans = append(v.scans, &keyScan{target: t, shard: p.shard, wanted: keysOf(p.items), keys: byKey})
			}
		}
	}
	return nil
}

// layoutsFor returns the layouts that would refuse a claim. An index that the fleet does not have refuses none.
func (v *survey) layoutsFor(ctx context.Context, f *globalindex.IndexFacts) ([]target, error) {
	if f.Ready {
		x, l, err := v.readable(ctx, f.Type, f.Shape)
		return []target{{x, l}}, err
	}
	x := live(v.Catalog.RecentIndexes(), f.Type, f.Shape)
	if x == nil || x.At(globalindex.Ready) == nil {
		_, records, err := v.current(ctx)
		if x = live(records, f.Type, f.Shape); x == nil {
			return nil, err
		}
	}
	if l := x.At(globalindex.Ready); l != nil {
		return []target{{x, l}}, nil
	} else if x.Enforced && x.At(globalindex.Filled) == nil {
		return nil, notReady("it is being built again")
	}
	return slices.DeleteFunc(targets(x), func(t target) bool { return t.layout.Stage == globalindex.Retired }), nil
}

func (v *survey) read(ctx context.Context, s *keyScan) error {
	var via group.Caller = routed{v.Router}
	if v.recorded {
		s.reader, via = recordedQuery{routed: routed{v.Router}}, &s.reader
	}
	found, err := shard.Scan.Call(ctx, via, s.shardName(s.shard), shard.Range{Below: s.layout.Below, Keys: s.wanted})
	s.entries = slices.DeleteFunc(found.Entries, func(e globalindex.Entry) bool { return e.Place.Object == v.except })
	return v.shardError(ctx, s.target, err)
}

// probe asks the objects of all entries.
func (v *survey) probe(ctx context.Context) error {
	err := v.Exec.Each(len(v.scans), parallelCalls, func(n int) error {
		s := v.scans[n]
		s.findings = make([]finding, len(s.entries))
		return v.eachObject(s.entries, func(own []globalindex.Entry, positions []int) error {
			found, err := v.peek(ctx, s.Index, own)
			if err != nil && !strings.HasPrefix(own[0].Place.Object, v.prefix) {
				return notReady(noAnswer) // the error would name the object
			}
			for i := range found {
				s.findings[positions[i]] = found[i]
			}
			return err
		})
	})
	for _, k := range v.keys {
		k.owners, k.freeing, k.taking = nil, nil, nil
	}
	for _, s := range v.scans {
		for i, e := range s.entries {
			for _, k := range s.keys[string(e.Place.Key)] {
				k.note(rival{s.Index, e, s.findings[i].changer}, &s.findings[i], v.facts.Transaction)
			}
		}
	}
	return err
}

func (k *surveyedKey) note(r rival, f *finding, transaction protocol.ID) {
	own := f.holder == transaction && transaction != protocol.ID{}
	if len(f.rows) > 0 {
		k.owners = append(k.owners, owner{r.entry.Place.Object, own, own && f.changer == transaction})
	}
	switch {
	case own || !f.isUndecided():
	case len(f.rows) > 0:
		k.freeing = append(k.freeing, r)
	default:
		k.taking = append(k.taking, r)
	}
}

// hasSameEntries reports whether no entry of an uncertain key has been written since run has read it.
func (v *survey) hasSameEntries(ctx context.Context) (bool, error) {
	var changed atomic.Bool
	err := v.Exec.Each(len(v.scans), parallelCalls, func(i int) error {
		s := v.scans[i]
		if !slices.ContainsFunc(s.wanted, func(key []byte) bool { return !v.isCertain(s.keys[string(key)][0]) }) {
			return nil
		}
		same, err := s.reader.check(ctx, s.shardName(s.shard))
		if !same {
			changed.Store(true)
		}
		if err = v.shardError(ctx, s.target, err); errors.Is(err, errMoved) {
			return nil
		}
		return err
	})
	return !changed.Load(), err
}

// A recordedQuery is a group.Caller that makes one query as a transaction function would. The leader then notes which
// rows it has read, and so can tell later that these were never changed. Asking twice would miss a row that came and
// went in between.
type recordedQuery struct {
	routed
	trial typedef.Trial
}

func (q *recordedQuery) Query(
	ctx context.Context, name string, query []byte, opts ...group.CallOption,
) ([]byte, error) {
	q.trial.Steps = typedef.Steps{{Query: true, Body: bytes.Clone(query), Role: typedef.Succeeded}}
	a, err := q.send(ctx, name)
	// An ordinary query returns the error as it is known. If that succeeds, check finds no record.
	if a.Status == typedef.Failed {
		return q.routed.Query(ctx, name, query, opts...)
	}
	q.trial.Steps[0].Settle(a)
	q.trial.Ticket = a.Ticket
	return a.Result, err
}

// check reports whether the answer has been true from the query until now.
func (q *recordedQuery) check(ctx context.Context, name string) (bool, error) {
	q.trial.Mode = typedef.Check
	a, err := q.send(ctx, name)
	return err == nil && a.Status == typedef.Answered, err
}

func (q *recordedQuery) send(ctx context.Context, name string) (typedef.TrialAnswer, error) {
	answer, err := q.routed.Query(ctx, name, q.trial.Query(), func(o calloption.Options) calloption.Options {
		o.Type = globalindex.ShardType
		return o
	})
	if err != nil {
		return typedef.TrialAnswer{}, err
	}
	return typedef.TrialAnswerFormat.Decode(answer)
}
