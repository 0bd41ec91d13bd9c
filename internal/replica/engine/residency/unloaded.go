package residency

import (
	"encoding/binary"
	"iter"
	"math"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/binfmt"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/durable"
	"github.com/raftfleet/raftfleet/internal/state/rsm/lifecycle"
	"github.com/raftfleet/raftfleet/internal/state/timers"
)

// Unloaded is the part of a record that is in memory. It is a copy from the Table, with which it shares Common and
// Origin: they must not be changed.
type Unloaded struct {
	Numbers
	Name   string
	Nodes  Nodes
	Common *Common
	Origin *Origin // nil if only the stored spec has it, or if that has more
}

// Numbers is the part of an Unloaded that has no pointers.
type Numbers struct {
	Index       uint64 // of the last entry that is committed
	Round       uint64 // see consensus.Rested
	ConfigIndex uint64
	Size        int64  // of the snapshot
	Due         int64  // when its first timer fires, or it ends unused; 0 for never
	Created     int64  // as in the Spec, if there is an origin
	LeftAt      uint32 // Memory.UnloadedEarly then
	Timers      uint16 // see CountTimers
	Tail        uint8  // the size of the entries behind the snapshot of a small object, see MaxTail
	Open        uint8  // how many of these entries come after Index
	Probation   uint8  // how many more times it must come back soon before it stays, see Memory.Probation
	Work        Work
}

// Work says whether the group of a record has something to do before it is due.
type Work uint8

const (
	NoWork         Work = iota
	HasEffects          // see records.Busy: the record is due, but waits while its leader runs
	HasTransaction      // likewise, and a transaction is open
	WorkUnknown         // the leader has not yet said what follows from the last entries
)

// DueSinceStart is the due time of a member that a start had no room to load. It has passed by any clock.
const DueSinceStart = 1

// Last returns the index of the last entry.
func (n *Numbers) Last() uint64 { return n.Index + uint64(n.Open) }

// AwaitsFirstEntry reports whether the record belongs to a new group, whose leader may never have begun.
func (n *Numbers) AwaitsFirstEntry() bool { return n.Last() == 1 && n.Work == WorkUnknown }

// Common is the part of an Unloaded that many others have too. It is in memory once.
type Common struct {
	Type        string
	RemoveAfter time.Duration // of the type in this build; known only if it Follows
	Member      ident.MemberID
	Term        uint64
	Vote        consensus.MemberID // in that term; known only if it Follows
	LastTerm    uint64             // of the last entry; known only if it Follows
	Promise     uint64             // see consensus.Core.PromiseTicks; known only if it Follows
	Leader      consensus.MemberID // of the term, 0 if the group has to elect one
	LeaderNode  ident.NodeID
	LeaderBoot  uint64 // of the leader's process
	Inherited   bool   // it has led since before the start, so this build has never loaded it
	Changing    bool   // its disk may be ahead of all this, see Table.Hold
	Sealed      uint64
	Leases      bool // the group uses leases; known only if the member was loaded before
	LeaseOver   bool // see consensus.Rested
	Unlogged    bool // the snapshot has everything. The log may still be there, because its deletion is not written yet
	LogBegins   bool // although it is Unlogged, a write that a load has overtaken begins its log
	Follows     bool // as a follower, it may take messages without a load, see Table.Step
	// TimerTrouble is nil unless timers are failing or have failed. Only such a member has a Common of its own.
	TimerTrouble *timers.Trouble
	// LeaderBeforeStart decides only who reports that trouble. LeaderBoot then belongs to it, see durable.TimerTrouble.
	LeaderBeforeStart ident.NodeID
}

// CountTimers returns the number of timers that an Unloaded reports.
func CountTimers(n int64) uint16 { return uint16(min(n, math.MaxUint16)) }

// Rested returns what the core sleeps on from.
func (u *Unloaded) Rested() consensus.Rested {
	c := u.Common
	r := consensus.Rested{Leader: c.Leader, Term: c.Term, Index: u.Index, Round: u.Round, LeaseOver: c.LeaseOver}
	if c.Follows && !c.Leads() && c.LastTerm != c.Term {
		// It has answered heartbeats of a leader that has not caught it up yet. So none of that leader's messages is old.
		r.Round = 0
	}
	return r
}

// CatchUp returns the consensus.CatchUp for the voter on a node, if the record leads an idle object.
func (u *Unloaded) CatchUp(node ident.NodeID) (consensus.CatchUp, bool) {
	c, voters := u.Common, u.AppendVoters(make([]consensus.Member, 0, 9))
	i := slices.IndexFunc(voters, func(v consensus.Member) bool { return ident.NodeID(v.Node) == node })
	settled := c.Follows && c.LastTerm == c.Term && !c.Changing && u.Open == 0 && u.Work == NoWork
	if i < 0 || !c.Leads() || !settled {
		return consensus.CatchUp{}, false
	}
	return consensus.CatchUp{Leader: c.Leader, Follower: voters[i], Term: c.Term, Last: u.Index, Round: u.Round}, true
}

// Leads reports whether the member leads on if there is a quorum.
func (c *Common) Leads() bool { return c.Leader == consensus.MemberID(c.Member) }

// Serves reports whether the member leads a group that has not ended.
func (c *Common) Serves() bool { return c.Leads() && c.Sealed != lifecycle.EndedSeal }

// AppendVoters appends the voters of the configuration.
func (u *Unloaded) AppendVoters(voters []consensus.Member) []consensus.Member {
	for n := u.Nodes; n != ""; n = n[nodeBytes:] {
		if n[nodeBytes-1] == 1 {
			voters = append(voters, consensus.Member{ID: n.firstMember(), Node: uint64(n.first())})
		}
	}
	return voters
}

// AppendOthers appends the nodes of the configuration, except one.
func (u *Unloaded) AppendOthers(nodes []ident.NodeID, except ident.NodeID) []ident.NodeID {
	for node := range u.AllNodes() {
		if node != except {
			nodes = append(nodes, node)
		}
	}
	return nodes
}

// Nodes is an encoded configuration, which most groups share with others. For each member it has the node, the ID, and
// 1 if the member votes.
type Nodes string

const nodeBytes = 8 + 8 + 1

// NodesOf encodes a configuration.
func NodesOf(c *consensus.Configuration) Nodes {
	b := make([]byte, 0, 5*nodeBytes)
	for _, m := range c.All() {
		b = appendNode(b, m, c.IsVoter(m.ID))
	}
	return Nodes(b)
}

func appendNode(b []byte, m consensus.Member, votes bool) []byte {
	b = binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(b, m.Node), uint64(m.ID))
	return append(b, binfmt.ByteOf(votes))
}

func (n Nodes) first() ident.NodeID { return ident.NodeID(binary.LittleEndian.Uint64([]byte(n[:8]))) }

func (n Nodes) firstMember() consensus.MemberID {
	return consensus.MemberID(binary.LittleEndian.Uint64([]byte(n[8:16])))
}

// HasVoter reports whether a member votes, and is on a node.
func (n Nodes) HasVoter(id consensus.MemberID, node ident.NodeID) bool {
	wanted := appendNode(make([]byte, 0, nodeBytes), consensus.Member{ID: id, Node: uint64(node)}, true)
	for ; n != ""; n = n[nodeBytes:] {
		if string(n[:nodeBytes]) == string(wanted) {
			return true
		}
	}
	return false
}

// Among returns the nodes that are also in a list.
func (n Nodes) Among(list []ident.NodeID) (found []uint64) {
	for ; n != "" && len(list) > 0; n = n[nodeBytes:] {
		if slices.Contains(list, n.first()) {
			found = append(found, uint64(n.first()))
		}
	}
	return found
}

// AllNodes returns the nodes of the configuration, and whether the member there votes.
func (u *Unloaded) AllNodes() iter.Seq2[ident.NodeID, bool] {
	return func(yield func(ident.NodeID, bool) bool) {
		for n := u.Nodes; n != "" && yield(n.first(), n[nodeBytes-1] == 1); n = n[nodeBytes:] {
		}
	}
}

// Origin is the part of a Spec that says how a group began. In a small fleet a million groups have only a few different ones. If a member's origin stays
// in memory, loading it does not read its stored spec, which would be another page of the disk.
type Origin struct {
	config string
	voters string // peerBytes for each
	loaded bool
}

const (
	peerBytes = 16
	// maxOrigins is how many different ones a node keeps.
	maxOrigins = 4096
)

func OriginOf(s *durable.Spec) *Origin {
	voters := make([]byte, 0, 5*peerBytes)
	for _, p := range s.InitialVoters {
		voters = binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(voters, uint64(p.Member)), uint64(p.Node))
	}
	return &Origin{string(s.Config), string(voters), s.Loaded}
}

// Complete sets the fields of a Spec that the origin has.
func (o *Origin) Complete(s *durable.Spec) {
	if s.Loaded = o.loaded; o.config != "" {
		s.Config = []byte(o.config)
	}
	s.InitialVoters = make([]durable.Peer, len(o.voters)/peerBytes)
	for i := range s.InitialVoters {
		b := []byte(o.voters[i*peerBytes:][:peerBytes])
		s.InitialVoters[i] = durable.Peer{Member: ident.MemberID(binary.LittleEndian.Uint64(b)), Node: ident.NodeID(binary.LittleEndian.Uint64(b[8:]))}
	}
}
