package control

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/cluster/replicastatus"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// Replica is what one node says about its replica of a group.
type Replica struct {
	Node   ident.NodeID
	State  ReplicaState
	Err    error // why it does not run
	Report replicastatus.Report
	Config consensus.Configuration // the newest one in its log
}

// ReplicaState says whether a replica runs, and if not, why.
type ReplicaState uint8

const (
	Unreachable ReplicaState = iota // the node does not answer, and gossip does not hear it
	Running                         // the replica runs, and reports what it has
	Failed                          // the replica was stopped: its data or machine is damaged
	Missing                         // the node is alive, but does not have the replica, or not yet
	Unknown                         // the node is alive, but does not say what it has
	Deleted                         // like Missing, but the node may have deleted it, and does not start it
)

// Replicas are the replicas of one group, ordered by node.
type Replicas []Replica

// Replicas asks every node that may host a replica of a group. The lists in the catalog may be old, since the leader
// reports changes later, and not at all while the catalog has no leader. So all nodes of all lists are asked, and the
// configurations of the replicas decide which of them count.
func (ctl *Deps) Replicas(ctx context.Context, g *catalog.Group) Replicas {
	listed := slices.Concat(g.Configured(), g.Target, g.Named)
	nodes := nodesOf(listed)
	c := ctl.Catalog.View()
	if g.Unconfirmed && c != nil { // its members may be others
		for _, n := range c.Nodes() {
			if !slices.Contains(nodes, n.ID) {
				nodes = append(nodes, n.ID)
			}
		}
		found := ctl.replicasOn(ctx, g.ID, nodes, func(catalog.Member) bool { return true })
		for i := range found {
			if found[i].State == Missing { // the recovered catalog may have lost the removal, see package reconcile
				found[i].State = Deleted
			}
		}
		return found
	}
	return ctl.replicasOn(ctx, g.ID, nodes, func(m catalog.Member) bool { return slices.Contains(listed, m) })
}

// replicasOn asks nodes for their replicas of a group. A replica whose member is not a present one counts as missing.
func (ctl *Deps) replicasOn(ctx context.Context, g ident.GroupID, nodes []ident.NodeID, present func(catalog.Member) bool) Replicas {
	var found Replicas
	for _, id := range nodes {
		found = append(found, Replica{Node: id})
	}
	slices.SortFunc(found, func(a, b Replica) int { return cmp.Compare(a.Node, b.Node) })
	_ = ctl.Exec.Each(len(found), len(found), func(i int) error {
		c := &found[i]
		c.Report, c.Err = ctl.Members.Ask(ctx, g, c.Node)
		if c.Err == nil {
			c.Config, c.Err = consensus.DecodeConfiguration(c.Report.Config)
		}
		var answered *rpc.RemoteError
		switch {
		case c.Err == nil && !present(catalog.Member{ID: c.Report.Member, Node: c.Node}):
			c.State, c.Err = Missing, group.ErrNoMember // an earlier member of the group is still there
		case c.Err == nil:
			c.State = Running
		case errors.Is(c.Err, group.ErrMemberFailed):
			c.State = Failed
		case errors.Is(c.Err, group.ErrNoMember):
			c.State = Missing
		case errors.As(c.Err, &answered) || ctl.Peers.Runs(c.Node):
			c.State = Unknown
		}
		return nil
	})
	return found
}

// Survivor chooses the replica from which to recover a group without a quorum, or refuses.
//
// The most complete log has every committed entry that any of the others has. So its configuration is the newest that can be
// known. If a majority of its voters is there (of both halves while it is joint), they can elect a leader, and the group needs
// no recovery. A replica that is not in this configuration has left the group, and may lack commands that were acknowledged
// since.
func (s Replicas) Survivor(ns catalog.Names) (Replica, error) {
	for _, c := range s {
		if c.State == Running && c.Report.Leader == c.Node {
			return refuse("node %s leads it: it needs no recovery, only time or a look at its status; a leader without a majority gives up within seconds", ns.Of(c.Node))
		}
	}
	if newest, _ := s.newest(); len(newest.Voters) > 0 { // a replica that waits for its first state knows no voters
		if there, of, quorum := s.quorum(newest); quorum {
			if i := slices.IndexFunc(s, func(c Replica) bool { return c.State == Missing }); i >= 0 {
				return refuse("%d of %d voters are there, which is a majority: it needs no recovery, only time; if node %s never starts its member, stop that node first", there, of, ns.Of(s[i].Node))
			}
			return refuse("%d of %d voters are there, which is a majority: it needs no recovery, only time or a look at its status", there, of)
		}
	}
	return s.mostComplete(ns)
}

// mostComplete returns the replica with the most complete log among those of the newest configuration.
// It refuses while a node that runs may have a better one.
func (s Replicas) mostComplete(ns catalog.Names) (Replica, error) {
	for _, c := range slices.Backward(s) {
		if c.State == Unknown {
			return refuse("node %s does not say what it has of the group, and gossip still hears it: "+
				"try again in half a minute, or stop the node if this does not change (%v)", ns.Of(c.Node), c.Err)
		}
	}
	newest, runs := s.newest()
	if !runs {
		return refuse("none of its members can be reached: there is nothing to recover from; bring back one of the nodes %s", s.missing(ns))
	}
	best := -1
	for i, c := range s {
		if c.State != Running || !newest.Contains(consensus.MemberID(c.Report.Member)) {
			continue
		}
		voter := newest.IsVoter(consensus.MemberID(c.Report.Member))
		if best < 0 || c.Report.MoreComplete(s[best].Report) ||
			voter && !s[best].Report.MoreComplete(c.Report) && !newest.IsVoter(consensus.MemberID(s[best].Report.Member)) {
			best = i
		}
	}
	if best < 0 {
		return refuse("the members that can be reached have left the group: there is nothing to recover from; bring back one of the nodes %s", s.missing(ns))
	}
	return s[best], nil
}

// stillLost returns an error if members have returned without which the group was to be recovered from another one.
func (s Replicas) stillLost(from Replica, ns catalog.Names) error {
	now, err := s.Survivor(ns)
	if err == nil && now.Report.MoreComplete(from.Report) {
		err = fmt.Errorf("node %s has returned with a more complete member: recover the group again: %w", ns.Of(now.Node), catalog.ErrRefused)
	}
	return err
}

// newest returns the configuration of the most complete log, and whether any replica runs.
func (s Replicas) newest() (c *consensus.Configuration, runs bool) {
	best := -1
	for i, c := range s {
		if c.State == Running && (best < 0 || c.Report.MoreComplete(s[best].Report)) {
			best = i
		}
	}
	if best < 0 {
		return &consensus.Configuration{}, false
	}
	return &s[best].Config, true
}

// quorum reports whether the majorities that a configuration needs are there, and how many of its voters are. A voter
// that its node has not started yet counts too.
func (s Replicas) quorum(c *consensus.Configuration) (there, of int, quorum bool) {
	present := func(v consensus.Member) bool {
		return slices.ContainsFunc(s, func(c Replica) bool {
			return c.State == Running && c.Report.Member == ident.MemberID(v.ID) || c.State == Missing && c.Node == ident.NodeID(v.Node)
		})
	}
	quorum = true
	for _, half := range [...][]consensus.Member{c.Voters, c.Outgoing} {
		up := 0
		for _, v := range half {
			if present(v) {
				up++
			}
		}
		quorum = quorum && (len(half) == 0 || up > len(half)/2)
	}
	for _, m := range c.All() {
		if c.IsVoter(m.ID) {
			of++
			if present(m) {
				there++
			}
		}
	}
	return there, of, quorum
}

// missing names the nodes whose replica cannot be reached or has failed.
func (s Replicas) missing(ns catalog.Names) string {
	var out []string
	for _, c := range s {
		switch c.State {
		case Unreachable:
			out = append(out, ns.Of(c.Node))
		case Failed:
			out = append(out, ns.Of(c.Node)+" (its member failed)")
		}
	}
	if len(out) == 0 {
		return "none"
	}
	slices.Sort(out)
	return strings.Join(out, ", ")
}

// nodesOf returns the nodes of some members in ascending order, each once.
func nodesOf(members []catalog.Member) (nodes []ident.NodeID) {
	for _, m := range members {
		nodes = append(nodes, m.Node)
	}
	slices.Sort(nodes)
	return slices.Compact(nodes)
}

// refuse returns the reason why no replica can be chosen.
func refuse(format string, args ...any) (Replica, error) {
	return Replica{}, fmt.Errorf(format+": %w", append(args, catalog.ErrRefused)...)
}
