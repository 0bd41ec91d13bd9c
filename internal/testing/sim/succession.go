package sim

import (
	"slices"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/replica/engine/tenure"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
)

// keptFirstTerms counts the groups whose first term has passed to a later process.
const keptFirstTerms = "first terms led across a restart"

// succession is what the wire has shown of a process's request to keep the leaderships of its predecessor.
type succession struct {
	drawn     map[uint64]uint64 // by boot, the number that each process of the node has drawn
	confirmed []confirmation    // to the present process, until it has taken over
}

// A confirmation is another node's consent to a succession.
type confirmation struct {
	by ident.NodeID
	engine.Succession
}

// begin notes a new process.
func (s *succession) begin(boot, drawn uint64) {
	if s.drawn == nil {
		s.drawn = make(map[uint64]uint64)
	}
	s.drawn[boot], s.confirmed = drawn, nil
}

// answered gets each answer that reaches the process.
func (s *succession) answered(by ident.NodeID, request, answer []byte) {
	if rpc.Operation(request[0]) != rpc.OpSuccession {
		return
	}
	asked, malformed := rpc.Decoded[engine.Succession](request[1:], nil)
	said, err := rpc.Decoded[engine.Confirmation](rpc.ReadAnswer(by, "", answer))
	if malformed == nil && err == nil && said.Confirmed {
		s.confirmed = append(s.confirmed, confirmation{by, asked})
	}
}

// checkSuccession acts once, in the step in which a process takes over leaderships. It checks and passes on the first
// term of each listed group that the process leads then. If the process leads any other first term of a predecessor,
// leadsFirst reports that.
func (n *node) checkSuccession() {
	s := &n.succession
	if len(s.confirmed) == 0 || n.host == nil || n.host.Reports.MemberCounts().LedOn == 0 {
		return
	}
	list := tenure.Load(n.disk.store.Store) // bypasses the faults of the disk
	for _, led := range list.Led {
		g := n.w.groupOf(led.Group)
		info, _ := n.host.Directory.Info(led.Group)
		if g == nil || info.Role != consensus.Leader || info.Term != 1 {
			continue
		}
		if !g.mayPassTo(n, list.Boot, led) {
			n.w.violate(Elected, "group %d: node %d keeps the first term of boot %d in boot %d without a right to it",
				g.id, n.id, g.firstBoot, n.boot)
		}
		g.firstBoot = n.boot
		n.w.result.Counts[keptFirstTerms]++
	}
	s.confirmed = nil
}

// mayPassTo reports whether the present process of a node may keep the first term, which the process from has listed
// at its stop. That process must have been the last to lead the term, and the group must have other members, whose
// nodes have all confirmed the succession.
func (g *groupModel) mayPassTo(n *node, from uint64, led tenure.Leadership) bool {
	s := &n.succession
	if led.Term != 1 || from != s.drawn[g.firstBoot] {
		return false
	}
	asked := engine.Succession{Node: n.id, From: from, To: s.drawn[n.boot]}
	c := &g.configAt(nil, led.Index).config
	others := slices.Concat(c.Voters, c.Outgoing, c.Learners)
	others = slices.DeleteFunc(others, func(m consensus.Member) bool { return ident.NodeID(m.Node) == n.id })
	unconfirmed := func(m consensus.Member) bool {
		return !slices.Contains(s.confirmed, confirmation{ident.NodeID(m.Node), asked})
	}
	return len(others) > 0 && !slices.ContainsFunc(others, unconfirmed)
}
