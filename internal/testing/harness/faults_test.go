package harness

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/admin/api"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/daemon/localfleet"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

// heavy is a load under which nearly every kill interrupts calls. It takes a whole processor.
func heavy(groups []string) localfleet.LoadConfig {
	return localfleet.LoadConfig{Groups: groups, Clients: min(len(groups), 16), Interval: 5 * time.Millisecond}
}

// paced is a load of at most 100 calls a second, so that several fleets can run at once. With RAFTFLEET_MORE it is heavy.
func paced(groups []string) localfleet.LoadConfig {
	if integration.More() {
		return heavy(groups)
	}
	return localfleet.LoadConfig{Groups: groups, Interval: time.Duration(len(groups)) * 10 * time.Millisecond}
}

// loaded starts a fleet with groups of three members, and a paced load on all groups.
func loaded(t *testing.T, c localfleet.Config, groups int) (*localfleet.Fleet, *localfleet.Load) {
	t.Helper()
	return loadedWith(t, c, groups, paced)
}

func loadedWith(t *testing.T, c localfleet.Config, groups int, load func([]string) localfleet.LoadConfig) (*localfleet.Fleet, *localfleet.Load) {
	t.Helper()
	ctx := within(t, time.Minute)
	f := New(t, c)
	must(t, f.AddGroups(ctx, "g", groups, min(3, max(c.Nodes, 1))))
	await(t, ctx, f, "all groups to be led and at rest", Quiet)
	l := f.StartLoad(load(f.Groups()))
	t.Cleanup(l.Halt)
	progress(t, ctx, l)
	return f, l
}

func TestThreeNodesInOneZoneServeAndRestart(t *testing.T) {
	t.Parallel()
	ctx := within(t, time.Minute)
	f, l := loadedWith(t, localfleet.Config{Nodes: 3}, 9, heavy)
	victim := leaderOf(t, ctx, f, f.Groups()[0])
	victim.Kill()
	progress(t, ctx, l)
	must(t, victim.Restart(ctx))
	await(t, ctx, f, "all groups to be led and at rest", Quiet, Members(27))
	progress(t, ctx, l)
	finish(t, ctx, l)
}

func TestSixNodesInThreeZonesKeepMembersApart(t *testing.T) {
	t.Parallel()
	ctx := within(t, time.Minute)
	f := New(t, localfleet.Config{Nodes: 6, Zones: 3})
	must(t, f.AddGroups(ctx, "g", 24, 3))
	// The planner may still even out the nodes, and a group has a fourth member while it moves. It never lacks a zone.
	apart := func(view.Status) error {
		for _, name := range f.Groups() {
			g, err := httpapi.Ask(ctx, f.Nodes()[0].Client(), api.GroupStatus, api.About{Group: name})
			must(t, err)
			zones := make(map[string]bool)
			for _, m := range g.Members {
				zones[m.Zone] = true
			}
			if len(zones) != 3 {
				t.Fatalf("group %s has %d members in %d zones", name, len(g.Members), len(zones))
			}
			if len(g.Members) != 3 {
				return fmt.Errorf("group %s has %d members", name, len(g.Members))
			}
		}
		return nil
	}
	even := func(s view.Status) error {
		for _, n := range s.Nodes {
			if n.Members < 9 || n.Members > 15 {
				return fmt.Errorf("node %s has %d members of 72 on 6 nodes", n.Name, n.Members)
			}
		}
		return nil
	}
	await(t, ctx, f, "three members in each group, and about 12 on each node", Quiet, Members(72), even, apart)
}

func TestTheCatalogsLeaderIsKilled(t *testing.T) {
	t.Parallel()
	ctx := within(t, time.Minute)
	f, l := loaded(t, localfleet.Config{Nodes: 3}, 6)
	s := await(t, ctx, f, "a leader of the catalog", Led)
	victim := f.Node(s.Catalog.Leader)
	victim.Kill()
	progress(t, ctx, l)
	// The catalog still accepts changes.
	must(t, f.AddGroups(ctx, "after", 3, 3))
	must(t, victim.Restart(ctx))
	finish(t, ctx, l)
}

func TestAZoneIsKilled(t *testing.T) {
	t.Parallel()
	ctx := within(t, 2*time.Minute)
	f, l := loaded(t, localfleet.Config{Nodes: 6, Zones: 3}, 24)
	for _, n := range f.Zone("z2") {
		n.Kill()
	}
	progress(t, ctx, l)
	for _, n := range f.Zone("z2") {
		must(t, n.Restart(ctx))
	}
	await(t, ctx, f, "all groups at rest", Quiet, Members(72))
	progress(t, ctx, l)
	finish(t, ctx, l)
}

func TestAllAreKilledAtOnceAndComeBack(t *testing.T) {
	t.Parallel()
	ctx := within(t, 90*time.Second)
	f, l := loadedWith(t, localfleet.Config{Nodes: 3}, 9, heavy)
	for range 2 {
		f.KillAll()
		startTogether(t, f.Nodes())
		for _, n := range f.Nodes() {
			must(t, n.AwaitActive(ctx))
		}
		await(t, ctx, f, "all groups to be led", Led)
		progress(t, ctx, l)
	}
	finish(t, ctx, l)
}

func startTogether(t *testing.T, nodes []*localfleet.Node) {
	t.Helper()
	for _, n := range nodes {
		must(t, n.Start())
	}
}

func TestHazard24_ALeaderThatWasFrozenDoesNotLie(t *testing.T) {
	t.Parallel()
	ctx := within(t, 2*time.Minute)
	f, l := loaded(t, localfleet.Config{Nodes: 3}, 6)
	for range 3 {
		victim := leaderOf(t, ctx, f, f.Groups()[0])
		must(t, victim.Pause())
		progress(t, ctx, l)
		must(t, victim.Continue())
		await(t, ctx, f, "all groups to be led", Led)
		// Queries through the node that was frozen must see the additions made in the meantime.
		for _, group := range f.Groups() {
			known := l.AcknowledgedEach()[group]
			b, err := victim.Client().Query(ctx, httpapi.Operation{Group: group, Name: "get"}, false, 0)
			must(t, err)
			if got := parse(t, b); got < int64(known) {
				t.Fatalf("node %s answers %d for group %s, after %d additions were acknowledged", victim.Name, got, group, known)
			}
		}
	}
	finish(t, ctx, l)
}

func TestAWipedNodeComesBackAsAnother(t *testing.T) {
	t.Parallel()
	ctx := within(t, 2*time.Minute)
	f, l := loaded(t, localfleet.Config{Nodes: 4, PurgeAfter: 2 * time.Second}, 12)
	victim := f.Nodes()[1]
	before, err := httpapi.Ask(ctx, victim.Client(), api.Status, api.About{})
	must(t, err)
	victim.Kill()
	must(t, victim.Wipe())
	must(t, victim.Start())
	must(t, victim.AwaitActive(ctx))
	after := await(t, ctx, f, "the old node to be given up and its members to be replaced", Quiet, Members(36), func(s view.Status) error {
		return NodeIs(idOf(before, victim.Name), "dead", func(n view.Node) bool { return n.State == "dead" && n.Members == 0 })(byID(s))
	})
	if len(after.Nodes) != 5 {
		t.Fatalf("the fleet lists %d nodes, not the four and the one that is lost", len(after.Nodes))
	}
	progress(t, ctx, l)
	finish(t, ctx, l)
}

func idOf(s view.Status, name string) string {
	for _, n := range s.Nodes {
		if n.Name == name {
			return n.ID.String()
		}
	}
	return ""
}

// byID replaces the names of the nodes by their ids, because two nodes can have the same name.
func byID(s view.Status) view.Status {
	nodes := make([]view.Node, len(s.Nodes))
	for i, n := range s.Nodes {
		nodes[i] = n
		nodes[i].Name = n.ID.String()
	}
	s.Nodes = nodes
	return s
}

func TestEveryFaultInTurnAndEachAdditionOnce(t *testing.T) {
	t.Parallel()
	ctx := within(t, 5*time.Minute)
	f, l := loaded(t, localfleet.Config{Nodes: 5, Zones: 3}, 20)
	nodes := f.Nodes()
	step := func(what string, do func()) {
		t.Helper()
		t.Log(what)
		do()
		await(t, ctx, f, "all groups to be led after: "+what, Led)
		progress(t, ctx, l)
	}
	for i, n := range orMore(nodes[:2], nodes) {
		step("kill "+n.Name, n.Kill)
		step("restart "+n.Name, func() { must(t, n.Restart(ctx)) })
		other := nodes[(i+1)%len(nodes)]
		step("freeze "+other.Name, func() { must(t, other.Pause()) })
		step("thaw "+other.Name, func() { must(t, other.Continue()) })
	}
	step("kill two and restart them", func() {
		nodes[0].Kill()
		nodes[3].Kill()
		startTogether(t, []*localfleet.Node{nodes[0], nodes[3]})
		must(t, nodes[0].AwaitActive(ctx))
		must(t, nodes[3].AwaitActive(ctx))
	})
	step("stop one politely and restart it", func() {
		must(t, nodes[2].Stop(ctx))
		must(t, nodes[2].Restart(ctx))
	})
	step("kill all and restart them", func() {
		f.KillAll()
		startTogether(t, nodes)
		for _, n := range nodes {
			must(t, n.AwaitActive(ctx))
		}
	})
	finish(t, ctx, l)
}

// longestOutage is how long a group may be unavailable after a node of the fleet was killed.
const longestOutage = 5 * time.Second

func TestAnyNodeKilledAtAnyMomentIsMadeUpForSoon(t *testing.T) {
	ctx := within(t, 4*time.Minute)
	f := New(t, localfleet.Config{Nodes: 5, Zones: 3})
	must(t, f.AddGroups(ctx, "g", 50, 3))
	await(t, ctx, f, "all groups at rest", Quiet, Members(150))
	// There is one client for each group, so that every group has calls all the time.
	l := f.StartLoad(localfleet.LoadConfig{Groups: f.Groups(), Interval: orMore(200*time.Millisecond, 20*time.Millisecond)})
	t.Cleanup(l.Halt)
	progress(t, ctx, l)
	for _, n := range f.Nodes() {
		l.ResetGaps()
		n.Kill()
		progress(t, ctx, l) // these answers may have been sent before the kill
		progress(t, ctx, l)
		var worst time.Duration
		slow := 0
		for group, gap := range l.Gaps() {
			worst = max(worst, gap)
			if gap > longestOutage {
				slow++
				t.Errorf("group %s did not serve for %s after node %s was killed", group, gap, n.Name)
			}
		}
		t.Logf("after node %s was killed, the longest gap was %s", n.Name, worst.Round(time.Millisecond))
		must(t, n.Restart(ctx))
		await(t, ctx, f, "all groups at rest", Quiet)
		progress(t, ctx, l)
	}
	finish(t, ctx, l)
}

// A frozen node does not answer, but its connections stay open. Callers must not wait for it after other nodes have
// become leaders.
func TestAFrozenNodeIsMadeUpForSoon(t *testing.T) {
	ctx := within(t, time.Minute)
	f := New(t, localfleet.Config{Nodes: 3})
	must(t, f.AddGroups(ctx, "g", 12, 3))
	await(t, ctx, f, "all groups at rest", Quiet)
	frozen := leaderOf(t, ctx, f, f.Groups()[0])
	var others []*localfleet.Node
	for _, n := range f.Nodes() {
		if n != frozen {
			others = append(others, n)
		}
	}
	l := f.StartLoad(localfleet.LoadConfig{Groups: f.Groups(), Interval: 20 * time.Millisecond, Through: others})
	t.Cleanup(l.Halt)
	progress(t, ctx, l)
	l.ResetGaps()
	must(t, frozen.Pause())
	progress(t, ctx, l)
	for group, gap := range l.Gaps() {
		if gap > longestOutage {
			t.Errorf("group %s did not serve for %s after node %s was frozen", group, gap, frozen.Name)
		}
	}
	must(t, frozen.Continue())
	await(t, ctx, f, "all groups to be led", Led)
	progress(t, ctx, l)
	finish(t, ctx, l)
}

func TestANodeIsKilledWhileAllStart(t *testing.T) {
	t.Parallel()
	ctx := within(t, 2*time.Minute)
	f, l := loadedWith(t, localfleet.Config{Nodes: 3}, 9, heavy)
	f.KillAll()
	var wg sync.WaitGroup
	for i, n := range f.Nodes() {
		wg.Add(1)
		go func() {
			defer wg.Done()
			if err := n.Start(); err != nil {
				t.Error(err)
			}
			if i == 1 { // as early as possible, perhaps during recovery
				n.Kill()
				if err := n.Start(); err != nil {
					t.Error(err)
				}
			}
		}()
	}
	wg.Wait()
	for _, n := range f.Nodes() {
		must(t, n.AwaitActive(ctx))
	}
	progress(t, ctx, l)
	finish(t, ctx, l)
}
