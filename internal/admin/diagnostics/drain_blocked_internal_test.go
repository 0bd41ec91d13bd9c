package diagnostics

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/gossip"
	"github.com/raftfleet/raftfleet/internal/admin/api"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/cluster/planner"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/routing/peers"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/placement"
)

// hearsAllBut is the gossip of a node that hears all other nodes except those in gone.
type hearsAllBut struct {
	peers.Gossip
	gone []ident.NodeID
}

func (h hearsAllBut) Member(id ident.NodeID) (gossip.Member, bool) {
	return gossip.Member{Alive: !slices.Contains(h.gone, id)}, true
}

// clockAt is a clock that always shows the same time.
type clockAt struct {
	scheduler.Exec
	now time.Time
}

func (c clockAt) Now() time.Time   { return c.now }
func (c clockAt) Monotonic() int64 { return c.now.UnixNano() }

// watcher returns an Inspector that hears all nodes except those in gone, at the log time of catalogOf.
func watcher(t *testing.T, gone ...ident.NodeID) *Inspector {
	clock := clockAt{now: time.Unix(0, int64(time.Hour))}
	host, err := engine.NewHost(engine.HostConfig{Exec: clock, Manual: true})
	if err != nil {
		t.Fatal(err)
	}
	others := peers.New(99, new(catalog.Local), clock)
	others.Start(hearsAllBut{gone: gone})
	return &Inspector{ID: 99, Peers: others, Exec: scheduler.NewScope(clock), Directory: &host.Directory, Reports: &host.Reports, Health: &host.Health, Clock: &host.Clock, Versions: &host.Versions, EffectRunner: host.Effects}
}

func drainOf(t *testing.T, n *Inspector, c *catalog.Machine, id ident.NodeID) (members, stuck int, blocked, later []string) {
	t.Helper()
	node, ok := c.Node(id)
	if !ok {
		t.Fatalf("no node %d", id)
	}
	p := n.drainOf(c, node)
	return p.Members, p.Stuck, p.Blocked, p.Later
}

func groupOn(name string, members ...ident.NodeID) catalog.Command {
	return &catalog.AddGroup{Name: name, Type: "t", Replicas: len(members), Members: members, Preferred: members[0]}
}

func TestADrainSaysWhatCannotLeaveAndWhy(t *testing.T) {
	drain := &catalog.SetNodeState{ID: 1, To: placement.Draining}
	with := func(nodes int, more ...catalog.Command) []catalog.Command {
		return append(append(nodesIn(nodes), more...), drain)
	}
	key, text := planner.Pause{By: "ana", Reason: "new disks"}.Setting()
	back := &catalog.SetTargets{Targets: []catalog.Target{{Group: ident.Catalog + 1, IfEpoch: 1, Members: []ident.NodeID{1, 2, 3}, Preferred: 2, Back: true, Cooldown: int64(time.Minute)}}}
	settled := &catalog.Report{Group: ident.Catalog + 1, Index: 9, Epoch: 2, Members: []catalog.Member{{ID: 1, Node: 1}, {ID: 2, Node: 2}, {ID: 3, Node: 3}}}
	for _, c := range []struct {
		what           string
		commands       []catalog.Command
		gone           []ident.NodeID
		members, stuck int
		blocked, later []string
	}{
		{"nothing is in the way", with(4, groupOn("g", 1, 2, 3)), []ident.NodeID{2}, 1, 0, nil, nil},
		{"a group without a quorum", with(6, groupOn("g", 1, 2, 3), groupOn("h", 1, 4, 5)), []ident.NodeID{2, 3}, 2, 1, []string{"g: 2 of 3 members are on nodes that are gone: n2, n3"}, nil},
		{"no other node", with(3, groupOn("g", 1, 2, 3)), nil, 1, 1, []string{"g: no other active node can take a member"}, nil},
		{"the only other node is gone", with(4, groupOn("g", 1, 2, 3), &catalog.SetNodeState{ID: 4, To: placement.Suspect}), []ident.NodeID{4}, 1, 1, []string{"g: no other active node can take a member"}, nil},
		{"the only other node has just returned", with(4, groupOn("g", 1, 2, 3), &catalog.SetNodeState{ID: 4, To: placement.Suspect}), nil, 1, 0, nil,
			[]string{"1 group: nodes that came back a short while ago get no members yet (trust_after)"}},
		{"a pause", with(4, groupOn("g", 1, 2, 3), groupOn("h", 1, 2), &catalog.SetSettings{Settings: map[string]string{key: text}}), nil, 2, 2,
			[]string{"2 groups: moves are paused by ana: new disks"}, nil},
		{"the safety hold stops no drain", with(5, groupOn("g", 1, 2, 3), &catalog.SetNodeState{ID: 4, To: placement.Suspect}, &catalog.SetNodeState{ID: 3, To: placement.Suspect}), []ident.NodeID{3, 4}, 1, 0, nil, nil},
		{"a move that failed", with(4, groupOn("g", 1, 2, 3), back, settled), nil, 1, 0, nil, []string{"g: its move failed (1 time so far); it is tried again at 1970-01-01 01:01:00"}},
		{"an ended group whose effects are pending", with(4, groupOn("g", 1, 2, 3), &catalog.EndGroup{Group: ident.Catalog + 1, Effects: true}), nil, 1, 0, nil,
			[]string{"1 ended group stays until its effects have succeeded: g"}},
	} {
		members, stuck, blocked, later := drainOf(t, watcher(t, c.gone...), catalogOf(t, c.commands...), 1)
		if members != c.members || stuck != c.stuck || !slices.Equal(blocked, c.blocked) || !slices.Equal(later, c.later) {
			t.Errorf("%s: %d members, %d stuck, blocked %q, later %q", c.what, members, stuck, blocked, later)
		}
	}
}

func TestTooFewActiveNodesNameTheSuspectOnes(t *testing.T) {
	c := catalogOf(t, append(nodesIn(4), &catalog.SetNodeState{ID: 4, To: placement.Suspect})...)
	for _, kind := range []placement.ProblemKind{placement.TooFewNodes, placement.Stranded} {
		p, _ := placementProblem(&placement.Problem{Kind: kind, Node: 1, Groups: 1, Load: placement.Load{Have: 2, Quota: 3}}, c, c.Names())
		if !strings.HasSuffix(p.Reason, "trust_after: n4") || !strings.HasPrefix(p.Remedy, "bring back") {
			t.Errorf("%s: %s", p.Reason, p.Remedy)
		}
	}
}

func TestADrainNamesAFewGroupsForEachReason(t *testing.T) {
	commands := nodesIn(3)
	for i := range 25 {
		commands = append(commands, groupOn("g"+string(rune('a'+i)), 1, 2, 3))
	}
	members, stuck, blocked, _ := drainOf(t, watcher(t), catalogOf(t, append(commands, &catalog.SetNodeState{ID: 1, To: placement.Draining})...), 1)
	if members != 25 || stuck != members || len(blocked) != 1 || blocked[0] != "ga, gb, gc and 22 more: no other active node can take a member" {
		t.Errorf("%d members, %d stuck, blocked %q", members, stuck, blocked)
	}
}

// A node that fails while it drains is given up. The drain ends when its last member is replaced, and not when the node leaves the list.
func TestTheDrainOfADeadNodeEnds(t *testing.T) {
	dead := &catalog.SetNodeState{ID: 1, To: placement.Dead}
	c := catalogOf(t, append(nodesIn(3), groupOn("g", 2, 3), &catalog.SetNodeState{ID: 1, To: placement.Draining}, dead)...)
	if p, err := watcher(t, 1).drainProgress(t.Context(), c, api.About{Node: "n1"}); err != nil || !p.Done {
		t.Errorf("%+v, %v", p, err)
	}
}

// Who drains a node asks every second, and it may have a million members. So the work for each of them must be small.
func TestADrainOfManyGroupsAllocatesOnlyTheirNames(t *testing.T) {
	const groups = 500
	commands := nodesIn(4)
	for i := range groups {
		commands = append(commands, groupOn(fmt.Sprint("g", i), 1, 2, 3))
	}
	c := catalogOf(t, append(commands, &catalog.SetNodeState{ID: 1, To: placement.Draining})...)
	in := watcher(t)
	node, _ := c.Node(1)
	if n := testing.AllocsPerRun(3, func() {
		if p := in.drainOf(c, node); p.Members != groups || p.Stuck > 0 {
			t.Errorf("%+v", p)
		}
	}); n > groups+groups/2 { // the table unpacks each name
		t.Errorf("%.0f allocations for %d groups", n, groups)
	}
}

// Status tells of a dead node again and again, and the fleet may have a million groups. As long as all members there can be replaced, their
// number is enough.
func TestADeadNodeWhoseMembersAreReplacedNeedsNoLookAtAllGroups(t *testing.T) {
	lost := []catalog.Command{groupOn("g", 1, 2, 3), &catalog.SetNodeState{ID: 1, To: placement.Dead}}
	for _, c := range []struct {
		what  string
		nodes int
		gone  []ident.NodeID
		stuck int
	}{
		{"there are enough nodes", 4, []ident.NodeID{1}, 0},
		{"there are too few nodes", 3, []ident.NodeID{1}, 1},
		{"a group has lost its majority", 5, []ident.NodeID{1, 2}, 1},
	} {
		in, fleet := watcher(t, c.gone...), catalogOf(t, append(nodesIn(c.nodes), lost...)...)
		in.minorities.lost.find(fleet, c.gone, mostDoubted)
		node, _ := fleet.Node(1)
		if p := in.leftOnDead(fleet, node); p.Members != 1 || p.Stuck != c.stuck || (in.left == nil) != (c.stuck == 0) {
			t.Errorf("%s: %+v, looked at all: %t", c.what, p, in.left != nil)
		}
	}
}

// Groups that have lost their majority may be very many, and no node needs to be asked who leads them.
func TestNobodyIsAskedWhoLeadsAGroupWithoutAMajority(t *testing.T) {
	c := catalogOf(t, append(nodesIn(3), groupOn("g", 1, 2, 3))...)
	if found := watcher(t, 2, 3).ledByNobody(t.Context(), c.AllGroups()); len(found) != 1 { // asking would panic: there is no network
		t.Errorf("%d groups without a leader", len(found))
	}
}

// slowClock is a clock on which every look takes a second.
type slowClock struct {
	clockAt
	looks *int64
}

func (c slowClock) Monotonic() int64 {
	*c.looks++
	return *c.looks * int64(time.Second)
}

// Who drains a node asks every second. If it takes long to look for what is left there, the last answer is good enough, but not at the end.
func TestWhatIsLeftOnANodeIsNotLookedForAllTheTime(t *testing.T) {
	c := catalogOf(t, append(nodesIn(4), groupOn("g", 1, 2, 3))...)
	in := watcher(t)
	in.Exec = scheduler.NewScope(slowClock{looks: new(int64)})
	members := func() int {
		node, _ := c.Node(1)
		return in.leftOn(c, node).Members
	}
	first := members()
	applyTo(t, c, groupOn("h", 1, 2, 3))
	if again := members(); first != 1 || again != 1 {
		t.Errorf("%d members, and %d a second later", first, again)
	}
	applyTo(t, c, &catalog.RemoveGroup{Name: "g"}, &catalog.RemoveGroup{Name: "h"})
	if n := members(); n != 0 {
		t.Errorf("%d members are left, and none is there", n)
	}
}
