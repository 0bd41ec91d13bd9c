// Package durable owns what the store has of a member: its record, and its snapshot with the vote and the idle mark in it. It orders the writes of one
// member, so that no snapshot replaces a newer one, and nothing is written after the member was destroyed.
//
// Any goroutine may use it, but an event loop calls nothing that waits for the disk. Only a member's event loop calls Member.NoteVote.
package durable

import (
	"cmp"
	"slices"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/state/timers"
	"github.com/raftfleet/raftfleet/internal/storage/store"
	"github.com/raftfleet/raftfleet/internal/storage/wal"
)

// Spec describes a member that a node hosts. The node's store keeps it, so that a restart needs nothing else.
type Spec struct {
	Group  ident.GroupID  `msgpack:"g"`
	Member ident.MemberID `msgpack:"m"`
	Name   string         `msgpack:"n"`
	Type   string         `msgpack:"t"`
	Config []byte         `msgpack:"c,omitempty"` // the group's first group.Config, encoded
	// InitialVoters are the voters with which the group began. All members start from this configuration at index 1 of
	// term 1, even those that are added later. The one with the lowest MemberID leads that term, see FirstLeader.
	InitialVoters []Peer `msgpack:"f"`
	// Created is the time with which the group begins, in ns since 1970.
	Created int64 `msgpack:"a,omitempty"`
	// Loaded says that the group begins with a state that one of its members gets from outside.
	Loaded bool `msgpack:"l,omitempty"`
}

// Peer is a member and its node.
type Peer struct {
	Member ident.MemberID `msgpack:"m"`
	Node   ident.NodeID   `msgpack:"n"`
}

// Record is what the node's store has about a member.
type Record struct {
	Spec
	Fenced  uint64        `msgpack:"fenced,omitempty"`  // number of the recovery that fences the member
	Differs *string       `msgpack:"differs,omitempty"` // why the member was stopped for good
	Idle    uint64        `msgpack:"idle,omitempty"`    // see IdleMark
	Due     *store.Due    `msgpack:"due,omitempty"`
	Trouble *TimerTrouble `msgpack:"trouble,omitempty"`
	Lease   *Lease        `msgpack:"lease,omitempty"` // nil unless it has changed since Spec.Config
}

// Key returns the member's key in the store.
func (s *Spec) Key() store.Key { return store.Key{Group: s.Group, Member: s.Member} }

// LogKey returns the key in the log of the member with a key in the store.
func LogKey(k store.Key) wal.Member { return wal.Member{Group: uint64(k.Group), ID: uint64(k.Member)} }

// InitialMeta is the state from which every member of a group starts.
func (s *Spec) InitialMeta() consensus.SnapshotMeta {
	meta := consensus.SnapshotMeta{Index: 1, Term: 1, ConfigIndex: 1}
	for _, p := range s.InitialVoters {
		meta.Config.Voters = append(meta.Config.Voters, consensus.Member{ID: consensus.MemberID(p.Member), Node: uint64(p.Node)})
	}
	slices.SortFunc(meta.Config.Voters, func(a, b consensus.Member) int { return cmp.Compare(a.ID, b.ID) })
	return meta
}

// IsInitial reports whether the member is one of the InitialVoters.
func (s *Spec) IsInitial() bool {
	return slices.ContainsFunc(s.InitialVoters, func(p Peer) bool { return p.Member == s.Member })
}

// FirstLeader returns the member that leads the group's first term without an election, 0 if there is none.
func (s *Spec) FirstLeader() consensus.MemberID {
	if s.Loaded || !s.IsInitial() {
		return 0
	}
	return s.InitialMeta().Config.Voters[0].ID
}

// An IdleMark on disk says that a member had nothing to do when its log ended at an index, at least until something was due. If the log still ends
// there, a start leaves the member on disk. The mark is part of a snapshot, of the member's stored spec, or of its log.
type IdleMark struct {
	Index uint64 // 0: there is none
	Due   store.Due
	// Trouble is nil unless timers are failing or have failed. Such a mark fits only into the record.
	Trouble *TimerTrouble
}

// A TimerTrouble lets a node that has started report the failing and failed timers of a member without loading it.
type TimerTrouble struct {
	Timers timers.Trouble `msgpack:"t"`
	// Leader and Boot name the process that led the group. It reports these timers itself for as long as it runs.
	Leader ident.NodeID `msgpack:"l,omitempty"`
	Boot   uint64       `msgpack:"b,omitempty"`
}

// Equal reports whether two marks say the same.
func (m IdleMark) Equal(o IdleMark) bool {
	if m.Trouble != nil && o.Trouble != nil && *m.Trouble == *o.Trouble {
		o.Trouble = m.Trouble
	}
	return m == o
}

// StoredMark is an IdleMark on disk.
type StoredMark struct {
	IdleMark
	Recorded bool // it is in the record, and not in the snapshot
}

// NewerMark returns the mark of a member's snapshot if that is newer than the one in its record.
func NewerMark(recorded IdleMark, s *store.Snapshot) StoredMark {
	if s.Idle && s.Index > recorded.Index {
		return StoredMark{IdleMark: IdleMark{Index: s.Index, Due: s.Due}}
	}
	return StoredMark{recorded, recorded.Index != 0}
}

// MarkInLog returns the mark at the end of a member's log. Its Index is 0 if there is none.
func MarkInLog(logged *wal.Recovered) IdleMark {
	m := &logged.State.Mark
	if !m.Set || logged.State.Commit != logged.Last {
		return IdleMark{}
	}
	return IdleMark{Index: logged.Last, Due: store.Due{Time: m.Time, Timer: m.Due, Timers: m.Timers}}
}
