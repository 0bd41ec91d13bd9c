package fleet

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/cluster/control"
	"github.com/raftfleet/raftfleet/internal/cluster/replicastatus"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
)

// A GroupOption changes how a group is added.
type GroupOption func(*groupOptions)

type groupOptions control.NewGroup

func newGroup(replicas int, typeName string, opts ...GroupOption) *control.NewGroup {
	r := new(groupOptions)
	r.Type, r.Replicas = typeName, replicas
	for _, o := range opts {
		o(r)
	}
	return (*control.NewGroup)(r)
}

// WithConfig gives the group its own configuration instead of Config.Defaults.
func WithConfig(c group.Config) GroupOption {
	return func(o *groupOptions) { o.Config = rsm.EncodeConfig(c) }
}

// WithPlacement says on which nodes the members of the group may be. Default: on all.
func WithPlacement(p group.Placement) GroupOption {
	return func(o *groupOptions) { o.Labels = control.LabelsOf(&p) }
}

// WithInitialState makes the group begin with a state of any size, encoded as the machine of its type restores it, see
// [group.Definition.EncodeState]. No bytes mean the state of a new machine. The state has no rows of tables: to copy those, use a backup.
func WithInitialState(state []byte) GroupOption {
	return func(o *groupOptions) { o.State = bytes.NewReader(state) }
}

// WithInitialStateFrom is like WithInitialState, but reads the state from r, without holding it in memory. r must not stand still
// for more than 30 s. It is read once, also if adding the group fails.
func WithInitialStateFrom(r io.Reader) GroupOption {
	once := &onceReader{Reader: r}
	return func(o *groupOptions) {
		once.again = once.begun // EnsureConsensusGroup tries again
		o.State = once
	}
}

// Restore makes the group begin with the archive that the last group of this name became when it was removed, see Keep. It
// also gets the archived configuration and placement, unless WithConfig or WithPlacement sets another, and with 0 replicas as many
// members as it had.
// That uses the archive up: remove the group with Keep to have one again.
func Restore() GroupOption {
	return func(o *groupOptions) { o.Restore = true }
}

// AllowDuplicates lets [Restore] succeed even if several rows then share a key in a unique global index. Lookups of
// such a key fail until you change or delete the extra rows, see [Node.IndexDuplicates]. Without Restore, the error is
// [group.ErrInvalidArgument].
func AllowDuplicates() GroupOption {
	return func(o *groupOptions) { o.AllowDuplicates = true }
}

// onceReader refuses to be read from the middle on by another attempt.
type onceReader struct {
	io.Reader
	begun, again bool
}

func (r *onceReader) Read(b []byte) (int, error) {
	if r.again {
		return 0, errors.New("the initial state was read already, and the group has ended since: give it again")
	}
	r.begun = true
	return r.Reader.Read(b)
}

// AddConsensusGroup adds a group of the given type with the given number of members, on nodes that the fleet chooses.
// It returns when the group has a leader and serves. If it begins with a state, that may take long: then only ctx limits the time, and
// not Config.CallTimeout. Until it serves, nobody can call it. A name has 1 to 200 bytes of printable text. If a group has the
// name already, the error is ErrGroupExists. The name of a group that was removed or has ended can be used again, for a new group.
func (n *Node) AddConsensusGroup(ctx context.Context, name string, replicas int, t group.Type, opts ...GroupOption) error {
	if t == nil {
		return fmt.Errorf("fleet: add group %q: the type is nil: give one of Config.Types", name)
	}
	return n.control.Groups.Add(ctx, name, newGroup(replicas, t.TypeName(), opts...))
}

// EnsureConsensusGroup is like AddConsensusGroup, but it is no error if the name has a group of this type already. That group
// stays as it is.
func (n *Node) EnsureConsensusGroup(ctx context.Context, name string, replicas int, t group.Type, opts ...GroupOption) error {
	for {
		err := n.AddConsensusGroup(ctx, name, replicas, t, opts...)
		if !errors.Is(err, ErrGroupExists) {
			return err
		}
		// If the group has ended or was removed since, add it after all.
		if err := n.control.Groups.AwaitExisting(ctx, name, t); !errors.Is(err, ErrNoGroup) || ctx.Err() != nil {
			return err
		}
	}
}

// UpdateGroup replaces a group's configuration. It returns when the group has committed the new one. All members apply
// it at the same position of the log. To change some fields and keep the others, use [Node.ChangeGroupConfig].
func (n *Node) UpdateGroup(ctx context.Context, name string, c group.Config) error {
	if err := c.Validate(); err != nil {
		return fmt.Errorf("fleet: update group %q: %w", name, err)
	}
	ctx, cancel := n.router.WithTimeout(ctx)
	defer cancel()
	err := n.control.Configs.ChangeConfig(ctx, name, func(now *group.Config) error { *now = c; return nil })
	return failed(err, "update group %q", name)
}

// Groups returns the groups that a filter selects, sorted by name.
func (n *Node) Groups(ctx context.Context, f GroupFilter) iter.Seq2[view.Group, error] {
	const page = 500
	return func(yield func(view.Group, error) bool) {
		for after := ""; ; {
			groups, err := n.ListGroups(ctx, f, after, page)
			if err != nil {
				yield(view.Group{}, err)
				return
			}
			for _, g := range groups {
				if !yield(g, nil) {
					return
				}
			}
			if len(groups) < page {
				return
			}
			after = groups[len(groups)-1].Name
		}
	}
}

// Leader returns the node that leads a group, and the term. If the group has no leader, it waits for one.
func (n *Node) Leader(ctx context.Context, name string) (NodeID, uint64, error) {
	ctx, cancel := n.router.WithTimeout(ctx)
	defer cancel()
	route, err := n.router.AwaitServing(ctx, name)
	if err == nil && route.Term == 0 { // the node was found by trial
		var r replicastatus.Report
		r, err = n.members.Ask(ctx, route.Group, route.Leader)
		route.Leader, route.Term = r.Leader, r.Term
	}
	if err != nil {
		return 0, 0, fmt.Errorf("fleet: leader of group %q: %w", name, err)
	}
	return route.Leader, route.Term, nil
}

// Labels returns the labels of a node, see Config.Labels. It looks into this node's copy of the catalog, so it is quick. It
// returns nil if there is no such node, or if this node has no copy because it was never activated.
//
// With Leader, a service can send its client to the node that leads a group.
func (n *Node) Labels(node NodeID) map[string]string {
	c := n.catalog.View()
	if c == nil {
		return nil
	}
	known, _ := c.Node(node)
	return known.Labels.Map()
}

// AddConsensusGroups adds many groups of a type, and returns how many are new. It is safe to repeat: a name that has a group of this
// type already keeps it. If a name belongs to a group of another type, the others are added, and the error is [group.ErrWrongType].
//
// Until it is first used, a group costs little more memory than its name, on up to nine nodes.
// Its first command, or whatever else needs its
// leader, begins it: only then the fleet chooses its members, among the nodes that are alive. Queries do not begin it. They are
// answered from the state of a new machine. Groups whose type has the hook WhileLeading begin at once.
//
// If the type has [group.OnDemand], the fleet gets at most MaxGroups of its groups, and the error is [group.ErrTooManyGroups].
//
// Thousands of groups are added at a time, and each time may take Config.CallTimeout, if ctx has no deadline. The options WithConfig
// and WithPlacement are for all groups. The others are refused.
func (n *Node) AddConsensusGroups(ctx context.Context, names iter.Seq[string], replicas int, t group.Type, opts ...GroupOption) (added int, err error) {
	if t == nil {
		return 0, errors.New("fleet: add groups: the type is nil: give one of Config.Types")
	}
	added, err = n.control.Groups.AddMany(ctx, names, newGroup(replicas, t.TypeName(), opts...))
	return added, failed(err, "add groups")
}

// SetReplicas changes how many members a group should have, 1 to 9. It returns when the fleet has recorded the number. Members are
// then added or removed by the same safe steps as in all moves, and as many groups at a time as the limits of balancing allow. New
// members first go to zones that have none. The members that leave are those that the group can spare best: on nodes that are away,
// then in zones with several members, then on full nodes. If there are too few nodes, members are added when there are more.
//
// It is safe to repeat the call. To scale many groups, call it for each of [Node.Groups].
func (n *Node) SetReplicas(ctx context.Context, name string, replicas int) error {
	err := n.control.Balancing.ChangeGroups(ctx, []string{name}, replicas, nil)
	return failed(err, "scale group %q", name)
}

// SetPlacement changes on which nodes the members of a group may be, and replaces what was set before. It returns when the fleet has
// recorded that. Members then move like for balance. None leaves its node before another node has taken its place.
func (n *Node) SetPlacement(ctx context.Context, name string, p group.Placement) error {
	err := n.control.Balancing.ChangeGroups(ctx, []string{name}, 0, &p)
	return failed(err, "place group %q", name)
}
