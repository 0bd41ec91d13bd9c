package indexes

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/cluster/indexes/shard"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/replica/effects"
	"github.com/raftfleet/raftfleet/internal/routing/router"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/state/rsm/indexing"
	"github.com/raftfleet/raftfleet/internal/state/timers"
)

// An object keeps what its indexes lack. Any node may fetch that, pass it to the shards and acknowledge it, also at the same time as another node.

// gatherTime is how long a change waits for others of its object. Each batch costs the object an entry.
const gatherTime = 100 * time.Millisecond

// visitTime is how long the effect leaves the work to another sender, so that they do not send the same batches.
const visitTime = 2 * time.Second

// A sender says why a node sends the changes of an object.
type sender uint8

const (
	asEffect  sender = iota
	asVisitor        // it goes on until the object has sent everything
	asReader         // likewise, but it leaves the last acknowledgment to the effect
)

// SendEntries implements engine.Indexes. The object replaces or cancels the effect when it hears of a batch.
func (s *Service) SendEntries(ctx context.Context, of effects.Names, arg []byte) error {
	if err := s.awaitOpen(ctx); err != nil {
		return err
	}
	oldest, visited := indexing.ReadEffect(arg)
	wait := min(gatherTime-s.Router.Clock.Now().Sub(oldest), gatherTime)
	if visited {
		wait = visitTime
	}
	if wait > 0 && !s.Exec.Sleep(ctx, wait) {
		return ctx.Err()
	}
	for {
		if more, err := s.send(ctx, name{of.Type, ""}, s.nameOf(of.ID, of.Group), asEffect); err != nil || !more {
			return err
		}
	}
}

// Lags returns for each type how long the oldest change has waited, among the objects that this node leads.
func (s *Service) Lags() map[string]time.Duration {
	lags, now := make(map[string]time.Duration), s.Router.Clock.Now()
	s.Effects.EachPending(globalindex.Reserved, func(of effects.Names, e *timers.Effect) {
		oldest, _ := indexing.ReadEffect(e.Arg)
		lags[of.Type] = max(lags[of.Type], now.Sub(oldest))
	})
	return lags
}

// send passes one batch of an object to the shards, and reports whether the object may have more for an index, or for any if that has no name.
func (s *Service) send(ctx context.Context, to name, object string, as sender) (more bool, err error) {
	typeName := to.typeName
	answer, err := s.inquire(ctx, typeName, object, globalindex.Inquiry{Fetch: true, For: to.index})
	if errors.Is(err, errAbsent) {
		return false, nil
	}
	var b globalindex.Batch
	var failure error // of a pass, which a newer policy may end
	if _, own := errors.AsType[*group.MachineError](err); own {
		failure = errors.New(err.Error())
	} else if err != nil {
		return false, err
	} else if b, err = globalindex.BatchFormat.Borrow(answer); err != nil {
		return false, err
	}
	records, err := s.recordsAt(ctx, typeName, b.Policy)
	if err != nil {
		return false, err
	}
	object = s.nameOf(b.Group, object)
	for i := range b.Changes {
		setObject(b.Changes[i].Add, object)
		setObject(b.Changes[i].Remove, object)
		if x := live(records, typeName, b.Changes[i].Shape); x != nil {
			if err := s.publish(ctx, x, &b.Changes[i]); err != nil {
				return false, fmt.Errorf("global index %q: %w", x.Name, err)
			}
		}
	}
	policy := records.Policy(typeName)
	behind := b.Policy.Before(policy.Version) && (b.Policy.Epoch != 0 || len(policy.Indexes) > 0 || failure != nil)
	if behind {
		b.Done.Policy = policy.Encoded
	}
	if more = behind || b.Waits || b.More; !more && (as == asReader || len(b.Done.Queue) == 0 && b.Done.Pass == nil) {
		return false, failure
	}
	b.Done.Visit, b.Done.For = as != asEffect && more, to.index
	return more, errors.Join(failure, s.step(ctx, object, b.Group, &b.Done))
}

func setObject(entries []globalindex.Entry, object string) {
	for i := range entries {
		entries[i].Place.Object = object
	}
}

func (s *Service) step(ctx context.Context, object string, g ident.GroupID, step *globalindex.Step) error {
	// The router would refuse the request.
	if route, known := s.Router.Table.Get(object); known && route.Group < g {
		s.Router.ForgetRoute(object, route.Group)
	}
	failure, err := s.request(ctx, object, g, globalindex.Inquiry{Step: step})
	switch {
	case errors.Is(err, group.ErrNoGroup): // the next fetch finds out what has become of it
		return nil
	case err == nil && len(failure) > 0:
		return errors.New(string(failure))
	}
	return err
}

// publish applies changes to all layouts of an index.
func (s *Service) publish(ctx context.Context, x *globalindex.Index, c *globalindex.Changes) error {
	for _, t := range targets(x) {
		var err error
		if !x.Unique && len(c.Add)+len(c.Remove) < 100 && len(c.Add) > 0 { // all go to one shard
			_, err = s.write(ctx, t, t.shardOf(&c.Add[0].Place), shard.Changes{Remove: c.Remove, Add: c.Add})
		} else if err = s.writeAll(ctx, t, c.Add, adding); err == nil || errors.Is(err, errMoved) {
			err = s.writeAll(ctx, t, c.Remove, removing)
		}
		if err == nil {
			err = s.contest(ctx, t, c.Twice)
		}
		if err != nil && !errors.Is(err, errMoved) {
			return err
		}
	}
	return nil
}

func (s *Service) contest(ctx context.Context, t target, keys [][]byte) error {
	for _, p := range parcels(t, keys, func(key *[]byte) *globalindex.Place { return &globalindex.Place{Key: *key} }) {
		if _, err := s.write(ctx, t, p.shard, shard.Changes{Twice: p.items}); err != nil {
			return err
		}
	}
	return nil
}

// sendAll returns when an index has all that some objects had committed before the call.
func (s *Service) sendAll(ctx context.Context, to name, objects []string, as sender) error {
	return s.Exec.Each(len(objects), parallelCalls, func(i int) error {
		for {
			more, err := s.send(ctx, to, objects[i], as)
			if err != nil {
				return fmt.Errorf("object %q: %w", objects[i], err)
			}
			if !more {
				return nil
			}
		}
	})
}

// visit is sendAll for objects that may have been idle for long. It begins with a step, because an object that is loaded for that leaves the memory again
// as soon as it is done.
func (s *Service) visit(ctx context.Context, to name, objects []string) error {
	c, records := s.Catalog.Load(), s.Catalog.Indexes()
	if c == nil || records == nil {
		return notReady("this node has no copy of the catalog")
	}
	one := func(to name, object string) error {
		if g, exists := c.Group(object); exists && s.hasRows(g, to.typeName) {
			if err := s.step(ctx, g.Name, g.ID, &globalindex.Step{Policy: records.Policy(to.typeName).Encoded, Visit: true, For: to.index}); err != nil {
				return fmt.Errorf("object %q: %w", g.Name, err)
			}
		}
		return s.sendAll(ctx, to, []string{object}, asVisitor)
	}
	return s.Exec.Each(len(objects), parallelCalls, func(i int) error {
		err := one(name{to.typeName, ""}, objects[i]) // so that the object is loaded once for all new indexes
		if err != nil && ctx.Err() == nil {
			err = one(to, objects[i]) // another index may have failed
		}
		return err
	})
}

// hasRows reports whether a group is an object of a type that has its name and may have rows, or will have both.
// A retired group never answers. While it has its name, it stands for its successor, so a build waits for it anyway.
func (s *Service) hasRows(g *catalog.Group, typeName string) bool {
	if g.Type != typeName || g.Phase == catalog.Archived || g.Unused() {
		return false
	}
	return !(s.Router.Retired.Has(g.ID) && g.LostItsName())
}

// catchUpObjects is how many objects one globalindex.CatchUp covers.
const catchUpObjects = 256

func (s *Service) catchUp(ctx context.Context, r *globalindex.Read) (next *globalindex.Place, err error) {
	ctx, cancel := s.Router.WithTimeout(ctx)
	defer cancel()
	for {
		_, _, err := s.readable(ctx, r.Type, r.Shape)
		if err == nil {
			break
		}
		if _, waits := errors.AsType[notReady](err); !waits || !s.Exec.Sleep(ctx, 100*time.Millisecond) {
			return nil, errors.Join(ctx.Err(), errors.New(err.Error()))
		}
	}
	filter := ObjectsRequest{Type: r.Type, Prefix: r.Prefix}
	if r.Span.After != nil {
		filter.After = r.Span.After.Object
	}
	names, err := s.objectsOf(ctx, filter)
	if err != nil {
		return nil, err
	}
	if len(names) == catchUpObjects {
		next = &globalindex.Place{Object: names[len(names)-1]}
	}
	return next, s.sendAll(ctx, name{r.Type, r.Shape.Name}, names, asReader)
}

// ObjectsRequest is the body of rpc.OpObjects. It asks for the next catchUpObjects names of a type.
type ObjectsRequest struct{ Type, Prefix, After string }

func (s *Service) objectsOf(ctx context.Context, r ObjectsRequest) ([]string, error) {
	return rpc.Decoded[[]string](s.Router.AtCatalog(ctx, rpc.EncodeRequest(rpc.OpObjects, r), true, rpc.ServeTimeout))
}

// ServeObjects answers rpc.OpObjects.
func (s *Service) ServeObjects(ctx context.Context, r ObjectsRequest) ([]string, error) {
	c, err := s.Router.CompleteCatalog(ctx)
	if err != nil {
		return nil, err
	}
	return s.namesOf(c, r.Type, group.Filter{Prefix: r.Prefix, After: r.After}, catchUpObjects), nil
}

// namesOf returns the first names of a type's objects that a filter selects, with those that linger.
func (s *Service) namesOf(c *router.Complete, typeName string, f group.Filter, limit int) (names []string) {
	for after := f.After; ; {
		some := c.Groups(after, 1000)
		for _, g := range some {
			if s.hasRows(g, typeName) && strings.HasPrefix(g.Name, f.Prefix) {
				if names = append(names, g.Name); len(names) == limit {
					return names
				}
			}
			after = g.Name
		}
		if len(some) == 0 {
			return names
		}
	}
}
