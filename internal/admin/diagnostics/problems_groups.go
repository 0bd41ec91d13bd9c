package diagnostics

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/quote"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/placement"
)

// removalGrace is how long the removal of a group may take before it is a problem.
const removalGrace = 15 * time.Second

// removalProblem describes a group that refuses commands because its removal has started and is not done.
func (in *Inspector) removalProblem(g *catalog.Group) (view.Problem, bool) {
	since := time.Unix(0, g.PhaseSince)
	if g.Phase != catalog.Removing && g.Phase != catalog.Archiving || in.Exec.Now().Sub(since) < removalGrace {
		return view.Problem{}, false
	}
	p := view.Problem{
		Kind: "removal_pending", Thing: g.Name, Since: since.UTC(), Reason: "its removal has started but not finished, and it refuses commands",
		Remedy: "the fleet keeps trying to remove it; the other problems show what is blocking the removal",
	}
	if g.Phase == catalog.Archiving {
		p.Reason += "; it needs a leader so that its state can be archived"
		p.Command = "fleetctl group recover " + quote.Operand(g.Name)
		p.Remedy = "bring its nodes back; if they will never return, recover the group, which cancels the removal, and then remove it again: " + p.Command
	}
	return p, true
}

// archiveProblems describes archives that lack a majority of their members: the fleet cannot replace those. One member is enough to
// restore the group. lives tells whether there is a group of the same name: then nobody may need the archive.
func archiveProblems(archives []*catalog.Group, lives func(name string) bool, ns catalog.Names, hears func(ident.NodeID) bool) (out []view.Problem) {
	for _, g := range archives {
		var missing []string
		for _, m := range g.Configured() {
			if !hears(m.Node) {
				missing = append(missing, ns.Of(m.Node))
			}
		}
		if len(missing) == 0 || 2*len(missing) < len(g.Configured()) || len(out) == maxProblems {
			continue
		}
		p := view.Problem{
			Kind: "archive_at_risk", Thing: g.Name, Command: "fleetctl group add --restore " + quote.Operand(g.Name),
			Reason: fmt.Sprintf("%d of the %s that hold its archive are gone: %s", len(missing), count(len(g.Configured()), "node"), strings.Join(missing, ", ")),
		}
		p.Remedy = fmt.Sprintf("bring %s back, or restore the group now: %s", missing[0], p.Command)
		if len(missing) == len(g.Configured()) {
			p.Command = ""
			p.Remedy = "bring one of them back; if none ever returns, the state is lost, and you can remove the archive: fleetctl archive rm " + quote.Operand(g.Name)
		} else if lives(g.Name) {
			p.Command = ""
			p.Remedy = fmt.Sprintf("bring %s back; a new group has taken this name, and if it has all the data that you need, you can remove the archive: fleetctl archive rm %s", missing[0], quote.Operand(g.Name))
		}
		out = append(out, p)
	}
	return out
}

// catalogProblem says why the catalog has no leader, with the voters that are missing.
func (in *Inspector) catalogProblem(voters []ident.NodeID, ns catalog.Names, table leaderTable) view.Problem {
	if why := in.catalogFailure(); why != "" {
		return view.Problem{
			Kind: "catalog_no_leader", Thing: "catalog", Reason: "this node's member of the catalog has failed, so the node's view may be out of date: " + why,
			Remedy: failedRemedy(in.name(), why),
		}
	}
	if failed := table.failed(catalog.GroupName); 2*len(failed) >= len(voters) && len(failed) > 0 {
		return view.Problem{
			Kind: "catalog_no_leader", Thing: "catalog", Reason: fmt.Sprintf("%d of its %s have failed, on nodes %s", len(failed), count(len(voters), "member"), strings.Join(slices.Sorted(slices.Values(ns.AllOf(failed))), ", ")),
			Remedy: fixFailed + "; if their data is damaged: fleetctl catalog recover --dry-run",
		}
	}
	p := view.Problem{
		Kind: "catalog_no_leader", Thing: "catalog", Reason: "this node knows of no leader of the catalog; nothing can be added, moved or removed",
		Remedy: "an election should fix this within seconds; if not, check the nodes that host it: " + strings.Join(ns.AllOf(voters), ", "),
	}
	if silent := in.onlyGossiping(voters); 2*len(silent) > len(voters) {
		p.Reason += "; gossip hears these voters, but their heartbeats do not arrive: " + strings.Join(ns.AllOf(silent), ", ")
		p.Remedy = "check that other nodes can connect to the listen address of node " + in.name()
	}
	var missing []ident.NodeID
	for _, id := range voters {
		// Just after the start, this node's copy of the catalog may be too old to say who is awaited.
		if _, known := in.Peers.Gossip.Member(id); !in.Peers.Hears(id) && (known || !in.Peers.JustStarted()) {
			missing = append(missing, id)
		}
	}
	if len(missing)*2 >= len(voters) && len(missing) > 0 {
		p.Reason += fmt.Sprintf("; of its %s these are not heard: %s", count(len(voters), "voter"), strings.Join(ns.AllOf(missing), ", "))
		p.Command = "fleetctl catalog recover --dry-run"
		p.Remedy = fmt.Sprintf("bring back %d of them, with their data; only if they are permanently lost: %s", len(missing)-(len(voters)-1)/2, p.Command)
	}
	return p
}

// leaderlessProblem says why a group has no leader: which nodes are missing, which are unresponsive, and where its members have
// failed.
func (in *Inspector) leaderlessProblem(g *catalog.Group, ns catalog.Names, table leaderTable) view.Problem {
	if in.Retired.Has(g.ID) {
		return retiredProblem(g.Name)
	}
	failed, members := slices.Sorted(slices.Values(ns.AllOf(table.failed(g.Name)))), len(g.Configured())
	if len(failed) > 0 && 2*len(failed) >= members {
		return withFailedMembers(g.Name, members, failed, nil)
	}
	var missing, noAnswer []string
	for _, m := range g.Configured() {
		switch {
		case !in.Peers.Hears(m.Node):
			missing = append(missing, ns.Of(m.Node))
		case slices.Contains(table.unresponsive, m.Node):
			noAnswer = append(noAnswer, ns.Of(m.Node))
		}
	}
	if 2*len(missing) < members && 2*(len(failed)+len(missing)) >= members {
		return withFailedMembers(g.Name, members, failed, missing)
	}
	if g.Unconfirmed && 2*(len(missing)+len(noAnswer)) < members {
		return unconfirmedProblem(g.Name)
	}
	p := withoutLeader(g.Name, members, missing, noAnswer)
	if len(missing) > 0 && 2*(len(missing)+len(noAnswer)) < members && in.hasBrokenLink(g, table) {
		p.Reason = fmt.Sprintf("its members on %s are gone, and a link between the others is broken", strings.Join(missing, ", "))
		p.Remedy = "fix the link, or bring " + strings.Join(missing, " or ") + " back"
	}
	return p
}

// retiredProblem describes a group that the catalog lists only because it was recovered from an old copy.
func retiredProblem(group string) view.Problem {
	return view.Problem{
		Kind: "no_leader", Thing: group,
		Reason: "it was replaced or removed, and the recovered catalog has lost that change",
		Remedy: "first look for its successor, which may have a similar name or be on missing nodes; " +
			"if you still need this group's state, run fleetctl group recover " + quote.Operand(group) +
			"; otherwise remove it: fleetctl group rm " + quote.Operand(group),
	}
}

// unconfirmedProblem describes a group whose listed nodes are there, and that has had no leader since the catalog was
// recovered.
func unconfirmedProblem(group string) view.Problem {
	show := "fleetctl group show " + quote.Operand(group)
	return view.Problem{
		Kind: "no_leader", Thing: group, Command: show,
		Reason: "it has had no leader since the catalog was recovered; it may have been removed, ended or moved before",
		Remedy: "first bring back any missing nodes; then see " + show + ", and recover the group if it has a replica; " +
			"otherwise remove it: fleetctl group rm " + quote.Operand(group),
	}
}

// fixFailed does not restart nodes together: their other groups need a majority.
const fixFailed = "fix the errors that the failed members report, and restart these nodes one at a time; keep their data directories"

// withFailedMembers describes a group that lacks a majority because of members that have failed. No restart mends damaged data.
func withFailedMembers(group string, members int, failed, missing []string) view.Problem {
	p := view.Problem{
		Kind: "no_leader", Thing: group, Remedy: fixFailed,
		Reason: fmt.Sprintf("%d of %d members have failed, on nodes %s", len(failed), members, strings.Join(failed, ", ")),
	}
	if len(missing) > 0 {
		p.Reason += "; these nodes are gone: " + strings.Join(missing, ", ")
		p.Remedy = "bring " + missing[0] + " back, or " + p.Remedy
	}
	if len(failed)+len(missing) < members {
		p.Command = "fleetctl group recover " + quote.Operand(group)
		p.Remedy += "; only if their data is damaged or permanently lost, recover the group from its remaining members, " + mayLack + ": " + p.Command
	}
	return p
}

// mayLack is the price of a recovery.
const mayLack = "which may lack the latest commands"

func withoutLeader(group string, members int, missing, noAnswer []string) view.Problem {
	unreached := append(noAnswer, missing...)
	switch {
	case len(missing) == members && members > 0:
		lost := "remove the group and restore it from a backup"
		if globalindex.IsShardName(group) {
			lost = "remove the group, and the fleet builds its index again from the objects"
		}
		return view.Problem{
			Kind: "no_quorum", Thing: group, Reason: fmt.Sprintf("%d of %d members are on nodes that are gone: %s", members, members, strings.Join(missing, ", ")),
			Remedy: "bring " + strings.Join(missing, ", ") + " back; if none of them returns, " + lost,
		}
	case len(missing)*2 >= members && len(missing) > 0:
		recover := "fleetctl group recover " + quote.Operand(group)
		return view.Problem{
			Kind: "no_quorum", Thing: group, Reason: fmt.Sprintf("%d of %d members are on nodes that are gone: %s", len(missing), members, strings.Join(missing, ", ")),
			Remedy: fmt.Sprintf("bring %s back; if none of them ever returns, recover the group from its remaining members, %s: %s", strings.Join(missing, " or "), mayLack, recover), Command: recover,
		}
	case len(unreached)*2 >= members && len(unreached) > 0:
		return view.Problem{
			Kind: "no_leader", Thing: group, Reason: fmt.Sprintf("no node reports being its leader; %d of %d members are on nodes that do not answer: %s", len(unreached), members, strings.Join(unreached, ", ")),
			Remedy: "check these nodes: the group needs a majority of its members",
		}
	}
	show := "fleetctl group show " + quote.Operand(group)
	return view.Problem{Kind: "no_leader", Thing: group, Reason: "no node reports being its leader", Remedy: "an election should fix this within seconds; if not, see " + show, Command: show}
}

// tooFewMembers describes groups with fewer members than they should have, once for each remedy. It leaves out what unsolved says
// already: that there are too few nodes.
func tooFewMembers(groups []*catalog.Group, nodes []catalog.Node, unsolved []view.Problem) []view.Problem {
	active := make(map[placement.Labels]int) // nodes that have labels
	activeWith := func(l placement.Labels) int {
		if _, known := active[l]; !known {
			active[l] = activeHaving(nodes, l)
		}
		return active[l]
	}
	const more, wait, ask = "start more nodes", "wait: they are being added; see fleetctl balance moves", "see fleetctl balance status to find out what is blocking them"
	few := make(map[string][]string) // names by remedy
	for _, g := range groups {
		remedy := ask
		switch {
		case len(g.Configured()) >= g.Replicas:
			continue
		case len(g.Target) >= g.Replicas:
			remedy = wait
		case activeWith(g.Labels.Require) < g.Replicas:
			remedy = more
		}
		few[remedy] = append(few[remedy], g.Name)
	}
	if slices.ContainsFunc(unsolved, func(p view.Problem) bool { return p.Thing == wholePlacement }) {
		delete(few, more)
	}
	command := map[string]string{wait: "fleetctl balance moves", ask: "fleetctl balance status"}
	var out []view.Problem
	for _, remedy := range []string{more, wait, ask} {
		if names := few[remedy]; len(names) > 0 {
			out = append(out, view.Problem{
				Kind: "too_few_members", Thing: "groups", Remedy: remedy, Command: command[remedy],
				Reason: fmt.Sprintf("members are missing in %s: %s", count(len(names), "group"), first(names, 3)),
			})
		}
	}
	return out
}
