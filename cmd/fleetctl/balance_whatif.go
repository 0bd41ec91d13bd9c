package main

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/admin/api"
	"github.com/raftfleet/raftfleet/internal/base/quote"
)

func newBalanceWhatIf(a *app) *cobra.Command {
	var q view.WhatIf
	var add, weights []string
	var cut cutting
	cmd := &cobra.Command{
		Use:   "whatif",
		Short: "Show what would move if nodes or zones were added, lost or changed",
		Long: "whatif simulates a change to the fleet without making it. It shows how much would move, how long\n" +
			"that would take, how even the load would be, and which groups would lose their quorum or be spread\n" +
			"over fewer zones. You can combine and repeat the flags.\n\n" +
			"The node that answers needs about 700 bytes of memory for each group in the fleet.",
		Example: "  fleetctl balance whatif --remove n3\n" +
			"  fleetctl balance whatif --zone-down z2\n" +
			"  fleetctl balance whatif --add z4:1x3,disk=ssd --drain n1 --drain n2\n" +
			"  fleetctl balance whatif --weight n5=2",
		Args: arguments(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := cut.check(); err != nil {
				return err
			}
			for _, text := range add {
				n, err := nodesToAdd(text)
				if err != nil {
					return err
				}
				q.Add = append(q.Add, n)
			}
			for _, text := range weights {
				node, weight, err := nodeWeight(text)
				if err != nil {
					return err
				}
				if q.Weights == nil {
					q.Weights = make(map[string]int)
				}
				q.Weights[node] = weight
			}
			if len(q.Remove)+len(q.Drain)+len(q.ZoneDown)+len(q.Add)+len(q.Weights) == 0 {
				return usagef("give at least one of --remove, --drain, --zone-down, --add, --weight", "there is no change to look at")
			}
			return a.showWhatIf(cmd.Context(), q, assumption(&q), cut.maxLines(a))
		},
	}
	f := cmd.Flags()
	f.StringArrayVar(&q.Remove, "remove", nil, "simulate the permanent loss of a `NODE`")
	f.StringArrayVar(&q.Drain, "drain", nil, "simulate draining a `NODE`")
	f.StringArrayVar(&q.ZoneDown, "zone-down", nil, "simulate the permanent loss of all nodes in a `ZONE`")
	f.StringArrayVar(&add, "add", nil, "simulate new nodes, given as `ZONE[:WEIGHT[xCOUNT]][,LABEL=VALUE]...`")
	f.StringArrayVar(&weights, "weight", nil, "simulate a new weight for a node, given as `NODE=WEIGHT`")
	cut.flags(cmd, 10)
	_ = cmd.RegisterFlagCompletionFunc("remove", a.completeNodes)
	_ = cmd.RegisterFlagCompletionFunc("drain", a.completeNodes)
	_ = cmd.RegisterFlagCompletionFunc("zone-down", a.completeZones)
	_ = cmd.RegisterFlagCompletionFunc("add", a.completeZones)
	_ = cmd.RegisterFlagCompletionFunc("weight", a.completeWeights)
	return cmd
}

// showWhatIf prints the answer to a WhatIf.
func (a *app) showWhatIf(ctx context.Context, q view.WhatIf, title string, maxLines int) error {
	return showAnswer(ctx, a, api.WhatIf, api.About{WhatIf: q}, func(o view.Outcome) error {
		return a.printOutcome(&o, title, "", maxLines, a.tolerance(ctx))
	})
}

// nodesToAdd parses ZONE[:WEIGHT[xCOUNT]][,LABEL=VALUE]...
func nodesToAdd(text string) (view.WhatIfNode, error) {
	text, labels, labeled := strings.Cut(text, ",")
	n := view.WhatIfNode{Zone: text, Weight: 1, Count: 1}
	if labeled {
		var err error
		if n.Labels, err = labelsOf("--add", strings.Split(labels, ",")); err != nil {
			return n, err
		}
	}
	wrong := func() (view.WhatIfNode, error) {
		return n, usagef("use ZONE, ZONE:WEIGHT or ZONE:WEIGHTxCOUNT, such as z4:1x3 for three nodes of weight 1", "--add is %q", text)
	}
	if at := strings.LastIndexByte(text, ':'); at >= 0 {
		n.Zone = text[:at]
		weight, count, many := strings.Cut(text[at+1:], "x")
		var err error
		if n.Weight, err = strconv.Atoi(weight); err != nil || n.Weight < 1 {
			return wrong()
		}
		if many {
			if n.Count, err = strconv.Atoi(count); err != nil || n.Count < 1 {
				return wrong()
			}
		}
	}
	if n.Zone == "" {
		return wrong()
	}
	return n, nil
}

// nodeWeight parses NODE=WEIGHT.
func nodeWeight(text string) (string, int, error) {
	at := strings.LastIndexByte(text, '=')
	if at > 0 {
		if w, err := strconv.Atoi(text[at+1:]); err == nil && w >= 1 {
			return text[:at], w, nil
		}
	}
	return "", 0, usagef("use NODE=WEIGHT with a weight of 1 or more, such as n5=2", "--weight is %q", text)
}

// assumption describes a WhatIf.
func assumption(q *view.WhatIf) string {
	var out []string
	list := func(one, many string, names []string) {
		switch len(names) {
		case 0:
		case 1:
			out = append(out, fmt.Sprintf(one, names[0]))
		default:
			out = append(out, fmt.Sprintf(many, strings.Join(names, ", ")))
		}
	}
	list("node %s is gone", "nodes %s are gone", q.Remove)
	list("node %s is drained", "nodes %s are drained", q.Drain)
	list("zone %s is down", "zones %s are down", q.ZoneDown)
	for _, n := range q.Add {
		is := "come"
		if n.Count == 1 {
			is = "comes"
		}
		out = append(out, fmt.Sprintf("%s of weight %d %s in zone %s", plural(n.Count, "node"), n.Weight, is, n.Zone))
	}
	for _, node := range slices.Sorted(maps.Keys(q.Weights)) {
		out = append(out, fmt.Sprintf("node %s has weight %d", node, q.Weights[node]))
	}
	return "if " + strings.Join(out, " and ")
}

// effort describes how much would move, and for how long.
func effort(o *view.Outcome) string {
	if o.Groups == 0 {
		if o.Held != "" {
			return "nothing would move: " + o.Held
		}
		return "nothing would move"
	}
	line := fmt.Sprintf("%s would change, %s would move", plural(o.Groups, "group"), membersAndLeaders(o.MembersMoved, o.LeadersMoved))
	line += textIf(o.BytesMoved > 0, " ("+byteSize(o.BytesMoved)+")")
	switch {
	case o.Held != "":
		line += ", but that would be held: " + o.Held
	case o.MembersMoved == 0:
	case o.ETA > 0:
		line += ", for about " + span(o.ETA) + " at the rate of the last moves"
	default:
		line += "; for how long is not known: nothing moved lately"
	}
	return line
}

// losses describes what would be lost. It is empty if nothing is.
func losses(o *view.Outcome) string {
	var out []string
	groups := o.QuorumsLost
	if slices.Contains(o.LoseQuorum, catalogName) {
		groups--
		out = append(out, "the catalog would have no quorum")
	}
	if groups > 0 {
		out = append(out, plural(groups, "group")+" would have no quorum")
	}
	if o.SpreadsLost > 0 {
		out = append(out, plural(o.SpreadsLost, "group")+" would be in fewer zones")
	}
	if n := o.After.FewGroups - o.Before.FewGroups; n > 0 {
		out = append(out, plural(n, "more group")+" would have too few members")
	}
	return strings.Join(out, ", ")
}

// printOutcome prints the answer to a WhatIf. warning may be empty.
func (a *app) printOutcome(o *view.Outcome, title, warning string, maxLines int, t tolerance) error {
	a.headline(title, effort(o))
	if warning != "" {
		a.headline("beware", warning)
	}
	if l := losses(o); l != "" {
		a.headline("beware", l)
	}
	a.printBeforeAndAfter(&o.Before, &o.After, maxLines, t)
	a.printNames("WITHOUT A QUORUM", o.LoseQuorum, maxLines, o.QuorumsLost)
	a.printNames("IN FEWER ZONES", o.LoseSpread, maxLines, o.SpreadsLost)
	if len(o.Moves) > 0 {
		fmt.Fprintln(a.out)
		a.printPlanned(o.Moves, maxLines, max(o.Groups, len(o.Moves)))
	}
	return a.printProblems(o.Problems)
}

// namesWidth is the maximum width of a line of names, unless one name is wider.
const namesWidth = 78

// printNames prints at most maxLines names, or all if it is 0, with several names in a line. It also prints how many of
// the total are left out.
func (a *app) printNames(header string, names []string, maxLines, total int) error {
	if len(names) == 0 {
		return nil
	}
	total = max(total, len(names))
	if maxLines > 0 && len(names) > maxLines {
		names = names[:maxLines]
	}
	g := &grid{header: []string{header}}
	line := ""
	for i, name := range names {
		if name = quote.Line(name); i+1 < len(names) {
			name += ","
		}
		if line != "" && utf8.RuneCountInString(line)+1+utf8.RuneCountInString(name) > namesWidth {
			g.add(line)
			line = ""
		}
		if line != "" {
			line += " "
		}
		line += name
	}
	g.add(line)
	a.printSection(g)
	return a.printMore(total-len(names), maxLines)
}

// printBeforeAndAfter compares the fleet, its zones, and the nodes that change, the most changed first.
func (a *app) printBeforeAndAfter(before, after *view.Skew, maxLines int, allowed tolerance) error {
	fmt.Fprintln(a.out)
	fleet := &grid{header: []string{"FLEET", "NOW", "THEN"}}
	fleet.add("nodes", serving(before.Nodes), serving(after.Nodes))
	fleet.add("most members on a node, times its quota", ratio(before.MemberMax), ratio(after.MemberMax))
	fleet.add("most leaders on a node, times its quota", ratio(before.LeaderMax), ratio(after.LeaderMax))
	if before.BytesMax > 0 {
		fleet.add("most bytes on a node, times its quota", ratio(before.BytesMax), ratio(after.BytesMax))
	}
	if before.CallsMax > 0 {
		fleet.add("most calls on a node, times its quota", ratio(before.CallsMax), ratio(after.CallsMax))
	}
	fleet.add("groups with too few members", before.FewGroups, after.FewGroups)
	fleet.add("groups in too few zones", before.FewZones, after.FewZones)
	addExposure(fleet, before.Exposure, after.Exposure)
	a.printGrid(fleet)
	fmt.Fprintln(a.out)
	zones := &grid{header: []string{"ZONE", "NODES", "NODES THEN", "MEMBERS", "MEMBERS THEN", "RATIO", "RATIO THEN"}}
	for _, z := range paired(before.Zones, after.Zones, func(z *view.SkewZone) string { return z.Zone }) {
		b, t := cmp.Or(z.before, &view.SkewZone{}), cmp.Or(z.after, &view.SkewZone{})
		zones.add(z.name, b.Nodes, t.Nodes, b.Members, t.Members, a.ratioCell(b.Ratio, allowed.off(b.Members, b.Quota, memberSlack)), a.ratioCell(t.Ratio, allowed.off(t.Members, t.Quota, memberSlack)))
	}
	a.printGrid(zones)
	var changed []pair[view.SkewNode]
	for _, n := range paired(before.Nodes, after.Nodes, func(n *view.SkewNode) string { return n.Node }) {
		if n.before == nil || n.after == nil || n.before.Members != n.after.Members || n.before.Leaders != n.after.Leaders || n.before.State != n.after.State || n.before.Usage != n.after.Usage {
			changed = append(changed, n)
		}
	}
	if len(changed) == 0 {
		return nil
	}
	by := func(n pair[view.SkewNode]) int {
		b, t := cmp.Or(n.before, &view.SkewNode{}), cmp.Or(n.after, &view.SkewNode{})
		return max(b.Members-t.Members, t.Members-b.Members)
	}
	slices.SortStableFunc(changed, func(x, y pair[view.SkewNode]) int { return cmp.Compare(by(y), by(x)) })
	fmt.Fprintln(a.out)
	g := &grid{header: []string{"NODE THAT CHANGES", "ZONE", "STATE THEN", "MEMBERS", "MEMBERS THEN", "RATIO", "RATIO THEN", "LEADERS", "LEADERS THEN"}}
	var used usageColumns
	for _, n := range changed {
		b, t := cmp.Or(n.before, &view.SkewNode{}), cmp.Or(n.after, &view.SkewNode{})
		used.row(b.Usage, t.Usage)
		state := t.State
		if n.after == nil {
			state = "gone"
		}
		g.add(n.name, cmp.Or(t.Zone, b.Zone), state, b.Members, t.Members, a.ratioCell(b.Ratio, allowed.off(b.Members, b.Quota, memberSlack)),
			a.ratioCell(t.Ratio, allowed.off(t.Members, t.Quota, memberSlack)), b.Leaders, t.Leaders)
	}
	used.insert(g, len(g.header), "", " THEN")
	return a.printCut(g, maxLines, len(changed))
}

// serving counts the nodes that can have members.
func serving(nodes []view.SkewNode) int {
	n := 0
	for i := range nodes {
		n += btoi(nodes[i].Quota > 0 || nodes[i].State == view.StateActive)
	}
	return n
}

// pair is a node or zone now and then. Each is nil if it does not exist.
type pair[T any] struct {
	name          string
	before, after *T
}

// paired joins two lists by name, in the order of the first. Elements that are only in the second list come last.
func paired[T any](before, after []T, name func(*T) string) []pair[T] {
	var out []pair[T]
	at := make(map[string]int)
	for i := range before {
		at[name(&before[i])] = len(out)
		out = append(out, pair[T]{name: name(&before[i]), before: &before[i]})
	}
	for i := range after {
		if p, known := at[name(&after[i])]; known {
			out[p].after = &after[i]
			continue
		}
		out = append(out, pair[T]{name: name(&after[i]), after: &after[i]})
	}
	return out
}
