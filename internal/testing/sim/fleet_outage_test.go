package sim

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
	probing "github.com/raftfleet/raftfleet/internal/testing/probe"
	"github.com/raftfleet/raftfleet/internal/testing/tuning"
	"github.com/raftfleet/raftfleet/internal/transport/wire"
)

// These tests break links between three regions with two nodes each, while every node calls objects that are busy, asleep, unloaded or new.

const (
	outageLasts = 25 * time.Second
	// sleepersOfNode is how many objects each node creates before an outage, and calls for the first time again during it.
	sleepersOfNode = 6
)

type outageRun struct {
	*modeled
	t        *testing.T
	busy     map[*machine][]string // with 3, 3, 5 and 2 replicas
	sleepers map[*machine][]string
	broken   map[[2]ident.NodeID]bool // in both orders

	firstNodes              map[string][]ident.NodeID // of each group, before the outage
	judgedFrom, judgedUntil int64
	late                    []string
	leftOut                 int // calls of groups whose two replicas are at the ends of the link
	steps                   int // that were judged
	slowest                 map[string]time.Duration
}

func withRegions(t *testing.T, script func(*outageRun)) { withNodesInRegions(t, 6, script) }

func withNodesInRegions(t *testing.T, nodes int, script func(*outageRun)) {
	t.Parallel()
	for seed := range max(tuning.Runs[uint64](1, 6), *fleetSeeds) {
		seed += firstSeed(t)
		t.Run(fmt.Sprint(seed), func(t *testing.T) { runInRegions(t, seed, nodes, script) })
	}
}

func runInRegions(t *testing.T, seed uint64, nodes int, script func(*outageRun)) {
	p := modelPlan(seed)
	p.Faults, p.tcp, p.Size.Nodes, p.zones = 0, true, nodes, 3
	p.latency, p.sync = 200*time.Microsecond, time.Millisecond
	p.config = group.Config{SleepAfter: 3 * time.Second, UnloadAfter: []time.Duration{time.Millisecond, time.Hour}[seed%2]}
	r := &outageRun{
		modeled: &modeled{fleetRun: newWorld(p).newFleet()}, t: t,
		slowest: make(map[string]time.Duration), firstNodes: make(map[string][]ident.NodeID),
		busy: make(map[*machine][]string), sleepers: make(map[*machine][]string), broken: make(map[[2]ident.NodeID]bool),
	}
	defer r.destroy()
	r.program = func(*node) []group.Type { return []group.Type{probing.Type} }
	r.startNodes()
	r.spreadZones(60*time.Millisecond, 80*time.Millisecond)
	script(r)
	if r.failure != nil {
		t.Fatal(r.failure)
	}
}

func (r *outageRun) newName(kind string) string {
	r.names = append(r.names, &name{text: fmt.Sprint(kind, "-", len(r.names))})
	return r.names[len(r.names)-1].text
}

// addObjects adds the objects of each node, and waits until their leaders have settled and they sleep.
func (r *outageRun) addObjects() {
	var adds []func(context.Context, *fleet.Node)
	add := func(kind string, replicas int) string {
		name := r.newName(kind)
		adds = append(adds, func(ctx context.Context, api *fleet.Node) {
			if err := api.AddConsensusGroup(ctx, name, replicas, probing.Type); err != nil {
				r.t.Error(err)
			}
		})
		return name
	}
	for _, m := range r.machines {
		for _, replicas := range []int{3, 3, 5, 2} {
			r.busy[m] = append(r.busy[m], add(fmt.Sprint("busy", replicas), replicas))
		}
		for i := range sleepersOfNode {
			replicas := []int{3, 3, 5}[i%3]
			r.sleepers[m] = append(r.sleepers[m], add(fmt.Sprint("sleeper", replicas), replicas))
		}
	}
	for some := range slices.Chunk(adds, 6) {
		r.operate(some...)
	}
	r.Wait(10 * time.Second)
}

// breakAtCatalog chooses a link between the catalog's leader and another zone, or all links between their zones. It returns what breaks them.
func (r *outageRun) breakAtCatalog(zones, oneWay bool) (breakFor func(time.Duration)) {
	near := r.machineOf(r.groupOf(r.catalog.id).leader())
	far := r.machines[(near.node.place+pick(r.random, 1, 2, 4, 5))%len(r.machines)]
	if r.chance(50) {
		near, far = far, near
	}
	var links [][2]*machine
	for _, a := range r.machines {
		for _, b := range r.machines {
			if a == near && b == far || zones && a.zone == near.zone && b.zone == far.zone {
				links = append(links, [2]*machine{a, b})
				r.broken[[2]ident.NodeID{a.node.id, b.node.id}], r.broken[[2]ident.NodeID{b.node.id, a.node.id}] = true, true
			}
		}
	}
	r.t.Logf("the link from node %d in %s to node %d in %s breaks", near.node.id, near.zone, far.node.id, far.zone)
	return func(d time.Duration) {
		for _, link := range links {
			r.breakLink(link[0], link[1], d, oneWay)
		}
	}
}

// reached returns to how many of some nodes a node has a direct link. It reaches itself.
func (r *outageRun) reached(from ident.NodeID, nodes []ident.NodeID) (count int) {
	for _, node := range nodes {
		if !r.broken[[2]ident.NodeID{from, node}] {
			count++
		}
	}
	return count
}

// canHaveLeader reports whether some voter of a group has direct links to a majority. Raft's own messages are not relayed.
func (r *outageRun) canHaveLeader(name string) bool {
	g, _ := r.catalog.machine.Group(name)
	nodes := g.ConfiguredNodes()
	return slices.ContainsFunc(nodes, func(n ident.NodeID) bool { return 2*r.reached(n, nodes) > len(nodes) })
}

// keepCalling makes one call after another through a machine, until the judged time is over.
func (r *outageRun) keepCalling(m *machine, turn int) {
	if r.now >= r.judgedUntil {
		return
	}
	busy := r.busy[m]
	c, kind := probing.Call{Object: busy[turn%3], Other: busy[(turn+1)%3]}, pick(r.random, probing.Kinds...)
	switch sleepers := r.sleepers[m]; {
	case turn%4 == 3 && r.canHaveLeader(busy[3]):
		c.Object = busy[3]
	case turn%4 == 3:
		r.leftOut++
	case r.now < r.judgedFrom:
	case turn%4 == 1 && len(sleepers) > 0:
		c.Object, r.sleepers[m] = sleepers[0], sleepers[1:]
	case turn%8 == 2:
		c.Object, kind = r.newName("new"), probing.Call.Command
	}
	m.run(func(p *process, api *fleet.Node) {
		ctx, cancel := scheduler.WithTimeout(context.Background(), p, 20*time.Second)
		defer cancel()
		began := r.now
		c.Through, c.Done = api, func(step string, err error) {
			r.judge(m, c, step, began, err)
			began = r.now
		}
		kind(c, ctx)
	}, func() { r.after(100*time.Millisecond, func() { r.keepCalling(m, turn+1) }) })
	m.node.busy()
}

// judge checks a step that has ended. One that began before the judged time counts from then.
func (r *outageRun) judge(m *machine, c probing.Call, step string, began int64, err error) {
	took := time.Duration(r.now - max(began, r.judgedFrom))
	if kind, _, _ := strings.Cut(c.Object, "-"); took > 0 {
		r.steps++
		r.slowest[step+" "+kind] = max(r.slowest[step+" "+kind], took.Round(time.Millisecond))
	}
	if err != nil || took >= probing.Limit {
		g, _ := r.catalog.machine.Group(c.Object)
		r.late = append(r.late, fmt.Sprintf("at %.3f s, a %s of %s and %s through node %d has taken %v: %v; the first has the nodes %d and prefers %d",
			time.Duration(r.now).Seconds(), step, c.Object, c.Other, m.node.id, took, err, g.ConfiguredNodes(), g.Preferred))
	}
}

// endure calls objects while fault breaks a link for some time, and checks the calls and the leaders after a grace period.
func (r *outageRun) endure(grace, lasts time.Duration, fault func()) {
	const warmUp = 2 * time.Second
	r.judgedFrom, r.judgedUntil = r.now+int64(warmUp+grace), r.now+int64(warmUp+lasts)
	for _, m := range r.machines {
		r.keepCalling(m, 0)
	}
	r.Wait(warmUp)
	for g := range r.catalog.machine.EachGroup() {
		r.firstNodes[g.Name] = g.ConfiguredNodes()
	}
	const every = 200 * time.Millisecond
	misplaced, reigns := make(map[ident.GroupID]time.Duration), make(map[string][]reign)
	for fault(); r.now < r.judgedUntil && r.failure == nil; r.Wait(every) {
		if r.noteReigns(reigns); r.now >= r.judgedFrom {
			r.checkLeaders(misplaced, every, reigns)
		}
	}
	moved, rebalanced := 0, 0
	for _, name := range slices.Sorted(maps.Keys(reigns)) {
		// After its first leader, a group may elect one at the other end of the link, and then moves once.
		most := 3
		if r.hasMoved(name) {
			most, moved = most+2, moved+1
		}
		if len(reigns[name]) > most && r.onlyFollowsThePlanner(reigns[name]) {
			rebalanced++
		} else if len(reigns[name]) > most && (name == catalog.GroupName || r.canHaveLeader(name)) {
			r.t.Errorf("the leadership of %s flaps: %+v", name, reigns[name])
		}
	}
	if rebalanced > 2 {
		r.t.Errorf("the planner has changed the leaders of %d groups again and again", rebalanced)
	}
	if moved > len(r.firstNodes)/5 {
		r.t.Errorf("the members of %d of %d groups have moved, although all nodes run", moved, len(r.firstNodes))
	}
	r.Wait(3 * time.Second)
	if r.t.Log(moved, "groups have moved; slowest:", r.slowest); len(r.late) > 0 {
		r.t.Errorf("%d calls were late or have failed:\n%s", len(r.late), strings.Join(r.late[:min(len(r.late), 12)], "\n"))
	}
	if len(r.slowest) < 15 || r.leftOut > r.steps/4 {
		r.t.Errorf("%d calls of %d kinds were judged, and %d were left out", r.steps, len(r.slowest), r.leftOut)
	}
}

// hasMoved reports whether the planner has given a group other nodes during the outage, to balance the fleet.
func (r *outageRun) hasMoved(name string) bool {
	g, ok := r.catalog.machine.Group(name)
	first, known := r.firstNodes[name]
	return ok && known && slices.ContainsFunc(g.TargetNodes(), func(n ident.NodeID) bool { return !slices.Contains(first, n) })
}

// A reign is a term with a leader.
type reign struct {
	term      uint64
	node      uint64
	second    float64
	preferred bool // by the catalog, when the term began
}

// onlyFollowsThePlanner reports whether a group's changes of leader have nothing to do with the broken link. The
// planner keeps balancing leaders, because the callers keep adding objects.
func (r *outageRun) onlyFollowsThePlanner(reigns []reign) bool {
	return !slices.ContainsFunc(reigns, func(x reign) bool {
		isCut := func(n *node) bool { return r.broken[[2]ident.NodeID{ident.NodeID(x.node), n.id}] }
		return !x.preferred || slices.ContainsFunc(r.nodes, isCut)
	})
}

func (r *outageRun) noteReigns(reigns map[string][]reign) {
	for _, n := range r.nodes {
		for _, info := range r.led(n) {
			if known := reigns[info.Name]; len(known) == 0 || known[len(known)-1].term < info.Term {
				g, ok := r.catalog.machine.Group(info.Name)
				preferred := ok && g.Preferred == n.id
				reigns[info.Name] = append(known, reign{info.Term, uint64(n.id), time.Duration(r.now).Seconds(), preferred})
			}
		}
	}
}

// checkLeaders checks that no group stays awake under a leader that misses a member, if another voter would miss none.
func (r *outageRun) checkLeaders(misplaced map[ident.GroupID]time.Duration, elapsed time.Duration, reigns map[string][]reign) {
	for _, n := range r.nodes {
		led := r.led(n)
		for _, id := range slices.Sorted(maps.Keys(led)) {
			var nodes []ident.NodeID
			if g, ok := r.catalog.machine.GroupByID(id); ok {
				nodes = g.ConfiguredNodes()
			} else { // the catalog has a member on each node
				for _, n := range r.nodes {
					nodes = append(nodes, n.id)
				}
			}
			reachesAll := func(from ident.NodeID) bool { return r.reached(from, nodes) == len(nodes) }
			if led[id].Asleep || reachesAll(n.id) || !slices.ContainsFunc(nodes, reachesAll) {
				continue
			}
			limit := 2 * time.Second
			if r.hasMoved(led[id].Name) { // a leader that leaves the group may give the leadership back, and a node hands over only once in 5 s
				limit += 5 * time.Second
			}
			if misplaced[id] += elapsed; misplaced[id] > limit {
				r.violate(Heals, "node %d does not reach all of the nodes %d, and still leads %s: %+v", n.id, nodes, led[id].Name, reigns[led[id].Name])
			}
		}
	}
}

// awaitReturn waits until each group that has a leader is led by its preferred node again.
func (r *outageRun) awaitReturn(within time.Duration) {
	var away []string
	for end := r.now + int64(within); r.now < end && r.failure == nil; r.Wait(time.Second) {
		away = nil
		for g := range r.catalog.machine.EachGroup() {
			if leader := r.groupOf(g.ID).leader(); leader != nil && leader.id != g.Preferred {
				away = append(away, g.Name)
			}
		}
		if away == nil {
			return
		}
	}
	if away != nil {
		r.t.Errorf("%v after the repair, these groups are not led by their preferred nodes: %v", within, away)
	}
}

func TestHazard365_ALinkBetweenZonesIsDead(t *testing.T) {
	integration.Only(t)
	withRegions(t, func(r *outageRun) {
		r.addObjects()
		breakFor := r.breakAtCatalog(true, false)
		r.endure(probing.Grace, outageLasts, func() { breakFor(outageLasts) })
		r.awaitReturn(time.Minute)
	})
}

func TestHazard365_ALinkBetweenNodesIsDeadInOneDirection(t *testing.T) {
	integration.Only(t)
	withRegions(t, func(r *outageRun) {
		r.addObjects()
		breakFor := r.breakAtCatalog(false, true)
		r.endure(probing.Grace, outageLasts, func() { breakFor(outageLasts) })
	})
}

func TestHazard365_ALinkFlaps(t *testing.T) {
	integration.Only(t)
	withRegions(t, func(r *outageRun) {
		r.addObjects()
		breakFor := r.breakAtCatalog(r.plan.Seed%3 != 2, r.plan.Seed%4 == 3)
		pattern := [][2]time.Duration{{2500, 12_000}, {6000, 2000}, {4000, 3000}, {7000, 8000}}[r.plan.Seed%4]
		down, up := pattern[0]*time.Millisecond, pattern[1]*time.Millisecond
		grace := probing.Grace
		if down+up >= grace && down < 5*time.Second { // after one short break, nothing says that there will be more
			grace += down + up
		}
		var flap func()
		flap = func() {
			if r.now < r.judgedUntil {
				breakFor(down)
				r.after(down+up, flap)
			}
		}
		r.endure(grace, grace+35*time.Second, flap)
	})
}

// The simulated transport hangs as the real one does, see package wire.
func TestCallsHangInAnOutage(t *testing.T) {
	withRegions(t, func(r *outageRun) {
		from, to := r.machines[0], r.machines[1]
		expect := func(outcome error, least, most time.Duration) {
			r.t.Helper()
			began, ended := r.now, false
			from.wire.CallAsync(to.node.id, []byte{byte(rpc.OpStart)}, time.Time{}, func(_ []byte, err error) {
				if took := time.Duration(r.now - began); !errors.Is(err, outcome) || took < least || took > most {
					r.t.Errorf("a call ends after %v with %v, want %v after %v to %v", took, err, outcome, least, most)
				}
				ended = true
			})
			if from.node.busy(); !ended && !r.runUntil(r.now+int64(time.Minute), func() bool { return ended }) {
				r.t.Fatal("a call does not end")
			}
		}
		expect(nil, 60*time.Millisecond, 70*time.Millisecond)
		r.breakLink(from, to, time.Second, false)
		expect(nil, 1400*time.Millisecond, 1500*time.Millisecond)
		r.breakLink(from, to, 8*time.Second, false)
		expect(wire.ErrLost, silenceLimit, silenceLimit)
		expect(wire.ErrNotSent, connectTimeout, connectTimeout+100*time.Millisecond)
		for range 4 {
			r.Wait(time.Second)
			expect(wire.ErrNotSent, 0, 0)
		}
		r.Wait(4 * time.Second)
		expect(nil, 60*time.Millisecond, 70*time.Millisecond)
	})
}
