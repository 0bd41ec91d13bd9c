//lint:file-ignore SA1019 This file fills the deprecated fields of package view.

package diagnostics

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/admin/api"
)

const (
	// maxHostedMembers limits view.NodeDetail.Groups. A node may have a million members, and clients ask again and again.
	maxHostedMembers = 1000
	// problemsTimeout is how long a Skew waits for the problems that only the node that plans knows.
	problemsTimeout = time.Second
)

// FillDeprecated makes the answers to questions have the deprecated fields of package view.
func (in *Inspector) FillDeprecated(all api.Answers) {
	complete(all, api.Status, func(_ context.Context, _ api.About, s *view.Status) error {
		s.Catalogue = s.Catalog
		if j := s.Joining; j != nil {
			j.FoundersSeen, j.FoundersWanted = j.ListedSeen, j.ListedWanted
		}
		return nil
	})
	complete(all, api.Balance, func(_ context.Context, _ api.About, b *view.Balance) error {
		b.Held, b.QuietFrom, b.Rests = b.SafetyHold, b.StableFrom, b.CooldownUntil
		return nil
	})
	complete(all, api.Explain, func(_ context.Context, _ api.About, e *view.Explanation) error {
		for i := range e.Candidates {
			e.Candidates[i].Share = e.Candidates[i].Quota
		}
		return nil
	})
	complete(all, api.Skew, func(ctx context.Context, _ api.About, s *view.Skew) error {
		fillSkew(s, in.balanceProblems(ctx, all))
		return nil
	})
	complete(all, api.WhatIf, func(ctx context.Context, _ api.About, o *view.Outcome) error {
		fillSkew(&o.Before, in.balanceProblems(ctx, all))
		fillSkew(&o.After, o.Problems)
		return nil
	})
	complete(all, api.NodeDetail, func(ctx context.Context, _ api.About, d *view.NodeDetail) error {
		return fillHostedMembers(ctx, all, d)
	})
	var drains drainCounter
	complete(all, api.DrainProgress, func(_ context.Context, about api.About, p *view.DrainProgress) error {
		p.Moved = drains.moved(about.Node, p)
		return nil
	})
}

// complete lets fill add to each answer to a question.
func complete[T any](all api.Answers, q api.Of[T], fill func(context.Context, api.About, *T) error) {
	plain := api.Answers{string(q): all[string(q)]}
	api.Answer(all, q, func(ctx context.Context, about api.About) (T, error) {
		v, err := api.Ask(ctx, plain, q, about)
		if err == nil {
			err = fill(ctx, about, &v)
		}
		return v, err
	})
}

// balanceProblems returns none if the node that plans does not answer: a Skew must not need it.
func (in *Inspector) balanceProblems(ctx context.Context, all api.Answers) []view.Problem {
	ctx, cancel := in.Exec.WithTimeout(ctx, problemsTimeout)
	defer cancel()
	b, _ := api.Ask(ctx, all, api.Balance, api.About{})
	return b.Problems
}

func fillSkew(s *view.Skew, problems []view.Problem) {
	s.MemberMaxOverShare, s.LeaderMaxOverShare, s.Problems = s.MemberMax, s.LeaderMax, append([]view.Problem{}, problems...)
	for i, node := range s.Nodes {
		s.Nodes[i].Share, s.Nodes[i].LeaderShare = node.Quota, node.LeaderQuota
	}
	for i, zone := range s.Zones {
		s.Zones[i].Share = zone.Quota
	}
}

func fillHostedMembers(ctx context.Context, all api.Answers, d *view.NodeDetail) error {
	d.Groups = []view.HostedMember{}
	if d.Members == 0 {
		return nil
	}
	about := api.About{Node: d.ID.String(), Limit: maxHostedMembers, AsIs: true} // like the rest of the detail
	groups, err := api.Ask(ctx, all, api.ListGroups, about)
	for _, g := range groups {
		role := "learner"
		switch {
		case g.Leader == d.Name:
			role = "leader"
		case g.Leader == "":
			role = "unknown"
		case slices.Contains(g.Members, d.Name):
			role = "follower"
		}
		d.Groups = append(d.Groups, view.HostedMember{Group: g.Name, Role: role, Target: slices.Contains(g.Target, d.Name)})
	}
	return err
}

// drainCounter counts the members that have left nodes since this node was first asked about their drains.
type drainCounter struct {
	mu   sync.Mutex
	seen map[string]struct{ first, last int } // members
}

func (c *drainCounter) moved(node string, p *view.DrainProgress) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	if p.Canceled {
		delete(c.seen, node)
		return 0
	}
	if c.seen == nil {
		c.seen = make(map[string]struct{ first, last int })
	}
	s := c.seen[node]
	if p.Members > s.last { // it is another drain
		s.first = p.Members
	}
	s.last = p.Members
	c.seen[node] = s
	return s.first - s.last
}
