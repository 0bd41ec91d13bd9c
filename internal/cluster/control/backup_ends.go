package control

import (
	"context"
	"maps"
	"slices"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// logEnds has the ends of all members' logs, by node.
type logEnds map[ident.NodeID]nodeEnds

// nodeEnds has the log ends of one node. A backup visits its groups in the order of their IDs, so a sorted list causes
// far fewer cache misses than a map.
type nodeEnds struct {
	groups []ident.GroupID // ascending
	ends   []engine.LogEnd
}

// noGroup is the key under which an answer has the process of its node.
const noGroup ident.GroupID = 0

// endsByGroup is the answer to OpLogEnds.
type endsByGroup = map[ident.GroupID]engine.LogEnd

func sortedEnds(all endsByGroup) nodeEnds {
	n := nodeEnds{groups: slices.Sorted(maps.Keys(all)), ends: make([]engine.LogEnd, len(all))}
	for i, g := range n.groups {
		n.ends[i] = all[g]
	}
	return n
}

// of returns the end of a group's log, which is zero if the node has not told it.
func (n nodeEnds) of(g ident.GroupID) engine.LogEnd {
	end, _ := n.find(g)
	return end
}

func (n nodeEnds) find(g ident.GroupID) (_ engine.LogEnd, told bool) {
	if at, found := slices.BinarySearch(n.groups, g); found {
		return n.ends[at], true
	}
	return engine.LogEnd{}, false
}

func (ctl *Backups) logEnds(ctx context.Context) logEnds {
	ends := make(logEnds)
	nodes := append(ctl.Peers.Active(), ctl.ID)
	// With a million members, an answer has 40 MB. Without it, the backup would wake all of their groups, so it is
	// worth waiting for.
	request := []byte{byte(rpc.OpLogEnds)}
	rpc.AskAll(ctx, ctl.Client, nodes, request, rpc.ServeTimeout, func(node ident.NodeID, has endsByGroup, err error) {
		if err == nil {
			ends[node] = sortedEnds(has)
		}
	})
	return ends
}

// LogEnds answers OpLogEnds.
func (ctl *Backups) LogEnds(ctx context.Context) (endsByGroup, error) {
	ends, err := ctl.Directory.LogEnds(ctx)
	if err == nil {
		ends[noGroup] = ctl.processEnd()
	}
	return ends, err
}

func (ctl *Backups) processEnd() engine.LogEnd {
	return engine.LogEnd{Boot: ctl.Boot, Full: ctl.Health.DiskFull(ctl.ID)}
}

// processes returns the processes that have answered.
func (ends logEnds) processes() map[ident.NodeID]uint64 {
	all := make(map[ident.NodeID]uint64)
	for node, has := range ends {
		if boot := has.of(noGroup).Boot; boot != 0 {
			all[node] = boot
		}
	}
	return all
}

// of returns the answers of some processes.
func (ends logEnds) of(processes map[ident.NodeID]uint64) logEnds {
	some := make(logEnds)
	for node, boot := range ends.processes() {
		if processes[node] == boot {
			some[node] = ends[node]
		}
	}
	return some
}

// lastIndex returns the last index that the members of a group have. The group has acknowledged nothing after it, since that would be in
// the logs of a majority. It returns 0 if no majority says what it has, or if the group may have other members than the catalog
// knows: most of the former members have the configuration that replaced them.
func lastIndex(g *catalog.Group, ends logEnds) (last uint64) {
	answers := 0
	for _, m := range g.Configured() {
		end, has := ends[m.Node].find(g.ID)
		if end.Config > g.ConfiguredIndex {
			return 0
		}
		if has && (end.Member == 0 || end.Member == m.ID) { // else it replaces the member, and may have nothing yet
			last = max(last, end.Last)
			answers++
		}
	}
	if 2*answers <= len(g.Configured()) {
		return 0
	}
	return last
}
