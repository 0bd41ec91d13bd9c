package engine

import (
	"errors"
	"fmt"
	"iter"
	"math"
	"slices"
	"strings"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/data/appversion"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/replica/engine/applier"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
)

// A state machine's command runs on all members, so all their builds must be able to run it. The leader refuses it otherwise: a member that
// meets it in the log has to stop.

// check returns why a command of a state machine must not be proposed.
func (m *member) check(k *applier.Kind, it *rsm.Item) error {
	command, runs, message := it.Body, it.Kind == rsm.ItemCommand, false
	if it.Kind == rsm.ItemRequest { // only on the event loop
		if err := m.checkRules(); err != nil {
			return err
		}
		_, r, _ := rsm.ReadItem(it.Body)
		if r.Kind == rsm.RequestCancelTimers && !m.reaches(feature.CanceledTimers) {
			return errOlderTimers
		}
		if r.Edits() {
			return rsm.ErrEditOfMachine
		} else if r.Kind == rsm.RequestHistory {
			return fmt.Errorf("group %q is still a state machine: see fleetctl doctor: %w", m.spec.Name, group.ErrNoHistory)
		}
		command, runs, message = r.Body, r.RunsCommand(), r.Kind == rsm.RequestDeliver
	}
	if k.Definition == nil || !runs || m.applier.Sealed() == rsm.EndedSeal { // that group runs nothing, and has a better reason
		return nil
	}
	err := k.Definition.Check(command, m.applier.ReadableRules(), message)
	if builds := m.host.Versions.mixedBuilds(); builds != nil && (err == nil || errors.Is(err, group.ErrUnknownOperation)) {
		operation := typedef.Operation(command)
		if err == nil {
			if node, found := m.lacking(builds, operation); found {
				err = notDeployed(node.Name, node.Build, m.spec.Type, operation)
			} else {
				err = m.checkArgument(builds, k, command, message)
			}
		} else if here, listed := builds.Of(m.host.node); listed && builds.AnyHas(m.spec.Type, operation) {
			err = notDeployed(here.Name, m.host.Versions.build, m.spec.Type, operation)
		}
	}
	if _, unreadable := errors.AsType[*typedef.Unreadable](err); err == nil || unreadable && k.Translates {
		return nil
	}
	return fmt.Errorf("group %q: %w", m.spec.Name, err)
}

var errOlderTimers = fmt.Errorf("%w: to cancel timers, all nodes must run a release after 3: finish the upgrade", group.ErrInvalidArgument)

// argumentsOf yields the argument of a command in the build of each member, and the name of its node. It is zero where it is not published.
func (m *member) argumentsOf(builds *appversion.Fleet, operation string) iter.Seq2[string, appversion.Struct] {
	return func(yield func(string, appversion.Struct) bool) {
		config := m.info.Load().config
		if config == nil {
			return
		}
		for _, member := range config.All() {
			p, ok := builds.Of(ident.NodeID(member.Node))
			if ident.NodeID(member.Node) == m.host.node {
				p.Build, ok = m.host.Versions.build, true
			}
			if ok && p.Type(m.spec.Type) != nil && !yield(p.Name, p.Type(m.spec.Type).Schema().Arguments[operation]) {
				return
			}
		}
	}
}

// checkArgument refuses a message that a member would not read whole. So it does with a command, if a build declares former fields of its argument.
// Other commands may have fields that older builds ignore.
func (m *member) checkArgument(builds *appversion.Fleet, k *applier.Kind, command []byte, whole bool) error {
	operation := typedef.Operation(command)
	for _, argument := range m.argumentsOf(builds, operation) {
		whole = whole || len(argument.Former) > 0
	}
	if !whole || k.Translates {
		return nil
	}
	fields := k.Definition.ArgumentFields(command)
	for node, argument := range m.argumentsOf(builds, operation) {
		if !argument.Knows(fields) {
			return fmt.Errorf("node %s has a member, and in its build the argument of command %q lacks one of the fields %s: %w", node, operation, strings.Join(fields, ", "), ErrCommandNotDeployed)
		}
	}
	return nil
}

func notDeployed(node string, b *appversion.Build, typeName, operation string) error {
	return fmt.Errorf("node %s has a member, and in its build %s type %q has no command %q: %w", node, b.ID(), typeName, operation, ErrCommandNotDeployed)
}

// mixedBuilds returns the builds of the nodes, or nil if all have the types of this one. It takes no lock and allocates nothing.
func (h *Versions) mixedBuilds() *appversion.Fleet {
	if h.build != nil {
		if builds := h.builds(); !builds.AllLike(h.build) {
			return builds
		}
	}
	return nil
}

// RunsOwnBuild reports whether a node has published the same build as this one, or all builds have the same types.
func (h *Versions) RunsOwnBuild(node ident.NodeID) bool {
	builds := h.mixedBuilds()
	if builds == nil {
		return true
	}
	p, ok := builds.Of(node)
	return ok && p.ID() == h.build.ID()
}

// lacking returns another node with a member whose build lacks a command. What a node has published last counts, also while it is down. A node
// without the type does not count: it runs no member, and the others can do without it.
func (m *member) lacking(builds *appversion.Fleet, operation string) (appversion.Published, bool) {
	for _, node := range m.otherNodes() {
		if p, ok := builds.Of(node); ok {
			if t := p.Type(m.spec.Type); t != nil && !t.HasCommand(operation) {
				return p, true
			}
		}
	}
	return appversion.Published{}, false
}

// checkWaiting refuses the waiting commands that fail the check, unless they have had it.
func (q *proposalQueue) checkWaiting(m *member) {
	k := m.applier.Kind()
	q.waiting = slices.DeleteFunc(q.waiting, func(p proposal) bool {
		if p.checked {
			return false
		}
		err := m.check(k, &p.item)
		if err != nil {
			p.done(nil, err)
		}
		return err != nil
	})
}

// allKnow reports whether the builds of the other members that would run an operation know it, and have renamed no field of its argument without declaring it.
// It runs on the event loop.
func (m *member) allKnow(operation string) bool {
	builds := m.host.Versions.mixedBuilds()
	if k := m.applier.Kind(); builds == nil || k != nil && k.Object {
		return true
	}
	if own := m.host.Versions.ownType(m.spec.Type); own != nil {
		for _, argument := range m.argumentsOf(builds, operation) {
			if argument.Misses(own.Schema().Arguments[operation]) {
				return false
			}
		}
	}
	_, found := m.lacking(builds, operation)
	return !found
}

// isNew reports whether the group has applied no entry with a batch yet, or only under older rules and without a command.
func (m *member) isNew(k *applier.Kind) bool {
	return k.Pristine && !feature.Behaviors.In(m.applier.Rules())
}

// nextBehavior returns the version of the type's behavior to which the leader can switch the group, 0 if there is none. It runs on the event loop.
//
// A node that is down, or has started again since it published its build, may have been rolled back. So the group waits for it. A new group does not:
// its members were just chosen among the nodes that run.
func (m *member) nextBehavior() int {
	h, k := m.host, m.applier.Kind()
	if k == nil || k.Definition == nil || k.Definition.Behavior() <= k.Behavior || h.Versions.build == nil || m.applier.Sealed() != 0 {
		return 0
	}
	common, builds := h.Versions.build.Behavior(m.spec.Type), h.Versions.builds()
	for _, node := range m.routes.peers {
		p, ok := builds.Of(node)
		if !ok {
			return 0
		}
		common = min(common, p.Behavior(m.spec.Type))
	}
	if common <= k.Behavior || !m.reaches(feature.Behaviors) {
		return 0
	}
	for _, node := range m.routes.peers {
		if p, _ := builds.Of(node); !m.isNew(k) && !h.Health.peers.Runs(node, p.Boot) {
			return 0
		}
	}
	return common
}

// firstFields returns the fields with which a new state machine begins: those of the oldest build among its members. So the build that is being
// deployed finds the group like all others that the former one has left.
func (u *upkeep) firstFields(m *member) []string {
	h := m.host
	builds, oldest := h.Versions.builds(), appversion.Published{Build: h.Versions.build, Since: math.MaxInt64}
	for _, node := range append([]ident.NodeID{h.node}, m.routes.peers...) {
		if p, ok := builds.Of(node); ok && p.Since < oldest.Since && p.Type(m.spec.Type) != nil {
			oldest = p
		}
	}
	if t := oldest.Type(m.spec.Type); t != nil {
		return t.Paths()
	}
	return nil
}

// addBuildItem puts an rsm.ItemBuild ahead of the proposals that wait, if the group is new or can switch its behavior.
func (u *upkeep) addBuildItem(m *member) {
	k := m.applier.Kind()
	if k.Definition == nil || m.host.Versions.build == nil || u.switching.Load() {
		return
	}
	var fields []string
	if m.isNew(k) && !k.Evaluates() && m.reaches(feature.Behaviors) {
		fields = u.firstFields(m)
	}
	behavior := m.nextBehavior()
	if behavior == 0 && len(fields) == 0 || len(m.queue.waiting) == 0 || m.queue.waiting[0].item.Kind == rsm.ItemEndUnused { // that counts only as the first item
		return
	}
	u.switching.Store(true)
	m.queue.waiting = slices.Insert(m.queue.waiting, 0, proposal{member: m, item: rsm.BuildItem(behavior, fields), done: func([]byte, error) { u.switching.Store(false) }})
}

// checkLearners returns an error if a new member could not follow the group's behavior. It would stop, perhaps just after it got its vote.
func (m *member) checkLearners(added []consensus.Member) error {
	builds, k := m.host.Versions.mixedBuilds(), m.applier.Kind()
	for _, l := range added {
		if p, ok := builds.Of(ident.NodeID(l.Node)); ok && k != nil && p.Behavior(m.spec.Type) < k.Behavior {
			return fmt.Errorf("group %q has switched to behavior %d, which the build %s of node %s lacks: it gets a member when it runs a newer one", m.spec.Name, k.Behavior, p.ID(), p.Name)
		}
	}
	return nil
}

// ownType returns what this node publishes of a type, nil if that says nothing about its operations.
func (h *Versions) ownType(name string) *appversion.Type {
	if h.build != nil {
		if t := h.build.Type(name); t != nil && !t.Opaque {
			return t
		}
	}
	return nil
}

// lacksType stands for the type in a build that does not have it.
var lacksType = new(appversion.Type)

// typeOn returns a type as the build of a node has it, and whether the node is up. The type is nil if the node has published nothing, or has started
// again since: it may have been rolled back. What a node that is down has published last still counts.
func (h *Versions) typeOn(node ident.NodeID, name string) (t *appversion.Type, up bool) {
	b, up := h.build, true
	if node != h.node {
		published, _ := h.builds().Of(node)
		p := h.health.peers.Of(node)
		if b, up = published.Build, p.Up(); up && p.Boot != 0 && p.Boot != published.Boot {
			b = nil
		}
	}
	if b == nil {
		return nil, up
	}
	if t = b.Type(name); t == nil {
		t = lacksType
	}
	return t, up
}

// votersOf returns a type in the builds of a configuration's voters.
func (h *Versions) votersOf(c *consensus.Configuration, name string) (voters appversion.Voters) {
	for _, members := range [...][]consensus.Member{c.Voters, c.Outgoing} {
		if len(members) > 0 {
			set := make([]*appversion.Type, len(members))
			for i, v := range members {
				set[i], _ = h.typeOn(ident.NodeID(v.Node), name)
			}
			voters = append(voters, set)
		}
	}
	return voters
}

// guardShape keeps the commands of an object from running while they would write a shape of the state that too few members read. It runs on the
// leader's apply worker.
func (m *member) guardShape(s *rsm.State) {
	s.Build.Withhold(m.withholds(s.Stored))
}

// withholds calls stored only while the builds differ, since that decodes the state.
func (m *member) withholds(stored func() appversion.Stored) error {
	config, own := m.info.Load().config, m.host.Versions.ownType(m.spec.Type)
	if own == nil || config == nil || !own.Converts() {
		return nil
	}
	if voters := m.host.Versions.votersOf(config, own.Name); voters.Read(own) || voters.MayWrite(own, stored()) {
		return nil
	}
	return fmt.Errorf("%s: %w", shapeWithheld, group.ErrStateMismatch)
}

func (t *tableMembers) Withholds(s appversion.Stored) error {
	return (*member)(t).withholds(func() appversion.Stored { return s })
}

const shapeWithheld = "this build writes a new shape of the state (Migrate or Renamed), and a majority of the group's members is not known to read it: deploy it on more nodes"

// Suits reports whether the build of a node serves all calls to a group that this node's build may serve. Otherwise the group should not move its
// leadership there: the node would hand it back.
func (h *Versions) Suits(node ident.NodeID, typeName string, c *consensus.Configuration) bool {
	own := h.ownType(typeName)
	if own == nil || h.mixedBuilds() == nil {
		return true
	}
	next, _ := h.typeOn(node, typeName)
	return next == nil || h.votersOf(c, typeName).Replaces(next, own)
}
