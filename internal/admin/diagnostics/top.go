package diagnostics

import (
	"cmp"
	"context"
	"math"
	"slices"
	"strings"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/admin/api"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/timing"
	"github.com/raftfleet/raftfleet/internal/replica/engine/traffic"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// listed is how many groups or events an answer has if the question does not say it, and maxListed the maximum.
const listed, maxListed = 20, 1000

func listLimit(limit int) int {
	if limit <= 0 {
		return listed
	}
	return min(limit, maxListed)
}

// Busiest asks for the groups with the most load.
type Busiest struct {
	Order traffic.LoadOrder
	Limit int
	// List is for lists of groups, see loadsHere.
	List *loadFilter `msgpack:",omitempty"`
	// NoShards leaves out the shards of global indexes.
	NoShards bool `msgpack:",omitempty"`
}

// Busy is the load of one node.
type Busy struct {
	Total     traffic.Load
	Groups    []traffic.GroupLoad
	Refused   []view.Refused
	Slow      []timing.Operation `msgpack:",omitempty"`
	Conflicts []view.Conflicts   `msgpack:",omitempty"`
}

// BusiestHere answers rpc.OpBusiest: the groups that this node leads, the calls that it has refused, its slow operations and its conflicts.
func (in *Inspector) BusiestHere(r Busiest) Busy {
	if r.List != nil {
		return Busy{Groups: in.loadsHere(r)}
	}
	limit := listLimit(r.Limit)
	led := in.Reports.Busiest(r.Order, limit, func(id ident.GroupID) bool { return in.listsGroup(id, r.NoShards) })
	b := Busy{Total: led.Total, Groups: led.Groups, Slow: in.Reports.SlowestCalls(limit)}
	for _, c := range in.Refusals.Most(in.Exec.Now(), math.MaxInt) {
		b.Refused = append(b.Refused, view.Refused{Group: c.Group, Token: c.Token, Node: in.name(), Reason: string(c.Reason), Calls: c.Count})
	}
	b.Refused = ofAllTokens(b.Refused, limit)
	for _, c := range in.Conflicts.Most(in.Exec.Now(), maxListed) { // more than the limit, since other nodes count the same objects
		b.Conflicts = append(b.Conflicts, view.Conflicts{Group: c.Group, Retries: c.Count})
	}
	return b
}

// listsGroup reports whether users know a group by its name. One that has ended may keep its members for a while.
func (in *Inspector) listsGroup(id ident.GroupID, noShards bool) bool {
	c := in.Catalog.View()
	if c == nil {
		return true
	}
	f := loadFilter{NoShards: noShards}
	return f.matches(c, id)
}

// ofAllTokens cuts a list of refusals, the most frequent first, to a limit. Tokens take turns, so one that is refused in many groups hides no other.
func ofAllTokens(sorted []view.Refused, limit int) (kept []view.Refused) {
	turns, order, seen := make([]int, len(sorted)), make([]int, len(sorted)), make(map[string]int)
	for i, r := range sorted {
		turns[i], order[i] = seen[r.Token], i
		seen[r.Token]++
	}
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(turns[a], turns[b]) })
	for _, i := range slices.Sorted(slices.Values(order[:min(len(order), limit)])) {
		kept = append(kept, sorted[i])
	}
	return kept
}

func (in *Inspector) top(ctx context.Context, c *catalog.Machine, about api.About) (view.Top, error) {
	r := Busiest{Order: traffic.LoadOrder(about.By), Limit: listLimit(about.Limit), NoShards: about.NoShards}
	shown := loadFilter{NoShards: r.NoShards}
	leaders := make(map[ident.GroupID]ident.NodeID)
	var all traffic.Busiest
	var refused []view.Refused
	var slow slowOperations
	retries := make(map[string]int64)
	askAll(ctx, in, rpc.EncodeRequest(rpc.OpBusiest, r), func() Busy { return in.BusiestHere(r) }, func(node ident.NodeID, b Busy, err error) {
		if err != nil {
			return // the status says which nodes do not answer
		}
		all.Total.Add(b.Total)
		refused = append(refused, b.Refused...)
		slow.add(node, b.Slow)
		for _, c := range b.Conflicts {
			retries[c.Group] += c.Retries
		}
		for _, g := range b.Groups {
			if _, twice := leaders[g.Group]; !twice { // a former leader may not know yet that it is one
				leaders[g.Group] = node
				if !r.NoShards || shown.matches(c, g.Group) { // a node without a catalog does not filter
					all.Add(g, r.Order, r.Limit)
				}
			}
		}
	})
	ns := catalog.NamesOf(c.Nodes())
	slices.SortStableFunc(refused, func(a, b view.Refused) int { return cmp.Or(cmp.Compare(b.Calls, a.Calls), cmp.Compare(a.Node, b.Node)) })
	v := view.Top{Total: view.Load(all.Total), Groups: []view.BusyGroup{}, Refused: ofAllTokens(refused, r.Limit), Slow: slow.view(ns, r.Limit)}
	v.Conflicts = mostConflicts(retries, r.Limit)
	for _, b := range all.Groups {
		if g, ok := c.GroupByID(b.Group); ok && !g.Lingers() {
			v.Groups = append(v.Groups, view.BusyGroup{Group: g.Name, Type: g.Type, Leader: ns.Of(leaders[b.Group]), Load: view.Load(b.Load)})
		}
	}
	return v, nil
}

func mostConflicts(retries map[string]int64, limit int) (all []view.Conflicts) {
	for name, count := range retries {
		all = append(all, view.Conflicts{Group: name, Retries: count})
	}
	slices.SortFunc(all, func(a, b view.Conflicts) int {
		return cmp.Or(cmp.Compare(b.Retries, a.Retries), cmp.Compare(a.Group, b.Group))
	})
	return all[:min(len(all), limit)]
}

// History asks for the newest events of a group or, if it is empty, of the fleet and its nodes.
type History struct {
	Group string
	Limit int
}

// HistoryHere answers rpc.OpHistory: what this node has seen, the newest first. For a group, it adds the elections. For the fleet, it
// leaves out what happened to groups, since that is much, except what operators did; and programs may add many.
func (in *Inspector) HistoryHere(r History) []view.Event {
	match := func(e *view.Event) bool {
		return e.Group == r.Group || r.Group == "" && strings.HasPrefix(e.Kind, view.EventOperator) && e.Kind != view.EventOperator+"add"
	}
	all := in.Events.Newest(listLimit(r.Limit), match)
	if r.Group != "" {
		all = append(all, in.Elections.Newest(listLimit(r.Limit), match)...)
	}
	return newest(all, listLimit(r.Limit))
}

func newest(events []view.Event, limit int) []view.Event {
	slices.SortStableFunc(events, func(a, b view.Event) int { return b.Time.Compare(a.Time) })
	return events[:min(len(events), limit)]
}

func (in *Inspector) history(ctx context.Context, _ *catalog.Machine, about api.About) ([]view.Event, error) {
	r := History{about.Group, listLimit(about.Limit)}
	all := []view.Event{}
	askAll(ctx, in, rpc.EncodeRequest(rpc.OpHistory, r), func() []view.Event { return in.HistoryHere(r) }, func(_ ident.NodeID, events []view.Event, err error) {
		if err == nil {
			all = append(all, events...)
		}
	})
	return newest(all, r.Limit), nil
}
