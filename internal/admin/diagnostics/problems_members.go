package diagnostics

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/cluster/replicastatus"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
)

const (
	// maxSampled is the maximum number of groups that are checked. Groups whose members all answer are asleep most of the
	// time, and are not checked.
	maxSampled = 64

	// secondCheck is when members with a problem, and groups without a leader, are checked again: they may have just started.
	secondCheck = 250 * time.Millisecond

	// lateBy is how far a voter may be behind its leader, as a multiple of the entries that are added until the second check: here it
	// is 5 s.
	lateBy = 20
)

// memberProblems describes nodes that gossip hears, but whose members do not answer the leaders on this node, or do not keep up with
// them. Their groups continue, but the next node that fails may stop them.
func (in *Inspector) memberProblems() []view.Problem {
	ctx, cancel := in.Exec.WithTimeout(in.Exec.Context(), replicastatus.Timeout/2) // the asking node waits for replicastatus.Timeout
	defer cancel()
	before := in.withProblems(ctx)
	if len(before) == 0 || scheduler.Sleep(ctx, in.Exec, secondCheck) != nil {
		return nil
	}
	silent, late := make(map[ident.NodeID]int), make(map[ident.NodeID]int) // groups by node
	// The order is fixed, because without sends a request: the same run of the simulator must send the same.
	for _, g := range slices.Sorted(maps.Keys(before)) {
		first := before[g]
		s, err := in.Directory.Status(ctx, g)
		if err != nil || s.Core.Role != consensus.Leader {
			continue
		}
		for _, m := range s.Core.Config.All() {
			node := ident.NodeID(m.Node)
			switch {
			case !in.Peers.Hears(node), in.behindBadLink(node):
			case staysSilent(&first, &s.Core, m.ID) && !in.without(ctx, g, node):
				silent[node]++
			case fallsBehind(&first, &s.Core, m.ID):
				late[node]++
			}
		}
	}
	ns := in.names()
	var out []view.Problem
	for _, node := range slices.Sorted(maps.Keys(silent)) {
		out = append(out, view.Problem{
			Kind: "members_unresponsive", Thing: ns.Of(node),
			Reason: fmt.Sprintf("gossip hears it, but its members do not answer %s, which leads %d of their groups, so they are falling behind", in.name(), silent[node]),
			Remedy: "check the network between the two nodes for a firewall or dropped large packets, and check the disk of " + ns.Of(node),
		})
	}
	for _, node := range slices.Sorted(maps.Keys(late)) {
		out = append(out, view.Problem{
			Kind: "members_late", Thing: ns.Of(node),
			Reason: fmt.Sprintf("its members do not keep up with %s, which leads %d of their groups; if a group needs one of them for its quorum, its commands wait until that member has caught up", in.name(), late[node]),
			Remedy: "check the load and the disk of " + ns.Of(node) + ", and the network between the two nodes",
		})
	}
	return out
}

// withProblems returns the state of the groups that are led here and have a member that does not answer or lacks many entries.
func (in *Inspector) withProblems(ctx context.Context) map[ident.GroupID]consensus.Status {
	found := make(map[ident.GroupID]consensus.Status)
	asked := 0
	for _, info := range in.Directory.LeadingIf(isAwake) {
		if asked++; asked > maxSampled {
			break
		}
		s, err := in.Directory.Status(ctx, info.Group)
		if err != nil || s.Core.Role != consensus.Leader {
			continue
		}
		for _, m := range s.Core.Config.All() {
			if behind, answers := replicastatus.Lag(&s.Core, m.ID); in.Peers.Hears(ident.NodeID(m.Node)) && (!answers || behind > replicastatus.CaughtUpEntries) {
				found[info.Group] = s.Core
			}
		}
	}
	return found
}

func isAwake(info *engine.Info) bool { return !info.Asleep }

// staysSilent reports whether a member had not answered for an election timeout at either check. While groups begin, move or elect leaders,
// each check finds others that have only just started, and on a busy machine their first answer takes a while.
func staysSilent(before, after *consensus.Status, id consensus.MemberID) bool {
	silent := func(s *consensus.Status) bool {
		return !s.Asleep && slices.ContainsFunc(s.Members, func(m consensus.MemberStatus) bool { return m.ID == id && !m.RecentlyActive })
	}
	return silent(before) && silent(after)
}

// fallsBehind reports whether a voter answers but lacks many entries, and does not catch up. It compares two states of the leader,
// with secondCheck between them. A group with many commands always has some on the way.
func fallsBehind(before, after *consensus.Status, id consensus.MemberID) bool {
	for _, m := range after.Members {
		if m.ID == id && m.Snapshot != 0 {
			return false // it is catching up
		}
	}
	was, _ := replicastatus.Lag(before, id)
	lacks, answers := replicastatus.Lag(after, id)
	return after.Config.IsVoter(id) && answers && lacks > replicastatus.CaughtUpEntries && lacks >= was && lacks > lateBy*(after.Last-before.Last)
}

// without reports whether a node says that it does not run its member of a group.
func (in *Inspector) without(ctx context.Context, g ident.GroupID, node ident.NodeID) bool {
	_, err := in.Members.Ask(ctx, g, node)
	return errors.Is(err, group.ErrMemberFailed) || errors.Is(err, group.ErrNoMember) || errors.Is(err, engine.ErrStopped)
}
