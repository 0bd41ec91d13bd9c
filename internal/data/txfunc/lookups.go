package txfunc

import (
	"context"
	"errors"
	"slices"

	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
)

// ErrIndexBehind is returned for an object that cannot answer a lookup yet.
var ErrIndexBehind = errors.New("an object has not indexed its rows yet, or several rows have the key")

// LookUp makes a globalindex.Lookup a part of the attempt. of has the type of the objects, and no name. It counts as
// one call.
//
// A lookup that finds a row becomes a query of that row's object, so the commit validates it like any other call. One
// that finds nothing becomes a fact.
func (a *Attempt) LookUp(ctx context.Context, of Object, read globalindex.Read) ([]globalindex.Hit, error) {
	if err := a.mu.LockWithin(ctx); err != nil {
		return nil, &GaveUp{Object: globalindex.Reserved, Err: err}
	}
	defer a.mu.Unlock()
	if err := a.usable(); err != nil {
		return nil, err
	}
	x := a.keys.index(of.Type, read.Shape)
	k := x.key(string(read.Key))
	if a.tracking != untracked && !(k.known && x.ready) {
		switch err := a.findOwners(ctx, x, []*uniqueKey{k}, true); {
		case a.isRefusedByRelease6(err):
			a.tracking = untracked
		case err != nil:
			return nil, err
		}
	}
	if a.tracking == untracked {
		return a.lookUpUntracked(ctx, of, read)
	}
	owners := slices.DeleteFunc(a.keys.ownersNow(k), func(name string) bool { return name == globalindex.Hidden })
	switch len(owners) {
	case 0:
		k.observed = true
		return nil, a.countCall()
	case 1:
		of.Name = owners[0]
		hits, err := a.ask(ctx, of, &read)
		if err == nil && len(hits) == 0 {
			a.conflict = &Conflict{globalindex.Reserved}
			return nil, a.conflict
		}
		return hits, err
	}
	// The owners were asked at slightly different times, so the key may only have moved. A lookup fails if it has
	// duplicates.
	if _, err := a.function.Fleet.ReadIndex(ctx, &read); err != nil {
		return nil, err
	}
	a.conflict = &Conflict{globalindex.Reserved}
	return nil, a.conflict
}

// ask reads the row with the key of a lookup from one object.
func (a *Attempt) ask(ctx context.Context, to Object, read *globalindex.Read) ([]globalindex.Hit, error) {
	place := globalindex.Place{Key: read.Key, Object: to.Name}
	answer, err := a.call(ctx, to, true, globalindex.Inquiry{Probe: &globalindex.Probe{Shape: read.Shape, Places: []globalindex.Place{place}, Rows: true}}.Query())
	if answer.Status == typedef.Missing {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	probed, err := globalindex.ProbedFormat.Decode(answer.Result)
	if err != nil || answer.Status != typedef.Answered || len(probed.Found) != 1 || len(probed.Found[0].Rows) > 1 {
		return nil, ErrIndexBehind
	}
	if rows := probed.Found[0].Rows; len(rows) == 1 {
		return []globalindex.Hit{{Place: place, Value: rows[0].Value}}, nil
	}
	return nil, nil
}
