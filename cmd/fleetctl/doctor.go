package main

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/admin/api"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/base/quote"
)

// check is the result of one check.
type check struct {
	Name   string `json:"name"`
	OK     bool   `json:"ok"`
	Detail string `json:"detail"`
	Remedy string `json:"remedy,omitempty"`
}

type diagnosis struct {
	Healthy bool    `json:"healthy"`
	Summary string  `json:"summary,omitempty"` // of a healthy fleet
	Checks  []check `json:"checks"`
}

func newDoctor(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "doctor",
		Short: "Check the fleet and suggest fixes; the exit code is 5 if something is wrong",
		Args:  arguments(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx := cmd.Context()
			var d diagnosis
			for _, look := range []struct {
				name string
				do   func(*httpapi.Client, context.Context) error
			}{{"live", (*httpapi.Client).Live}, {"ready", (*httpapi.Client).Ready}} {
				err := a.request(ctx, func(ctx context.Context, c *httpapi.Client) error { return look.do(c, ctx) })
				if err != nil && httpapi.KindOf(err) != httpapi.KindUnhealthy {
					return err
				}
				d.add(look.name, err == nil, "the asked node is "+look.name, err)
			}
			s, err := a.settled(ctx)
			if err != nil {
				return err
			}
			if s.Joining == nil {
				a.examineBalance(ctx, &d, &s)
				a.addDuplicates(ctx, s.Problems)
			}
			d.examine(&s)
			if a.json() {
				err = a.printJSON(d)
			} else {
				shown, summarized := d, a.summarizes(&s)
				if summarized {
					shown.Checks = condensedChecks(d.Checks)
				}
				err = a.printDiagnosis(&shown)
			}
			if err == nil && !d.Healthy {
				bad := 0
				for _, c := range d.Checks {
					if !c.OK {
						bad++
					}
				}
				err = failure(fmt.Sprintf("%d of %d checks failed", bad, len(d.Checks)), "", httpapi.KindUnhealthy)
			}
			return err
		},
	}
}

func (d *diagnosis) add(name string, ok bool, detail string, err error) {
	c := check{Name: name, OK: ok, Detail: detail}
	if err != nil {
		c.Detail, c.Remedy = inWords(err.Error()), inWords(httpapi.RemedyOf(err))
	}
	d.Checks = append(d.Checks, c)
}

// examine adds the checks of the status. A draining node is not a problem.
func (d *diagnosis) examine(s *view.Status) {
	problems := s.Problems
	if s.Joining == nil {
		problems = d.examineFleet(s)
	}
	for i := range d.Checks {
		if c := &d.Checks[i]; s.Joining != nil && c.Name == "ready" && !c.OK { // the problems say why, and what to do
			c.Detail, c.Remedy = "the asked node has not joined a fleet", ""
			if s.FleetID != 0 {
				c.Detail = "the asked node has no copy of the catalog of its fleet"
			}
		} else if c.Name == "ready" && !c.OK && outOfService(s) {
			c.OK, c.Detail, c.Remedy = true, "the asked node is out of service, so it gets no new work", ""
		}
	}
	for _, p := range alike(problems) {
		at := len(d.Checks)
		if p.Kind == view.ProblemIsolated { // it casts doubt on all the others
			at = 0
		}
		d.Checks = slices.Insert(d.Checks, at, check{Name: p.Kind + " " + p.Thing, Detail: p.Reason, Remedy: p.Remedy})
	}
	d.Healthy = !slices.ContainsFunc(d.Checks, func(c check) bool { return !c.OK })
	if d.Healthy {
		d.Summary = summary(s)
	}
}

// outOfService says whether the node that answered is drained or inactive. That is not a problem.
func outOfService(s *view.Status) bool {
	return slices.ContainsFunc(s.Nodes, func(n view.Node) bool {
		return n.Name == s.Node && (n.State == view.StateDraining || n.State == view.StateInactive)
	})
}

const (
	// maxStarting is how long doctor waits for a node that has just started and does not know the problems yet.
	maxStarting = 15 * time.Second
	// maxElecting is how long it waits for groups that elect a leader. On a busy machine, that takes more than one election.
	maxElecting = 5 * time.Second
)

// settled returns the status when no problem is left in it that should pass by itself within seconds, or when that takes too long.
func (a *app) settled(ctx context.Context) (view.Status, error) {
	for begin := time.Now(); ; {
		s, err := ask(ctx, a, api.Status, api.About{})
		wait := time.Duration(0)
		for _, p := range s.Problems {
			switch {
			case p.Kind == view.ProblemStarting:
				wait = maxStarting
			case p.Kind == "no_leader", p.Kind == "catalog_no_leader" && p.Command == "": // a majority of the members is there
				wait = max(wait, maxElecting)
			}
		}
		if err != nil || time.Since(begin) >= wait {
			return s, err
		}
		select {
		case <-ctx.Done():
			return s, ctx.Err()
		case <-time.After(500 * time.Millisecond):
		}
	}
}

// examineFleet adds the checks for every fleet, and returns the problems that they do not cover.
func (d *diagnosis) examineFleet(s *view.Status) []view.Problem {
	catalog := check{Name: "catalog", OK: s.Catalog.Leader != "", Detail: "led by " + s.Catalog.Leader}
	if !catalog.OK {
		catalog.Detail, catalog.Remedy = "it has no leader: nothing about the fleet can be changed", "bring back a majority of its voters"
	}
	leaderless := fmt.Sprintf("%d of %d without a leader", s.GroupsWithoutLeader, s.Groups+s.GroupsLingering)
	groups := check{Name: "groups", OK: s.GroupsWithoutLeader == 0, Detail: leaderless}
	if !groups.OK && !slices.ContainsFunc(s.Problems, func(p view.Problem) bool { return p.Kind == "no_leader" || p.Kind == "no_quorum" }) {
		groups.Remedy = "find them with fleetctl group ls --used, and see which members are missing with fleetctl group show"
	}
	var rest []view.Problem
	about := make(map[string]view.Problem) // problems of nodes, which are shown in the check of the node
	for _, p := range s.Problems {
		_, twice := about[p.Thing]
		switch {
		case (p.Kind == "node_dead" || p.Kind == "node_unreachable") && !twice:
			about[p.Thing] = p
		case p.Kind == "catalog_no_leader" && !catalog.OK:
			catalog.Detail, catalog.Remedy = p.Reason, p.Remedy
		default:
			rest = append(rest, p)
		}
	}
	d.Checks = append(d.Checks, catalog, groups)
	stale := slices.ContainsFunc(rest, func(p view.Problem) bool { return p.Kind == "backup_stale" })
	if s.ContinuousBackup != nil && !stale {
		d.add("backup", true, describeNewestPoint(s.ContinuousBackup), nil)
	}
	for _, n := range s.Nodes {
		c := check{Name: "node " + n.Name, OK: n.State != view.StateDead && n.Alive, Detail: n.State}
		if n.State == view.StateInactive {
			c.OK = true // it was drained, and may be stopped
		}
		p, known := about[n.Name]
		switch {
		case known:
			c.OK, c.Detail, c.Remedy = false, c.Detail+": "+p.Reason, p.Remedy
		case c.OK:
		case n.Reason != "":
			c.Detail += ": " + n.Reason
		case !n.Alive:
			c.Detail += ", and gossip does not hear it"
		}
		if !c.OK && c.Remedy == "" {
			c.Remedy = "start it again, or say that it will not return: fleetctl node forget " + quote.Operand(n.Name)
		}
		d.Checks = append(d.Checks, c)
	}
	return rest
}

// summary describes a fleet without problems in one line.
func summary(s *view.Status) string {
	nodes := plural(len(s.Nodes), "node")
	states := make(map[string]int)
	for _, n := range s.Nodes {
		states[n.State]++
	}
	var other []string
	for _, state := range slices.Sorted(maps.Keys(states)) {
		if state != view.StateActive {
			other = append(other, fmt.Sprintf("%d %s", states[state], state))
		}
	}
	if len(other) > 0 {
		nodes += " (" + strings.Join(other, ", ") + ")"
	}
	line := fmt.Sprintf("all is well: %s, %s with %s, the catalog led by %s", nodes, plural(s.Groups, "group"), plural(s.Members, "member"), s.Catalog.Leader)
	if s.MovesInFlight > 0 {
		line += ", " + plural(s.MovesInFlight, "move") + " in flight"
	}
	if s.ContinuousBackup != nil {
		line += ", " + describeNewestPoint(s.ContinuousBackup)
	}
	return line
}

// printDiagnosis prints one line if nothing is wrong. Otherwise it prints the checks, on a terminal only those that failed.
func (a *app) printDiagnosis(d *diagnosis) error {
	if d.Healthy {
		_, err := fmt.Fprintln(a.out, quote.Line(d.Summary))
		return err
	}
	g := &grid{header: []string{"CHECK", "RESULT", "DETAIL", "REMEDY"}}
	for _, c := range d.Checks {
		if c.OK && a.outTerminal {
			continue
		}
		result := "failed"
		if c.OK {
			result = "ok"
		}
		g.add(c.Name, result, c.Detail, c.Remedy)
	}
	return a.printGrid(g)
}

// examineBalance adds the checks of balancing, and removes the problems that they cover. A node with an older version
// may not know the state of balancing: that is not a problem.
func (a *app) examineBalance(ctx context.Context, d *diagnosis, s *view.Status) {
	failed := func(name string, err error) {
		if err != nil && s.Catalog.Leader != "" { // without a leader nobody can answer, and the check "catalog" says so
			d.add(name, false, "", err)
		}
	}
	b, err := a.balance(ctx)
	if err != nil {
		if httpapi.KindOf(err) != httpapi.KindNotFound {
			failed("balance", err)
		}
		return
	}
	d.Checks = append(d.Checks, examineState(&b, s))
	limits, err := a.limits(ctx)
	failed("limits", err)
	if moves, err := ask(ctx, a, api.Moves, api.About{}); err == nil {
		d.Checks = append(d.Checks, examineMoves(moves, limits))
	} else {
		failed("moves", err)
	}
	if b.State == view.BalanceUnknown {
		return
	}
	if !mayBeUneven(&b) {
		d.Checks = append(d.Checks, check{Name: "skew", OK: true, Detail: "the planner has no group to move to even out the load"})
	} else if skew, err := ask(ctx, a, api.Skew, api.About{}); err == nil {
		d.Checks = append(d.Checks, examineSkew(&skew, &b, toleranceIn(limits)))
	} else {
		failed("skew", err)
	}
}

// examineState checks whether moves should run but do not. It removes the problem of the status that says the same.
func examineState(b *view.Balance, s *view.Status) check {
	state := check{Name: "balance", OK: true, Detail: b.State + ": " + b.Why}
	var covered string // the kind of that problem
	switch b.State {
	case view.BalancePaused:
		state.OK, covered, state.Remedy = false, "moves_paused", "when the cause is gone: fleetctl balance resume"
	case view.BalanceHeld:
		state.OK, covered, state.Remedy = false, "repair_held", "bring the nodes back, or fleetctl node forget those that will not return"
		if i := slices.IndexFunc(s.Problems, func(p view.Problem) bool { return p.Kind == covered && p.Remedy != "" }); i >= 0 {
			state.Remedy = s.Problems[i].Remedy // the node knows more, such as that it refuses the others
		}
	case view.BalanceUnknown:
		if s.Catalog.Leader != "" { // without a leader, the check "catalog" says so
			state.OK, state.Remedy = false, "run fleetctl doctor against another node; if all nodes report this, check node "+b.Planner
		}
	case view.BalanceStuck:
		if !slices.ContainsFunc(s.Problems, func(p view.Problem) bool { return p.Kind == "infeasible" || p.Kind == "no_quorum" }) {
			state.OK, state.Remedy = false, "see fleetctl balance status"
		}
	}
	s.Problems = slices.DeleteFunc(slices.Clone(s.Problems), func(p view.Problem) bool { return covered != "" && p.Kind == covered })
	return state
}

// defaultPatience is how old a move may be if there is no limit.
const defaultPatience = 10 * time.Minute

// examineMoves finds moves that failed or are late.
func examineMoves(moves []view.Move, limits []view.BalanceLimit) check {
	patience := defaultPatience
	for _, l := range limits {
		if d, err := time.ParseDuration(l.Value); err == nil && l.Name == "stuck_after" && d > 0 {
			patience = d
		}
	}
	var words []string
	for _, m := range moves {
		var why []string
		if m.Failures > 0 {
			why = append(why, fmt.Sprintf("given up %s before", times(m.Failures)))
		}
		if m.Age > patience.Seconds() {
			why = append(why, "on the move for "+span(m.Age))
		}
		if len(why) == 0 {
			continue
		}
		if now := cmp.Or(m.Blocked, moveStep(&m)); now != "" {
			why = append(why, now)
		}
		words = append(words, "group "+m.Group+" ("+strings.Join(why, "; ")+")")
	}
	if len(words) == 0 {
		return check{Name: "moves", OK: true, Detail: plural(len(moves), "group") + " on the move, none of them stuck"}
	}
	return check{Name: "moves", Detail: fmt.Sprintf("%d of %s stuck: %s", len(words), plural(len(moves), "move"), firstOf(words, 3)),
		Remedy: "see fleetctl balance moves for what each is waiting for; after " + patience.String() + " without progress, a move is aborted and retried later"}
}

// mayBeUneven reports whether groups should move to even out the load.
func mayBeUneven(b *view.Balance) bool {
	return slices.ContainsFunc(b.Queue, func(q view.BalanceQueue) bool {
		return q.Cause == "spread" || q.Cause == "balance" || q.Cause == "lead" || q.Cause == "size" || q.Cause == "load"
	})
}

// examineSkew finds nodes and zones that are unevenly loaded. This is normal while members move, and if no move can help: a small
// fleet cannot always be even.
func examineSkew(skew *view.Skew, b *view.Balance, t tolerance) check {
	left := *skew
	helpless := func(thing string) bool {
		return slices.ContainsFunc(b.Problems, func(p view.Problem) bool { return p.Thing == thing })
	}
	left.Zones = slices.DeleteFunc(slices.Clone(left.Zones), func(z view.SkewZone) bool { return helpless("zone " + z.Zone) })
	left.Nodes = slices.DeleteFunc(slices.Clone(left.Nodes), func(n view.SkewNode) bool {
		return helpless(n.Node) || helpless("zone "+n.Zone) || n.State != view.StateActive
	})
	words := uneven(&left, t)
	c := check{Name: "skew", OK: true, Detail: fmt.Sprintf("at most %.2f times its quota of members on a node, and %.2f of leaders", skew.MemberMax, skew.LeaderMax)}
	if len(words) == 0 {
		return c
	}
	c.Detail = "uneven: " + firstOf(words, 3)
	switch b.State {
	case view.BalanceMoving, view.BalanceWaiting:
		c.Detail += "; being balanced"
	default:
		c.OK, c.Remedy = false, "see fleetctl balance status for why nothing moves, and fleetctl balance skew for the rest"
	}
	return c
}
