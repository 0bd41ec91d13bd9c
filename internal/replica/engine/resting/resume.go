package resting

import (
	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/crashloop"
	"github.com/raftfleet/raftfleet/internal/replica/engine/durable"
	"github.com/raftfleet/raftfleet/internal/replica/engine/residency"
	"github.com/raftfleet/raftfleet/internal/replica/engine/routes"
	"github.com/raftfleet/raftfleet/internal/storage/store"
	"github.com/raftfleet/raftfleet/internal/storage/wal"
)

// A Resumer keeps what most groups share with others.
type Resumer struct {
	node   *Node
	hooks  map[string]*group.Hooks
	deaths *crashloop.Folder

	configs map[string]knownConfig
	leases  map[string]durable.Lease // by the encoded settings
	latest  int64                    // time of any group: the clocks may have been set back
	room    int64                    // bytes, for members that are loaded at once

	stays  residency.Unloaded // this and common are used again for each member
	common residency.Common
}

// NewResumer returns a Resumer for one start of the node. deaths may be nil. room is how many bytes of members
// without a mark the start may load before it leaves them to the agenda.
func (n *Node) NewResumer(hooks map[string]*group.Hooks, deaths *crashloop.Folder, room int64) *Resumer {
	return &Resumer{
		node: n, hooks: hooks, deaths: deaths, room: room,
		configs: make(map[string]knownConfig),
		leases:  make(map[string]durable.Lease),
	}
}

// Latest returns the latest time of any group that Leave has listed.
func (w *Resumer) Latest() int64 { return w.latest }

type knownConfig struct {
	consensus.Configuration
	nodes  residency.Nodes
	others []ident.NodeID
}

// Leave lists a member as unloaded, or returns false if the start must load it. The member knows no leader, so the next
// call makes the group elect one.
//
// A member without a mark may have something to do. There can be more of them than fit into memory, as when the effects
// of all objects wait for a service that is down. Beyond its room, the start lists them as due, and the agenda loads
// them a few at a time.
func (w *Resumer) Leave(stored *store.MemberRecord, hasLog bool) bool {
	n, s := w.node, &stored.Snapshot
	if s.Index == 0 {
		return false
	}
	r, err := durable.ReadSummary(stored.Record)
	if err != nil || r.Group != stored.Key.Group || r.Member != stored.Key.Member {
		return false // Resume says what is wrong
	}
	if _, aside := w.deaths.Aside(r.Group); aside || r.Fenced != 0 || r.Differs != nil || r.Group.IsCatalog() {
		return false
	}
	typ := n.Types[r.Type]
	if typ == nil || w.hooks[r.Type] != nil {
		return false
	}
	logged, ok := wal.Recovered{}, hasLog
	if ok {
		logged, ok = n.Disk.Log.Load(durable.LogKey(stored.Key))
	}
	if !ok {
		logged = wal.Recovered{State: wal.State{Term: s.VoteTerm, Vote: s.Vote}, Base: s.Index, Last: s.Index}
	}
	mark, inLog := markAtEnd(&r, s, &logged)
	due, known := durable.DueOfMark(mark.Due, typ.removeAfter())
	postponed := mark.Index == 0 || !known
	if postponed {
		w.room -= residency.BytesToLoad(s.Size)
		if w.room >= 0 || !typ.isObject || !n.canWait(stored, &logged) {
			return false
		}
		mark, due = durable.IdleMark{}, residency.DueSinceStart
	}
	config, known := w.configs[string(s.Config)]
	if !known {
		decoded, err := consensus.DecodeConfiguration(s.Config)
		if err != nil {
			return false
		}
		config = knownConfig{decoded, residency.NodesOf(&decoded), routes.Others(&decoded, n.ID)}
		w.configs[string(s.Config)] = config
	}
	n.Peers.Count(config.others, nil, n.Disk.Exec.Monotonic)
	w.latest = max(w.latest, mark.Due.Time)
	numbers := residency.Numbers{
		Index: logged.Last, ConfigIndex: s.ConfigIndex, Size: s.Size, Due: due,
		Timers: residency.CountTimers(int64(mark.Due.Timers)),
	}
	w.common = residency.Common{
		Type: r.Type, RemoveAfter: typ.removeAfter(), Member: r.Member, Term: logged.State.Term,
		Vote: consensus.MemberID(logged.State.Vote), Unlogged: !ok,
	}
	switch {
	case postponed: // it does not follow, so any message loads it
		numbers.Work, numbers.Tail = residency.HasEffects, residency.TailOf(logged.Last-s.Index, 0)
	case inLog:
		w.common.LastTerm, numbers.Tail = logged.State.Term, residency.TailOf(logged.Last-logged.Base, 0)
	case logged.Base == logged.Last && s.Term <= logged.State.Term:
		w.common.LastTerm = s.Term
	}
	if w.common.LastTerm != 0 && mark.Trouble == nil {
		w.common.Follows = typ.mayFollow(s, &config.Configuration, w.leaseOf(&r))
	}
	if t := mark.Trouble; t != nil {
		w.common.TimerTrouble, w.common.LeaderBeforeStart, w.common.LeaderBoot = &t.Timers, t.Leader, t.Boot
	}
	w.stays = residency.Unloaded{Numbers: numbers, Name: r.Name, Nodes: config.nodes, Common: &w.common}
	n.Add(r.Group, &w.stays)
	return true
}

// markAtEnd returns the mark that is true at the end of a member's log. Its Index is 0 if there is none. inLog says
// that the log has it, and then the last entry is of the member's present term.
func markAtEnd(r *durable.Summary, s *store.Snapshot, logged *wal.Recovered) (mark durable.IdleMark, inLog bool) {
	if logged.Base > s.Index || logged.Last < s.Index { // as after a rollback of node.db
		return durable.IdleMark{}, false
	}
	if logged.Last > s.Index && logged.State.Commit < logged.Last {
		// A load would apply them. Release 2 also marked members whose last entries were not committed.
		return durable.IdleMark{}, false
	}
	stored := durable.NewerMark(durable.IdleMark{Index: r.Idle, Due: r.Due, Trouble: r.Trouble}, s).IdleMark
	switch own := durable.MarkInLog(logged); {
	case own.Index != 0 && (stored.Index != logged.Last || stored.Trouble == nil):
		return own, true
	case stored.Index == logged.Last:
		return stored, false
	case logged.State.Idle && stored.Index >= s.Index && stored.Index < logged.Last:
		return stored, true
	}
	return durable.IdleMark{}, false
}

// leaseOf returns the lease with which a member's core would start.
func (w *Resumer) leaseOf(r *durable.Summary) durable.Lease {
	if r.Lease != nil {
		return *r.Lease
	}
	lease, known := w.leases[string(r.Config)]
	if !known {
		lease = w.node.firstLease(r.Config)
		w.leases[string(r.Config)] = lease
	}
	return lease
}
