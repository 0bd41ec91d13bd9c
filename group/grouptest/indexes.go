package grouptest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/trial"
)

// A global index has no shards here, and never lags. Claims and reads ask all objects of the type.

// all returns the groups. It takes no lock.
func (f *Fleet) all() []*Group {
	if f == nil || f.listed.Load() == nil {
		return nil
	}
	return *f.listed.Load()
}

func (g *Group) evaluateWithClaims(items []protocol.Item) (*trial.Evaluation, error) {
	for verdicts := new(globalindex.Verdicts); ; {
		e, err := g.live.EvaluateAs(trial.Leader{Verdicts: verdicts}, g.now.UnixNano(), items, false)
		if err != nil || !g.refuses(e.Claims, verdicts) {
			return e, err
		}
	}
}

func (g *Group) tryWithClaims(t typedef.Trial) (a typedef.TrialAnswer, cause, err error) {
	for verdicts := new(globalindex.Verdicts); ; {
		var claims *globalindex.Claims
		a, cause, err = g.live.Try(trial.Leader{Verdicts: verdicts, Claims: &claims}, g.now.UnixNano(), t)
		if err != nil || !g.refuses(claims, verdicts) {
			return a, cause, err
		}
	}
}

// refuses adds verdicts on the keys that other objects have, and reports whether there are any. c may be nil.
func (g *Group) refuses(c *globalindex.Claims, v *globalindex.Verdicts) bool {
	v.Again = false
	for i := 0; c != nil && i < len(c.Keys); i++ {
		claim := &c.Keys[i]
		for _, other := range g.fleet.all() {
			if claim.Moves || other == g || other.typ.TypeName() != c.Type {
				continue
			}
			switch found := other.probe(claim.Shape, []byte(claim.Key.Key)); {
			case len(found.Rows) > 0:
				v.RefuseFor(other.currentName(), claim.Key, globalindex.Taken(claim.Index))
			case found.Unsettled: // only one transaction runs at a time
				v.RefuseFor(other.currentName(), claim.Key, globalindex.TakenTwice(claim.Index, claim.Transaction))
			}
		}
	}
	return v.Again
}

// probe looks for a key of a unique index.
func (g *Group) probe(x globalindex.Shape, key []byte) (found globalindex.Finding) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.ended() {
		return found
	}
	answer, _ := g.live.Query(globalindex.Inquiry{Probe: &globalindex.Probe{Shape: x, Places: []globalindex.Place{{Key: key}}}}.Query(), feature.Newest)
	if probed, err := globalindex.ProbedFormat.Decode(answer); err == nil && !probed.Behind {
		return probed.Found[0]
	}
	hits, _ := g.indexedRows(x) // it has got its state from the test, and has had no command since
	if slices.ContainsFunc(hits, func(h globalindex.Hit) bool { return string(h.Place.Key) == string(key) }) {
		found.Rows = make([]globalindex.Row, 1)
	}
	return found
}

// indexedRows returns all rows with their keys. The caller holds the lock.
func (g *Group) indexedRows(x globalindex.Shape) (all []globalindex.Hit, err error) {
	for from := []byte{}; from != nil && err == nil && !g.ended(); {
		var hits []globalindex.Hit
		hits, from, err = g.live.IndexedRows(x, from)
		all = append(all, hits...)
	}
	return all, err
}

func answerRead(groups []*Group, query []byte) ([]byte, error) {
	r, err := globalindex.DecodeRead(query)
	if err != nil {
		return nil, &group.CallError{Op: "query", Outcome: group.Final, Err: err}
	}
	result, err := readIndex(groups, r)
	if err != nil {
		return nil, &group.CallError{Op: "query", Outcome: group.Final, Err: err}
	}
	return globalindex.ResultFormat.Append(nil, result), nil
}

// ReadIndex implements coordinator.IndexPoster.
func (p *poster) ReadIndex(_ context.Context, r *globalindex.Read) (globalindex.Result, error) {
	return readIndex((*Fleet)(p).all(), r)
}

func describeIndex(typ group.Type, name string) (result globalindex.Result) {
	for _, d := range globalindex.Of(typedef.Of(typ)) {
		if d.Name == name {
			result.Written = &globalindex.Written{Form: d.Form, Rows: d.Rows}
		}
	}
	return result
}

func readIndex(groups []*Group, r *globalindex.Read) (result globalindex.Result, err error) {
	if r.Facts != nil {
		return globalindex.Result{Survey: survey(groups, r)}, nil
	}
	for _, g := range groups {
		if g.typ.TypeName() != r.Type || r.Verb == globalindex.CatchUp {
			continue
		}
		if r.Verb == globalindex.Describe {
			return describeIndex(g.typ, r.Shape.Name), nil
		}
		g.mu.Lock()
		hits, failure := g.indexedRows(r.Shape)
		g.mu.Unlock()
		err = errors.Join(err, failure)
		result.Hits = append(result.Hits, slices.DeleteFunc(hits, func(h globalindex.Hit) bool {
			if r.Verb == globalindex.Lookup {
				return string(h.Place.Key) != string(r.Key) || slices.Contains(r.Skip, h.Place.Object)
			}
			return !r.Span.Contains(&h.Place) || !strings.HasPrefix(h.Place.Object, r.Prefix)
		})...)
	}
	if r.Verb == globalindex.Lookup && len(result.Hits) > 1 {
		return globalindex.Result{NotReady: fmt.Sprintf("%d rows have the key", len(result.Hits))}, err
	}
	if r.Verb == globalindex.Page {
		slices.SortFunc(result.Hits, func(a, b globalindex.Hit) int { return r.Span.Compare(&a.Place, &b.Place) })
		if limit := min(r.Span.Limit, globalindex.MaxPageRows); len(result.Hits) > limit {
			result.Hits, result.Next = result.Hits[:limit], &result.Hits[limit-1].Place
		}
	}
	return result, err
}
