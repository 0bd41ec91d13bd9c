// Package replicastatus reports the state of the members of groups: who leads, how far each log goes, and who lags behind.
//
// Each node answers for its own members with [Members.Status], and asks other nodes with [Members.Ask]. All reports may be old
// by the time they arrive.
package replicastatus

import (
	"context"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/cache"
	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/replica/engine/traffic"
	"github.com/raftfleet/raftfleet/internal/routing/peers"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// Members asks the members of groups, here and on other nodes.
type Members struct {
	Snapshots *engine.Snapshots
	Directory *engine.Directory
	Client    *rpc.Client
	Peers     *peers.Peers
	// Route returns the cached route of a group.
	Route func(name string) (cache.Route, bool)
	// NextStep returns the next step of a group that this node leads towards its target, and whether it has to wait.
	NextStep func(g ident.GroupID, s *consensus.Status) (step string, waits bool)
}

const (
	// Timeout bounds how long a look at the whole fleet waits for a node.
	Timeout = time.Second
	// Parallel is how many groups are asked at once.
	Parallel = 16
	// CaughtUpEntries is how many entries a member may lack and still count as caught up.
	CaughtUpEntries = 250
	// PendingShown is how many timers, and how many effects, a node lists of a group.
	PendingShown = 10
)

// Report is what one member knows about its group.
type Report struct {
	Member       ident.MemberID // the one that reports
	Config       []byte         // its newest configuration, encoded
	Leader       ident.NodeID   // 0 if unknown
	Term, Commit uint64
	Durable      uint64 // index of the last entry on its disk
	DurableTerm  uint64 // term of that entry
	LogBytes     uint64
	SnapshotSize int64
	Asleep       bool
	Unloaded     bool
	Load         traffic.Load
	Step         string // from the leader only: the next step to the target
	Waits        bool   // the step has to wait
	Members      []Member
}

// Member is one member of the reporting member's configuration.
type Member struct {
	ID           ident.MemberID
	Node         ident.NodeID
	Role         string // leader, voter, outgoing or learner
	Applied, Lag uint64
	Unresponsive bool
	Receiving    bool              `msgpack:",omitempty"` // a snapshot
	Copy         *traffic.Progress `msgpack:",omitempty"` // of that snapshot, if it is large
}

// Status returns the report of this node's member.
func (m *Members) Status(ctx context.Context, g ident.GroupID) (Report, error) {
	s, err := m.Directory.Status(ctx, g)
	if err != nil {
		return Report{}, err
	}
	if s.Info.Failed != nil {
		return Report{}, s.Info.Failed
	}
	core, config := &s.Core, &s.Core.Config
	r := Report{
		Member: ident.MemberID(core.ID), Config: config.AppendBinary(nil), Leader: s.Info.Leader, Term: s.Info.Term, Commit: core.Commit,
		Durable: core.Durable, DurableTerm: core.DurableTerm, LogBytes: core.LogBytes, SnapshotSize: s.SnapshotSize, Asleep: s.Info.Asleep, Unloaded: s.Info.Unloaded, Load: s.Load,
	}
	for _, x := range slices.Concat(config.Voters, config.Outgoing, config.Learners) {
		if slices.ContainsFunc(r.Members, func(m Member) bool { return m.ID == ident.MemberID(x.ID) }) {
			continue // a voter of both halves of a joint configuration
		}
		behind, answers := Lag(core, x.ID)
		to := Member{ID: ident.MemberID(x.ID), Node: ident.NodeID(x.Node), Role: "outgoing", Applied: core.Last - behind, Lag: behind, Unresponsive: !answers}
		to.Receiving = slices.ContainsFunc(core.Members, func(p consensus.MemberStatus) bool { return p.ID == x.ID && p.RecentlyActive && p.Snapshot != 0 })
		if to.Receiving {
			to.Copy = m.Snapshots.CopyProgress(g, to.Node)
		}
		switch {
		case to.Node == r.Leader:
			to.Role = "leader"
		case slices.Contains(config.Voters, x):
			to.Role = "voter"
		case config.IsLearner(x.ID):
			to.Role = "learner"
		}
		if x.ID == core.ID {
			to.Applied = core.Applied
		}
		r.Members = append(r.Members, to)
	}
	if core.Role == consensus.Leader {
		r.Step, r.Waits = m.NextStep(g, core)
	}
	return r, nil
}

// Ask returns the report of a node's member.
func (m *Members) Ask(ctx context.Context, g ident.GroupID, node ident.NodeID) (Report, error) {
	return rpc.Decoded[Report](m.Client.Ask(ctx, node, rpc.AppendGroup(nil, rpc.OpStatus, g, nil)))
}

// AskLeader returns the report of a group's leader and true, or else that of the member with the newest term.
func (m *Members) AskLeader(ctx context.Context, g *catalog.Group) (best Report, leads bool) {
	asked := make(map[ident.NodeID]bool)
	var next []ident.NodeID
	if route, ok := m.Route(g.Name); ok && route.Group == g.ID {
		next = append(next, route.Leader)
	}
	for _, x := range slices.Concat(g.Configured(), g.Target) {
		if m.Peers.Hears(x.Node) {
			next = append(next, x.Node)
		}
	}
	for len(next) > 0 {
		id := next[0]
		next = next[1:]
		if id == 0 || asked[id] {
			continue
		}
		asked[id] = true
		r, err := m.Ask(ctx, g.ID, id)
		if err != nil {
			continue
		}
		if r.Leader == id {
			return r, true
		}
		if r.Term >= best.Term {
			best = r
		}
		next = slices.Insert(next, 0, r.Leader)
	}
	return best, false
}

// Elects returns the node of the member that reports if its group sleeps without a leader, and 0 otherwise. A call to that member
// makes it elect one.
func (r *Report) Elects() ident.NodeID {
	if r.Asleep && r.Leader == 0 {
		for _, m := range r.Members {
			if m.ID == r.Member {
				return m.Node
			}
		}
	}
	return 0
}

// KnowsProgress reports whether Applied and Lag of one of the report's members are meaningful. Only a leader tracks the
// others, and when it falls asleep, it only remembers which of them lack entries. heard says whether the member's node
// is up.
func (r *Report) KnowsProgress(m Member, heard bool) bool {
	leads := slices.ContainsFunc(r.Members, func(x Member) bool { return x.ID == r.Member && x.Node == r.Leader })
	switch {
	case m.ID == r.Member:
		return true
	case m.Unresponsive:
		return leads && !r.Asleep && m.Applied > 0
	}
	return leads || heard
}

// MoreComplete reports whether r's member has more of the acknowledged entries on its disk than the other one. Like an
// election, it compares the terms first: a longer log that ends in an older term may have been replaced.
func (r Report) MoreComplete(than Report) bool {
	if r.DurableTerm != than.DurableTerm {
		return r.DurableTerm > than.DurableTerm
	}
	return r.Durable > than.Durable
}

// Lag returns how many entries a member lacks, as its leader sees it. It returns false if the member does not answer, or has
// not answered this leader yet.
func Lag(s *consensus.Status, id consensus.MemberID) (uint64, bool) {
	if id == s.ID {
		return 0, true
	}
	if s.Asleep { // then all members have everything, except for those whose nodes were gone
		m, _ := s.Config.Member(id)
		return 0, !slices.Contains(s.Behind, m.Node)
	}
	for _, p := range s.Members {
		if p.ID == id {
			return s.Last - min(p.Match, s.Last), p.RecentlyActive && p.Match > 0
		}
	}
	return 0, false
}

// NodesOf returns the nodes of members.
func NodesOf(ms []consensus.Member) []ident.NodeID {
	var out []ident.NodeID
	for _, m := range ms {
		out = append(out, ident.NodeID(m.Node))
	}
	return out
}
