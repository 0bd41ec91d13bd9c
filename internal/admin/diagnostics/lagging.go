package diagnostics

import (
	"context"
	"fmt"
	"maps"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/cluster/replicastatus"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
)

// lagging has the voters of a group that are far behind, with the number of entries that each lacks, or 0 if it has not
// answered its leader yet. If the group needed such a voter for its quorum, it would stop until the voter has caught
// up.
type lagging map[ident.NodeID]uint64

func (l lagging) has(id ident.NodeID) bool {
	_, lags := l[id]
	return lags
}

func (l lagging) describe(id ident.NodeID) string {
	if l[id] == 0 {
		return "has not answered the leader yet"
	}
	return fmt.Sprintf("lacks %d entries", l[id])
}

// laggingVoters returns the voters that lag, as the leader of their group knows them.
func laggingVoters(s *consensus.Status) lagging {
	out := make(lagging)
	for _, m := range s.Config.All() {
		if !s.Config.IsVoter(m.ID) {
			continue
		}
		behind, answers := replicastatus.Lag(s, m.ID)
		if !answers {
			out[ident.NodeID(m.Node)] = 0
		} else if behind > replicastatus.CaughtUpEntries {
			out[ident.NodeID(m.Node)] = behind
		}
	}
	return out
}

// maxSleepersReported limits the sleeping groups that Lagging reports for each lagging node.
const maxSleepersReported = 1000

// Lagging answers rpc.OpLagging: the lagging voters of the groups that this node leads and that have a voter on the
// given node. It adds the sleeping groups that have yet to update any node that is back.
func (in *Inspector) Lagging(ctx context.Context, with ident.NodeID) map[ident.GroupID]lagging {
	all := make(map[ident.GroupID]lagging)
	for node, groups := range in.Directory.SleepingBehind(maxSleepersReported) { // first, because they are waking up
		for _, g := range groups {
			if all[g] == nil {
				all[g] = make(lagging)
			}
			all[g][node] = 0
		}
	}
	for _, info := range in.Directory.LeadingIf(isAwake) {
		s, err := in.Directory.Status(ctx, info.Group)
		if err != nil || s.Core.Role != consensus.Leader {
			continue
		}
		for _, m := range s.Core.Config.All() {
			if ident.NodeID(m.Node) == with && s.Core.Config.IsVoter(m.ID) {
				if late := laggingVoters(&s.Core); len(late) > 0 {
					all[info.Group] = late
				}
			}
		}
	}
	return all
}

// lagging asks all nodes for the lagging voters of groups that have a voter on the given node.
func (in *Inspector) lagging(ctx context.Context, with ident.NodeID) map[ident.GroupID]lagging {
	all, _ := in.askLagging(ctx, with, replicastatus.Timeout) // leaders reports the nodes that do not answer
	return all
}

// askLagging is like lagging, and also counts the nodes that do not answer in time.
func (in *Inspector) askLagging(
	ctx context.Context, with ident.NodeID, timeout time.Duration,
) (all map[ident.GroupID]lagging, silent int) {
	all = in.Lagging(ctx, with)
	request := rpc.AppendGroup(nil, rpc.OpLagging, ident.GroupID(with), nil)
	rpc.AskAll(ctx, in.Client, in.Peers.Active(), request, timeout,
		func(_ ident.NodeID, led map[ident.GroupID]lagging, err error) {
			if err != nil {
				silent++
				return
			}
			maps.Copy(all, led)
		})
	return all, silent
}
