package admintest

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/admin/api"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
)

// Questions implements httpapi.Node.
func (n *Node) Questions() api.Answers {
	a := make(api.Answers)
	answer(n, a, "Status", api.Status, func(api.About) (view.Status, error) { return n.status(), nil })
	answer(n, a, "Nodes", api.Nodes, func(api.About) ([]view.Node, error) {
		if n.Fleet.Joining != nil {
			p := n.Fleet.Problems[0]
			return nil, httpapi.NewError(httpapi.KindUnavailable, p.Remedy, errors.New(p.Reason))
		}
		return n.status().Nodes, nil
	})
	answer(n, a, "GossipMembers", api.GossipMembers, func(api.About) ([]view.GossipMember, error) { return n.gossipMembers(), nil })
	answer(n, a, "NodeDetail", api.NodeDetail, func(about api.About) (view.NodeDetail, error) {
		i, err := n.node(about.Node)
		if err != nil {
			return view.NodeDetail{}, err
		}
		return view.NodeDetail{Node: n.Fleet.Nodes[i], Late: len(n.NotReady), NotReady: n.NotReady}, nil
	})
	answer(n, a, "EraseProgress", api.EraseProgress, func(api.About) (view.Erase, error) { return n.Erase, nil })
	answer(n, a, "ScrubProgress", api.ScrubProgress, func(about api.About) (view.Scrub, error) {
		i, err := n.node(about.Node)
		if err != nil {
			return view.Scrub{}, err
		}
		members := n.Fleet.Nodes[i].Members + 1 // with that of the catalog
		return view.Scrub{Members: members, Checked: members}, nil
	})
	answer(n, a, "Check", api.Check, func(about api.About) (view.NodeCheck, error) {
		i, err := n.node(about.Node)
		if err != nil {
			return view.NodeCheck{}, err
		}
		v := n.Fleet.Nodes[i]
		return view.NodeCheck{
			Node: v.Name, Critical: len(n.AtRisk)+len(n.CheckProblems) > 0, Problems: n.CheckProblems, AtRisk: len(n.AtRisk),
			Groups: n.AtRisk, Leaders: v.Leaders,
		}, nil
	})
	answer(n, a, "DrainProgress", api.DrainProgress, func(about api.About) (view.DrainProgress, error) {
		_, err := n.node(about.Node)
		return next(&n.Drains), err
	})
	answer(n, a, "ListGroups", api.ListGroups, func(about api.About) ([]view.Group, error) { return n.listGroups(about), nil })
	answer(n, a, "GroupStatus", api.GroupStatus, func(about api.About) (view.GroupStatus, error) {
		i, err := n.group(about.Group)
		if err != nil {
			return view.GroupStatus{}, err
		}
		return n.Groups[i], nil
	})
	answer(n, a, "Explain", api.Explain, n.explain)
	answer(n, a, "Effects", api.Effects, func(api.About) (view.Effects, error) {
		e := view.Effect{Action: "notify", Key: "ana", ID: "0000000000000002-1", Failures: 3, Error: "no route to host"}
		return view.Effects{Total: 12, Oldest: []view.PendingEffect{{Group: "orders", Type: "kv", Node: "a", Effect: e, State: "backoff"}}}, nil
	})
	answer(n, a, "Messages", api.Messages, func(api.About) (view.Messages, error) {
		return view.Messages{Total: 3, Oldest: []view.WaitingMessage{{From: "orders", To: "stock", Operation: "take", ID: "17", Waiting: 2, Error: "no such group"}}}, nil
	})
	answer(n, a, "FailingTimers", api.FailingTimers, func(api.About) (view.FailingTimers, error) {
		o := view.FailingObject{Group: "orders", Type: "kv", Failing: 1, Failed: 2, Operation: "renew", Key: "next"}
		o.Failure = view.TimerFailure{Count: 11, Since: time.Unix(1767225600, 0).UTC(), Error: "no such plan", Final: true}
		return view.FailingTimers{Total: 3, Failing: 1, Failed: 4, Objects: []view.FailingObject{o}}, nil
	})
	answer(n, a, "Top", api.Top, func(about api.About) (view.Top, error) {
		v := view.Top{Refused: n.Refused}
		for _, g := range n.Groups {
			v.Groups = append(v.Groups, view.BusyGroup{Group: g.Name, Type: g.Type, Leader: g.Leader, Load: g.Load})
			v.Total.Commands += g.Load.Commands
		}
		v.Groups = atMost(v.Groups, about.Limit)
		return v, nil
	})
	answer(n, a, "History", api.History, func(about api.About) (out []view.Event, _ error) {
		for _, e := range slices.Backward(n.EventLog) {
			if about.Group == "" || e.Group == about.Group {
				out = append(out, e)
			}
		}
		return atMost(out, about.Limit), nil
	})
	answer(n, a, "Archives", api.Archives, func(api.About) ([]view.Archive, error) { return slices.Clone(n.Kept), nil })
	answer(n, a, "Indexes", api.Indexes, func(api.About) ([]view.GlobalIndex, error) {
		return []view.GlobalIndex{{Type: "kv", Name: "email", Table: "users", Unique: true, State: view.IndexReady, Declared: []string{"a"}, Shards: 4, Entries: 2, Bytes: 120}}, nil
	})
	answer(n, a, "Balance", api.Balance, func(api.About) (view.Balance, error) {
		if len(n.Balancing.Next) > 0 {
			v := n.Balancing.Next[0]
			n.Balancing.Next = n.Balancing.Next[1:]
			return v, nil
		}
		return n.Balancing.State, nil
	})
	answer(n, a, "Plan", api.Plan, func(about api.About) ([]view.PlannedMove, error) {
		return atMost(n.Balancing.Plan, about.Limit), nil
	})
	answer(n, a, "Moves", api.Moves, func(about api.About) ([]view.Move, error) { return atMost(n.Balancing.Moves, about.Limit), nil })
	answer(n, a, "Skew", api.Skew, func(api.About) (view.Skew, error) { return n.Balancing.Skew, nil })
	answer(n, a, "FollowRules", api.FollowRules, func(api.About) ([]view.FollowRule, error) {
		return []view.FollowRule{{Prefix: "logs/", Mode: view.FollowOff}, {Type: "cart", Mode: view.FollowOn, Declared: true}}, nil
	})
	answer(n, a, "Limits", api.Limits, func(api.About) ([]view.BalanceLimit, error) { return slices.Clone(n.Balancing.Limits), nil })
	answer(n, a, "CatalogRecovery", api.CatalogRecovery, func(api.About) (view.CatalogRecovery, error) { return n.Recovery, nil })
	answer(n, a, "WhatIf", api.WhatIf, func(about api.About) (view.Outcome, error) {
		q := about.WhatIf
		n.Balancing.Asked = q
		for _, name := range slices.Concat(q.Remove, q.Drain, slices.Sorted(maps.Keys(q.Weights))) {
			if _, err := n.node(name); err != nil {
				return view.Outcome{}, err
			}
		}
		return n.Balancing.Outcome, nil
	})
	return a
}

// answer adds the function that answers a question. The function runs with the lock held, after the
// question was added to Calls under its name.
func answer[T any](n *Node, a api.Answers, name string, q api.Of[T], f func(api.About) (T, error)) {
	api.Answer(a, q, func(ctx context.Context, about api.About) (T, error) {
		var args []any
		for _, v := range []any{about.Node, about.Group, about.Prefix, about.Type, about.After, about.Limit} {
			if v != "" && v != 0 {
				args = append(args, v)
			}
		}
		if err := n.begin(ctx, name, args...); err != nil {
			return *new(T), err
		}
		n.mu.Lock()
		defer n.mu.Unlock()
		return f(about)
	})
}

func (n *Node) status() view.Status {
	s := n.Fleet
	s.Nodes = slices.Clone(s.Nodes)
	return s
}

func (n *Node) gossipMembers() []view.GossipMember {
	var out []view.GossipMember
	for _, v := range n.Fleet.Nodes {
		health := "dead"
		if v.Alive {
			health = "alive"
		}
		out = append(out, view.GossipMember{
			ID: v.ID, Name: v.Name, Zone: v.Zone, FleetID: n.Fleet.FleetID, Health: health, Says: v.State, Since: v.Since, Addr: v.Addr, Admin: v.Admin,
			ProtocolMin: 1, ProtocolMax: 2,
		})
	}
	return out
}

func (n *Node) listGroups(about api.About) []view.Group {
	var out []view.Group
	for _, g := range n.Groups {
		if strings.HasPrefix(g.Name, about.Prefix) && (about.Type == "" || g.Type == about.Type) && g.Name > about.After && !(about.Used && g.Unused) && len(out) < about.Limit {
			v := view.Group{Name: g.Name, GroupID: g.GroupID, Type: g.Type, Replicas: g.Replicas, Require: g.Require, PreferLeader: g.PreferLeader, Leader: g.Leader, Target: g.Target, Unused: g.Unused, ElectsWhenCalled: g.ElectsWhenCalled}
			for _, m := range g.Members {
				v.Members = append(v.Members, m.Node)
			}
			out = append(out, v)
		}
	}
	return out
}

// explain makes every node a candidate.
func (n *Node) explain(about api.About) (view.Explanation, error) {
	i, err := n.group(about.Group)
	if err != nil {
		return view.Explanation{}, err
	}
	g := n.Groups[i]
	v := view.Explanation{Group: g.Name, Replicas: g.Replicas, Target: g.Target, Preferred: g.Preferred, Since: Began}
	for _, m := range g.Members {
		v.Members = append(v.Members, m.Node)
	}
	for i, node := range n.Fleet.Nodes {
		c := view.Candidate{Node: node.Name, Zone: node.Zone, State: node.State, Rank: i + 1, Members: node.Members, Quota: 2,
			Member: slices.Contains(g.Target, node.Name), Leader: node.Name == g.Preferred, Why: "its zone has no other member of the group"}
		if !c.Member {
			c.Why = "the group has all its members"
		}
		v.Candidates = append(v.Candidates, c)
	}
	return v, nil
}

// next removes the first element of a list and returns it. It never removes the last one.
func next[T any](list *[]T) T {
	first := (*list)[0]
	if len(*list) > 1 {
		*list = (*list)[1:]
	}
	return first
}

func atMost[T any](list []T, limit int) []T {
	if limit > 0 {
		list = list[:min(limit, len(list))]
	}
	return slices.Clone(list)
}
