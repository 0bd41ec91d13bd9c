package builds

import (
	"errors"
	"fmt"
	"iter"
	"math"
	"strings"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/errortable"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/data/appversion"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/replica/engine/applier"
	"github.com/raftfleet/raftfleet/internal/replica/engine/durable"
	"github.com/raftfleet/raftfleet/internal/replica/engine/routes"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
)

// A Group is all that this package needs to know of a member. It is a cheap view, which the member makes for each question.
type Group struct {
	*Nodes
	Spec   *durable.Spec
	Config *consensus.Configuration // as the member has published it; nil while it is being loaded
}

func (g Group) others() []ident.NodeID { return routes.Others(g.Config, g.Here) }

// CheckCommand returns why a command of a state machine must not be proposed. It runs on all members, so all their builds must be able to run it:
// a member that meets it in the log has to stop otherwise. rules are those that all nodes can read.
func (g Group) CheckCommand(k *applier.Kind, command []byte, rules int, message bool) error {
	err := k.Definition.Check(command, rules, message)
	if builds := g.Mixed(); builds != nil && (err == nil || errors.Is(err, group.ErrUnknownOperation)) {
		operation := typedef.Operation(command)
		if err == nil {
			if node, found := g.lacking(builds, operation); found {
				err = notDeployed(node.Name, node.Build, g.Spec.Type, operation)
			} else {
				err = g.checkArgument(builds, k, command, message)
			}
		} else if here, listed := builds.Of(g.Here); listed && builds.AnyHas(g.Spec.Type, operation) {
			err = notDeployed(here.Name, g.Own, g.Spec.Type, operation)
		}
	}
	if _, unreadable := errors.AsType[*typedef.Unreadable](err); err == nil || unreadable && k.Translates {
		return nil
	}
	return fmt.Errorf("group %q: %w", g.Spec.Name, err)
}

// argumentsOf yields the argument of a command in the build of each member, and the name of its node. It is zero where it is not published.
func (g Group) argumentsOf(builds *appversion.Fleet, operation string) iter.Seq2[string, appversion.Struct] {
	return func(yield func(string, appversion.Struct) bool) {
		if g.Config == nil {
			return
		}
		for _, member := range g.Config.All() {
			p, ok := builds.Of(ident.NodeID(member.Node))
			if ident.NodeID(member.Node) == g.Here {
				p.Build, ok = g.Own, true
			}
			if ok && p.Type(g.Spec.Type) != nil && !yield(p.Name, p.Type(g.Spec.Type).Schema().Arguments[operation]) {
				return
			}
		}
	}
}

// checkArgument refuses a message that a member would not read whole. So it does with a command, if a build declares former fields of its argument.
// Other commands may have fields that older builds ignore.
func (g Group) checkArgument(builds *appversion.Fleet, k *applier.Kind, command []byte, whole bool) error {
	operation := typedef.Operation(command)
	for _, argument := range g.argumentsOf(builds, operation) {
		whole = whole || len(argument.Former) > 0
	}
	if !whole || k.Translates {
		return nil
	}
	fields := k.Definition.ArgumentFields(command)
	for node, argument := range g.argumentsOf(builds, operation) {
		if !argument.Knows(fields) {
			return fmt.Errorf("node %s has a member, and in its build the argument of command %q lacks one of the "+
				"fields %s: %w", node, operation, strings.Join(fields, ", "), errortable.ErrCommandNotDeployed)
		}
	}
	return nil
}

func notDeployed(node string, b *appversion.Build, typeName, operation string) error {
	return fmt.Errorf("node %s has a member, and in its build %s type %q has no command %q: %w", node, b.ID(),
		typeName, operation, errortable.ErrCommandNotDeployed)
}

// lacking returns another node with a member whose build lacks a command. What a node has published last counts, also while it is down. A node
// without the type does not count: it runs no member, and the others can do without it.
func (g Group) lacking(builds *appversion.Fleet, operation string) (appversion.Published, bool) {
	for _, node := range g.others() {
		if p, ok := builds.Of(node); ok {
			if t := p.Type(g.Spec.Type); t != nil && !t.HasCommand(operation) {
				return p, true
			}
		}
	}
	return appversion.Published{}, false
}

// AllKnow reports whether the builds of the other members that would run an operation know it, and have renamed no field of its argument without declaring it.
func (g Group) AllKnow(k *applier.Kind, operation string) bool {
	builds := g.Mixed()
	if builds == nil || k != nil && k.Object {
		return true
	}
	if own := g.OwnType(g.Spec.Type); own != nil {
		for _, argument := range g.argumentsOf(builds, operation) {
			if argument.Misses(own.Schema().Arguments[operation]) {
				return false
			}
		}
	}
	_, found := g.lacking(builds, operation)
	return !found
}

// CheckLearners returns an error if a new member could not follow the group's behavior. It would stop, perhaps just after it got its vote.
func (g Group) CheckLearners(k *applier.Kind, added []consensus.Member) error {
	builds := g.Mixed()
	for _, l := range added {
		if p, ok := builds.Of(ident.NodeID(l.Node)); ok && k != nil && p.Behavior(g.Spec.Type) < k.Behavior {
			return fmt.Errorf("group %q has switched to behavior %d, which the build %s of node %s lacks: it gets a member when it runs a newer one", g.Spec.Name, k.Behavior, p.ID(), p.Name)
		}
	}
	return nil
}

// GuardShape keeps the commands of an object from running while they would write a shape of the state that too few members read. It runs on the
// leader's apply worker.
func (g Group) GuardShape(s *rsm.State) {
	s.Build.Withhold(g.Withholds(s.Stored))
}

// Withholds returns an error if too few members would read the state that this build writes. It calls stored only while the builds differ, since that decodes the state.
func (g Group) Withholds(stored func() appversion.Stored) error {
	config, own := g.Config, g.OwnType(g.Spec.Type)
	if own == nil || config == nil || !own.Converts() {
		return nil
	}
	if voters := g.VotersOf(config, own.Name); voters.Read(own) || voters.MayWrite(own, stored()) {
		return nil
	}
	return fmt.Errorf("%s: %w", shapeWithheld, group.ErrStateMismatch)
}

const shapeWithheld = "this build writes a new shape of the state (Migrate or Renamed), and a majority of the group's members is not known to read it: deploy it on more nodes"

// NextBehavior returns the version of the type's behavior that the builds of this node and its peers share, if that is newer than the group's, and else 0.
//
// A node that is down, or has started again since it published its build, may have been rolled back. So the group waits for it. A new group does not:
// its members were just chosen among the nodes that run.
func (g Group) NextBehavior(k *applier.Kind, peers []ident.NodeID, isNew bool) int {
	if g.Own == nil {
		return 0
	}
	common, builds := g.Own.Behavior(g.Spec.Type), g.Published()
	for _, node := range peers {
		p, ok := builds.Of(node)
		if !ok || !isNew && !g.Peers.Runs(node, p.Boot) {
			return 0
		}
		common = min(common, p.Behavior(g.Spec.Type))
	}
	if common <= k.Behavior {
		return 0
	}
	return common
}

// FirstFields returns the fields with which a new state machine begins: those of the oldest build among its members. So the build that is being
// deployed finds the group like all others that the former one has left.
func (g Group) FirstFields(peers []ident.NodeID) []string {
	builds, oldest := g.Published(), appversion.Published{Build: g.Own, Since: math.MaxInt64}
	for _, node := range append([]ident.NodeID{g.Here}, peers...) {
		if p, ok := builds.Of(node); ok && p.Since < oldest.Since && p.Type(g.Spec.Type) != nil {
			oldest = p
		}
	}
	if t := oldest.Type(g.Spec.Type); t != nil {
		return t.Paths()
	}
	return nil
}
