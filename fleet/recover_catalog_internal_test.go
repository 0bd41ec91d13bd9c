package fleet

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

type sum struct{ N int }

var (
	sumType = group.Define("sum", func() *sum { return new(sum) })
	addSum  = group.Command(sumType, "add", func(s *sum, by int) (int, error) { s.N += by; return s.N, nil })
)

// lostCatalog is a fleet of four nodes whose catalog has lost two of its three voters.
type lostCatalog struct {
	t       *testing.T
	ctx     context.Context
	configs map[string]Config
	lost    []*Node // closed
	left    []*Node // host the group "left", and half of the group "all"
}

func (l *lostCatalog) must(err error) {
	l.t.Helper()
	if err != nil {
		l.t.Fatal(err)
	}
}

func (l *lostCatalog) await(what string, is func() bool) {
	l.t.Helper()
	for !is() {
		select {
		case <-time.After(20 * time.Millisecond): // each call asks a node
		case <-l.ctx.Done():
			l.t.Fatalf("never: %s", what)
		}
	}
}

func (l *lostCatalog) start(cfg Config) *Node {
	l.t.Helper()
	n, err := Activate(l.ctx, "z", cfg)
	l.must(err)
	closeAtEnd(l.t, n)
	return n
}

func loseCatalog(t *testing.T) *lostCatalog {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	t.Cleanup(cancel)
	l := &lostCatalog{t: t, ctx: ctx, configs: make(map[string]Config)}
	var nodes []*Node
	for _, name := range []string{"a", "b", "c", "d"} {
		cfg := inMemory(nodes, sumType)
		cfg.InMemory, cfg.DataDir, cfg.Name = false, t.TempDir(), name
		nodes = append(nodes, l.start(cfg))
		l.configs[name] = cfg
	}
	var voters []string
	l.await("three voters", func() bool {
		s, err := nodes[0].Status(ctx)
		voters = s.Catalog.Voters
		return err == nil && len(voters) == 3
	})
	var on []ident.NodeID
	for _, n := range nodes {
		if slices.Contains(voters, n.cfg.Name) && len(l.lost) < 2 {
			l.lost = append(l.lost, n)
		} else {
			l.left, on = append(l.left, n), append(on, n.id)
		}
	}
	slices.Sort(on)
	l.must(nodes[0].Pause(ctx, "the test", "the test chooses the members"))
	l.must(nodes[0].AddConsensusGroup(ctx, "all", 4, sumType))
	l.must(nodes[0].AddConsensusGroup(ctx, "left", 2, sumType))
	g, err := nodes[0].router.GroupNow(ctx, "left")
	l.must(err)
	_, err = nodes[0].router.Propose(ctx, &catalog.SetTargets{Targets: []catalog.Target{{Group: g.ID, IfEpoch: g.Epoch, Members: on}}})
	l.must(err)
	l.await("the group to move", func() bool {
		g, err := nodes[0].router.GroupNow(ctx, "left")
		return err == nil && g.Settled == g.Epoch && slices.Equal(g.ConfiguredNodes(), on)
	})
	for _, name := range []string{"all", "left"} {
		_, err = addSum.Call(ctx, nodes[0], name, 1)
		l.must(err)
	}
	l.must(nodes[0].Resume(ctx, "the test"))
	_, err = nodes[0].AddConsensusGroups(ctx, slices.Values([]string{"unused"}), 1, sumType)
	l.must(err)
	if err := l.left[0].RecoverCatalog(ctx, "catalog", false); !errors.Is(err, ErrRefused) {
		t.Fatalf("a catalog with all its voters is recovered: %v", err)
	}
	for _, n := range l.lost {
		l.must(n.Close())
	}
	return l
}

// recover recovers the catalog through a node, as soon as that is not refused.
func (l *lostCatalog) recover(n *Node) {
	l.await("the catalog to be recovered", func() bool {
		err := n.RecoverCatalog(l.ctx, "catalog", false)
		if err != nil && !errors.Is(err, ErrRefused) {
			l.t.Error(err)
		}
		return err == nil || n.catalog.Group().Recoveries() > 0
	})
}

func (l *lostCatalog) awaitConfirmed() {
	l.t.Helper()
	l.await("every group has reported its members", func() bool {
		c := l.left[0].catalog.Current()
		return c != nil && !slices.ContainsFunc(c.Groups("", 0), func(g *catalog.Group) bool { return g.Unconfirmed || g.Settled != g.Epoch })
	})
}

// All groups keep what they acknowledged. When the former voters return, they follow the new catalog.
func TestHazard65_FormerVotersFollowTheRecoveredCatalog(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	l := loseCatalog(t)
	ctx, left := l.ctx, l.left
	l.recover(left[0])
	l.must(left[0].AddConsensusGroup(ctx, "new", 1, sumType))
	if v, err := addSum.Call(ctx, left[1], "left", 1); err != nil || v != 2 {
		t.Errorf("after the recovery: %d, %v", v, err)
	}
	if v, err := addSum.Call(ctx, left[1], "unused", 1); err != nil || v != 1 {
		t.Errorf("a group that nobody had used before the recovery: %d, %v", v, err)
	}
	for _, lost := range l.lost {
		n := l.start(l.configs[lost.cfg.Name])
		if v, err := addSum.Call(ctx, n, "new", 1); err != nil {
			t.Errorf("node %s does not know the new catalog: %d, %v", n.cfg.Name, v, err)
		}
		if got, want := n.catalog.Group(), left[0].catalog.Group(); got != want {
			t.Errorf("node %s follows catalog %s, the others %s", n.cfg.Name, got, want)
		}
	}
	if v, err := addSum.Call(ctx, left[0], "all", 1); err != nil || v != 2 {
		t.Errorf("after the return of its members: %d, %v", v, err)
	}
	l.await("three voters again", func() bool {
		s, err := left[1].Status(ctx)
		return err == nil && s.Catalog.Leader != "" && len(s.Catalog.Voters) == 3
	})
	l.awaitConfirmed()
}

// Two operators recover the catalog at the same time. One catalog is left, and it has the groups that served in either.
func TestHazard65_TwoRecoveriesLeaveOneCatalog(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	l := loseCatalog(t)
	var both sync.WaitGroup
	var served sync.Map
	for _, n := range l.left {
		both.Go(func() {
			l.recover(n)
			err := n.AddConsensusGroup(l.ctx, "of "+n.cfg.Name, 1, sumType)
			if err == nil {
				_, err = addSum.Call(l.ctx, n, "of "+n.cfg.Name, 1)
			}
			if err == nil { // else its catalog was replaced before a member had started
				served.Store(n, true)
			}
		})
	}
	both.Wait()
	l.await("one catalog", func() bool {
		a, b := l.left[0].catalog.Current(), l.left[1].catalog.Current()
		return a != nil && b != nil && a.ID() == b.ID()
	})
	for _, n := range l.left {
		if _, ok := served.Load(n); !ok {
			continue
		}
		l.await("the group of "+n.cfg.Name, func() bool {
			v, err := addSum.Call(l.ctx, l.left[0], "of "+n.cfg.Name, 1)
			return err == nil && v > 1
		})
	}
}
