package diagnostics

import (
	"context"
	"fmt"
	"maps"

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

// Lagging answers rpc.OpLagging: the lagging voters of the groups that this node leads and that have a voter on the
// given node.
func (in *Inspector) Lagging(ctx context.Context, with ident.NodeID) map[ident.GroupID]lagging {
	all := make(map[ident.GroupID]lagging)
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
	all := make(map[ident.GroupID]lagging)
	request := rpc.AppendGroup(nil, rpc.OpLagging, ident.GroupID(with), nil)
	askAll(ctx, in, request, func() map[ident.GroupID]lagging { return in.Lagging(ctx, with) }, func(_ ident.NodeID, led map[ident.GroupID]lagging, err error) {
		if err == nil { // leaders reports the nodes that do not answer
			maps.Copy(all, led)
		}
	})
	return all
}
