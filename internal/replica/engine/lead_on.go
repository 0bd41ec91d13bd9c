package engine

import (
	"slices"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/residency"
	"github.com/raftfleet/raftfleet/internal/replica/engine/tenure"
)

// After a restart, the first call of each idle group would need an election, which doubles its cost. So a process that
// stops cleanly lists the idle objects that it leads, and its successor keeps leading them in the same terms.
//
// To Raft, that is only a long pause, provided that the successor knows all that its predecessor has ever sent. The
// list has the end of each log and a bound for the rounds, and it is written when nothing more can be sent. What
// remains is a copy of the data directory that is started a second time: it would send other entries for the same
// index and term. So the nodes of all other members must confirm that no other process has come in between.

// mostChanged limits the groups that a node names when it confirms a successor.
const mostChanged = 100_000

// saveTenure runs when the event loops have ended. members are those in memory.
func (h *loader) saveTenure(members []*member) {
	if h.failed.Load() || !h.host.Versions.Assumes(feature.Outlooks) {
		return
	}
	list := tenure.List{Boot: h.config.Boot}
	add := func(g ident.GroupID, term, index, round uint64) {
		list.Led = append(list.Led, tenure.Leadership{Group: g, Term: term, Index: index})
		list.Round = max(list.Round, round)
	}
	for _, m := range members {
		if m.failed == nil && m.role == consensus.Leader && m.applier.IsObject() && !m.core.UsesLeases() {
			if r, rests := m.core.Rest(); rests && r.Leader == m.core.ID() {
				add(m.spec.Group, r.Term, r.Index, r.Round)
			}
		}
	}
	v := h.members.View()
	v.EachUnloaded(func(g ident.GroupID, n *residency.Numbers, c *residency.Common) {
		if c.Leads() && c.Follows && !c.Leases && !c.Changing {
			add(g, c.Term, n.Index, n.Round)
		}
	})
	v.Close()
	list.Led = slices.DeleteFunc(list.Led, func(l tenure.Leadership) bool { return h.health.behind.Of(l.Group) != nil })
	if err := list.Save(h.store); err != nil {
		h.log.Info("the idle groups that this node leads will need elections after its start", "error", err)
	}
}

// Tenure returns what the last process of this node that has stopped cleanly was leading.
func (h *Lifecycle) Tenure() tenure.List { return tenure.Load(h.store) }

// A Succession says that one process of a node follows another.
type Succession struct {
	Node     ident.NodeID
	From, To uint64
}

// SuccessionOf returns what the other nodes must confirm for a list of Tenure.
func (h *Lifecycle) SuccessionOf(l *tenure.List) Succession {
	return Succession{Node: h.node, From: l.Boot, To: h.config.Boot}
}

// Sharers returns the nodes that share groups with this one, in ascending order.
func (h *Health) Sharers() []ident.NodeID { return h.peers.Nodes() }

// A Confirmation is the answer to a Succession.
type Confirmation struct {
	Confirmed bool
	Changed   []ident.GroupID // have gone on without the node, so most have other leaders by now
}

// Confirm answers the Succession of another node. It never confirms two successors of one process.
func (h *Directory) Confirm(s Succession) Confirmation {
	var changed []ident.GroupID
	for _, info := range h.LeadingIf(func(*Info) bool { return true }) { // first, because they are falling asleep
		changed = append(changed, info.Group)
	}
	changed = append(changed, h.health.behind.Lacking(uint64(s.Node))...)
	if !h.health.peers.Succeeds(s.Node, s.From, s.To) || len(changed) > mostChanged {
		return Confirmation{}
	}
	return Confirmation{Confirmed: true, Changed: changed}
}

// LeadOn makes records the leaders that a list says they were, and returns their number. answers has those of the
// other nodes to its Succession.
func (h *Lifecycle) LeadOn(l *tenure.List, answers map[ident.NodeID]Confirmation) (count int) {
	changed := make(map[ident.GroupID]bool)
	for _, a := range answers {
		for _, g := range a.Changed {
			changed[g] = true
		}
	}
	confirmed := func(u *residency.Unloaded) bool {
		others := u.AppendOthers(make([]ident.NodeID, 0, 9), h.node)
		refuses := func(node ident.NodeID) bool { return !answers[node].Confirmed }
		return len(others) > 0 && !slices.ContainsFunc(others, refuses) // an only member has no witness
	}
	for _, led := range l.Led {
		if changed[led.Group] || h.config.Retired.Has(led.Group) {
			continue
		}
		was := consensus.Rested{Term: led.Term, Index: led.Index, Round: l.Round}
		if h.members.LeadOn(led.Group, h.node, was, confirmed) {
			count++
		}
	}
	h.loader.ledOn.Add(int64(count))
	return count
}
