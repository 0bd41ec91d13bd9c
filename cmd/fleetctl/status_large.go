package main

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/base/quote"
)

const (
	// maxNodesListed is the size up to which a terminal lists every node. The console has the same limit.
	maxNodesListed = 20
	// maxTroubledShown limits the nodes with trouble that are listed for each zone of a larger fleet.
	maxTroubledShown = 5
	// maxOfKindShown limits the problems of one kind that are listed for a larger fleet.
	maxOfKindShown = 5
)

// summarizes reports whether the output leaves out details to fit on a screen. Scripts always get everything.
func (a *app) summarizes(s *view.Status) bool { return a.outTerminal && len(s.Nodes) > maxNodesListed }

// troubleOf names what is unusual about a node. It is empty for an active node without problems.
func troubleOf(n view.Node, problems []view.Problem) string {
	switch {
	case !n.Alive && n.State != view.StateDead && n.State != view.StateInactive:
		return "not heard"
	case n.State != view.StateActive:
		return n.State
	}
	for _, p := range problems {
		if p.Thing == n.Name {
			return strings.ReplaceAll(p.Kind, "_", " ")
		}
	}
	return ""
}

// urgency orders the nodes with trouble: those that are down, those with a problem, and then planned changes.
func urgency(n view.Node) int {
	switch {
	case n.State == view.StateInactive:
		return 3
	case !n.Alive || n.State == view.StateDead:
		return 0
	case n.State == view.StateActive:
		return 1
	}
	return 2
}

// printZones prints a line for each zone, and then the nodes with trouble.
func (a *app) printZones(s *view.Status) {
	byZone := make(map[string][]view.Node)
	for _, n := range s.Nodes {
		byZone[n.Zone] = append(byZone[n.Zone], n)
	}
	byUrgency := func(a, b view.Node) int { return cmp.Compare(urgency(a), urgency(b)) }
	g := &grid{header: []string{"ZONE", "NODES", "HEALTHY", "MEMBERS", "LEADERS", "OTHER NODES"}}
	var shown []view.Node
	for _, zone := range slices.Sorted(maps.Keys(byZone)) {
		var members, leaders int
		var troubled []view.Node
		counts := make(map[string]int)
		for _, n := range byZone[zone] {
			members, leaders = members+n.Members, leaders+n.Leaders
			trouble := troubleOf(n, s.Problems)
			if trouble == "" {
				continue
			}
			troubled = append(troubled, n)
			counts[trouble]++
		}
		var others []string
		for _, trouble := range slices.Sorted(maps.Keys(counts)) {
			others = append(others, fmt.Sprintf("%d %s", counts[trouble], trouble))
		}
		nodes := len(byZone[zone])
		g.add(zone, nodes, nodes-len(troubled), members, leaders, strings.Join(others, ", "))
		slices.SortStableFunc(troubled, byUrgency)
		shown = append(shown, troubled[:min(len(troubled), maxTroubledShown)]...)
	}
	a.printGrid(g)
	slices.SortStableFunc(shown, byUrgency)
	g = &grid{header: []string{"NODE", "ZONE", "TROUBLE", "MEMBERS", "LEADERS", "REASON"}}
	for _, n := range shown {
		if n.State == view.StateActive { // its reason is old, such as "undrained by an operator"
			n.Reason = ""
		}
		g.add(n.Name, n.Zone, troubleOf(n, s.Problems), n.Members, n.Leaders, n.Reason)
	}
	a.printSection(g)
	builds := make(map[string]bool)
	for _, n := range s.Nodes {
		builds[n.Build] = true
	}
	note := fmt.Sprintf("fleetctl node ls lists all %d nodes", len(s.Nodes))
	if len(builds) > 1 {
		note += fmt.Sprintf(", which run %d different builds", len(builds))
	}
	fmt.Fprintf(a.out, "\n %s\n", note)
}

// condensed merges problems that differ only in the node that their remedy names, as those of a lost zone do. Of the
// rest, it keeps the first few of each kind.
func condensed(problems []view.Problem) []view.Problem {
	general := func(p view.Problem) view.Problem {
		const forget = "fleetctl node forget "
		remedy := strings.ReplaceAll(p.Remedy, forget+quote.Operand(p.Thing), forget+"NODE")
		return view.Problem{Kind: p.Kind, Reason: p.Reason, Remedy: remedy}
	}
	same := make(map[view.Problem]int)
	for _, p := range problems {
		same[general(p)]++
	}
	problems = slices.Clone(problems)
	for i, p := range problems {
		if same[general(p)] > 1 {
			problems[i].Remedy = general(p).Remedy
		}
	}
	problems = alike(problems)
	all, seen := make(map[string]int), make(map[string]int)
	for _, p := range problems {
		all[p.Kind]++
	}
	var out []view.Problem
	for _, p := range problems {
		seen[p.Kind]++
		switch {
		case seen[p.Kind] <= maxOfKindShown:
			out = append(out, p)
		case seen[p.Kind] == maxOfKindShown+1:
			more := fmt.Sprintf("(%d more)", all[p.Kind]-maxOfKindShown)
			out = append(out, view.Problem{Kind: p.Kind, Thing: more, Reason: "--output json lists them all"})
		}
	}
	return out
}

// condensedChecks is condensed for the failed checks of doctor. A check's name is a kind, and maybe a thing.
func condensedChecks(checks []check) (out []check) {
	var problems []view.Problem
	for _, c := range checks {
		if !c.OK {
			kind, thing, _ := strings.Cut(c.Name, " ")
			problems = append(problems, view.Problem{Kind: kind, Thing: thing, Reason: c.Detail, Remedy: c.Remedy})
		}
	}
	for _, p := range condensed(problems) {
		out = append(out, check{Name: strings.TrimSpace(p.Kind + " " + p.Thing), Detail: p.Reason, Remedy: p.Remedy})
	}
	return out
}
