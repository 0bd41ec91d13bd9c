package diagnostics

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/admin/api"
	"github.com/raftfleet/raftfleet/internal/admin/statejson"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/cluster/replicastatus"
	"github.com/raftfleet/raftfleet/internal/replica/engine/applier"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

func (in *Inspector) archives(ctx context.Context, _ *catalog.Machine, _ api.About) ([]view.Archive, error) {
	c, err := in.Router.ListableCatalog(ctx)
	if err != nil {
		return nil, err
	}
	out := []view.Archive{}
	for _, a := range c.Archives() {
		out = append(out, view.Archive{Name: a.Name, Type: a.Type, GroupID: a.ID, Removed: time.Unix(0, a.PhaseSince).UTC()})
	}
	return out, nil
}

func (in *Inspector) groupStatus(ctx context.Context, c *catalog.Machine, about api.About) (view.GroupStatus, error) {
	name := about.Group
	if name == catalog.GroupName {
		return in.catalogStatus(ctx, c)
	}
	found, err := in.Router.LocateHere(ctx, name)
	if errors.Is(err, group.ErrNoGroup) {
		return view.GroupStatus{}, fmt.Errorf("fleet: %w", err)
	}
	g, ok := c.Find(name)
	if !ok {
		if found.Group >= c.NextGroup() {
			err = fmt.Errorf("it is newer than the copy of the catalog on node %s: %w", in.Name, rpc.ErrNobodyToAsk)
		}
		return view.GroupStatus{}, fmt.Errorf("fleet: group %q: %w", name, cmp.Or(err, group.ErrNoGroup))
	}
	ns := catalog.NamesOf(c.Nodes())
	v := view.GroupStatus{
		Name: g.Name, GroupID: g.ID, Type: g.Type, Replicas: g.Replicas, Target: ns.All(g.Target), Preferred: ns.Of(g.Preferred),
		Require: g.Labels.Require.Map(), PreferLeader: g.Labels.PreferLeader.Map(),
		Members: []view.Member{}, Problems: []view.Problem{},
	}
	if g.Unused() {
		v.Unused = true
		return v, nil
	}
	if g.Recovered != "" {
		v.Recovered = time.Unix(0, g.Created).UTC().Format(time.DateTime) + ": " + g.Recovered
	}
	if p, ok := in.removalProblem(g); ok {
		v.Problems = append(v.Problems, p)
	}
	r, leads := in.Members.AskLeader(ctx, g)
	in.fillStatus(&v, c, ns, r)
	in.addFailed(ctx, g.ID, &v, r)
	v.AtRisk = atRisk(g, in.Peers.Hears)
	if leads {
		v.AtRisk = wantsRedundancy(g) && votersAtRisk(v.Members)
	}
	if leads && hasMajority(g, in.Peers.Hears) {
		v.Pending = in.pending(ctx, g, r.Leader)
	} else if v.Leader = ""; len(in.ledByNobody(ctx, []*catalog.Group{g})) == 0 {
		v.ElectsWhenCalled = true
	} else {
		table := in.leaders(ctx)
		v.Problems = append(v.Problems, in.leaderlessProblem(g, ns, table))
		table.refused.adviseUpgrade(v.Problems)
		voters, _ := in.catalogVoters(ctx)
		v.Problems = in.withIsolation(v.Problems, voters, ns, table)
	}
	if g.Lingers() && len(v.Problems) == 0 { // else an operator needs its members
		return view.GroupStatus{}, fmt.Errorf("fleet: group %q has ended, and only keeps keys, messages or effects: %w", name, group.ErrNoGroup)
	}
	in.addReported(ctx, &v, ns)
	return v, nil
}

// pending asks the leader of a group for its timers, effects and ledger. It returns nil if the leader does not answer, for example because
// a command takes long.
func (in *Inspector) pending(ctx context.Context, g *catalog.Group, leader ident.NodeID) *view.Pending {
	ctx, cancel := in.Exec.WithTimeout(ctx, replicastatus.Timeout)
	defer cancel()
	p, err := rpc.Decoded[applier.Pending](in.Client.Ask(ctx, leader, rpc.AppendGroup(nil, rpc.OpPending, g.ID, nil)))
	if err != nil {
		return nil
	}
	v := &view.Pending{Timers: p.Timers, FirstTimers: []view.Timer{}, Effects: p.Effects, OldestEffects: []view.Effect{}, Ledger: viewLedger(p.Ledger, g.Name)}
	for _, t := range p.FirstTimers {
		v.FirstTimers = append(v.FirstTimers, ViewTimer(t))
	}
	v.FailedTimers = p.FailedTimers
	for _, t := range p.FirstFailed {
		v.FirstFailed = append(v.FirstFailed, ViewTimer(t))
	}
	for _, e := range p.OldestEffects {
		v.OldestEffects = append(v.OldestEffects, view.Effect(e))
	}
	if len(p.Tables) > 0 {
		v.Tables = statejson.Tables(p.Tables, false)
	}
	return v
}

func (in *Inspector) catalogStatus(ctx context.Context, c *catalog.Machine) (view.GroupStatus, error) {
	ns := catalog.NamesOf(c.Nodes())
	v := view.GroupStatus{Name: catalog.GroupName, GroupID: in.Catalog.Group(), Type: catalog.TypeName, Members: []view.Member{}, Target: []string{}, Problems: []view.Problem{}}
	r, err := in.Members.Status(ctx, v.GroupID)
	if err != nil {
		return v, err
	}
	if r.Leader != 0 && r.Leader != in.ID {
		if b, err := in.Client.Ask(ctx, r.Leader, rpc.AppendGroup(nil, rpc.OpStatus, v.GroupID, nil)); err == nil {
			if err := rpc.DecodeBody(b, &r); err != nil {
				return v, err
			}
		}
	}
	in.fillStatus(&v, c, ns, r)
	for _, m := range v.Members {
		if m.Role != "learner" {
			v.Replicas++
		}
	}
	v.AtRisk = v.Replicas >= redundantReplicas && votersAtRisk(v.Members)
	return v, nil
}

func (in *Inspector) fillStatus(v *view.GroupStatus, c *catalog.Machine, ns catalog.Names, r replicastatus.Report) {
	v.Leader, v.Term, v.Commit, v.LogBytes, v.SnapshotSize, v.Asleep = ns.Of(r.Leader), r.Term, r.Commit, r.LogBytes, r.SnapshotSize, r.Asleep
	v.Unloaded = r.Unloaded
	v.Load = view.Load(r.Load)
	for _, m := range r.Members {
		node, _ := c.Node(m.Node)
		unknown := !r.KnowsProgress(m, in.Peers.Hears(m.Node))
		if unknown {
			m.Applied, m.Lag = 0, m.Applied+m.Lag
		}
		v.Members = append(v.Members, view.Member{
			Node: ns.Of(m.Node), Zone: node.Zone, MemberID: m.ID, Role: m.Role, Applied: m.Applied, Lag: m.Lag, Receiving: m.Receiving, Copy: viewCopy(m.Copy),
			Unresponsive: m.Unresponsive || !in.Peers.Hears(m.Node), // the leader of a group that sleeps asks nobody
			LagUnknown:   unknown,
		})
	}
}

// addFailed asks the members that do not answer their leader whether they failed.
func (in *Inspector) addFailed(ctx context.Context, g ident.GroupID, v *view.GroupStatus, r replicastatus.Report) {
	for i, m := range r.Members {
		if !m.Unresponsive || !in.Peers.Hears(m.Node) {
			continue
		}
		if _, err := in.Members.Ask(ctx, g, m.Node); errors.Is(err, group.ErrMemberFailed) {
			v.Members[i].Failed = failure(err)
			v.Problems = append(v.Problems, view.Problem{
				Kind: "member_failed", Thing: v.Name, Reason: fmt.Sprintf("its member on node %s: %s", v.Members[i].Node, v.Members[i].Failed),
				Remedy: failedRemedy(v.Members[i].Node, v.Members[i].Failed),
			})
		}
	}
}

func (in *Inspector) listGroups(ctx context.Context, c *catalog.Machine, about api.About) ([]view.Group, error) {
	if about.Names {
		return in.groupNames(ctx, about)
	}
	if !about.AsIs {
		listable, err := in.Router.ListableCatalog(ctx)
		if err != nil {
			return nil, err
		}
		c = listable.Machine()
	}
	var on ident.NodeID
	if about.Node != "" {
		node, err := c.FindNode(about.Node)
		if err != nil {
			return nil, err
		}
		on = node.ID
	}
	found, loads, err := in.pageWithLoads(ctx, c, about, on)
	if err != nil {
		return nil, err
	}
	leaders, ns := in.leadersOf(ctx, found), catalog.NamesOf(c.Nodes())
	out := make([]view.Group, len(found))
	for i, g := range found {
		out[i] = view.Group{
			Name: g.Name, GroupID: g.ID, Type: g.Type, Replicas: g.Replicas,
			Leader: ns.Of(leaders[g.ID].Leader), ElectsWhenCalled: leaders[g.ID].Elects, Members: ns.All(g.Configured()), Target: ns.All(g.Target),
			Require: g.Labels.Require.Map(), PreferLeader: g.Labels.PreferLeader.Map(), Unused: g.Unused(), Load: loads[g.ID],
			AtRisk: atRisk(g, in.Peers.Hears), Retired: in.Retired.Has(g.ID),
		}
	}
	return out, nil
}

// groupNames lists groups without asking their members. It knows all that were added before the call.
func (in *Inspector) groupNames(ctx context.Context, about api.About) (out []view.Group, err error) {
	_, err = in.Router.Retry(ctx, func(ctx context.Context) ([]byte, error) {
		c, err := in.Router.CompleteCatalog(ctx)
		if err != nil {
			return nil, err
		}
		for _, g := range pageOf(c.Machine(), about, 0) {
			out = append(out, view.Group{Name: g.Name})
		}
		return nil, nil
	})
	return out, err
}

// pageOf returns the groups that a question is about. If on is not 0, they have a member on that node.
func pageOf(c *catalog.Machine, about api.About, on ident.NodeID) (out []*catalog.Group) {
	const page = 1000
	// Names with the prefix are adjacent, beginning with the prefix itself.
	from := max(about.After, about.Prefix)
	unused := on == 0 && !about.Used
	if g, ok := c.Find(about.Prefix); ok && about.After < about.Prefix && about.Limit > 0 && (unused || !g.Unused()) {
		out = addMatching(out, g, about, on)
	}
	for groups := c.List(from, page, unused); len(groups) > 0; groups = c.List(from, page, unused) {
		for _, g := range groups {
			if len(out) >= about.Limit || !strings.HasPrefix(g.Name, about.Prefix) {
				return out
			}
			if about.Type == "" || g.Type == about.Type {
				out = addMatching(out, g.Group(), about, on)
			}
			from = g.Name
		}
	}
	return out
}

func addMatching(out []*catalog.Group, g *catalog.Group, about api.About, on ident.NodeID) []*catalog.Group {
	noShards := about.NoShards || about.Names && about.Type == "" // programs go through these names as their own
	if f := (loadFilter{Type: about.Type, On: on, NoShards: noShards}); f.selects(g) {
		return append(out, g)
	}
	return out
}
