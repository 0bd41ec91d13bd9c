package diagnostics

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/admin/api"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/cluster/indexes"
	"github.com/raftfleet/raftfleet/internal/cluster/replicastatus"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/placement"
)

const (
	// maxAtRisk is the maximum number of groups that a check names.
	maxAtRisk = 100
	// checkParallel is how many leaders of groups with changing members are asked at once.
	checkParallel = 16
)

func (in *Inspector) check(ctx context.Context, c *catalog.Machine, about api.About) (view.NodeCheck, error) {
	in.Router.CatchUpBriefly(ctx)
	found, err := c.FindNode(about.Node)
	if err != nil {
		return view.NodeCheck{}, err
	}
	ns := catalog.NamesOf(c.Nodes())
	table, late := in.leaders(ctx), in.lagging(ctx, found.ID)
	q := quorumCheck{without: found.ID, answers: make(map[ident.NodeID]bool), names: ns}
	q.result = view.NodeCheck{Node: ns.Of(found.ID), Leaders: table.each[found.ID], Groups: []view.GroupAtRisk{}}
	q.answers[in.ID] = true
	refused := findDistrust(table.credentials)
	q.apart = findApart(in.faultyLinks(table), refused)
	if found.State != placement.Inactive { // else it need not come back
		q.result.Problems = refused.involving(found.ID).problems(ns)
	}
	for _, m := range in.Peers.Gossip.Members() {
		q.answers[m.Node] = m.Alive && !slices.Contains(table.unresponsive, m.Node)
	}
	q.addIsolated()
	q.result.Problems = append(q.result.Problems, in.interruptions(func(i *indexes.Interruption) bool {
		return slices.Contains(i.Pending, found.ID)
	})...)
	if s, err := in.Directory.Status(ctx, in.Catalog.Group()); err == nil {
		q.add(catalog.GroupName, table.failed(catalog.GroupName), late[in.Catalog.Group()], replicastatus.NodesOf(s.Core.Config.Voters), replicastatus.NodesOf(s.Core.Config.Outgoing))
	}
	var changing []*catalog.Group
	failed := table.failures()
	for id := range table.failedOn {
		if g, ok := c.GroupByID(id); ok {
			failed[g.Name] = true
		}
	}
	for _, g := range inDoubt(c, found.ID, late, failed, q.answers, q.apart) {
		if g.Settled == g.Epoch {
			q.add(g.Name, table.failedOn[g.ID], late[g.ID], g.ConfiguredNodes())
		} else {
			changing = append(changing, g)
		}
	}
	if err := in.Exec.Each(len(changing), checkParallel, func(i int) error {
		r, _ := in.Members.AskLeader(ctx, changing[i])
		q.add(changing[i].Name, table.failedOn[changing[i].ID], late[changing[i].ID], changingVoters(changing[i], r)...)
		return nil
	}); err != nil {
		return view.NodeCheck{}, err
	}
	if q.answers[found.ID] {
		q.addOnlyThere(in.onlyThere(ctx, found.ID))
	}
	return q.done(), nil
}

// OnlyHere answers rpc.OpOnlyHere.
func (in *Inspector) OnlyHere(ctx context.Context) engine.OnlyHere {
	ctx, cancel := in.Exec.WithTimeout(ctx, replicastatus.Timeout/2)
	defer cancel()
	return in.Reports.ServedOnlyHere(ctx)
}

// onlyThere returns the objects that only the build of a node can serve.
func (in *Inspector) onlyThere(ctx context.Context, node ident.NodeID) (only engine.OnlyHere) {
	if node == in.ID {
		return in.OnlyHere(ctx)
	}
	rpc.AskAll(ctx, in.Client, []ident.NodeID{node}, rpc.EncodeRequest(rpc.OpOnlyHere, struct{}{}), replicastatus.Timeout, func(_ ident.NodeID, answer engine.OnlyHere, _ error) { only = answer })
	return only
}

// addIsolated adds the nodes whose only working link goes to the node that would stop.
func (q *quorumCheck) addIsolated() {
	if len(q.apart) == 0 || !q.answers[q.without] {
		return
	}
	others := slices.DeleteFunc(slices.Sorted(maps.Keys(q.answers)), func(id ident.NodeID) bool { return id == q.without || !q.answers[id] })
	for _, id := range others {
		reaches := func(other ident.NodeID) bool { return other != id && q.apart[pairOf(id, other)] != hasBrokenLink }
		if len(others) > 2 && !slices.ContainsFunc(others, reaches) { // if only two are left, their quorum tells more
			q.result.Problems = append(q.result.Problems, view.Problem{
				Kind: view.ProblemIsolated, Thing: q.names.Of(id), Remedy: "first fix the network of node " + q.names.Of(id),
				Reason: fmt.Sprintf("node %s reaches the other nodes only through node %s", q.names.Of(id), q.result.Node),
			})
		}
	}
}

func (q *quorumCheck) addOnlyThere(only engine.OnlyHere) {
	listed := make(map[string]bool)
	for _, g := range q.result.Groups {
		listed[g.Group] = true
	}
	for _, name := range only.Groups {
		if !listed[name] {
			q.result.Groups = append(q.result.Groups, view.GroupAtRisk{Group: name, Reason: "no other member runs a build that can serve its stored state; deploy this node's build on another one first"})
		}
	}
	q.result.Unchecked = only.Unchecked
}

// inDoubt returns the groups that may not go on without a node. A node may have a million members, and the console asks again and again. So
// this leaves out the others: their members are where they should be, and a majority of them is on other nodes, has all entries and is connected.
func inDoubt(c *catalog.Machine, without ident.NodeID, late map[ident.GroupID]lagging, failed map[string]bool, answers map[ident.NodeID]bool, a apart) []*catalog.Group {
	return c.AllGroupsIf(func(g *catalog.Group) bool {
		return g.HostedBy(without) && (g.Settled != g.Epoch || len(late[g.ID]) > 0 || failed[g.Name] || len(a) > 0 && len(a.among(g.ConfiguredNodes())) > 0 ||
			!hasMajority(g, func(id ident.NodeID) bool { return id != without && answers[id] }))
	})
}

// changingVoters returns two sets of voters. While its members change, a group needs a majority of each: of the voters that its
// leader reports, and of those that it had before. Without a report, only the second set has voters.
func changingVoters(g *catalog.Group, r replicastatus.Report) [][]ident.NodeID {
	var voters []ident.NodeID
	learners := make(map[ident.NodeID]bool)
	for _, m := range r.Members {
		switch m.Role {
		case "learner":
			learners[m.Node] = true
		case "outgoing":
		default:
			voters = append(voters, m.Node)
		}
	}
	before := slices.DeleteFunc(g.ConfiguredNodes(), func(id ident.NodeID) bool { return learners[id] })
	return [][]ident.NodeID{voters, before}
}

// apart says, for pairs of nodes, why a group cannot rely on their connection.
type apart map[pair[ident.NodeID]]string

const hasBrokenLink = "have a broken link"

func findApart(faulty faultyLinks, refused distrust) apart {
	a := make(apart)
	for ends, l := range faulty {
		if l.State == view.LinkBroken {
			a[ends] = hasBrokenLink
		}
	}
	for judge, others := range refused {
		for _, other := range others {
			a[pairOf(judge, other)] = "cannot reconnect because of an untrusted certificate"
		}
	}
	return a
}

// among returns the pairs of some nodes that are apart.
func (a apart) among(nodes []ident.NodeID) (out []pair[ident.NodeID]) {
	for i, one := range nodes {
		for _, other := range nodes[:i] {
			if ends := pairOf(one, other); a[ends] != "" {
				out = append(out, ends)
			}
		}
	}
	return out
}

// mostReached returns how many of some voters the best leader among them would reach, with itself. Raft's messages are not relayed.
func (a apart) mostReached(voters []ident.NodeID) (most int) {
	for _, leader := range voters {
		reached := 0
		for _, id := range voters {
			if a[pairOf(leader, id)] == "" {
				reached++
			}
		}
		most = max(most, reached)
	}
	return most
}

// quorumCheck finds the groups that would lose their quorum without a node.
type quorumCheck struct {
	without ident.NodeID
	answers map[ident.NodeID]bool
	apart   apart
	names   catalog.Names

	mu     sync.Mutex
	result view.NodeCheck
}

// add checks a group that needs a majority of each set of voters. Empty sets do not count.
func (q *quorumCheck) add(name string, failed []ident.NodeID, late lagging, sets ...[]ident.NodeID) {
	q.mu.Lock()
	defer q.mu.Unlock()
	reason := ""
	for _, voters := range sets {
		if len(voters) == 0 {
			continue
		}
		var left []ident.NodeID
		var gone, lag []string
		for _, id := range voters {
			switch {
			case !q.answers[id], slices.Contains(failed, id):
				gone = append(gone, q.names.Of(id))
			case id == q.without:
			case late.has(id):
				lag = append(lag, q.names.Of(id)+" "+late.describe(id))
			default:
				left = append(left, id)
			}
		}
		needs := len(voters)/2 + 1
		if len(voters)-len(gone) < needs {
			q.result.WithoutQuorum++
			return
		}
		if q.apart.mostReached(left) >= needs || reason != "" {
			continue
		}
		reason = fmt.Sprintf("%d of %d voters would be left, it needs %d", len(left), len(voters), needs)
		for _, ends := range q.apart.among(left) {
			names := pairOf(q.names.Of(ends[0]), q.names.Of(ends[1]))
			reason += fmt.Sprintf("; %s and %s %s", names[0], names[1], q.apart[ends])
		}
		if len(gone) > 0 {
			slices.Sort(gone)
			reason += "; gone already: " + strings.Join(gone, ", ")
		}
		if len(lag) > 0 {
			slices.Sort(lag)
			reason += "; not caught up: " + strings.Join(lag, ", ")
		}
	}
	if reason != "" {
		q.result.Groups = append(q.result.Groups, view.GroupAtRisk{Group: name, Reason: reason})
	}
}

func (q *quorumCheck) done() view.NodeCheck {
	r := q.result
	r.AtRisk = len(r.Groups)
	r.Critical = r.AtRisk > 0 || len(r.Problems) > 0
	slices.SortFunc(r.Groups, func(a, b view.GroupAtRisk) int { return cmp.Compare(a.Group, b.Group) })
	r.Groups = r.Groups[:min(len(r.Groups), maxAtRisk)]
	return r
}
