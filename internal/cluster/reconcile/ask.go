package reconcile

import (
	"context"
	"slices"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/cluster/planner"
	"github.com/raftfleet/raftfleet/internal/cluster/replicastatus"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/replica/engine/damage"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
)

// Serve answers the requests of the node that plans, and of nodes that start new members.
func (r *Reconciler) Serve(ctx context.Context, request []byte) ([]byte, error) {
	switch rpc.Operation(request[0]) {
	case rpc.OpObserve:
		var nodes []ident.NodeID
		if err := rpc.DecodeBody(request[1:], &nodes); err != nil {
			return nil, err
		}
		return msgpack.Marshal(slices.DeleteFunc(nodes, func(id ident.NodeID) bool { return !r.Peers.Hears(id) }))
	case rpc.OpDamaged:
		return msgpack.Marshal(r.damagedHere())
	case rpc.OpTransferNext:
		return rpc.Handle(request[1:], rpc.Infallible(func(count int) bool { return r.transferNext(ctx, count) }))
	case rpc.OpCalls:
		return rpc.Handle(request[1:], rpc.Infallible(r.CallTimes.take))
	case rpc.OpUsage:
		return rpc.Handle(request[1:], rpc.Infallible(r.Directory.Usage))
	case rpc.OpCopying:
		return rpc.Handle(request[1:], rpc.Infallible(r.Snapshots.Copying))
	case rpc.OpSuccession:
		return rpc.Handle(request[1:], rpc.Infallible(r.Directory.Confirm))
	case rpc.OpSeeds:
		return rpc.Handle(request[1:], r.serveSeeds)
	case rpc.OpSizes:
		var groups []ident.GroupID
		if err := rpc.DecodeBody(request[1:], &groups); err != nil {
			return nil, err
		}
		sizes := make([]int64, len(groups))
		for i, g := range groups {
			if r.Lifecycle.MayHold(g) {
				sizes[i] = planner.InBatch
			} else if size, known := r.Directory.Size(g); known {
				sizes[i] = max(size, 1)
			} else {
				sizes[i] = -1
			}
		}
		return msgpack.Marshal(sizes)
	}
	return nil, rpc.ErrMalformedRequest
}

// askAll sends a request to all the nodes at once, and calls take with each answer. It skips nodes that do not answer.
func askAll[T any](ctx context.Context, r *Reconciler, nodes []ident.NodeID, request []byte, take func(from ident.NodeID, answer T)) {
	rpc.AskAll(ctx, r.Client, nodes, request, replicastatus.Timeout, func(from ident.NodeID, answer T, err error) {
		if err == nil {
			take(from, answer)
		}
	})
}

// missed asks the other nodes which of the given nodes gossip hears there. Only a node that is missed may be declared
// dead.
func (r *Reconciler) missed(ctx context.Context, c *catalog.Machine, nodes []ident.NodeID) map[ident.NodeID]bool {
	if len(nodes) == 0 {
		return nil
	}
	limits, _ := planner.FromSettings(c.Settings(), r.Limits)
	others := r.Peers.Active()
	var heard [][]ident.NodeID
	askAll(ctx, r, others, rpc.EncodeRequest(rpc.OpObserve, nodes), func(_ ident.NodeID, hears []ident.NodeID) { heard = append(heard, hears) })
	return missedBy(nodes, heard, min(limits.Observers, len(others)))
}

// missedBy returns true for the nodes that none of the observers hears, if there are enough observers. heard has the
// answer of each observer.
func missedBy(nodes []ident.NodeID, heard [][]ident.NodeID, enough int) map[ident.NodeID]bool {
	missed := make(map[ident.NodeID]bool, len(nodes))
	for _, node := range nodes {
		missed[node] = len(heard) >= enough && !slices.ContainsFunc(heard, func(hears []ident.NodeID) bool { return slices.Contains(hears, node) })
	}
	return missed
}

// sizes asks the nodes of groups how large these are. The largest answer counts, because a member may lag. So a group is planner.InBatch only
// if all of its members are.
func (r *Reconciler) sizes(ctx context.Context, c *catalog.Machine, groups []ident.GroupID) map[ident.GroupID]int64 {
	if len(groups) == 0 {
		return nil
	}
	on, leases := make(map[ident.NodeID][]ident.GroupID), make(map[ident.GroupID]bool)
	var encoded string // most groups have the same configuration
	var config group.Config
	for _, id := range groups {
		if g, ok := c.GroupByID(id); ok {
			if g.Config != encoded {
				encoded = g.Config
				config, _ = rsm.DecodeConfig([]byte(encoded)) // no member of such a group starts
			}
			leases[id] = config.LeaseDrift > 0
			for _, m := range g.Configured() {
				on[m.Node] = append(on[m.Node], id)
			}
		}
	}
	nodes := slices.DeleteFunc(r.answering(), func(node ident.NodeID) bool { return on[node] == nil })
	answers := make([][]int64, len(nodes))
	_ = r.Exec.Each(len(nodes), len(nodes), func(i int) error {
		b, err := r.Client.AskFor(ctx, nodes[i], rpc.EncodeRequest(rpc.OpSizes, on[nodes[i]]), replicastatus.Timeout)
		if err != nil || rpc.DecodeBody(b, &answers[i]) != nil || len(answers[i]) != len(on[nodes[i]]) {
			answers[i] = nil
		}
		return nil
	})
	sizes := make(map[ident.GroupID]int64, len(groups))
	for i, node := range nodes {
		batches := r.joinsBatches(node)
		for at, size := range answers[i] {
			g := on[node][at]
			if size == planner.InBatch && (!batches || leases[g]) {
				size = 1
			}
			if size >= 0 {
				sizes[g] = max(sizes[g], size)
			}
		}
	}
	return sizes
}

// damagedMember is a member that never serves again, see damage.Is. The planner replaces it.
type damagedMember struct {
	Group  ident.GroupID
	Member ident.MemberID
}

// maxDamaged is how many damaged members a node names at a time.
const maxDamaged = 4096

// damagedHere returns the damaged members of this node. If there are too many, it returns another part each time: some cannot be replaced.
func (r *Reconciler) damagedHere() (out []damagedMember) {
	for _, info := range r.Directory.ActiveIf(func(info *engine.Info) bool {
		return damage.Is(info.Failed) && !info.Group.IsCatalog()
	}) {
		out = append(out, damagedMember{info.Group, info.Member})
	}
	if len(out) <= maxDamaged {
		return out
	}
	first := int(r.damagedAsked.Add(1)%uint32((len(out)+maxDamaged-1)/maxDamaged)) * maxDamaged
	return out[first:min(first+maxDamaged, len(out))]
}

// damagedMembers returns the damaged members of all nodes. A node that does not answer is asked again next time.
func (r *Reconciler) damagedMembers(ctx context.Context) map[ident.GroupID][]catalog.Member {
	found := make(map[ident.GroupID][]catalog.Member)
	askAll(ctx, r, r.answering(), []byte{byte(rpc.OpDamaged)}, func(node ident.NodeID, damaged []damagedMember) {
		for _, m := range damaged {
			found[m.Group] = append(found[m.Group], catalog.Member{ID: m.Member, Node: node})
		}
	})
	return found
}
