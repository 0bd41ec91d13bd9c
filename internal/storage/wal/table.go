package wal

import (
	"sync"
	"sync/atomic"

	"github.com/raftfleet/raftfleet/internal/base/atomics"
	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// A table has the index of each member. It has shards, so that event loops rarely wait for each other.
//
// A node may have a million short logs, of which few are in use. So an index that nobody has used for a while is
// packed into a few bytes, and its next use unpacks it. A *memberLog is therefore valid only between use and unuse.
type table struct {
	shards [shardCount]shard
	count  atomic.Int64  // of the members that exist
	turn   atomic.Uint32 // see sample
	// segments has all that an extent can refer to, by ascending number.
	segments atomics.Pointer[[]*segment]
	// packsAlways lets simulations, which have few members, reach that code.
	packsAlways bool
}

const shardCount = 64

type shard struct {
	mu       sync.Mutex
	unpacked map[Member]*memberLog
	packed   packedLogs
	packAt   int          // the size of unpacked at which makeRoom is due
	spare    []*memberLog // to be used again
	peeked   memberLog    // see peek
}

// packEvery is how many indexes a shard unpacks at least before it makes room again.
const packEvery = 32

func (t *table) init() {
	t.count.Store(0)
	for i := range t.shards {
		t.shards[i].unpacked, t.shards[i].packed = make(map[Member]*memberLog), packedLogs{}
	}
}

// Groups go to the shards in turn. So a pass over the groups in their order reads each shard from front to back.
func (t *table) shard(m Member) *shard { return &t.shards[m.Group%shardCount] }

func numberInShard(m Member) ident.GroupID { return ident.GroupID(m.Group / shardCount) }

// use returns the index of a member, which is empty if the member does not exist. The caller must call unuse.
func (t *table) use(m Member) *memberLog {
	s := t.shard(m)
	s.mu.Lock()
	defer s.mu.Unlock()
	ml := s.unpacked[m]
	if ml == nil {
		if len(s.unpacked) >= s.packAt {
			s.makeRoom()
		}
		ml = s.newLog(m)
		if packed := s.packed.take(m); packed != nil {
			ml.unpack(packed, *atomics.Load(&t.segments))
		}
		s.unpacked[m] = ml
	}
	ml.recent = true
	ml.uses.Add(1)
	return ml
}

// unuse ends a use.
func (t *table) unuse(ml *memberLog) {
	if !t.packsAlways {
		ml.uses.Add(-1)
		return
	}
	s := t.shard(ml.member)
	s.mu.Lock()
	defer s.mu.Unlock()
	ml.uses.Add(-1)
	s.putAway(ml)
}

// apply is memberLog.apply. Only the writer and recovery call it.
func (t *table) apply(ml *memberLog, r *queued, at place) {
	existed := ml.exists
	ml.apply(r, at)
	switch {
	case ml.exists && !existed:
		t.count.Add(1)
	case existed && !ml.exists:
		t.count.Add(-1)
	}
}

// len returns how many members exist.
func (t *table) len() int { return int(t.count.Load()) }

func (s *shard) newLog(m Member) *memberLog {
	n := len(s.spare) - 1
	if n < 0 {
		return &memberLog{member: m}
	}
	ml := s.spare[n]
	s.spare = s.spare[:n]
	ml.member = m
	return ml
}

// makeRoom puts away the indexes that were not used since its last call.
func (s *shard) makeRoom() {
	for _, ml := range s.unpacked {
		if !ml.recent {
			s.putAway(ml)
		}
		ml.recent = false
	}
	s.packAt = len(s.unpacked) + max(packEvery, len(s.unpacked)/2)
}

// putAway packs an index, or drops it if its member does not exist. It does nothing if the index is in use or long,
// or if recovery has yet to fill a gap in it.
func (s *shard) putAway(ml *memberLog) {
	if ml.uses.Load() > 0 || len(ml.extents) > maxPackedExtents || ml.gap() != 0 {
		return
	}
	if ml.exists {
		s.packed.put(ml)
	}
	delete(s.unpacked, ml.member)
	if len(s.spare) < 2*packEvery {
		clear(ml.extents)
		*ml = memberLog{extents: ml.extents[:0]}
		s.spare = append(s.spare, ml)
	}
}

// setSegments must be called before a record is written to a new segment, and when a segment is freed. The table keeps
// the list.
func (t *table) setSegments(all []*segment) { atomics.Store(&t.segments, &all) }

// firstWithGap returns the index of the first member that lacks an entry, or nil. Only recovery may call it.
func (t *table) firstWithGap() (first *memberLog) {
	for i := range t.shards {
		t.shards[i].eachUnpacked(func(ml *memberLog) {
			if ml.gap() != 0 && (first == nil || ml.member.Compare(first.member) < 0) {
				first = ml
			}
		})
	}
	return first
}

// endRecovery packs the short indexes, and prepares the others for the writer.
func (t *table) endRecovery(segments []*segment) {
	t.setSegments(segments)
	for i := range t.shards {
		s := &t.shards[i]
		long := make(map[Member]*memberLog) // a map never gets smaller
		for _, ml := range s.unpacked {
			s.putAway(ml)
		}
		for m, ml := range s.unpacked {
			ml.resumeWriting()
			long[m] = ml
		}
		s.unpacked, s.packAt = long, 0
	}
}

// peek returns the index of a member, or nil. Unlike use, it leaves a packed index packed, and returns a copy of it.
// The caller holds the shard's lock for as long as it uses the result.
func (t *table) peek(s *shard, m Member) *memberLog {
	packed := s.packed.find(m)
	if packed == nil {
		return s.unpacked[m]
	}
	_, index := packed.split()
	s.peeked.unpack(index, *atomics.Load(&t.segments))
	return &s.peeked
}

// recovered returns the durable state of a member.
func (t *table) recovered(m Member) (Recovered, bool) {
	s := t.shard(m)
	s.mu.Lock()
	defer s.mu.Unlock()
	ml := t.peek(s, m)
	if ml == nil {
		return Recovered{}, false
	}
	ml.mu.Lock()
	defer ml.mu.Unlock()
	return Recovered{State: ml.state, Base: ml.base, BaseTerm: ml.baseTerm, Last: ml.last}, ml.exists
}

// pin is memberLog.pin. The keeper must unpack an index before it moves its entries, so it cannot overtake this.
func (t *table) pin(m Member, lo, hi uint64, found *[readAtOnce]extent) (n int, err error) {
	s := t.shard(m)
	s.mu.Lock()
	defer s.mu.Unlock()
	if ml := t.peek(s, m); ml != nil {
		return ml.pin(lo, hi, found)
	}
	return 0, ErrUnavailable
}

// resumeWriting makes the writer's view of a member equal to what is durable.
func (ml *memberLog) resumeWriting() {
	ml.nextExists, ml.nextBase, ml.nextLast = ml.exists, ml.base, ml.last
	ml.nextCuts, ml.nextMetas = ml.cuts, ml.metas
}

// eachUnpacked calls visit for the unpacked indexes of the members that exist, while it holds their locks.
func (s *shard) eachUnpacked(visit func(*memberLog)) {
	for _, ml := range s.unpacked {
		ml.mu.Lock()
		if ml.exists {
			visit(ml)
		}
		ml.mu.Unlock()
	}
}

// needing returns the members that need a segment or an older one, in no order.
func (t *table) needing(segment uint32) (members []Member) {
	for i := range t.shards {
		s := &t.shards[i]
		s.mu.Lock()
		s.eachUnpacked(func(ml *memberLog) {
			if ml.oldestSegment() <= segment {
				members = append(members, ml.member)
			}
		})
		for packed := range s.packed.all() {
			if packed.oldestSegment() <= segment {
				m, _ := packed.split()
				members = append(members, m)
			}
		}
		s.mu.Unlock()
	}
	return members
}

// sample calls visit for the members that exist, but begins no further shard once it has visited enough. The next call
// then begins with that shard. visit must not keep the index, or call the table.
func (t *table) sample(enough int, visit func(*memberLog)) {
	var copied memberLog
	first, visited := int(t.turn.Load()), 0
	for i := range t.shards {
		if i = (first + i) % len(t.shards); visited >= enough {
			t.turn.Store(uint32(i))
			return
		}
		s := &t.shards[i]
		s.mu.Lock()
		s.eachUnpacked(visit)
		for packed := range s.packed.all() {
			var index []byte
			copied.member, index = packed.split()
			copied.unpack(index, *atomics.Load(&t.segments))
			visit(&copied)
		}
		visited += len(s.unpacked) + s.packed.count
		s.mu.Unlock()
	}
}
