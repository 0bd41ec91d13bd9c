package main

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/admin/api"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
)

func newGroupList(a *app) *cobra.Command {
	var w watching
	var about api.About
	cmd := &cobra.Command{
		Use:     "ls",
		Aliases: []string{"list"},
		Short:   "List the groups by name",
		Args:    arguments(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if about.Limit < 0 {
				return usagef("use 1 or more, or 0 for all", "--limit is %d", about.Limit)
			}
			cut := a.outTerminal && !a.json() && !cmd.Flags().Changed("limit")
			if cut {
				about.Limit = groupsOnTerminal + 1
			}
			return w.run(cmd.Context(), a, func(ctx context.Context) error {
				pages := a.groupPages(ctx, about)
				if a.json() {
					return printJSONPages(a, pages)
				}
				return a.printGroups(pages, cut)
			})
		},
	}
	w.flags(cmd)
	cmd.Flags().StringVar(&about.Prefix, "prefix", "", "only names with this prefix")
	cmd.Flags().StringVar(&about.Type, "type", "", "only groups of this type")
	cmd.Flags().StringVar(&about.Node, "node", "", "only groups that have a member on this node")
	cmd.Flags().BoolVar(&about.Used, "used", false, "skip groups that have never been used")
	cmd.Flags().IntVar(&about.Limit, "limit", 0, fmt.Sprintf("maximum number of groups, 0 for all (default: %d on a terminal, otherwise all)", groupsOnTerminal))
	return cmd
}

// groupsOnTerminal is how many groups a terminal shows unless --limit is given. A fleet can have a million.
const groupsOnTerminal = 100

// groupPages reads the list page by page, at most about.Limit groups if that is not zero. There is at least one page, or an error.
func (a *app) groupPages(ctx context.Context, about api.About) iter.Seq2[[]view.Group, error] {
	return func(yield func([]view.Group, error) bool) {
		about, left := about, about.Limit
		for {
			about.Limit = httpapi.MaxGroupsListed
			if left > 0 {
				about.Limit = min(about.Limit, left)
			}
			page, err := ask(ctx, a, api.ListGroups, about)
			if !yield(page, err) || err != nil || len(page) < about.Limit || len(page) == left || page[len(page)-1].Name <= about.After {
				return
			}
			left = max(0, left-len(page))
			about.After = page[len(page)-1].Name
		}
	}
}

// groups returns the groups of all pages.
func (a *app) groups(ctx context.Context, about api.About) ([]view.Group, error) {
	var all []view.Group
	for page, err := range a.groupPages(ctx, about) {
		if err != nil {
			return nil, err
		}
		all = append(all, page...)
	}
	return all, nil
}

// printGroups prints each page when it arrives. With cut it prints only as many groups as a terminal shows, and says if there are more.
func (a *app) printGroups(pages iter.Seq2[[]view.Group, error], cut bool) error {
	printed := 0
	for page, err := range pages {
		if err != nil {
			return err
		}
		if len(page) == 0 && printed > 0 {
			break
		}
		g := &grid{header: []string{"NAME", "ID", "TYPE", "REPLICAS", "LEADER", "MEMBERS", "TARGET"}, continued: printed > 0}
		for _, v := range page {
			if printed++; cut && printed > groupsOnTerminal {
				break
			}
			leader := a.leaderText(v.Leader, v.ElectsWhenCalled)
			if v.Unused {
				g.add(v.Name, "", v.Type, v.Replicas, "not used yet", "", "")
				continue
			}
			id, target := v.GroupID.String(), strings.Join(v.Target, " ")
			if a.outTerminal { // show only what people look for
				id = ""
				if slices.Equal(v.Target, v.Members) {
					target = ""
				}
			}
			g.add(v.Name, id, v.Type, v.Replicas, leader, strings.Join(v.Members, " "), target)
		}
		if err := a.printGrid(g); err != nil {
			return err
		}
	}
	if !cut || printed <= groupsOnTerminal {
		return nil
	}
	_, err := fmt.Fprintln(a.out, "… and more: choose some with --prefix, --type, --node or --used, or see all with --limit 0")
	return err
}

func newGroupMembers(a *app) *cobra.Command {
	var w watching
	cmd := &cobra.Command{
		Use:               "members NAME",
		Short:             "List the members of a group, their progress and their errors",
		Args:              arguments("NAME"),
		ValidArgsFunction: a.completeGroups,
		RunE: func(cmd *cobra.Command, args []string) error {
			return w.run(cmd.Context(), a, func(ctx context.Context) error {
				s, err := ask(ctx, a, api.GroupStatus, api.About{Group: args[0]})
				if err != nil {
					return err
				}
				if a.json() {
					return a.printJSON(s.Members)
				}
				return a.printMembers(s.Members)
			})
		},
	}
	w.flags(cmd)
	return cmd
}

func (a *app) printMembers(members []view.Member) error {
	g := &grid{header: []string{"NODE", "ZONE", "MEMBER", "ROLE", "APPLIED", "LAG", "STATE", "REASON"}}
	for _, m := range members {
		state := "ok"
		switch {
		case m.Failed != "":
			state = "failed"
		case m.Receiving:
			state = "receiving the state"
		case m.Unresponsive:
			state = "unresponsive"
		}
		applied, lag := fmt.Sprint(m.Applied), fmt.Sprint(m.Lag)
		if m.LagUnknown && a.outTerminal { // scripts expect numbers
			applied, lag = "unknown", "unknown"
		}
		g.add(m.Node, m.Zone, m.MemberID, m.Role, applied, lag, state, cmp.Or(m.Failed, copyProgress(m.Copy)))
	}
	return a.printGrid(g)
}

// copyProgress describes how far a copy is. It is empty for nil.
func copyProgress(c *view.Copy) string {
	if c == nil {
		return ""
	}
	text := fmt.Sprintf("%d%% of %s sent", 100*c.Sent/max(c.Size, 1), byteSize(c.Size))
	if c.ETA >= 1 {
		text += ", about " + span(c.ETA) + " left"
	}
	return text
}

// moveStep returns the next step of a move, with the progress of its copy.
func moveStep(m *view.Move) string {
	if m.Copy == nil {
		return m.Step
	}
	return m.Step + ": " + copyProgress(m.Copy)
}

// electedWhenCalled stands for the leader of a group that sleeps without one. That is no problem.
const electedWhenCalled = "elected when called"

func newGroupShow(a *app) *cobra.Command {
	return show(a, &cobra.Command{
		Use:   "show GROUP",
		Short: "Show a group, its members and its problems",
		Long: "show describes a group as its leader sees it, including the progress of members that are receiving a\n" +
			"large state.\n\n" +
			"This command does not load an unloaded group into memory, unless the group has timers to list. For\n" +
			"an unloaded group, the output leaves out idempotency keys and tables. To see them, call the group\n" +
			"first.",
	}, api.GroupStatus, a.printGroup)
}

func (a *app) printGroup(s view.GroupStatus) error {
	leader := a.leaderText(s.Leader, s.ElectsWhenCalled)
	facts := &grid{header: []string{"FACT", "VALUE"}}
	facts.add("name", s.Name)
	if !s.Unused {
		facts.add("id", s.GroupID)
	}
	facts.add("type", s.Type)
	facts.add("replicas", s.Replicas)
	if s.AtRisk {
		facts.add("at risk", "one failure away from losing its majority")
	}
	addPlacement(facts, s.Require, s.PreferLeader)
	if s.Unused {
		facts.add("state", "not used yet: it gets its members with its first command")
		return a.printGrid(facts)
	}
	facts.add("leader", leader)
	facts.add("preferred leader", s.Preferred)
	facts.add("term", s.Term)
	facts.add("commit", s.Commit)
	facts.add("log bytes in memory", s.LogBytes)
	facts.add("snapshot bytes", s.SnapshotSize)
	asleep := yesNo(s.Asleep)
	if s.Unloaded {
		asleep = "yes, on disk only"
	}
	facts.add("asleep", asleep)
	facts.add("target", strings.Join(s.Target, " "))
	if s.Pending != nil {
		facts.add("timers", s.Pending.Timers)
		if s.Pending.FailedTimers > 0 {
			facts.add("failed timers", s.Pending.FailedTimers)
		}
		facts.add("effects", s.Pending.Effects)
		addLedger(facts, s.Pending.Ledger)
	}
	if s.Recovered != "" {
		facts.add("recovered", s.Recovered)
	}
	a.printGrid(facts)
	fmt.Fprintln(a.out)
	a.printMembers(s.Members)
	a.printPending(s.Pending)
	return a.printProblems(s.Problems)
}

// addPlacement adds which labels a group asks for, if any.
func addPlacement(facts *grid, require, preferLeader map[string]string) {
	if len(require) > 0 {
		facts.add("required labels", labelsText(require))
	}
	if len(preferLeader) > 0 {
		facts.add("leader rather on", labelsText(preferLeader))
	}
}

// addLedger adds the keys, messages and transactions of a group, if its leader has told them.
func addLedger(facts *grid, l *view.Ledger) {
	if l == nil {
		return
	}
	facts.add("keys", fmt.Sprintf("%d of %d", l.Keys, l.MaxKeys))
	facts.add("messages", l.Messages)
	if l.Decisions > 0 {
		facts.add("decisions kept", l.Decisions)
	}
	if l.Lock != nil && l.Lock.Hold {
		facts.add("held by", fmt.Sprintf("a transaction function since %s, for about a second; queries do not wait", moment(l.Lock.Since)))
	} else if l.Lock != nil {
		facts.add("locked by", fmt.Sprintf("transaction %s since %s; group %s decides", l.Lock.Transaction, moment(l.Lock.Since), l.Lock.Coordinator))
	}
}

// printPending lists the first timers, effects and receivers of messages, if there are any.
func (a *app) printPending(p *view.Pending) {
	if p == nil {
		return
	}
	if len(p.Tables) > 0 {
		fmt.Fprintln(a.out)
		a.printTables(p.Tables)
	}
	timers := &grid{header: []string{"TIMER", "KEY", "DUE"}}
	for _, t := range p.FirstTimers {
		due := moment(t.At)
		if t.Waits {
			due += " (waits for a build)"
		}
		timers.add(t.Operation, t.Key, due+failureNote(t.Failure))
	}
	a.printSection(timers)
	a.printSection(failedTimersGrid(p.FirstFailed))
	effects := &grid{header: []string{"EFFECT", "KEY", "FAILURES", "LAST ERROR"}}
	for _, e := range p.OldestEffects {
		effects.add(e.Action, e.Key, e.Failures, e.Error)
	}
	a.printSection(effects)
	if p.Ledger != nil && len(p.Ledger.Receivers) > 0 {
		g := &grid{header: []string{"RECEIVER", "MESSAGES", "FIRST"}}
		for _, r := range p.Ledger.Receivers {
			g.add(r.Group, r.Messages, r.Operation)
		}
		a.printSection(g)
	}
}

// leaderText returns what a table says about the leader of a group.
func (a *app) leaderText(leader string, electsWhenCalled bool) string {
	if electsWhenCalled {
		return electedWhenCalled
	}
	return cmp.Or(leader, textIf(a.outTerminal, "no leader"))
}
