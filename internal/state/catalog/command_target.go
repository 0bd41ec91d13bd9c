package catalog

import (
	"cmp"
	"errors"
	"math"
	"slices"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/placement"
)

// Target is the new target of one group.
type Target struct {
	Group     ident.GroupID
	IfEpoch   uint64 // the epoch that the target was planned from
	Members   []ident.NodeID
	Preferred ident.NodeID // one of Members, or 0
	Cause     placement.Cause
	// Cooldown is how long, in ns of log time, the group should keep this target unless a
	// change is urgent. Back marks a target that takes back a failed move. If only the
	// preferred leader changes, the group keeps its earlier cooldown and Back.
	Cooldown int64
	Back     bool
}

// SetTargets sets the targets of many groups. The entries are independent. An entry is skipped,
// and its outcome has the error, if its group was removed (group.ErrNoGroup), the group's epoch has
// changed or the group is Unconfirmed (ErrEpochMoved), or one of the nodes is not registered (ErrNoNode).
//
// A node keeps its member if it is in the group's target or configuration, or was in one of them
// since the last target that was reached. Other nodes get a new MemberID. If a target does not
// change, neither does its epoch. The whole command is refused only with group.ErrInvalidArgument.
type SetTargets struct {
	Targets []Target
	// Now is the sender's time, in ns since 1970. It counts if it is later than the log's time,
	// which may stand still after a clock was ahead. So the start times of targets are right, and
	// durations can be measured from them.
	Now int64
}

// TargetOutcome is the result of one entry of SetTargets.
type TargetOutcome struct {
	Group ident.GroupID
	Epoch uint64 // of the group now; 0 if it is gone
	Err   error  // one of the sentinels, nil if the target is set
}

func (s *SetTargets) fields(c *coder) {
	list(c, &s.Targets, MaxTargets, target)
	c.int64(&s.Now)
}

func target(c *coder, t *Target) {
	id(c, &t.Group)
	c.uint(&t.IfEpoch)
	list(c, &t.Members, MaxReplicas, id[ident.NodeID])
	id(c, &t.Preferred)
	cause(c, &t.Cause)
	c.int64(&t.Cooldown)
	c.bool(&t.Back)
}

func (s *SetTargets) check() error {
	if len(s.Targets) > MaxTargets {
		return refuse(group.ErrInvalidArgument, "targets are %d: give at most %d at once", len(s.Targets), MaxTargets)
	}
	for _, t := range s.Targets {
		if err := cmp.Or(checkID("group", t.Group), checkNodes(t.Members, t.Preferred)); err != nil {
			return err
		}
		if t.Cooldown < 0 {
			return refuse(group.ErrInvalidArgument, "cooldown is %d: give 0 or more nanoseconds", t.Cooldown)
		}
	}
	return nil
}

func (s *SetTargets) apply(m *Machine, at moment) (func(*coder), error) {
	m.time = max(at.time, s.Now)
	outcomes := make([]TargetOutcome, len(s.Targets))
	for i, t := range s.Targets {
		outcomes[i] = m.setTarget(t, m.time, at.rules)
	}
	return outcomesResult(&outcomes), nil
}

func (m *Machine) setTarget(t Target, now int64, rules int) TargetOutcome {
	g, ok := m.groupWithID(t.Group)
	if !ok {
		return TargetOutcome{Group: t.Group, Err: group.ErrNoGroup}
	}
	outcome := TargetOutcome{Group: t.Group, Epoch: g.Epoch}
	if g.Epoch != t.IfEpoch || g.Unconfirmed {
		outcome.Err = ErrEpochMoved
		return outcome
	}
	for _, node := range t.Members {
		if m.nodes[node] == nil {
			outcome.Err = ErrNoNode
			return outcome
		}
	}
	next := g.copy()
	next.Target, next.Preferred = make([]Member, 0, len(t.Members)), t.Preferred
	nodes := slices.Clone(t.Members)
	slices.Sort(nodes)
	for _, node := range nodes {
		member, known := g.MemberOn(node)
		if !known {
			member = Member{ID: ident.MemberID(next.NextMember), Node: node}
			next.NextMember++
		}
		next.Target = append(next.Target, member)
	}
	if next.Preferred == g.Preferred && slices.Equal(next.Target, g.Target) {
		return outcome
	}
	hasArrived := g.Epoch > 1 && g.Settled == g.Epoch && !slices.Equal(next.Target, g.Target)
	if t.Back && hasArrived && feature.FinishedMoves.In(feature.Version(rules)) {
		outcome.Err = ErrEpochMoved // the move has ended since the planner gave up on it
		return outcome
	}
	if t.Cause.ByOperator && g.Home != "" && t.Preferred != 0 { // otherwise the planner would take the leadership back
		next.Home = m.nodes[t.Preferred].Zone
	}
	next.updateNamed(g)
	next.Epoch++
	next.Cause, next.Since = t.Cause, now
	if !slices.Equal(next.Target, g.Target) {
		next.CooldownUntil, next.Back = 0, false // both concern the previous members
	}
	if t.Cooldown > 0 {
		next.CooldownUntil = max(next.CooldownUntil, now+min(t.Cooldown, math.MaxInt64-max(now, 0)))
	}
	if t.Back {
		next.Back = true
		next.Failures++
	}
	m.putGroup(next)
	outcome.Epoch = next.Epoch
	return outcome
}

func outcomesResult(outcomes *[]TargetOutcome) func(*coder) {
	return func(c *coder) {
		c.version(resultVersion)
		list(c, outcomes, MaxTargets, func(c *coder, o *TargetOutcome) {
			id(c, &o.Group)
			c.uint(&o.Epoch)
			code := uint64(0)
			if o.Err != nil {
				code = codeOf(&Refusal{Sentinel: o.Err})
			}
			if c.uint(&code); code != 0 {
				if o.Err = codes[code]; o.Err == nil {
					o.Err = errors.New("catalog: skipped for a reason that this program has no name for")
				}
			}
		})
	}
}

// Result returns the outcomes, in the order of the entries.
func (s *SetTargets) Result(result []byte) ([]TargetOutcome, error) {
	var outcomes []TargetOutcome
	return outcomes, decodeResult(result, outcomesResult(&outcomes))
}

// Report contains the configuration of a group as its leader knows it: all members, and the
// index of the configuration in the group's log. A report that is older than the last one
// changes nothing.
//
// If Epoch is not 0, this configuration is committed and is the target of that epoch. Until an
// epoch is reported, a member that is not in its target may still vote, and must not be deleted.
// After the current epoch was reported, every member with an identifier below SettledNext that is
// in neither Target nor Configured has left the group forever, whatever the target becomes later.
// If a later target contains such a member and is replaced in turn, SettledNext is lowered to that
// member, because it may have joined again meanwhile.
//
// If the group is Unconfirmed, only a report that is Confirmed counts. Its members become the target.
//
// Errors: group.ErrInvalidArgument and group.ErrNoGroup.
type Report struct {
	Group   ident.GroupID
	Index   uint64
	Members []Member
	Epoch   uint64
	// Confirmed says that the leader has confirmed its leadership after it read this configuration, which is committed.
	Confirmed bool
}

func (r *Report) fields(c *coder) {
	id(c, &r.Group)
	c.uint(&r.Index)
	list(c, &r.Members, MaxMembers, member)
	c.uint(&r.Epoch)
	c.bool(&r.Confirmed)
}

func (r *Report) check() error {
	if r.Index > maxNumber {
		return refuse(group.ErrInvalidArgument, "the report is of index %d: no log is so long", r.Index)
	}
	return cmp.Or(checkID("group", r.Group), checkMembers("members", r.Members))
}

func (r *Report) apply(m *Machine, at moment) (func(*coder), error) {
	g, ok := m.groupWithID(r.Group)
	if !ok {
		return nil, refuse(group.ErrNoGroup, "group %s is not in the catalog: it was removed", r.Group)
	}
	for _, known := range [...][]Member{g.First(), g.Target, g.Configured(), g.Named} {
		for _, k := range known {
			if slices.ContainsFunc(r.Members, func(m Member) bool { return m.ID == k.ID && m.Node != k.Node }) {
				return nil, refuse(group.ErrInvalidArgument, "the report has member %s on another node than %s, where it has been all its life", k.ID, k.Node)
			}
		}
	}
	if g.Unconfirmed {
		if r.Confirmed {
			g = m.confirm(g, r, at)
		}
		return groupResult(g), nil
	}
	settles := r.Epoch <= g.Epoch && r.Epoch > g.Settled
	if r.Index < g.ConfiguredIndex || r.Index == g.ConfiguredIndex && !settles {
		return groupResult(g), nil
	}
	next := g.copy()
	members := r.Members
	if settles {
		next.Settled = r.Epoch
	} else {
		// Members that have left the group may be deleted already, and must never start again.
		if members = g.withoutRemoved(members); len(members) == 0 {
			return groupResult(g), nil
		}
	}
	configured := byNode(members)
	next.configured, next.ConfiguredIndex = &configured, r.Index
	for _, reported := range members {
		// Never assign a MemberID twice, even if an operator's recovery created members by itself.
		next.NextMember = max(next.NextMember, uint64(reported.ID)+1)
	}
	if settles && r.Epoch == g.Epoch {
		next.SettledNext, next.Named = next.NextMember, nil
		if !g.Back {
			next.Failures = 0
		}
	} else {
		next.updateNamed(g)
	}
	m.putGroup(next)
	return groupResult(next), nil
}

// updateNamed sets Named to the members that were listed before the change and are no longer in
// Target or Configured. They may have started on their nodes, and may vote until the current epoch
// is reported. The report of an earlier epoch does not exclude that, because a target in between
// may have contained them. If a later target contains the node of such a member, the member
// continues there: a node cannot have two members of a group, and deletes one only when it is
// certain that the member has no vote.
func (g *Group) updateNamed(before *Group) {
	g.Named = nil
	for _, m := range slices.Concat(before.Named, before.Target, before.Configured()) {
		if slices.Contains(g.Target, m) || slices.Contains(g.Configured(), m) || slices.Contains(g.Named, m) || len(g.Named) == MaxNodes {
			continue
		}
		g.Named = append(g.Named, m)
		g.SettledNext = min(g.SettledNext, uint64(m.ID))
	}
}

// withoutRemoved returns the members except those that have left the group forever, see Report.
func (g *Group) withoutRemoved(members []Member) []Member {
	return slices.DeleteFunc(slices.Clone(members), func(m Member) bool {
		return uint64(m.ID) < g.SettledNext && !slices.Contains(g.Target, m) && !slices.Contains(g.Configured(), m)
	})
}

func byNode(members []Member) []Member {
	members = slices.Clone(members)
	slices.SortFunc(members, func(a, b Member) int { return cmp.Or(cmp.Compare(a.Node, b.Node), cmp.Compare(a.ID, b.ID)) })
	return members
}

// Result is the group as it is now, without Config.
func (r *Report) Result(result []byte) (*Group, error) { return decodeGroup(result) }
