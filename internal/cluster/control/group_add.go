package control

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/errortable"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/cluster/planner"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/routing/peers"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/placement"
)

// Groups adds groups: it chooses their members, gives them their first states, and reuses the names of groups that linger.
type Groups struct {
	*Deps
	Indexes Indexes // set before any member runs

	types      map[string]group.Type
	defaults   group.Config
	states     *States
	limits     planner.Limits
	beginnings beginnings
	rejections rejectionQueues
}

// AddRequest adds a group.
type AddRequest struct {
	Name, Type   string
	Replicas     int
	Labels       catalog.Labels
	Config       []byte
	Restore      bool   // begin with the archive of this name; its type and configuration are the default
	MaxOfType    int    // refuse the group if the fleet has as many of its type; 0: no limit
	MaxLingering int    `msgpack:",omitempty"` // likewise, for the groups of its type that linger
	Zone         string `msgpack:",omitempty"` // of the node that asks, see creatorZone
	// AllowDuplicates is for Restore.
	AllowDuplicates bool `msgpack:",omitempty"`

	// These are for AddWithState, see catalog.AddGroup.
	Load          bool
	Replaces      ident.GroupID
	ReplacesEpoch uint64
	Recovered     string
	// Keep makes the group an archive when it has its state. It never serves.
	Keep bool
	// MadeHere says that this node's program has encoded the state. So this node's member gets it first, if there is one: during an
	// upgrade, the others may not be able to read it yet.
	MadeHere bool
	Keys     KeyRule `msgpack:"-"`
}

// placeGroup chooses the members of a new group. It first brings this node's copy of the catalog up to
// date. A copy that lacks a node which has just joined would start the group with too few members, and the loss of one node
// could then be too much for it.
func (ctl *Groups) placeGroup(ctx context.Context, r *AddRequest) (*placedGroup, error) {
	c, err := ctl.catalogToPlace(ctx, r)
	if err != nil {
		return nil, err
	}
	if other, exists := c.Group(r.Name); exists && other.ID != r.Replaces {
		return nil, catalog.ErrGroupExists
	}
	if err := awaitRestore(c, r.Name, r.Type); err != nil && r.Recovered == "" {
		return nil, err
	}
	if err := awaitRewind(c, r.Name, r.Type); err != nil && !r.Load {
		return nil, err
	}
	ctl.awaitNodes(ctx, c, r.Replicas)
	var members []ident.NodeID
	var preferred ident.NodeID
	home := ctl.firstHome(r.Name, r.Type, r.Labels, r.Zone)
	if r.Load || r.Recovered != "" { // a restore or a recovery must not stop halfway for lack of memory
		members, preferred, err = ctl.chooseMembers(c, r.Name, r.Type, r.Replicas, r.Labels, home, r.Recovered != "")
	} else {
		members, preferred, err = ctl.newPlacer(c).sparing(ctl.Health.RefusesLoads).place(r.Name, r.Type, r.Replicas, r.Labels, home)
	}
	if err != nil && r.Recovered != "" && r.Labels.Require != "" {
		// A recovered group on other nodes is better than none. It moves when there are nodes with the labels.
		members, preferred, err = ctl.chooseMembers(c, r.Name, r.Type, r.Replicas, catalog.Labels{}, home, true)
	}
	if err != nil {
		return nil, err
	}
	add := &catalog.AddGroup{
		Name: r.Name, Type: r.Type, Replicas: r.Replicas, Labels: r.Labels, Config: r.Config, Members: members, Preferred: preferred, MaxOfType: r.MaxOfType,
		Load: r.Load, Replaces: r.Replaces, ReplacesEpoch: r.ReplacesEpoch, Recovered: r.Recovered, Home: home,
	}
	return &placedGroup{c.ID(), *add}, nil
}

// catalogToPlace returns a complete copy, unless the new group replaces one that has its name already.
func (ctl *Groups) catalogToPlace(ctx context.Context, r *AddRequest) (*catalog.Machine, error) {
	if r.Replaces != 0 {
		return ctl.Router.CurrentCatalog(ctx)
	}
	c, err := ctl.Router.CompleteCatalog(ctx)
	if err != nil {
		return nil, err
	}
	return c.Machine(), nil
}

// A placedGroup is the command that adds a group to one catalog.
type placedGroup struct {
	Catalog ident.GroupID
	Command catalog.AddGroup
}

// addRecord adds the record of a group, from any node. A subscriber has a holder place the group, but proposes the
// command in its own session. So it learns the outcome even if that holder fails.
func (ctl *Groups) addRecord(ctx context.Context, r *AddRequest) (g *catalog.Group, err error) {
	if !ctl.Catalog.Subscribes() {
		added, err := rpc.Decoded[catalog.Group](ctl.forward(ctx, Request{Add: r}, false))
		return &added, err
	}
	_, err = ctl.Router.Retry(ctx, func(ctx context.Context) ([]byte, error) {
		placed, err := rpc.Decoded[placedGroup](ctl.forward(ctx, Request{Place: r}, true))
		if err == nil {
			g, err = ctl.commitGroup(ctx, &placed)
		}
		return nil, err
	})
	return g, err
}

// addGroup places a new group and commits its record, on a holder.
func (ctl *Groups) addGroup(ctx context.Context, r *AddRequest) (*catalog.Group, error) {
	placed, err := ctl.placeGroup(ctx, r)
	if err != nil {
		return nil, err
	}
	return ctl.commitGroup(ctx, placed)
}

func (ctl *Groups) commitGroup(ctx context.Context, placed *placedGroup) (*catalog.Group, error) {
	r := &placed.Command
	result, err := ctl.Router.ProposeTo(ctx, placed.Catalog, r)
	if err != nil && r.Recovered == "" {
		err = ctl.orAwaitRestore(ctx, err, r.Name, r.Type)
	}
	if err != nil {
		return nil, err
	}
	g, err := r.Result(result)
	if err != nil {
		return nil, err
	}
	ctl.announceCommit(ctx)
	ctl.Events.Add(view.Event{Kind: "group_added", Group: r.Name, Detail: fmt.Sprintf("type %s, %d replicas, group id %s", r.Type, r.Replicas, g.ID)})
	return g, nil
}

// awaitRewind returns a retryable error while a rewind keeps a group from being created.
func awaitRewind(c *catalog.Machine, name, typeName string) error {
	if c.AwaitsRewind(name, typeName) {
		return fmt.Errorf("group %q: %w", name, protocol.ErrFrozen)
	}
	return nil
}

// restoreGroup adds a group with the state of an archive, which is removed when the group serves.
func (ctl *Groups) restoreGroup(ctx context.Context, r AddRequest) error {
	c, err := ctl.Router.CompleteCatalog(ctx)
	if err != nil {
		return err
	}
	if there, exists := c.Group(r.Name); exists && !there.Lingers() {
		return catalog.ErrGroupExists
	}
	archive, ok := c.Archive(r.Name)
	switch {
	case !ok:
		return catalog.ErrNoArchive
	case r.Type == "":
		r.Type = archive.Type
	case r.Type != archive.Type:
		return fmt.Errorf("the archive is of type %q and not of type %q: %w", archive.Type, r.Type, group.ErrInvalidArgument)
	}
	r.Replicas = cmp.Or(r.Replicas, archive.Replicas)
	if r.Config == nil {
		r.Config = []byte(archive.Config)
	}
	r.Labels = cmp.Or(r.Labels, archive.Labels)
	r.Restore, r.Replaces, r.ReplacesEpoch = false, archive.ID, archive.PhaseEpoch
	if origin := c.Restores().PausedOrigin(archive); origin != "" {
		r.Recovered = origin + "brought back from its archive"
	}
	if r.AllowDuplicates {
		r.Keys = AllowDuplicates
	}
	err = ctl.states.ReadState(ctx, archive, func(_ StateHead, state io.Reader) error {
		return ctl.AddWithState(ctx, r, state)
	})
	if err == nil {
		ctl.awaitIndexed(ctx, r.Name)
	}
	return err
}

// awaitNodes waits a few seconds for nodes that are just entering the fleet, if a new group needs them: a group that begins with a
// single member loses its state with the first disk.
func (ctl *Groups) awaitNodes(ctx context.Context, c *catalog.Machine, replicas int) {
	ctx, cancel := ctl.Exec.WithTimeout(ctx, peers.HearWithin/2)
	defer cancel()
	for {
		heardOther, changed := ctl.Peers.Changed(), ctl.Catalog.Changed()
		heard, starting := 0, ctl.Peers.Entering()
		for _, node := range c.Nodes() {
			switch {
			case node.State != placement.Active:
			case ctl.Peers.Hears(node.ID):
				heard++
			case ctl.Peers.Starting(&node):
				starting++
			}
		}
		if heard >= replicas || starting == 0 || ctl.Exec.Await(ctx, time.Second, heardOther, changed) != nil {
			return
		}
	}
}

// chooseMembers places a new group on nodes that are alive. The planner balances it later if necessary.
func (ctl *Groups) chooseMembers(c *catalog.Machine, name, typeName string, replicas int, l catalog.Labels, home string, recovers bool) ([]ident.NodeID, ident.NodeID, error) {
	p := ctl.newPlacer(c)
	p.recovers = recovers
	if g, ok := c.Group(name); ok && recovers {
		p.usage = c.Usage().Of(g.ID)
	}
	return p.place(name, typeName, replicas, l, home)
}

// placer places one new group after another.
type placer struct {
	nodes    []placement.Node // all that are registered
	hears    func(ident.NodeID) bool
	slow     func(ident.NodeID) bool
	avoids   func(a, b ident.NodeID) bool // their link is broken
	short    func(ident.NodeID) bool      // of memory; nil if that does not count
	census   placement.Census
	policy   placement.Policy
	names    catalog.Names
	recovers bool            // the group replaces one without a quorum, so any number of members is better than none
	usage    placement.Usage // of the group that it replaces
}

func (ctl *Groups) newPlacer(c *catalog.Machine) *placer {
	p := &placer{
		nodes: planner.Nodes(c, ctl.limits, ctl.Clock.Now()), hears: ctl.Peers.Hears, slow: ctl.Health.SlowOrStopping,
		census: planner.Census(c), policy: planner.Policy(c, ctl.limits), names: catalog.NamesOf(c.Nodes()),
		avoids: ctl.Health.Links().Avoids,
	}
	p.census.Sharing = planner.Sharing(c, p.policy)
	return p
}

// sparing makes the placer leave out nodes that are short of memory.
func (p *placer) sparing(short func(ident.NodeID) bool) *placer {
	p.short = short
	return p
}

// withMemory returns the nodes that have memory for another member. It refuses a group that would begin with fewer members for that reason.
func (p *placer) withMemory(nodes []placement.Node, replicas int) ([]placement.Node, error) {
	if p.short == nil {
		return nodes, nil
	}
	need, last := min(replicas, len(nodes)), ident.NodeID(0)
	nodes = slices.DeleteFunc(nodes, func(node placement.Node) bool {
		short := p.short(node.ID)
		if short {
			last = node.ID
		}
		return short
	})
	if len(nodes) < need {
		return nil, errortable.Errorf(errortable.ErrMemoryShort, "node %s has no memory to load it now: try again "+
			"later, or raise its Config.MemberMemory (--member-memory)", p.names.Of(last))
	}
	return nodes, nil
}

func (p *placer) place(name, typeName string, replicas int, l catalog.Labels, home string) ([]ident.NodeID, ident.NodeID, error) {
	if !slices.ContainsFunc(p.nodes, func(node placement.Node) bool { return node.Has(l.Require) }) && len(p.nodes) > 0 {
		return nil, 0, fmt.Errorf("no node has %s, which the members of the group need: start nodes with these labels first: %w", l.Require, catalog.ErrRefused)
	}
	nodes := slices.DeleteFunc(slices.Clone(p.nodes), func(node placement.Node) bool {
		return node.State != placement.Active || !p.hears(node.ID) || !node.Has(l.Require)
	})
	nodes, err := p.knowing(nodes, typeName, replicas)
	if err == nil {
		nodes, err = p.withMemory(nodes, replicas)
	}
	if err != nil {
		return nil, 0, err
	}
	nodes = preferTrusted(nodes, replicas)
	g := placement.Group{Name: name, Replicas: replicas, Require: l.Require, PreferLeader: l.PreferLeader, Home: home, Usage: p.usage}
	t, ok := placement.Place(nodes, p.census, g, p.policy)
	switch {
	case len(nodes) > 0 && (!ok || !p.recovers && 2*len(t.Members) <= min(replicas, len(nodes))):
		return nil, 0, fmt.Errorf("the disks of only %d of %d nodes have room for a member: free some space, or add nodes: %w", len(t.Members), len(nodes), rpc.ErrNobodyToAsk)
	case !ok && l.Require != "":
		return nil, 0, fmt.Errorf("no active node has %s, which the members of the group need: %w", l.Require, rpc.ErrNobodyToAsk)
	case !ok:
		return nil, 0, rpc.ErrNobodyToAsk
	}
	p.census.Groups[placement.Shape{Replicas: replicas, Require: l.Require}]++
	for _, node := range t.Members {
		p.census.Members[node]++
	}
	if p.census.Sharing != nil {
		p.census.Sharing.Add(t.Members, 1)
	}
	if t.Leader != 0 {
		t.Leader = p.firstLeader(t)
		p.census.Leaders[t.Leader]++
	}
	return t.Members, t.Leader, nil
}

// firstLeader returns the leader of a target. If that node is slow or has a broken link to another member, it returns the member that leads least among
// those that are well. Otherwise the first calls would wait for a transfer.
func (p *placer) firstLeader(t placement.Target) ident.NodeID {
	isCut := func(node ident.NodeID) bool {
		return slices.ContainsFunc(t.Members, func(other ident.NodeID) bool { return p.avoids(node, other) })
	}
	if !p.slow(t.Leader) && !isCut(t.Leader) {
		return t.Leader
	}
	well := slices.DeleteFunc(slices.Clone(t.Members), p.slow)
	if whole := slices.DeleteFunc(slices.Clone(well), isCut); len(whole) > 0 {
		well = whole
	} else if len(well) == 0 || !p.slow(t.Leader) {
		return t.Leader
	}
	return slices.MinFunc(well, func(a, b ident.NodeID) int { return cmp.Compare(p.census.Leaders[a], p.census.Leaders[b]) })
}

// knowing returns those of the nodes whose programs have a type. They must be a majority of the members that the group would get if all
// had it. Otherwise a group would begin with a single copy, on a node that is about to be rolled back perhaps.
func (p *placer) knowing(nodes []placement.Node, typeName string, replicas int) ([]placement.Node, error) {
	var lacking []ident.NodeID
	need := min(replicas, len(nodes))/2 + 1
	if p.recovers {
		need = 1
	}
	nodes = slices.DeleteFunc(nodes, func(node placement.Node) bool {
		if !node.Types.Has(typeName) {
			lacking = append(lacking, node.ID)
		}
		return !node.Types.Has(typeName)
	})
	if len(lacking) == 0 || len(nodes) >= need {
		return nodes, nil
	}
	names := p.names.AllOf(lacking)
	if slices.Sort(names); len(names) > maxNamed {
		names = append(names[:maxNamed], "others")
	}
	return nil, fmt.Errorf("type %q is known to %d of the active nodes, and the group needs %d to begin; the builds of %s lack it: %w",
		typeName, len(nodes), need, strings.Join(names, ", "), engine.ErrTypeNotDeployed)
}

// maxNamed is how many nodes an error names.
const maxNamed = 5

// preferTrusted leaves out nodes that came back only recently, if their zones have other nodes and enough nodes remain. After
// a restart of the whole fleet it leaves out none.
func preferTrusted(nodes []placement.Node, replicas int) []placement.Node {
	zones := make(map[string]bool)
	for _, node := range nodes {
		zones[node.Zone] = zones[node.Zone] || !node.Returned
	}
	chosen := slices.DeleteFunc(slices.Clone(nodes), func(node placement.Node) bool { return node.Returned && zones[node.Zone] })
	if len(chosen) < replicas {
		chosen = nodes
	}
	for i := range chosen {
		chosen[i].Returned = false
	}
	return chosen
}
