package peers

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/gossip"
	"github.com/raftfleet/raftfleet/internal/base/atomics"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/liveness"
)

// Nodes of releases 2 to 7 are refused, see feature.Accepts. Their handshake and their gossip are accepted,
// so only a heartbeat gives them away. From then on the wire has no connection to that process, and it counts as down
// although gossip hears it. An old node sends heartbeats only to nodes that it knows, so nodes share the list of
// refused nodes, see bootstrap.ShareRefusals.
//
// What it sends before its first heartbeat is served. That is safe, because the rules of groups rise only when the heartbeats of all nodes
// allow it, and until then this node stores nothing that the old release cannot read. A request that the old node cannot read just fails.

// TooOldRemedy says what to do about a TooOld.
const TooOldRemedy = "if most nodes are upgraded, upgrade the rest; otherwise restart the upgraded nodes with the old program, and run no recovery; " +
	"then upgrade the fleet to release 8 first, one release at a time, " +
	"or stop all nodes and start them with the new program"

// TooOld describes a process that is refused because of its release.
type TooOld struct {
	Node    ident.NodeID
	Boot    uint64
	Name    string
	Release int
	Since   time.Time `msgpack:"-"` // when this node began to refuse it
}

// Reason says why the process is refused.
func (o *TooOld) Reason() string {
	return fmt.Sprintf("node %s runs release %d, and upgraded nodes work only with release 8 or later", o.Name, o.Release)
}

func (o *TooOld) Error() string { return o.Reason() + ": " + TooOldRemedy }

type process struct {
	node ident.NodeID
	boot uint64
}

// refusals has the refused processes. It is replaced as a whole, so that readers need no lock.
type refusals map[process]*TooOld

// Inspect implements wire.Gate.
func (p *Peers) Inspect(node ident.NodeID, boot uint64, name string, heartbeat []byte) error {
	beat, whole := liveness.ReadHeartbeat(heartbeat)
	if !whole || feature.Accepts(beat.Rules) {
		return nil
	}
	old := TooOld{Node: node, Boot: boot, Name: cmp.Or(name, node.String()), Release: int(beat.Rules)}
	p.Refuse(old)
	return &old
}

// Refuse refuses a process, and reports whether it was accepted until now. Later processes of its node are not affected.
func (p *Peers) Refuse(old TooOld) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if old.Node == p.Self || p.tooOld(old.Node, old.Boot) != nil {
		return false
	}
	all := make(refusals)
	if before := atomics.Load(&p.refused); before != nil {
		maps.Copy(all, *before)
	}
	maps.DeleteFunc(all, func(_ process, other *TooOld) bool { return other.Node == old.Node && !p.stillRuns(other) })
	old.Since = p.Exec.Now()
	all[process{old.Node, old.Boot}] = &old
	atomics.Store(&p.refused, &all)
	p.Changes.Raise()
	return true
}

// Refusal implements wire.Gate.
func (p *Peers) Refusal(node ident.NodeID, boot uint64) error {
	if old := p.tooOld(node, boot); old != nil {
		return old
	}
	return nil
}

func (p *Peers) tooOld(node ident.NodeID, boot uint64) *TooOld {
	if all := atomics.Load(&p.refused); all != nil {
		return (*all)[process{node, boot}]
	}
	return nil
}

// Refused returns the refused processes that still run, ordered by name.
func (p *Peers) Refused() (running []*TooOld) {
	if all := atomics.Load(&p.refused); all != nil {
		for _, old := range *all {
			if p.stillRuns(old) {
				running = append(running, old)
			}
		}
	}
	slices.SortFunc(running, func(a, b *TooOld) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Node, b.Node), cmp.Compare(a.Boot, b.Boot))
	})
	return running
}

func (p *Peers) stillRuns(old *TooOld) bool {
	return slices.ContainsFunc(p.Processes(old.Node), func(m gossip.Member) bool { return m.Alive && m.Boot == old.Boot })
}

// Runs reports whether gossip hears a node, even if it is refused. A refused node may still serve groups together with others of its
// release, so whatever takes a node for lost must ask this, and not Hears.
func (p *Peers) Runs(node ident.NodeID) bool { return p.Hears(node) || p.IsRefused(node) }

// IsRefused reports whether a refused process of the node still runs.
func (p *Peers) IsRefused(node ident.NodeID) bool {
	return atomics.Load(&p.refused) != nil && slices.ContainsFunc(p.Processes(node), func(m gossip.Member) bool {
		return m.Alive && p.tooOld(node, m.Boot) != nil
	})
}

// withoutRefused is a Gossip whose Member and Members show refused processes as down. So the planner gives them no members, and replaces
// those that they have.
type withoutRefused struct {
	Gossip
	peers *Peers
}

func (g withoutRefused) Member(node ident.NodeID) (gossip.Member, bool) {
	m, known := g.Gossip.Member(node)
	g.hide(&m)
	return m, known
}

func (g withoutRefused) Members() []gossip.Member {
	all := g.Gossip.Members()
	if atomics.Load(&g.peers.refused) != nil {
		all = slices.Clone(all)
		for i := range all {
			g.hide(&all[i])
		}
	}
	return all
}

func (g withoutRefused) hide(m *gossip.Member) {
	if old := g.peers.tooOld(m.Node, m.Boot); old != nil && m.Alive {
		m.Alive, m.Since = false, old.Since
	}
}
