package diagnostics

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/quote"
	"github.com/raftfleet/raftfleet/internal/cluster/planner"
	"github.com/raftfleet/raftfleet/internal/replica/effects"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/replica/engine/damage"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/storage/store"
	"github.com/raftfleet/raftfleet/internal/storage/wal"
	"github.com/raftfleet/raftfleet/placement"
)

// first joins the first names, at most limit, and says how many are left out.
func first(names []string, limit int) string {
	if more := len(names) - limit; more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:limit], ", "), more)
	}
	return strings.Join(names, ", ")
}

// supersededShown is how long a node reports that its recovery of the catalog was replaced by another one.
const supersededShown = time.Hour

// maxProblems is the maximum number of groups that a status names for one kind of problem.
const maxProblems = 20

func (in *Inspector) problems(c *catalog.Machine, nodes []catalog.Node, ns catalog.Names, table leaderTable, leaderless []*catalog.Group, voters []ident.NodeID) []view.Problem {
	out := table.refused.problems()
	problem, starting := in.startingProblem(nodes, ns)
	if starting {
		out = append(out, problem)
	}
	if !starting || !in.Peers.JustStarted() { // a node that has just started does not know the others yet
		out = append(out, in.fleetProblems(c, nodes, ns, table, leaderless, voters)...)
	}
	silent := ns.AllOf(table.unresponsive)
	var failing effects.Causes
	for _, id := range slices.Sorted(maps.Keys(table.problems)) {
		for _, cause := range table.failing[id] {
			failing.Add(cause)
		}
		for _, p := range table.problems[id] {
			if p.Kind == effectFailing && len(table.failing[id]) > 0 { // effectProblems sums these up
				continue
			}
			if p.Kind != "members_unresponsive" || !slices.Contains(silent, p.Thing) { // else node_unreachable says it, and why
				out = append(out, p)
			}
		}
	}
	out = append(out, effectProblems(failing)...)
	out = append(out, in.setupProblems(table.setups, nodes, ns)...)
	recoverTogether(out)
	return out
}

// recoverTogether names one command for all groups without a majority, if they are more than a few.
func recoverTogether(problems []view.Problem) {
	const one, all = "fleetctl group recover ", "fleetctl group recover --all"
	var lost []*view.Problem
	for i := range problems {
		if strings.HasPrefix(problems[i].Command, one) && problems[i].Kind != "no_leader" { // failed members can often be fixed
			lost = append(lost, &problems[i])
		}
	}
	if len(lost) < 4 {
		return
	}
	for _, p := range lost {
		p.Remedy = strings.Replace(p.Remedy, p.Command, all, 1)
		p.Command = all
	}
}

// fleetProblems returns the problems that follow from the catalog, from gossip, and from who leads.
func (in *Inspector) fleetProblems(c *catalog.Machine, nodes []catalog.Node, ns catalog.Names, table leaderTable, leaderless []*catalog.Group, voters []ident.NodeID) []view.Problem {
	var out []view.Problem
	settings := c.Settings()
	limits, _ := planner.FromSettings(settings, in.NodeLimits)
	if _, ok := in.Directory.Info(in.Catalog.Group()); ok && table.catalogLeader == 0 {
		out = append(out, in.catalogProblem(voters, ns, table))
	}
	if followed := in.Catalog.Group(); c.ID() != followed {
		out = append(out, view.Problem{
			Kind: "catalog_replaced", Thing: in.name(), Reason: "the catalog was recovered, and this node has no copy of the new one yet, so its view may be out of date",
			Remedy: "wait a few seconds; if the problem remains, start the node that recovered the catalog, and check that the nodes can reach each other",
		})
	}
	if awaited := ns.AllOf(in.Reconciler.Control.Awaited(c)); len(awaited) > 0 {
		p := awaitedProblem(awaited)
		if c.LostTable() {
			p.Remedy = "start those nodes, or use fleetctl node forget for each that is lost for good; " +
				"groups that were only on forgotten nodes must then be restored from a backup"
		}
		out = append(out, p)
	}
	for _, node := range nodes {
		switch alive := in.Peers.Hears(node.ID); {
		case node.State == placement.Dead:
			out = append(out, deadProblem(node, ns.Of(node.ID), alive, in.leftOnDead(c, node)))
		case !alive && node.State != placement.Inactive && !in.Peers.Starting(&node):
			out = append(out, in.unreachableProblem(node, ns, limits.PurgeAfter, table.refused))
		case alive && node.State == placement.Joining && in.Peers.Expected(node.ID) > joinsWithin:
			out = append(out, in.joiningProblem(node.ID, ns.Of(node.ID)))
		}
	}
	out = append(out, in.sharedAddressProblems(ns)...)
	if r := c.Rewind(); r.Stage != catalog.RewindOver && r.Waits != "" {
		out = append(out, view.Problem{
			Kind: "rewind_waits", Thing: "fleet", Reason: "a rewind is stuck, and its objects may take no commands: " + r.Waits,
			Remedy: "fix that object and the rewind continues, or give up with fleetctl rewind --cancel; to follow it: fleetctl rewind --status", Command: "fleetctl rewind --status",
		})
	}
	if pause := planner.PauseIn(settings); pause != nil {
		out = append(out, pausedProblem(pause))
	}
	if why := planner.SafetyHold(c, onceTrusted(nodes, in.Peers.Hears), limits.SafetyHoldPercent, in.Peers.Hears); why != "" {
		out = append(out, view.Problem{Kind: "repair_held", Thing: "fleet", Reason: why + ": members are not replaced meanwhile", Remedy: "bring the nodes back, or fleetctl node forget those that will not return"})
	}
	for i, g := range leaderless {
		if i == maxProblems {
			out = append(out, view.Problem{Kind: "no_leader", Thing: "groups", Reason: fmt.Sprintf("%d more groups have no leader", len(leaderless)-i), Remedy: "list them with fleetctl group ls --used", Command: "fleetctl group ls --used"})
			break
		}
		out = append(out, in.leaderlessProblem(g, ns, table))
	}
	removals := 0
	groups := c.Unsettled()
	for _, g := range groups {
		if p, ok := in.removalProblem(g); ok && removals < maxProblems {
			removals++
			out = append(out, p)
		}
	}
	moving := slices.DeleteFunc(groups, func(g *catalog.Group) bool { return !hasMajority(g, in.Peers.Hears) }) // the others get no members
	out = append(out, capacityProblems(c, in.Types, in.Clock.Now())...)
	out = append(out, tooFewMembers(moving, nodes, table.placement)...)
	out = append(out, archiveProblems(c.Archives(), func(name string) bool { _, ok := c.Group(name); return ok }, ns, in.Peers.Hears)...)
	for _, id := range table.unresponsive {
		if !in.behindLossyLink(id) {
			out = append(out, in.unresponsiveProblem(id, ns.Of(id)))
		}
	}
	return append(out, table.placement...)
}

// memberStateProblems describes members that have failed, differ from the others, or cannot save their state.
func (in *Inspector) memberStateProblems(only string) (out []view.Problem) {
	wanted := func(info *engine.Info) bool { return only == "" || info.Name == only }
	failed, divided := 0, 0
	for _, info := range in.Directory.ActiveIf(func(info *engine.Info) bool { return wanted(info) && (info.Failed != nil || info.Divided != "") }) {
		if info.Failed != nil && failed < maxProblems {
			failed++
			out = append(out, in.failedProblem(&info))
		}
		if info.Divided != "" && divided < maxProblems {
			divided++
			out = append(out, dividedProblem(info.Name, info.Divided))
		}
	}
	unsaved := in.Directory.LeadingIf(func(info *engine.Info) bool { return wanted(info) && info.Unsaved != "" })
	for _, info := range unsaved[:min(len(unsaved), maxProblems)] {
		out = append(out, view.Problem{
			Kind: "state_not_saved", Thing: info.Name, Reason: "it cannot take a snapshot, so its log keeps growing and it is missing from backups: " + firstLine(info.Unsaved),
			Remedy: "correct the state with a command, or fix the type (a test with package grouptest finds the bug). Nothing is lost, because the log keeps all commands",
		})
	}
	return out
}

// OwnProblems returns the problems that only this node can know. It reports them to the other nodes, so that the status
// of every node shows them.
func (in *Inspector) OwnProblems() []view.Problem {
	out := append(in.groupProblems(""), in.memoryProblems()...)
	out = append(out, in.diskProblems()...)
	out = append(out, slowProblems(in.name(), in.Folder, in.Health.Slowness())...)
	out = append(out, overloadProblems(in.name(), in.Health.Background().Overload)...)
	if ahead := in.Clock.ClockAhead(); ahead != 0 {
		out = append(out, clockProblem(in.name(), ahead))
	}
	if err := in.Peers.Gossip.AddrError(); err != nil {
		out = append(out, view.Problem{Kind: "address_unresolved", Thing: in.name(), Reason: "other nodes may be unable to find this node: " + err.Error(), Remedy: addrRemedy})
	}
	if s := in.Bootstrap.Superseded(); s != nil && in.Exec.Now().Sub(s.At) < supersededShown {
		out = append(out, view.Problem{
			Kind: "catalog_recovered_twice", Thing: in.name(), Since: s.At.UTC(),
			Reason: fmt.Sprintf("two nodes recovered the catalog at the same time, and this node's catalog (%s) was replaced by the other one (%s)", s.Old, s.New),
			Remedy: "repeat any changes made through this node since its recovery, such as drains, limits and group removals; groups that were added are kept",
		})
	}
	out = append(out, in.memberProblems()...)
	out = append(out, in.gossipProblems()...)
	out = append(out, in.joinProblems()...)
	out = append(out, in.indexProblems()...)
	out = append(out, in.NodeProblems()...)
	out = append(out, in.copyProblems()...)
	return append(out, in.foreignProblems()...)
}

// failure returns why a member failed, without the context that a status gives anyway.
func failure(err error) string {
	line := firstLine(err.Error())
	if _, reason, ok := strings.Cut(line, group.ErrMemberFailed.Error()+": "); ok {
		return reason
	}
	return line
}

// dividedProblem describes a group whose members have different states, so that nobody can say which one is right.
func dividedProblem(name, where string) view.Problem {
	keep := "fleetctl group rm --keep " + quote.Operand(name)
	return view.Problem{
		Kind: "members_differ", Thing: name, Reason: "its members have different states, and no majority agrees on one: " + where,
		Remedy: fmt.Sprintf("fix the type (a test with package grouptest finds the bug), and deploy the fix one node at a time. Then reset all members to the leader's state by archiving and restoring the group. This replaces any earlier archive, and the group is unavailable between the two commands: %s, fleetctl group add --restore %s", keep, quote.Operand(name)), Command: keep,
	}
}

// failedRemedy never says to delete a data folder: other groups may need the members in it.
func failedRemedy(node, reason string) string {
	names := func(err error) bool { return strings.Contains(reason, err.Error()) } // a reason from another node is only text
	switch {
	case names(protocol.ErrDiffers):
		return "fix the type (a test with package grouptest finds the bug); " + rebuilt
	case names(damage.ErrSetBack):
		return "wait: " + rebuilt + "; if the group has no other members, restore it from a backup"
	case names(store.ErrCorrupt), names(wal.ErrCorrupt), names(consensus.ErrInvalidStart):
		return "check the disk of node " + node + "; " + rebuilt + "; if the group has no other members, restore it from a backup"
	case names(catalog.ErrVersion):
		return "start node " + node + " with the version of the program that wrote its data; keep its data directory"
	}
	return "fix the cause and restart node " + node + "; keep its data directory"
}

// span formats a duration without units that are zero: 10m, not 10m0s.
func span(d time.Duration) string {
	s := d.String()
	if strings.HasSuffix(s, "m0s") {
		s = strings.TrimSuffix(s, "0s")
	}
	if strings.HasSuffix(s, "h0m") {
		s = strings.TrimSuffix(s, "0m")
	}
	return s
}

func firstLine(s string) string {
	s, _, _ = strings.Cut(s, "\n")
	return s
}

func count(n int, what string) string {
	if n == 1 {
		return "1 " + what
	}
	return fmt.Sprintf("%d %ss", n, what)
}
