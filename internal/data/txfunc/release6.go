package txfunc

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/raftfleet/raftfleet/internal/data/globalindex"
)

// This file has the lookups of an attempt under cluster version 6, in which leaders do not track keys. A fleet that was
// upgraded while it was stopped keeps that version for as long as one of its nodes is missing.
//
// A lookup in a unique index that finds a row becomes a query of that row's object, so the commit validates it like any other call. One that finds nothing
// is a miss. Each object of the type that the function calls then gets a query that shows that it lacks the key, before its other calls. For all other
// objects, the miss is confirmed like an absent object, after the transaction's own objects are locked.

// GivenTwice is the error of a lookup whose key the function has put into several objects.
type GivenTwice struct{ Index string }

func (g *GivenTwice) Error() string {
	return fmt.Sprintf("global index %q: the transaction has put the key into several objects", g.Index)
}

func (a *Attempt) lookUpUntracked(ctx context.Context, of Object, read globalindex.Read) ([]globalindex.Hit, error) {
	own := a.objectsOf(of.Type)
	if key := a.function.Key; key != nil && key.Type == of.Type && a.objects[key.Name] == nil { // the commit locks it too
		own = append(own, key.Name)
	}
	for asked := false; ; asked = true {
		var found []globalindex.Hit
		for _, of.Name = range own {
			hits, err := a.probe(ctx, of, &read)
			if len(hits) > 0 && !asked { // only the index knows whether it is ready, and whether other rows have the key too
				_, err = a.lookUpOutside(ctx, &read)
			}
			if err != nil {
				return nil, err
			}
			found = append(found, hits...)
		}
		if len(found) > 1 { // the claims of an object come only with the commit, so its commands do not notice the keys of the function's other objects
			return nil, &GivenTwice{read.Shape.Name}
		} else if len(found) == 1 {
			return found, nil
		}
		read.Skip = a.objectsOf(of.Type)
		hits, err := a.lookUpOutside(ctx, &read)
		if err != nil {
			return nil, err
		}
		if len(hits) == 0 {
			a.misses = append(a.misses, read)
			return nil, nil
		}
		own = []string{hits[0].Place.Object} // this ends, since an attempt has a limited number of objects
	}
}

// objectsOf returns the names of the objects of a type that the attempt has called.
func (a *Attempt) objectsOf(typeName string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(a.objects)), func(name string) bool {
		o := a.objects[name]
		return o.Type != typeName || len(o.steps) == 0 && !o.absent
	})
}

// probe asks one object for the key of a lookup.
func (a *Attempt) probe(ctx context.Context, to Object, read *globalindex.Read) ([]globalindex.Hit, error) {
	if err := a.probeMisses(ctx, to); err != nil {
		return nil, err
	}
	return a.ask(ctx, to, read)
}

func (a *Attempt) lookUpOutside(ctx context.Context, read *globalindex.Read) ([]globalindex.Hit, error) {
	result, err := a.function.Fleet.ReadIndex(ctx, read)
	return result.Hits, err
}

// probeMisses comes before each call. It makes sure that an object which is new to the attempt lacks the keys of its misses.
func (a *Attempt) probeMisses(ctx context.Context, to Object) error {
	for i := range a.misses {
		miss := &a.misses[i]
		if miss.Type != to.Type || slices.Contains(miss.Skip, to.Name) {
			continue
		}
		hits, err := a.ask(ctx, to, miss)
		if err != nil {
			return err
		}
		if len(hits) > 0 {
			a.conflict = &Conflict{to.Name}
			return a.conflict
		}
		miss.Skip = append(miss.Skip, to.Name)
	}
	return nil
}

// checkMisses returns a *Conflict if a row has got the key of a miss.
func (a *Attempt) checkMisses() error {
	for i := range a.misses {
		hits, err := a.lookUpOutside(a.ctx, &a.misses[i])
		if err != nil {
			return err
		}
		if len(hits) > 0 {
			return &Conflict{hits[0].Place.Object}
		}
	}
	return nil
}
