package diagnostics

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/admin/api"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/cluster/consumers"
	"github.com/raftfleet/raftfleet/internal/cluster/replicastatus"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// statusAskTimeout bounds how long a node without a copy of the catalog waits for another node's status before it
// reports only its own.
const statusAskTimeout = 3 * time.Second

func (in *Inspector) status(ctx context.Context, about api.About) (view.Status, error) {
	ctx, cancel := in.Router.WithTimeout(ctx)
	defer cancel()
	if c := in.Catalog.Load(); c != nil {
		return in.statusHere(ctx, c, about)
	}
	if err := in.Exec.Err(); err != nil {
		return view.Status{}, err
	}
	var last error
	if in.Catalog.Subscribes() {
		return in.statusOfSubscriber(ctx, about)
	}
	if len(in.Peers.Active()) > 0 {
		asking, cancel := in.Exec.WithTimeout(ctx, statusAskTimeout)
		defer cancel()
		s, err := ask(asking, in, api.Status, about, in.statusHere)
		if err == nil || ctx.Err() != nil {
			return s, err
		}
		last = err
	}
	return in.statusAlone(last), nil
}

const noHolderAnswers = "no node with a copy of the catalog answers"

// statusOfSubscriber returns a holder's status. If none answers, the status has no nodes, and its problems say why.
func (in *Inspector) statusOfSubscriber(ctx context.Context, about api.About) (view.Status, error) {
	asking, cancel := scheduler.WithCancel(ctx, in.Exec)
	defer cancel()
	defer in.Exec.AfterFunc(statusAskTimeout, func() {
		in.Exec.Background(func(context.Context) {
			if !in.Router.ReachesHolder(asking) {
				cancel()
			}
		})
	})()
	s, err := ask(asking, in, api.Status, about, in.statusHere)
	v := in.Catalog.View()
	if err == nil || ctx.Err() != nil || asking.Err() == nil || v == nil {
		s.Node = in.name()
		return s, err
	}
	ns, standing := v.Names(), in.Catalog.Standing()
	var holders []ident.NodeID
	for _, node := range v.Nodes() {
		if node.HoldsTable() {
			holders = append(holders, node.ID)
		}
	}
	problems := slices.Insert(in.OwnProblems(), 0, view.Problem{
		Kind: "catalog_no_leader", Thing: catalog.GroupName,
		Reason: noHolderAnswers + ", so this node cannot list or count nodes and groups",
		Remedy: "bring back or reconnect " + strings.Join(ns.AllOf(holders), ", ") +
			"; if they are lost for good, see fleetctl catalog recover --dry-run",
	})
	return view.Status{
		FleetID: in.Store.Identity().Fleet, FleetName: in.Bootstrap.NameOfFleet(), Node: in.name(), Nodes: []view.Node{},
		ClusterVersion: int(standing.Rules), Catalog: view.Catalog{Voters: ns.AllOf(standing.Voters)},
		Problems: in.withIsolation(problems, standing.Voters, ns, leaderTable{}),
	}, nil
}

func (in *Inspector) nodes(ctx context.Context, about api.About) ([]view.Node, error) {
	s, err := in.status(ctx, about)
	if err == nil && s.Joining != nil {
		_, err = in.Joining(nil)
	} else if err == nil && len(s.Nodes) == 0 && in.Catalog.Subscribes() {
		err = fmt.Errorf("%s: %w", noHolderAnswers, rpc.ErrNobodyToAsk)
	}
	return s.Nodes, err
}

func (in *Inspector) statusHere(ctx context.Context, c *catalog.Machine, _ api.About) (view.Status, error) {
	table := in.leaders(ctx)
	nodes, hosted := c.Nodes(), c.Members()
	ns := catalog.NamesOf(nodes)
	s := view.Status{FleetID: in.Store.Identity().Fleet, Node: in.name(), GroupsUnused: c.NumUnused(), GroupsLingering: c.NumLingering(""), Problems: []view.Problem{}}
	s.FleetName = in.Bootstrap.NameOfFleet()
	s.Groups = c.NumGroups() + s.GroupsUnused - s.GroupsLingering
	for _, node := range nodes {
		s.Nodes = append(s.Nodes, in.viewNode(node, ns, hosted[node.ID], table))
	}
	slices.SortFunc(s.Nodes, func(a, b view.Node) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID)) })
	for _, members := range hosted {
		s.Members += members
	}
	for _, g := range c.Unsettled() {
		if g.Settled != g.Epoch {
			s.MovesInFlight++
		}
	}
	suspects, _ := in.minorities.suspects(c, table, in.Peers.Hears) // the nodes that do not answer are problems too
	leaderless := in.leaderless(ctx, c, table, suspects)
	s.GroupsWithoutLeader = len(leaderless)
	s.GroupsAtRisk = in.risks.count(c, table, in.Peers.Hears)
	s.ClusterVersion = in.Versions.RulesOf(c.ID()) // the member of a recovered catalog may still be empty
	info, _ := in.Directory.Info(in.Catalog.Group())
	voters, needed := in.catalogVoters(ctx)
	s.Catalog = view.Catalog{Leader: ns.Of(table.catalogLeader), Term: info.Term, Voters: append([]string{}, ns.AllOf(needed)...)}
	faulty, refused, zones := in.faultyLinks(table), findDistrust(table.credentials), zoningOf(nodes)
	s.Links = zoneLinks(table.links, faulty, zones)
	s.Problems = append(s.Problems, linkProblems(faulty, refused, zones, ns, in.Exec.Now())...)
	s.Problems = append(s.Problems, in.problems(c, nodes, ns, table, leaderless, voters)...)
	s.Problems = withoutFutileWaits(withoutExplainedTimers(append(s.Problems, failedMajorities(c, table, leaderless)...)))
	s.Problems = append(s.Problems, callProblems(table.calls, ns, in.Exec.Now(), s.Problems, leaderless)...)
	s.Problems = append(s.Problems, refused.problems(ns)...)
	s.Background = viewBackground(table.background, ns)
	s.NewConsumers = consumers.Describe(c)
	s.Problems = append(s.Problems, newConsumerProblems(s.NewConsumers, in.Clock.Now())...)
	s.Problems = append(s.Problems, removedConsumerProblems(consumers.Removed(c))...)
	in.addBackups(&s, c)
	table.refused.adviseUpgrade(s.Problems)
	s.Problems = in.withIsolation(s.Problems, voters, ns, table)
	return s, nil
}

// catalogVoters returns the nodes that vote in the catalog, and those that the fleet needs. These are the former voters until a change is complete.
func (in *Inspector) catalogVoters(ctx context.Context) (voters, needed []ident.NodeID) {
	if s := in.Catalog.Standing(); s.Voters != nil {
		return s.Voters, s.Voters
	}
	st, err := in.Directory.Status(ctx, in.Catalog.Group())
	if err != nil {
		return nil, nil
	}
	voters = replicastatus.NodesOf(st.Core.Config.Voters)
	if st.Core.ChangePending {
		return voters, replicastatus.NodesOf(st.Core.FormerVoters)
	}
	return voters, voters
}

// ReliesOnVoters reports whether this node has no vote in the catalog, and hears its leader.
func (in *Inspector) ReliesOnVoters() bool {
	if in.Catalog.Subscribes() {
		return in.catalogLeader() != 0
	}
	info, _ := in.Directory.Info(in.Catalog.Group())
	return in.Catalog.Current() != nil && info.Failed == nil && in.catalogLeader() != 0 &&
		info.Config != nil && info.Config.IsLearner(consensus.MemberID(info.Member))
}
