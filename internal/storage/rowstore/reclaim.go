package rowstore

import (
	"bytes"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/atomics"
	"github.com/raftfleet/raftfleet/internal/data/rows"
	"github.com/raftfleet/raftfleet/internal/storage/store"
)

// Deleted and overwritten rows are garbage until the KV compacts them, which it may never do by itself: the oldest rows of a queue are in files that
// no new row falls into. So each set counts its garbage. The count is an upper bound, since the KV does not tell what it has dropped by itself.

const (
	// tidyEvery is how often Measure looks for space to free.
	tidyEvery = time.Second
	// askedLasts is how long AskForRoom has an effect.
	askedLasts = 5 * time.Second
	// A set is not rewritten for less garbage than the part 1/leastGarbage of its rows.
	leastGarbage = 32
)

var allSets = rows.Range{Low: make([]byte, PrefixBytes), High: bytes.Repeat([]byte{0xff}, PrefixBytes+1)}

// AskForRoom makes the node free what it can, as if its space were scarce. A move may be waiting for it.
func (s *Store) AskForRoom() {
	if s.kv() != nil {
		s.askedUntil.Store(s.config.Exec.Monotonic() + int64(askedLasts))
	}
}

// Measure finds out the Level, and has garbage compacted before it gets in the way. Call it regularly. It returns true, at most once a second, if
// the caller should free space too.
func (s *Store) Measure() (pressed bool) {
	if s.kv() == nil {
		return false
	}
	total, free := s.config.Folder.Space()
	level, reserve := LevelOf(total, free), Reserve(total)
	s.reserve.Store(reserve)
	if s.hasSets() {
		s.level.Store(int32(level))
	} else {
		s.level.Store(int32(Ample))
	}
	now := s.config.Exec.Monotonic()
	if total == 0 || now < s.tidyAt.Load() {
		return false
	}
	s.tidyAt.Store(now + int64(tidyEvery))
	// Garbage may take as much as is still free for moves. So a volume with room is seldom rewritten, and none fills up with garbage.
	allowed := free - MoveReserve(reserve)
	asked := now < s.askedUntil.Load()
	if asked {
		allowed = 0
	}
	s.reclaimAbove(max(allowed, reserve/16))
	pressed = asked || level >= Scarce
	if pressed && s.uncounted.Swap(false) {
		s.kv().Reclaim(allSets)
	}
	return pressed
}

// reclaimAbove has the sets with the largest shares of garbage compacted, if all together have more than allowed.
func (s *Store) reclaimAbove(allowed int64) {
	garbage := s.garbage.Load()
	if garbage <= allowed {
		return
	}
	share := max(float64(garbage)/float64(s.bytes.Load()+1)/2, 1.0/leastGarbage)
	for _, k := range s.Members() {
		for _, t := range s.setsOf(k) {
			if float64(t.garbage.Load()) > share*float64(atomics.Load(&t.current).total.Bytes) {
				t.reclaim()
			}
		}
	}
}

func (t *set) addGarbage(bytes int64) {
	t.garbage.Add(bytes)
	t.store.garbage.Add(bytes)
}

func (t *set) forgetGarbage() { t.store.garbage.Add(-t.garbage.Swap(0)) }

func (t *set) reclaim() {
	t.forgetGarbage()
	t.store.kv().Reclaim(t.keys())
}

// StoredTwice returns the members whose snapshots take much space with changes that the KV has too. Another snapshot frees it.
func (s *Store) StoredTwice() (members []store.Key) {
	all, sum := s.Members(), int64(0)
	sizes := make([]int64, len(all))
	for i, k := range all {
		for _, t := range s.setsOf(k) {
			sizes[i] += t.delta.Load()
		}
		sum += sizes[i]
	}
	if sum <= s.reserve.Load()/32 {
		return nil
	}
	for i, k := range all {
		if 2*sizes[i]*int64(len(all)) >= sum {
			members = append(members, k)
		}
	}
	return members
}
