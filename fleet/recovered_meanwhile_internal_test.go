package fleet

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/tracing"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/routing/router"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
)

var sumNow = group.Query0(sumType, "sum", func(s *sum) (int, error) { return s.N, nil })

// recoverFrom replaces the catalog of a fleet of one node by one that begins with an old copy.
func recoverFrom(ctx context.Context, t *testing.T, n *Node, old []byte, at catalog.Position) {
	t.Helper()
	id := at.Catalog.NextCatalog(1)
	err := n.host.Lifecycle.Start(engine.Spec{
		Group: id, Member: catalog.FirstMember, Name: catalog.GroupName, Type: catalog.RecoveredTypeName, Config: rsm.EncodeConfig(catalog.GroupConfig),
		InitialVoters: []engine.Peer{{Member: catalog.FirstMember, Node: n.id}},
	})
	for _, c := range []catalog.Command{&catalog.LoadPart{Part: old}, &catalog.RecoverCatalog{ID: id, Size: uint64(len(old)), From: at, Node: n.id}} {
		b, encoded := catalog.Encode(c)
		err = cmp.Or(err, encoded)
		for done := make(chan error, 1); err == nil; err = ctx.Err() {
			n.host.Calls.Propose(id, engine.Proposal{Body: b}, func(_ []byte, err error) { done <- err })
			if <-done == nil {
				break
			}
		}
	}
	if err == nil {
		err = n.bootstrap.FollowCatalog(id)
	}
	if err != nil {
		t.Error(err)
	}
}

// A node asks whether a group is used. Meanwhile another call uses it, and the catalog is lost and recovered from a copy that lacks this.
func TestHazard69_NobodyTrustsACatalogThatWasRecoveredMeanwhile(t *testing.T) {
	t.Parallel()
	ctx := unhurried(t)
	n := activateOne(t, nil, sumType)
	if _, err := n.AddConsensusGroups(ctx, slices.Values([]string{"a"}), 1, sumType); err != nil {
		t.Fatal(err)
	}
	var old bytes.Buffer
	if err := n.catalog.Load().Snapshot()(&old); err != nil {
		t.Fatal(err)
	}
	at, awaited, first := n.catalog.Load().Seen(), n.router.Groups.Awaited, true
	n.router.Groups = told{n.router.Groups, func(c catalog.View) []ident.NodeID {
		missing := awaited(c)
		if first {
			first = false
			if _, err := addSum.Call(ctx, n, "a", 5); err != nil {
				t.Error(err)
			}
			recoverFrom(ctx, t, n, old.Bytes(), at)
		}
		return missing
	}}
	// The new catalog may have adopted the group by now, so a right answer would be luck.
	if reply, err := n.router.LocateHere(ctx, "a"); err == nil || !strings.Contains(err.Error(), "recovered meanwhile") {
		t.Errorf("the group is located as %+v, %v", reply, err)
	}
	if v, err := sumNow.Call(ctx, n, "a"); err != nil || v != 5 {
		t.Errorf("a group with 5 answers %d, %v", v, err)
	}
	if at.Catalog != ident.Catalog || n.catalog.Group() == at.Catalog {
		t.Error("the catalog was not recovered")
	}
}

// onCommand calls a function once, when a command of the catalog is on its way.
type onCommand struct{ do atomic.Pointer[func()] }

func (o *onCommand) Start(_ context.Context, _, group string) (tracing.Context, func(error)) {
	if group == catalog.GroupName {
		if do := o.do.Swap(nil); do != nil {
			(*do)()
		}
	}
	return tracing.Context{}, func(error) {}
}

func (o *onCommand) Record(tracing.Context, tracing.Span) tracing.Context { return tracing.Context{} }

// A group begins by a command of the catalog. While that is on its way, another call begins the group, and the catalog is recovered from a
// copy that lacks this. The command must not begin the group again.
func TestHazard73_ACommandDoesNotReachALaterCatalog(t *testing.T) {
	t.Parallel()
	ctx := unhurried(t)
	cfg, late := inMemory(nil, sumType), new(onCommand)
	cfg.Tracer = late
	n, err := Activate(ctx, "z", cfg)
	if err != nil {
		t.Fatal(err)
	}
	closeAtEnd(t, n)
	if _, err := n.AddConsensusGroups(ctx, slices.Values([]string{"a", "b"}), 1, sumType); err != nil {
		t.Fatal(err)
	}
	var old bytes.Buffer
	if err := n.catalog.Load().Snapshot()(&old); err != nil {
		t.Fatal(err)
	}
	at := n.catalog.Load().Seen()
	meanwhile := func() {
		if _, err := addSum.Call(ctx, n, "a", 5); err != nil {
			t.Error(err)
		}
		recoverFrom(ctx, t, n, old.Bytes(), at)
	}
	late.do.Store(&meanwhile)
	if v, err := addSum.Call(ctx, n, "a", 1); err != nil || v != 6 {
		t.Errorf("a group with 5 has %d after another 1, %v", v, err)
	}
	begin := &catalog.BeginGroups{Groups: []catalog.Begin{{Name: "b", Members: []ident.NodeID{n.id}}}}
	if _, err := n.router.ProposeTo(ctx, at.Catalog, begin); !errors.Is(err, rpc.ErrNobodyToAsk) {
		t.Errorf("a command for the former catalog: %v", err)
	}
	if g, ok := n.catalog.Load().Find("b"); !ok || !g.Unused() {
		t.Errorf("it has begun group %+v", g)
	}
}

// told replaces Awaited.
type told struct {
	router.Groups
	awaited func(catalog.View) []ident.NodeID
}

func (t told) Awaited(c catalog.View) []ident.NodeID { return t.awaited(c) }
