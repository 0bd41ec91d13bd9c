package catalog

import (
	"slices"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/data/appversion"
	"github.com/raftfleet/raftfleet/placement"
)

// Node is what the fleet knows about a node.
type Node struct {
	ID          ident.NodeID
	Name, Zone  string
	Weight      int // capacity relative to the others, at least 1
	State       placement.State
	Since       int64 // log time of the last change of State, in ns since 1970
	Wire, Admin string
	Gossip      string         // address of its gossip, where others find it after a restart
	Member      ident.MemberID // its member of the catalog's own group
	Reason      string         // why it is in its state
	// Subscribes says that the node has no copy of the table, and follows a feed instead. Its Member then only shows
	// that it is registered.
	Subscribes bool
	// Returned is the log time, in ns since 1970, when the node last registered again after it
	// had been active. It is 0 if that never happened, or not since the node was drained.
	Returned int64
	// Forgotten says that an operator declared that the node will not return. The node is then
	// dead, and is removed from the catalog together with its last member.
	Forgotten bool
	// InMemory says that the node keeps nothing on disk, so it never returns after its process has ended.
	InMemory bool
	// Start is the node's newest start that was registered. A process that claims to be the
	// node must prove that it started later.
	Start ident.Start
	// Labels are what the node's program says about it. They are too large for gossip, and change only when the node
	// registers. The zone is not among them.
	Labels placement.Labels

	// Build is what the node has published last, nil if it never has, and Boot the process that did so. Types is derived from Build. The
	// results of commands lack these fields.
	Build      *appversion.Build
	BuildSince int64 // log time, in ns since 1970, since when some node has had this build
	Boot       uint64
	Types      placement.KnownTypes

	// DrainedAt is the log time, in ns since 1970, of an operator's drain that has not ended, else 0. The results of commands lack it.
	DrainedAt int64
}

// Has reports whether the node has all of the given labels.
func (n *Node) Has(l placement.Labels) bool {
	as := placement.Node{Zone: n.Zone, Labels: n.Labels}
	return as.Has(l)
}

// Member is a replica of a group and its node.
type Member struct {
	ID   ident.MemberID
	Node ident.NodeID
}

// Group is what the fleet knows about a group.
//
// Most groups are alike, so records may share their parts. Read their fields like those of the record: g.Type,
// g.Target. To change one, change a copy, see [Group.copy].
//
// The record exists before the members: a node starts one only after First is committed, and First never changes after that.
// So a record without First could stand for a group that nobody has used yet. Its nodes could still be chosen anew, until a
// command records First.
type Group struct {
	ID              ident.GroupID
	Name            string
	Created         int64  // log time, in ns since 1970
	Since           int64  // log time when Epoch began, in ns since 1970
	CooldownUntil   int64  // log time until which only an urgent change gives it another target; 0 if none
	ConfiguredIndex uint64 // index of Configured in the group's log

	*Spec
	*Membership
	*Rare
}

// Spec is what was asked for when a group was added or changed.
type Spec struct {
	Type        string
	Replicas    int    // members wanted
	Labels      Labels // that the nodes of its members need
	Config      string // opaque bytes; what UpdateGroup changes
	FirstConfig string // the Config that it was added with; members begin with it

	// Home is the zone in which the group should be led because its callers are there, empty if there is none. Labels come first. A group that
	// nobody has used has none.
	Home string `msgpack:",omitempty"`
}

// Membership says which members a group has and should have.
type Membership struct {
	Target    []Member     // the members that it should have, by node
	Preferred ident.NodeID // which member of the target should lead, 0 if none

	configured *[]Member // nil if they are those of Target, see Configured
	first      *[]Member // nil if they are those of Target, see First
	*Progress
}

// First returns the initial voters, which never change.
func (m *Membership) First() []Member {
	if m.first == nil {
		return m.Target
	}
	return *m.first
}

// Configured returns all members as the group's leader last reported them, by node.
func (m *Membership) Configured() []Member {
	if m.configured == nil {
		return m.Target
	}
	return *m.configured
}

// Progress says how far a group is on the way to its target. Groups on different nodes can share it.
type Progress struct {
	Epoch uint64          // +1 with every change of Target or Preferred, 1 at first
	Cause placement.Cause // why it has this target

	Named       []Member // listed since Settled but no longer in Target or Configured; they may still vote
	Settled     uint64   // the newest Epoch whose target its leader reported as reached
	SettledNext uint64   // members below it that are in neither Target nor Configured have left forever, see Report
	NextMember  uint64   // the MemberID that a new member will get
}

// Rare is what is zero for most groups.
type Rare struct {
	Loaded   bool // it begins with a state that one of First gets in phase Loading; never changes
	Back     bool // its target takes back a move that failed
	Failures int  // moves that failed one after another

	// Phase says whether the group serves. Each change raises PhaseEpoch, and sets PhaseSince to its log time.
	Phase      Phase
	PhaseEpoch uint64
	PhaseSince int64

	// Life counts how often the group has ended and lingered, and has begun again. It is odd while the group lingers.
	Life uint64
	// OnlyRejections says that the group began to linger with nothing but the rejections of an object that never existed.
	// It is a hint: the group itself decides whether it can forget them.
	OnlyRejections bool

	// Unconfirmed says that the catalog was recovered, and that the group's leader has not reported its members since. They may be
	// others than those listed here, so a node must not start a member that it may have deleted.
	Unconfirmed bool
	// MayLackState says that the catalog was recovered while the group may have been waiting for its first state. It is false when a leader
	// has reported the members: only members with the state can elect one. If most of them lack it, the planner has the group removed.
	MayLackState bool

	// Replaces is the group whose state a loaded group has, 0 if there is none. It is an archive, or a group that is being
	// recovered, and its PhaseEpoch is ReplacesEpoch. It is removed when this group begins to serve.
	Replaces      ident.GroupID
	ReplacesEpoch uint64

	// Recovered says who recovered the group, and from what. It is empty for a group that was not recovered. It never changes.
	Recovered string
}

// copy returns a copy of a group whose fields can all be changed, until the machine has it. The lists of members can only be replaced.
func (g *Group) copy() *Group {
	next, spec, members, progress, rare := *g, *g.Spec, *g.Membership, *g.Progress, *g.Rare
	configured := g.Configured()
	members.first, members.configured, members.Progress = new(g.First()), &configured, &progress // Target may change
	next.Spec, next.Membership, next.Rare = &spec, &members, &rare
	return &next
}

// TargetNodes returns the nodes of the target, ordered by identifier.
func (g *Group) TargetNodes() []ident.NodeID { return nodesOf(g.Target) }

// ConfiguredNodes returns the nodes of the last reported members, ordered by identifier.
func (g *Group) ConfiguredNodes() []ident.NodeID { return nodesOf(g.Configured()) }

// MemberOn returns the member that a node has or should have. It looks in Target first, then in
// Configured, then in Named.
func (g *Group) MemberOn(node ident.NodeID) (Member, bool) {
	for _, members := range [3][]Member{g.Target, g.Configured(), g.Named} {
		if at := slices.IndexFunc(members, func(m Member) bool { return m.Node == node }); at >= 0 {
			return members[at], true
		}
	}
	return Member{}, false
}

// settled reports whether a group has reached its target, has as many members as it should, and serves or is archived.
func (g *Group) settled() bool {
	return g.Settled == g.Epoch && !g.MayLackState && (g.Phase == Archived || g.Phase == Serving && len(g.Configured()) >= g.Replicas)
}

// HostedBy reports whether a node has or should have a member: whether it is in Target or Configured.
func (g *Group) HostedBy(node ident.NodeID) bool {
	_, target := MemberOn(g.Target, node)
	_, configured := MemberOn(g.Configured(), node)
	return target || configured
}

// hosts returns the nodes in Target and Configured.
func (g *Group) hosts() []ident.NodeID {
	nodes := nodesOf(g.Target)
	if g.configured != nil {
		nodes = append(nodes, g.ConfiguredNodes()...)
	}
	slices.Sort(nodes)
	return slices.Compact(nodes)
}

func nodesOf(members []Member) []ident.NodeID {
	nodes := make([]ident.NodeID, len(members))
	for i, m := range members {
		nodes[i] = m.Node
	}
	return nodes
}

// Labels say on which nodes the members of a group may be. The zero value allows all nodes.
type Labels struct {
	Require      placement.Labels // a node needs these to get a member
	PreferLeader placement.Labels // the leader should be on a node that has these
}

// String describes l for people.
func (l Labels) String() string {
	text := "on any node"
	if l.Require != "" {
		text = "on nodes with " + l.Require.String()
	}
	if l.PreferLeader != "" {
		text += ", the leader rather with " + l.PreferLeader.String()
	}
	return text
}

// MemberOn finds the member on a node in a list of members.
func MemberOn(ms []Member, node ident.NodeID) (Member, bool) {
	for _, m := range ms {
		if m.Node == node {
			return m, true
		}
	}
	return Member{}, false
}

// concerns reports whether a node may have a member of the group. m may be nil.
func (m *Membership) concerns(node ident.NodeID) bool {
	if m == nil {
		return false
	}
	_, listed := (&Group{Membership: m}).MemberOn(node)
	return listed
}

// Lists reports whether a member is in the target or in the last reported configuration.
func (g *Group) Lists(id ident.MemberID) bool {
	is := func(m Member) bool { return m.ID == id }
	return slices.ContainsFunc(g.Target, is) || slices.ContainsFunc(g.Configured(), is)
}

// Releases reports whether a member may be deleted. It must not be listed, and a leader must have reported a
// configuration since the member got its ID. A target alone is not enough, because the member may vote until the group
// has reached it. The newest target need not be reached: a node must delete its old member before it gets another.
func (g *Group) Releases(id ident.MemberID) bool {
	return uint64(id) < g.SettledNext && !g.Lists(id)
}
