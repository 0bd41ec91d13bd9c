package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/admin/api"
)

func newStatus(a *app) *cobra.Command {
	return show(a, &cobra.Command{
		Use:   "status",
		Short: "Show the fleet, its nodes and its problems",
		Long: "status shows the fleet, its nodes, the network between its zones, and its problems.\n\n" +
			"The member counts include lingering groups, which have ended but still hold idempotency keys,\n" +
			"messages or transaction decisions. With --output json, the field groups_lingering counts these\n" +
			"groups.",
	}, api.Status, a.printStatus)
}

// printJoining prints the status of a node that has not joined a fleet.
func (a *app) printJoining(s *view.Status) error {
	j := s.Joining
	facts := &grid{header: []string{"FACT", "VALUE"}}
	facts.add("asked", s.Node)
	facts.add("state", j.State)
	fleet := "none yet"
	if s.FleetID != 0 {
		fleet = s.FleetID.String()
	}
	facts.add("fleet", fleet)
	facts.add("zone", j.Zone)
	facts.add("joins", strings.Join(j.Join, " "))
	if j.ListedWanted > 0 {
		facts.add("listed nodes seen", fmt.Sprintf("%d; it takes %d to create a fleet", j.ListedSeen, j.ListedWanted))
	}
	a.printGrid(facts)
	notJoined := &grid{header: []string{"NOT JOINED", "REASON", "TRIED"}}
	for _, e := range j.Errors {
		notJoined.add(e.Addr, e.Reason, moment(e.Time))
	}
	a.printSection(notJoined)
	return a.printProblems(s.Problems)
}

func (a *app) printStatus(s view.Status) error {
	if s.Joining != nil {
		return a.printJoining(&s)
	}
	facts := &grid{header: []string{"FACT", "VALUE"}}
	facts.add("fleet", s.FleetID)
	if s.FleetName != "" {
		facts.add("fleet name", s.FleetName)
	}
	facts.add("asked", s.Node)
	if s.ClusterVersion != 0 {
		facts.add("cluster version", s.ClusterVersion)
	}
	if len(s.Nodes) == 0 && len(s.Problems) > 0 { // no copy of the catalog answers, so the counts are unknown
		a.printGrid(facts)
		return a.printProblems(s.Problems)
	}
	facts.add("nodes", len(s.Nodes))
	facts.add("groups", s.Groups)
	if s.GroupsUnused > 0 {
		facts.add("not used yet", s.GroupsUnused)
	}
	if s.GroupsLingering > 0 {
		facts.add("ended, lingering", s.GroupsLingering)
	}
	facts.add("without leader", s.GroupsWithoutLeader)
	if s.GroupsAtRisk > 0 { // an older node does not report them, so 0 could be wrong
		facts.add("at risk", plural(s.GroupsAtRisk, "group")+", one failure away from losing the majority")
	}
	facts.add("members", s.Members)
	facts.add("moves in flight", s.MovesInFlight)
	facts.add("catalog leader", cmp.Or(s.Catalog.Leader, "no leader"))
	facts.add("catalog voters", strings.Join(s.Catalog.Voters, " "))
	if b := s.ContinuousBackup; b != nil {
		facts.add("continuous backup", describeNewestPoint(b)+textIf(b.Writer != "", ", written by "+b.Writer))
	}
	facts.add("problems", len(alike(s.Problems)))
	a.printGrid(facts)
	fmt.Fprintln(a.out)
	summarized := a.summarizes(&s)
	if summarized {
		a.printZones(&s)
		s.Problems = condensed(s.Problems)
	} else {
		a.printNodes(s.Nodes)
	}
	a.printLinks(s.Links)
	a.printBackground(s.Background)
	a.printNewConsumers(s.NewConsumers)
	return a.printProblems(s.Problems)
}

// maxLinksShown has room for all pairs of five zones.
const maxLinksShown = 15

// printLinks prints the network between the zones. Of very many pairs, it prefers those that are not well.
func (a *app) printLinks(links []view.ZoneLink) {
	if len(links) > maxLinksShown {
		well := func(l view.ZoneLink) bool { return l.State == view.LinkOK }
		unwell := func(l view.ZoneLink) bool { return !well(l) }
		links = append(slices.DeleteFunc(slices.Clone(links), well), slices.DeleteFunc(slices.Clone(links), unwell)...)
	}
	g := &grid{header: []string{"FROM ZONE", "TO ZONE", "ROUND TRIP", "LINKS"}}
	for _, l := range links[:min(len(links), maxLinksShown)] {
		trip := ""
		if l.RoundTrip > 0 {
			trip = fmt.Sprintf("%.1fms", 1000*l.RoundTrip)
		}
		g.add(l.From, l.To, trip, l.State)
	}
	a.printSection(g)
	if more := len(links) - maxLinksShown; more > 0 {
		fmt.Fprintf(a.errs, "and %s of zones; --output json has all\n", plural(more, "more pair"))
	}
}

// printProblems prints the problems, if there are any.
func (a *app) printProblems(problems []view.Problem) error {
	g := &grid{header: []string{"PROBLEM", "THING", "REASON", "REMEDY", "SINCE"}}
	for _, p := range alike(problems) {
		since := moment(p.Since)
		if a.outTerminal && since != "" {
			since = span(time.Since(p.Since).Seconds()) + " ago"
		}
		g.add(p.Kind, p.Thing, p.Reason, p.Remedy, since)
	}
	return a.printSection(g)
}

// alike makes one problem of those that have the same reason and remedy, such as all groups that the loss of the same nodes stops.
func alike(problems []view.Problem) []view.Problem {
	type key struct{ kind, reason, remedy string }
	var out []view.Problem
	things := make(map[key][]string)
	for _, p := range problems {
		k := key{p.Kind, p.Reason, p.Remedy}
		if len(things[k]) == 0 {
			out = append(out, p)
		}
		things[k] = append(things[k], p.Thing)
	}
	for i, p := range out {
		const named = 2
		all := things[key{p.Kind, p.Reason, p.Remedy}]
		out[i].Thing = strings.Join(all[:min(named, len(all))], ", ")
		if more := len(all) - named; more > 0 {
			out[i].Thing += fmt.Sprintf(" and %d more", more)
		}
	}
	return out
}
