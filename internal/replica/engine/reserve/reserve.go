// Package reserve decides who may still write to the log while disks are full. Any goroutine may use a Reserve.
//
// The log of a full disk goes on in a reserve of one or two segments, which is for what leads out of that state. The log keeps its last
// part for votes and compaction. The part before it is for the catalog, which can remove groups. The rest is for groups that cannot commit
// without it: their leaders then accept only commands that free space.
package reserve

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/atomics"
	"github.com/raftfleet/raftfleet/internal/base/errortable"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/durable"
	"github.com/raftfleet/raftfleet/internal/replica/engine/liveness"
	"github.com/raftfleet/raftfleet/internal/state/rsm/logentry"
	"github.com/raftfleet/raftfleet/internal/storage/wal"
)

const (
	// catalogReserve is the part of the reserve that entries of the catalog may not use.
	catalogReserve = 64 << 10
	// groupReserve is the part that entries of other groups may not use.
	groupReserve = 2 * catalogReserve
	// MaxFreeingBytes is the size of the largest command that may use the reserve.
	MaxFreeingBytes = 4 << 10
	// MaxDrawn is how much of the reserve the commands of one iteration of an event loop may use. All loops share it.
	MaxDrawn = 4 * MaxFreeingBytes
)

// Reserve is that of one node. Its methods take a group's configuration as the member has published it, which may be nil.
type Reserve struct {
	Node  ident.NodeID
	Log   *wal.Log
	Peers *liveness.Peers
	Now   func() int64 // monotonic

	freeing atomics.Map // of wal.Member, see FreeingMembers
}

// ForGroups returns how many bytes are left for the entries of groups other than the catalog. It may be negative.
func (r *Reserve) ForGroups() int64 { return r.Log.Reserve() - groupReserve }

// TakesEntries reports whether the disk has room for any entries of a group.
func (r *Reserve) TakesEntries(g ident.GroupID) bool {
	return !r.Log.Full() || g.IsCatalog() && r.Log.Reserve() > catalogReserve
}

// AnyDiskFull reports whether the disk of this node or of a peer is full.
func (r *Reserve) AnyDiskFull() bool { return r.Peers.AnyFull(r.Now) || r.Log.Full() }

// IsNeeded reports whether a group has no majority without voters whose disks are full.
func (r *Reserve) IsNeeded(config *consensus.Configuration) bool {
	if config == nil || !r.AnyDiskFull() {
		return false
	}
	ownFull := r.Log.Full()
	for _, voters := range [...][]consensus.Member{config.Voters, config.Outgoing} {
		t := r.Peers.Tally(voters)
		if ownFull {
			t.Full += t.Here
		}
		if t.Full > 0 && 2*(t.Up-t.Full) <= t.All {
			return true
		}
	}
	return false
}

// CheckCommand returns an error if full disks keep a leader from accepting a command. Commands that no majority can store would only wait
// in the log, ahead of those that free space. settles marks a request that only ends a lock or a backlog, and counts as one of them.
func (r *Reserve) CheckCommand(spec *durable.Spec, config *consensus.Configuration, typ group.Type, command []byte, settles bool) error {
	if r.TakesEntries(spec.Group) && (spec.Group.IsCatalog() || !r.IsNeeded(config)) {
		return nil
	}
	if (settles || FreesSpace(typ, command)) && (!r.Log.Full() || r.ForGroups() > 0) {
		r.freeing.Store(durable.LogKey(spec.Key()), nil)
		return nil
	}
	where := "the disks that it needs for a majority are"
	if r.Log.Full() {
		where = fmt.Sprintf("the disk of node %s is", r.Node)
	}
	return errortable.Errorf(errortable.ErrDiskFull, "group %q: %s full; free some space", spec.Name, where)
}

// FreesSpace reports whether a command is small, and its type declares that it frees space.
func FreesSpace(typ group.Type, command []byte) bool {
	t, ok := typ.(interface{ FreesSpace([]byte) bool })
	return ok && len(command) <= MaxFreeingBytes && t.FreesSpace(command)
}

// Trim cuts a leader's message down to the first entries for which a full disk has room. batched is the size of the writes that the log has not got yet.
//
// It returns false if nothing is left that the follower does not know. An answer would make the leader send the entries again at once, for as long as
// the disk is full. Without one, it tries again after its next heartbeat.
func (r *Reserve) Trim(msg *consensus.Message, spec *durable.Spec, config *consensus.Configuration, core *consensus.Core, batched int) (answer bool) {
	keep := knownEntries(core, msg.Entries) // they need no room, and the leader may have missed their acknowledgement
	if r.IsNeeded(config) {                 // else the group goes on without this member
		r.freeing.Store(durable.LogKey(spec.Key()), nil)
		keep += fitting(msg.Entries[keep:], r.ForGroups()-int64(batched))
	}
	msg.Entries = msg.Entries[:keep]
	fromLeader := msg.Term == core.Term() && msg.From == core.Leader()
	return keep > 0 || !fromLeader || msg.Index > core.Commit()
}

// fitting returns how many of the first entries fit into some room.
func fitting(entries []consensus.Entry, room int64) int {
	for i := range entries {
		if room -= int64(len(entries[i].Data) + logentry.ItemOverhead); room < 0 {
			return i
		}
	}
	return len(entries)
}

// knownEntries returns how many of the first entries are in the log already.
func knownEntries(core *consensus.Core, entries []consensus.Entry) int {
	for i := range entries {
		if term, ok := core.TermOf(entries[i].Index); !ok || term != entries[i].Term {
			return i
		}
	}
	return len(entries)
}

// FreeingMembers returns those with entries in the log that have used the reserve since the disk became short of space, in a fixed order. Their
// states may have become smaller, so a snapshot can free much more than their logs.
func (r *Reserve) FreeingMembers() (all []wal.Member) {
	for k := range r.freeing.Range {
		if logged, _ := r.Log.Load(k.(wal.Member)); logged.Last != logged.Base {
			all = append(all, k.(wal.Member))
		}
	}
	slices.SortFunc(all, func(a, b wal.Member) int { return cmp.Or(cmp.Compare(a.Group, b.Group), cmp.Compare(a.ID, b.ID)) })
	return all
}

// ForgetFreeing empties that list, when the disk has space again.
func (r *Reserve) ForgetFreeing() { r.freeing.Clear() }

// VoterLacksSpace reports whether tables must not grow on the node of another voter. Learners do not count: their nodes refuse a copy for which they
// have no room, and the group must not stop for a move that waits.
func (r *Reserve) VoterLacksSpace(config *consensus.Configuration) bool {
	if config == nil || !r.Peers.AnyShort(r.Now) {
		return false
	}
	for _, p := range config.All() {
		if node := ident.NodeID(p.Node); node != r.Node && config.IsVoter(p.ID) {
			if peer := r.Peers.Of(node); !peer.Down && peer.Tight {
				return true
			}
		}
	}
	return false
}
