package diagnostics

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/cluster/replicastatus"
	"github.com/raftfleet/raftfleet/internal/replica/effects"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/routing/failurerate"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/transport/credentials"
)

// report is what a node reports to another one: how many groups it leads, and what is wrong with its members. The node that plans also
// reports what no move can solve. A node may have a million members, so it names only those that need a look.
type report struct {
	Leaders    int             // without the catalog
	Leaderless []ident.GroupID // groups whose member there is awake and knows no leader, or cannot be hosted there
	Failed     []ident.GroupID // groups whose member there has failed. Problems names only some
	Problems   []view.Problem
	Placement  []view.Problem
	Failing    effects.Causes        `msgpack:",omitempty"` // why effects keep failing, so that one problem can stand for all nodes
	Calls      []failurerate.Failing `msgpack:",omitempty"` // the groups whose calls fail there
	Setup      setup
	Lags       map[string]time.Duration `msgpack:",omitempty"` // of the global indexes, by type

	Links        linkReport
	Credentials  *credentials.Public `msgpack:",omitempty"`
	LeadsCatalog bool                `msgpack:",omitempty"`
	Background   *backgroundReport   `msgpack:",omitempty"`
}

// Report answers rpc.OpReport, for one group or, if the name is empty, for the whole node.
func (in *Inspector) Report(group string) any {
	if group != "" {
		return in.groupReport(group)
	}
	return in.report()
}

func (in *Inspector) report() report {
	r := report{Leaders: in.Reports.MemberCounts().Leaders, Problems: in.OwnProblems(), Placement: in.unsolved(), Leaderless: in.Reconciler.Unhosted(), Failing: in.EffectRunner.Failing()}
	for _, info := range in.Directory.ActiveIf(func(info *engine.Info) bool { return info.Leader == 0 && !info.Asleep || info.Failed != nil }) {
		if !info.Asleep {
			r.Leaderless = append(r.Leaderless, info.Group)
		}
		if info.Failed != nil {
			r.Failed = append(r.Failed, info.Group)
		}
	}
	slices.Sort(r.Leaderless)
	r.Calls, r.Setup, r.Lags = in.Outcomes.Failing(), in.setup(), in.Indexes.Lags()
	r.Links, r.Credentials, r.LeadsCatalog = in.linkReport(), in.Credentials(), in.catalogLeader() == in.ID
	r.Background = reportBackground(in.Health.Background())
	return r
}

// leaderTable has how many groups each node leads, and the problems that the nodes report.
type leaderTable struct {
	each          map[ident.NodeID]int // how many groups a node leads, without the catalog
	leaderless    []ident.GroupID      // see report
	unresponsive  []ident.NodeID       // gossip hears them, but they did not answer
	problems      map[ident.NodeID][]view.Problem
	failedOn      map[ident.GroupID][]ident.NodeID // see report.Failed
	failing       map[ident.NodeID]effects.Causes
	calls         map[ident.NodeID][]failurerate.Failing
	setups        map[ident.NodeID]setup
	links         map[ident.NodeID]linkReport
	credentials   map[ident.NodeID]*credentials.Public
	background    map[ident.NodeID]*backgroundReport
	catalogLeader ident.NodeID // as this node knows it, or as it reports from behind a bad link; 0 if there is none
	refused       refusals
	placement     []view.Problem // what no move can solve
}

// failed returns the nodes that report that their member of a group has failed.
func (t *leaderTable) failed(group string) (out []ident.NodeID) {
	for node, problems := range t.problems {
		if slices.ContainsFunc(problems, func(p view.Problem) bool { return p.Kind == "member_failed" && p.Thing == group }) {
			out = append(out, node)
		}
	}
	return out
}

// waitsForOthers reports whether a group can have no leader whatever a node does, because its members on other nodes have failed. The fix
// reaches them only if the deploy goes on.
func (t *leaderTable) waitsForOthers(g *catalog.Group, node ident.NodeID) bool {
	failed := t.failedOn[g.ID]
	return !hasMajority(g, func(id ident.NodeID) bool { return id == node || !slices.Contains(failed, id) })
}

// failures has the names of the groups with a member that has failed.
func (t *leaderTable) failures() map[string]bool {
	groups := make(map[string]bool)
	for _, problems := range t.problems {
		for _, p := range problems {
			if p.Kind == "member_failed" {
				groups[p.Thing] = true
			}
		}
	}
	return groups
}

// leaders asks all nodes at once for their reports.
func (in *Inspector) leaders(ctx context.Context) leaderTable {
	t := leaderTable{each: make(map[ident.NodeID]int), problems: make(map[ident.NodeID][]view.Problem), failedOn: make(map[ident.GroupID][]ident.NodeID)}
	t.failing, t.calls = make(map[ident.NodeID]effects.Causes), make(map[ident.NodeID][]failurerate.Failing)
	t.setups, t.links, t.credentials = make(map[ident.NodeID]setup), make(map[ident.NodeID]linkReport), make(map[ident.NodeID]*credentials.Public)
	t.background = make(map[ident.NodeID]*backgroundReport)
	askAll(ctx, in, []byte{byte(rpc.OpReport)}, in.report, func(node ident.NodeID, r report, err error) {
		if err != nil {
			t.unresponsive = append(t.unresponsive, node)
			return
		}
		for _, g := range r.Failed {
			t.failedOn[g] = append(t.failedOn[g], node)
		}
		t.problems[node], t.each[node], t.failing[node], t.calls[node] = r.Problems, r.Leaders, r.Failing, r.Calls
		if r.Setup.Rules != 0 { // else it is an old node that is about to be refused
			t.setups[node] = r.Setup
		}
		t.links[node], t.background[node] = r.Links, r.Background
		if r.Credentials != nil {
			t.credentials[node] = r.Credentials
		}
		if r.LeadsCatalog && in.behindBadLink(node) {
			t.catalogLeader = node
		}
		t.placement, t.leaderless = append(t.placement, r.Placement...), append(t.leaderless, r.Leaderless...)
	})
	if in.Catalog.Group() != ident.Catalog { // only a recovered catalog can list these
		t.leaderless = append(t.leaderless, in.Retired.Groups()...)
	}
	t.refused, t.catalogLeader = in.refused(), cmp.Or(in.catalogLeader(), t.catalogLeader)
	return t
}

// hasMajority reports whether a majority of a group's members is on nodes that are heard. Without one, a group that sleeps can still have a
// leader, which notices nothing before somebody calls the group.
func hasMajority(g *catalog.Group, hears func(ident.NodeID) bool) bool {
	heard := 0
	for _, m := range g.Configured() {
		if hears(m.Node) {
			heard++
		}
	}
	return 2*heard > len(g.Configured())
}

// leaderless returns those of some suspects that nobody leads, and that would not elect a leader when they are called either.
//
// In a busy fleet, some groups are always about to begin, to end or to elect a leader. So only those count that have no leader at a
// second check either.
func (in *Inspector) leaderless(ctx context.Context, c *catalog.Machine, table leaderTable, suspects []*catalog.Group) []*catalog.Group {
	found := in.ledByNobody(ctx, suspects)
	if len(found) == 0 || len(table.unresponsive) > 0 || scheduler.Sleep(ctx, in.Exec, secondCheck) != nil {
		return found
	}
	return in.ledByNobody(ctx, stillNamed(c, found))
}

// stillNamed returns those of some groups that have their name: they were not removed, and are no archives.
func stillNamed(c *catalog.Machine, groups []*catalog.Group) []*catalog.Group {
	return slices.DeleteFunc(groups, func(g *catalog.Group) bool {
		now, ok := c.Group(g.Name)
		return !ok || now.ID != g.ID
	})
}

// ledByNobody returns those of some groups that have lost their majority, or that no node leads, without a majority of members that sleep
// and elect a leader when they are called. It asks the nodes only about those with a majority: the others may be very many.
func (in *Inspector) ledByNobody(ctx context.Context, groups []*catalog.Group) []*catalog.Group {
	var ids []ident.GroupID
	for _, g := range groups {
		if hasMajority(g, in.Peers.Hears) {
			ids = append(ids, g.ID)
		}
	}
	if len(ids) == 0 {
		return groups
	}
	led, elect := make(map[ident.GroupID]bool), make(map[ident.GroupID]int)
	here := func() map[ident.GroupID]known { return in.Leaders(ids) }
	askAll(ctx, in, rpc.EncodeRequest(rpc.OpLeaders, ids), here, func(node ident.NodeID, answer map[ident.GroupID]known, err error) {
		for g, k := range answer {
			if k.Leader == node || in.behindLossyLink(k.Leader) { // its own answer may be lost
				led[g] = true
			} else if k.Elects {
				elect[g]++
			}
		}
	})
	return slices.DeleteFunc(groups, func(g *catalog.Group) bool { return led[g.ID] || 2*elect[g.ID] > len(g.Configured()) })
}

// askAll sends a request to all active nodes at once. It passes the answers to take one at a time, beginning with the one
// of this node.
func askAll[T any](ctx context.Context, in *Inspector, request []byte, here func() T, take func(from ident.NodeID, answer T, err error)) {
	take(in.ID, here(), nil)
	rpc.AskAll(ctx, in.Client, in.Peers.Active(), request, replicastatus.Timeout, take)
}

// known is what a member knows about the leader of its group.
type known struct {
	Leader ident.NodeID
	Term   uint64
	Elects bool // nobody leads: the group sleeps, and elects a leader when it is called
}

// Leaders answers rpc.OpLeaders: the leaders of these groups, as far as the members on this node know them.
func (in *Inspector) Leaders(groups []ident.GroupID) map[ident.GroupID]known {
	out := make(map[ident.GroupID]known)
	for _, g := range groups {
		switch info, ok := in.Directory.Info(g); {
		case !ok || info.Ended() || in.Retired.Has(g):
		case info.Leader != 0 && (info.Leader == in.ID || in.Peers.Hears(info.Leader)):
			out[g] = known{Leader: info.Leader, Term: info.Term}
		case info.Asleep:
			out[g] = known{Term: info.Term, Elects: true}
		}
	}
	return out
}

// leadersOf returns the leaders of some groups. Its work depends on their number, and not on that of all groups. It asks other nodes
// only about groups whose leader no member on this node knows.
func (in *Inspector) leadersOf(ctx context.Context, groups []*catalog.Group) map[ident.GroupID]known {
	ids := make([]ident.GroupID, len(groups))
	for i, g := range groups {
		ids[i] = g.ID
	}
	best := in.Leaders(ids)
	var open []ident.GroupID
	var hosts []ident.NodeID
	for _, g := range groups {
		if best[g.ID].Leader != 0 || g.Unused() {
			continue
		}
		open = append(open, g.ID)
		for _, m := range g.Configured() {
			if m.Node != in.ID && in.Peers.Hears(m.Node) && !slices.Contains(hosts, m.Node) {
				hosts = append(hosts, m.Node)
			}
		}
	}
	rpc.AskAll(ctx, in.Client, hosts, rpc.EncodeRequest(rpc.OpLeaders, open), replicastatus.Timeout, func(_ ident.NodeID, answer map[ident.GroupID]known, err error) {
		for g, k := range answer {
			if old := best[g]; err == nil && k.Term >= old.Term && (k.Leader != 0 || old.Leader == 0) {
				best[g] = k
			}
		}
	})
	for _, g := range groups {
		if !hasMajority(g, in.Peers.Hears) {
			delete(best, g.ID)
		}
	}
	return best
}
