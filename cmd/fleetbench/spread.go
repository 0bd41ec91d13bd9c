package main

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
)

// atOnce is how many groups are added, moved or asked at once.
const atOnce = 256

// forEach calls f for 0 to n-1, some at once, and returns the first error.
func forEach(n int, f func(i int) error) error {
	var wg sync.WaitGroup
	var failed atomic.Pointer[error]
	var next atomic.Int64
	for range min(atOnce, n) {
		wg.Go(func() {
			for failed.Load() == nil {
				i := int(next.Add(1)) - 1
				if i >= n {
					return
				}
				if err := f(i); err != nil {
					failed.CompareAndSwap(nil, &err)
				}
			}
		})
	}
	wg.Wait()
	if err := failed.Load(); err != nil {
		return *err
	}
	return nil
}

func groupName(i int) string { return fmt.Sprintf("bench-%06d", i) }

// useLimit is the time limit until one group has a leader. It may wait for others.
const useLimit = 30 * time.Second

// AddArgs are the arguments of Add.
type AddArgs struct {
	Groups, Used, Replicas int
	Type                   string
}

// Added is how long it took to add groups, and until those that are used had a leader.
type Added struct{ Add, Use time.Duration }

// Add adds groups, and makes some of them elect a leader.
func (c *child) Add(a AddArgs, took *Added) error {
	typ := types[slices.IndexFunc(types, func(t group.Type) bool { return t.TypeName() == a.Type })]
	began := time.Now()
	if _, err := c.node.AddConsensusGroups(c.ctx, func(yield func(string) bool) {
		for i := 0; i < a.Groups && yield(groupName(i)); i++ {
		}
	}, a.Replicas, typ); err != nil {
		return err
	}
	took.Add, began = time.Since(began), time.Now()
	err := forEach(a.Used, func(i int) error {
		var ready bool
		return c.AwaitLeader(i, &ready)
	})
	took.Use = time.Since(began)
	return err
}

func (c *child) groups() ([]view.Group, error) {
	var all []view.Group
	for g, err := range c.node.Groups(c.ctx, fleet.GroupFilter{Used: true}) {
		if err != nil {
			return nil, err
		}
		all = append(all, g)
	}
	return all, nil
}

// handover is one transfer that makes leaders more even.
type handover struct{ group, to string }

// evenHandovers returns the transfers after which all nodes lead almost equally many groups, and how many groups each
// node leads now. known is false if the leader of a group is not known.
func evenHandovers(groups []view.Group, processes int) (handovers []handover, leaders map[string]int, known bool) {
	leaders = make(map[string]int)
	for _, g := range groups {
		for _, m := range g.Members {
			leaders[m] += 0
		}
		if g.Leader == "" {
			return nil, leaders, false
		}
		leaders[g.Leader]++
	}
	load := make(map[string]int, len(leaders))
	for name, n := range leaders {
		load[name] = n
	}
	maxLeaders := (len(groups) + processes - 1) / processes
	minLeaders := len(groups) / processes
	for _, g := range groups {
		to := ""
		for _, m := range g.Members {
			if to == "" || load[m] < load[to] {
				to = m
			}
		}
		if to == "" || load[g.Leader]-load[to] < 2 && (load[g.Leader] <= maxLeaders || load[to] >= minLeaders) {
			continue
		}
		load[g.Leader]--
		load[to]++
		handovers = append(handovers, handover{g.Name, to})
	}
	return handovers, leaders, true
}

// steady is how long leaders must stay even, because the fleet also moves leaders to its preferred ones.
const steady = time.Second

// Spread moves leaders until all nodes lead equally many groups, and returns how many each node leads. It stops after
// half a minute, even if the leaders are not even yet.
func (c *child) Spread(processes int, each *[]int) error {
	limit := time.Now().Add(30 * time.Second)
	var since time.Time
	for {
		groups, err := c.groups()
		if err != nil {
			return err
		}
		handovers, leaders, known := evenHandovers(groups, processes)
		now := time.Now()
		if !known || len(handovers) > 0 {
			since = time.Time{}
		} else if since.IsZero() {
			since = now
		}
		if !since.IsZero() && now.Sub(since) >= steady || now.After(limit) {
			for _, name := range slices.Sorted(maps.Keys(leaders)) {
				*each = append(*each, leaders[name])
			}
			if now.After(limit) && !known {
				g := groups[slices.IndexFunc(groups, func(g view.Group) bool { return g.Leader == "" })]
				return fmt.Errorf("group %q has no leader after half a minute", g.Name)
			}
			return nil
		}
		// The next round repeats failed transfers.
		_ = forEach(len(handovers), func(i int) error {
			ctx, cancel := context.WithTimeout(c.ctx, 5*time.Second)
			defer cancel()
			_ = c.node.TransferLeader(ctx, handovers[i].group, handovers[i].to)
			return nil
		})
		if err := sleep(c.ctx, 100*time.Millisecond); err != nil {
			return err
		}
	}
}

// hosted returns the groups that have a member on this node, by its copy of the catalog.
func (c *child) hosted() ([]view.Group, error) {
	groups, err := c.groups()
	return slices.DeleteFunc(groups, func(g view.Group) bool { return !slices.Contains(g.Members, c.node.Name()) }), err
}

// Hosted returns how many members this node has.
func (c *child) Hosted(_ bool, members *int) error {
	groups, err := c.hosted()
	*members = len(groups)
	return err
}

// AwaitServing waits until every member of this node has answered a linearizable query. members is their number,
// because a node that has just started may not know all of its groups yet.
func (c *child) AwaitServing(members int, _ *bool) error {
	served := make(map[string]bool, members)
	for len(served) < members {
		groups, err := c.hosted()
		if err != nil {
			return err
		}
		groups = slices.DeleteFunc(groups, func(g view.Group) bool { return served[g.Name] })
		if err := forEach(len(groups), func(i int) error { return c.served(groups[i].Name) }); err != nil {
			return err
		}
		for _, g := range groups {
			served[g.Name] = true
		}
		if len(groups) == 0 {
			if err := sleep(c.ctx, 10*time.Millisecond); err != nil {
				return fmt.Errorf("%d of %d members are known: %w", len(served), members, err)
			}
		}
	}
	return nil
}

func (c *child) served(name string) error {
	for {
		// The local query makes sure that the member on this node answers.
		_, err := c.node.Query(c.ctx, name, nil, group.Local())
		if err == nil {
			_, err = c.node.Query(c.ctx, name, nil, group.AnyMember())
		}
		if err == nil {
			return nil
		}
		if e := sleep(c.ctx, 10*time.Millisecond); e != nil {
			return fmt.Errorf("%w; last: %w", e, err)
		}
	}
}

// AwaitLeader waits until a group has a leader. If nobody has used it, it begins.
func (c *child) AwaitLeader(i int, _ *bool) error {
	ctx, cancel := context.WithTimeout(c.ctx, useLimit)
	defer cancel()
	for {
		_, _, err := c.node.Leader(ctx, groupName(i))
		if err == nil || sleep(ctx, 10*time.Millisecond) != nil {
			return err
		}
	}
}
