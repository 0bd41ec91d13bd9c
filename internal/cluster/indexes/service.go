// Package indexes runs the global indexes of a fleet on one node. DESIGN.md explains why they stay true.
//
//	service.go     the Service, and how it finds the record of an index
//	calls.go       calling shards and objects
//	claim.go       granting the keys of unique indexes; outages.go makes that fail quickly
//	rivals.go      other writes of the same keys
//	facts.go       confirming what a transaction has observed; survey.go finds the owners of its keys
//	send.go        passing the changes of an object to the shards
//	lookup.go      lookups; page.go has pages
//	prune.go       removing the entries of rows that are gone
//	reserve.go     the keys of rewinds and restores; first_state.go reads those of a group that begins with a state
//	restore.go     what a restore waits for; rehearsal.go finds its duplicates beforehand
//	forget.go      what an erase needs
//	duplicates.go  keys that several rows have; owners.go checks the keys of an import
//	keeper.go      what the catalog's leader does; declare.go follows the builds, and layouts.go builds and removes layouts
//	written.go     which rows builds have written, for older readers;
//	               interruption.go tells when builds keep an index from serving
//	status.go      the state of indexes, for operators; show.go has their keys and rows, and trouble.go what goes wrong
//	operate.go     rebuilding, dropping and awaiting an index; verify.go compares it with its rows
package indexes

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/atomics"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/cluster/control"
	"github.com/raftfleet/raftfleet/internal/cluster/events"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/replica/effects"
	"github.com/raftfleet/raftfleet/internal/routing/router"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// A Service is safe for concurrent use.
type Service struct {
	Exec    *scheduler.Scope
	Ready   <-chan struct{} // closed once the node is open
	Catalog *catalog.Local
	Claims  ClaimCounts
	Parts   // set before any member runs

	outages     outages
	stuckShards outages // whose members on this node have given no hint in time
	litter      litter
	troubles    atomics.Map // of the keepers that run here, by name
}

// Parts are the parts of a node that are built after its host.
type Parts struct {
	Log     *slog.Logger
	Rand    func(n int) int
	Router  *router.Router
	Control *control.Control
	Effects *effects.Runner
	Events  *events.Log
	Types   map[string]group.Type
	// ShowValue returns a stored row as JSON, or a state if the table is empty.
	ShowValue func(t group.Type, table string, stored []byte) (value []byte, note string)
}

// Start begins the work in the background.
func (s *Service) Start() { s.Exec.Background(s.keep) }

// Policy implements engine.Indexes.
func (s *Service) Policy(typeName string, g ident.GroupID) *globalindex.Policy {
	return s.Catalog.IndexPolicy(typeName, g)
}

// nameOf returns the name under which the indexes have a group. A rename retires all layouts, so the result is right
// for any layout that this node knows and that is not retired.
func (s *Service) nameOf(id ident.GroupID, own string) string { return s.Catalog.NameOf(id, own) }

// claimant is nameOf for the object that makes some claims.
func (s *Service) claimant(c *globalindex.Claims) string { return s.nameOf(c.Stamp.Group, c.Object) }

// awaitOpen waits for the node, since its first members lead before it is open.
func (s *Service) awaitOpen(ctx context.Context) error {
	select {
	case <-s.Ready:
		return nil
	default:
		return s.Exec.Await(ctx, 0, s.Ready)
	}
}

// A notReady is the error of an index that cannot answer now. Its text names no object and no key, so any caller may see it.
type notReady string

func (e notReady) Error() string { return string(e) }
func (notReady) Unwrap() error   { return group.ErrIndexNotReady }

// current returns the records with all that the catalog had committed before the call.
func (s *Service) current(ctx context.Context) (catalog.View, *globalindex.Records, error) {
	c, err := s.Router.CurrentView(ctx)
	if err != nil {
		return nil, nil, err
	}
	records := s.Catalog.Indexes()
	if records == nil {
		return nil, nil, notReady("this node has no copy of the catalog")
	}
	return c, records, nil
}

// currentTable is current for the catalog's leader, which needs all groups.
func (s *Service) currentTable(ctx context.Context) (*router.Complete, *globalindex.Records, error) {
	c, err := s.Router.CompleteCatalog(ctx)
	records := s.Catalog.Indexes()
	if err == nil && records == nil {
		err = router.ErrNoTable
	}
	return c, records, err
}

// recordsAt returns records that are at least as new as the policy of an object.
func (s *Service) recordsAt(ctx context.Context, typeName string, v globalindex.Version) (*globalindex.Records, error) {
	if records := s.Catalog.RecentIndexes(); records != nil && !records.Policy(typeName).Before(v) {
		return records, nil
	}
	_, records, err := s.current(ctx)
	if err == nil && records.Policy(typeName).Before(v) {
		err = notReady("this node does not follow the recovered catalog yet")
	}
	return records, err
}

// live returns the record of an index, or nil if the fleet does not have it in this shape. records may be nil.
func live(records *globalindex.Records, typeName string, shape globalindex.Shape) *globalindex.Index {
	if records != nil {
		if x := records.Find(typeName, shape.Name); x != nil && !x.Dropped && x.Shape == shape {
			return x
		}
	}
	return nil
}

const (
	// startTime is how long a call waits for an index that is about to be ready, as just after the first start of a fleet.
	startTime = 3 * time.Second
	// fewObjects is how many objects can be indexed within it.
	fewObjects = 100
)

// readable returns an index that has a layout for reads, and that layout. If this node's catalog has none, it first catches up.
func (s *Service) readable(ctx context.Context, typeName string, shape globalindex.Shape) (*globalindex.Index, *globalindex.Layout, error) {
	if x := live(s.Catalog.RecentIndexes(), typeName, shape); x != nil && x.At(globalindex.Ready) != nil {
		return x, x.At(globalindex.Ready), nil
	}
	ctx, cancel := s.Router.WithTimeout(ctx)
	defer cancel()
	for until, round := s.Exec.Monotonic()+int64(startTime), 0; ; round++ {
		c, records, err := s.current(ctx)
		x, soon := live(records, typeName, shape), true
		switch {
		case err != nil:
		case x != nil && x.At(globalindex.Ready) != nil:
			return x, x.At(globalindex.Ready), nil
		default:
			soon, err = s.whyNotReady(c, x, typeName, shape)
		}
		if !soon || s.Exec.Monotonic() > until || s.Router.Backoff(ctx, min(round, 3), nil) != nil {
			return nil, nil, err
		}
	}
}

// whyNotReady explains why an index, which may be nil, has no layout for reads, and reports whether that should pass in a moment.
func (s *Service) whyNotReady(
	c catalog.View, x *globalindex.Index, typeName string, shape globalindex.Shape,
) (soon bool, err error) {
	switch {
	case x == nil && s.expected(c, typeName, shape):
		return true, notReady("the fleet has not begun to build it yet")
	case x == nil:
		return false, notReady("the fleet does not have it in this form; it is built once the builds of all nodes have it")
	case x.Dropping:
		return false, notReady("it is being dropped or replaced")
	case x.At(globalindex.Filled) != nil:
		return false, notReady("it is unique, and rows with duplicate keys must first be changed or deleted")
	}
	if l := x.At(globalindex.Building); l != nil {
		return l.Total <= fewObjects && l.Waits == "", notReady(fmt.Sprintf("it is being built, and %d of %d objects are done", l.Done, l.Total))
	}
	return true, notReady("it is about to be built again")
}

// errMoved says that a layout has no shards any longer, and this node's catalog knows it now.
var errMoved = errors.New("the index has another layout now")

// withLayout calls read with a layout, and again if that was replaced meanwhile.
func (s *Service) withLayout(ctx context.Context, typeName string, shape globalindex.Shape, read func(target) error) error {
	for {
		x, l, err := s.readable(ctx, typeName, shape)
		if err == nil {
			err = read(target{x, l})
		}
		if !errors.Is(err, errMoved) {
			return err
		}
	}
}

// Answer answers a query that is a globalindex.Read. The error is a *group.CallError.
func (s *Service) Answer(ctx context.Context, query []byte) ([]byte, error) {
	serve := s.Serve
	if s.Catalog.View() == nil {
		serve = s.forward
	}
	answer, err := serve(ctx, query)
	if err == nil {
		return answer, nil
	}
	failed := &group.CallError{Op: "query", Group: globalindex.Reserved, Outcome: router.ReadOutcome(err), Err: err}
	if _, own := errors.AsType[*group.MachineError](err); own { // a client would take it for the answer of an operation
		failed.Err = errors.New(err.Error())
	}
	return nil, failed
}

// forward has another node answer. A node that only calls groups has no copy of the catalog, so it does not know the indexes.
func (s *Service) forward(ctx context.Context, query []byte) ([]byte, error) {
	ctx, cancel := s.Router.WithTimeout(ctx)
	defer cancel()
	return s.Router.AtCatalog(ctx, append([]byte{byte(rpc.OpIndexRead)}, query...), true, rpc.ServeTimeout)
}

// Serve answers the query of a globalindex.Read on this node.
func (s *Service) Serve(ctx context.Context, query []byte) ([]byte, error) {
	r, err := globalindex.DecodeRead(query)
	if err != nil {
		return nil, err
	}
	result, err := s.Read(ctx, r)
	if err != nil {
		return nil, err
	}
	return globalindex.ResultFormat.Append(make([]byte, 0, 256), result), nil
}

// Read carries out a read.
func (s *Service) Read(ctx context.Context, r *globalindex.Read) (result globalindex.Result, err error) {
	if err := r.Check(); err != nil {
		return result, err
	}
	readsRows := r.Verb == globalindex.Lookup || r.Verb == globalindex.Page || r.Facts != nil && len(r.Facts.Indexes) > 0
	if readsRows && restoresWholeFleet(s.Catalog.View()) {
		return globalindex.Result{NotReady: "the fleet is being restored"}, nil
	}
	switch r.Verb {
	case globalindex.Lookup:
		result.Hits, err = s.lookUp(ctx, r)
	case globalindex.Owners:
		result.Survey, err = s.owners(ctx, r)
	case globalindex.Confirm:
		result.Survey, err = s.confirmFacts(ctx, r)
	case globalindex.Page:
		result, err = s.page(ctx, r)
	case globalindex.Describe:
		result.Written, err = s.describeRows(ctx, r)
	default:
		result.Next, err = s.catchUp(ctx, r)
	}
	if why, is := errors.AsType[notReady](err); is {
		return globalindex.Result{NotReady: string(why)}, nil
	}
	return result, err
}
