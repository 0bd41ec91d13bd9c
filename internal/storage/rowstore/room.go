package rowstore

import (
	"errors"
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/raftfleet/raftfleet/internal/storage/store"
)

// This file defines "enough room" for the row store, for placement and for doctor. All thresholds are multiples of a volume's Reserve:
//
//	free space below
//	1.5   Scarce       the node frees what it can
//	1.25  MoveReserve  placement plans no move to the node except repairs, and moves members away
//	1.125 Short        placement plans no repair, and the node refuses the copies of planned moves, unless they are negligible
//	1.06  Critical     no leader keeps its log for a learner
//	1     Tight        tables stop growing
//	0.25               the node refuses all copies that put rows on disk

// Reserve returns how many bytes of a volume growing tables leave free. Compactions need them, also those that free space, and so does the log.
func Reserve(total int64) int64 { return min(total/4, 2<<30) }

// MoveReserve returns how many bytes a planned move must leave free on a volume with some Reserve.
func MoveReserve(reserve int64) int64 { return reserve / 4 * 5 }

// ReserveOf is the inverse of MoveReserve.
func ReserveOf(moveReserve int64) int64 { return moveReserve / 5 * 4 }

// CopyReserve returns how many bytes the copy of a planned move must leave free. It is less than MoveReserve, since plans only estimate sizes.
// The margin above the Reserve is for the log that follows the copy.
func CopyReserve(reserve int64) int64 { return reserve / 8 * 9 }

// AdmitsCopy reports whether a volume with some Reserve takes a copy of size bytes, after which left bytes are free. A negligible copy needs no
// CopyReserve. But many of them add up, so they too stop short of the Reserve while tables still grow.
func AdmitsCopy(reserve, left, size int64) bool {
	if size <= reserve/1024 {
		return left+size < reserve || left >= reserve/32*33
	}
	return left >= CopyReserve(reserve)
}

// Level says how full a volume is.
type Level int32

// The levels, from the emptiest volume to the fullest.
const (
	Ample Level = iota
	Scarce
	Short
	Critical
	Tight
)

// LevelOf returns the level of a volume. One with a total of 0 has no bound.
func LevelOf(total, free int64) Level {
	switch reserve := Reserve(total); {
	case free < reserve:
		return Tight
	case free < reserve/16*17:
		return Critical
	case free < CopyReserve(reserve):
		return Short
	case free < reserve/2*3:
		return Scarce
	}
	return Ample
}

// KeepsLogFor reports whether a leader on such a volume may keep its log for a member that lags. A learner gets it until shortly before tables stop
// growing: it would otherwise need one copy after another, and its move may be what relieves this volume.
func (l Level) KeepsLogFor(learner bool) bool { return l < Short || learner && l < Critical }

// Level returns what Measure has found last. It is Ample on a node without rows on disk.
func (s *Store) Level() Level {
	if s == nil {
		return Ample
	}
	return Level(s.level.Load())
}

// Tight reports whether tables on disk must not grow.
func (s *Store) Tight() bool { return s.Level() == Tight }

// StopsForOthers reports whether tables with so many bytes on this disk stop growing when another member's volume is Tight. Tables that have shrunk
// to a negligible size go on like those in memory: a repair may have put them on such a volume.
func (s *Store) StopsForOthers(bytes int64) bool { return s != nil && bytes > s.config.SpillBytes/2 }

func (s *Store) hasSets() bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return len(s.sets) > 0
}

// errNoRoomToMove ends the copy of a planned move.
var errNoRoomToMove = errors.New("the member would leave too little space for tables to grow")

const (
	// refusalPause is how long a member gets no further copy after one was given up halfway. Each attempt leaves garbage.
	refusalPause = 20 * time.Second
	// refusalLasts is how long RefusesMoves reports a refusal.
	refusalLasts = 45 * time.Second
)

// refusals are the recent refusals of planned moves. Times are monotonic.
type refusals struct {
	mu     sync.Mutex
	until  int64
	paused map[store.Key]int64 // until when
}

// RefusesMoves reports whether the node has recently refused the copy of a planned move.
func (s *Store) RefusesMoves() bool {
	if s == nil {
		return false
	}
	s.refusals.mu.Lock()
	defer s.refusals.mu.Unlock()
	return s.refusals.until != 0 && s.config.Exec.Monotonic() < s.refusals.until
}

// admitMove returns an error unless a planned move may store so many more bytes, with which its copy has size bytes. begun says that a refusal
// leaves garbage.
func (s *Store) admitMove(k store.Key, bytes, size int64, begun bool) error {
	total, free := s.config.Folder.Space()
	if total == 0 {
		return nil
	}
	fits := !s.hasSets() || AdmitsCopy(Reserve(total), free-bytes, size)
	r, now := &s.refusals, s.config.Exec.Monotonic()
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.paused, func(_ store.Key, until int64) bool { return until <= now })
	_, paused := r.paused[k]
	if fits && !paused {
		return nil
	}
	r.until = now + int64(refusalLasts)
	if begun && !paused { // a leader tries again and again, which must not prolong the pause
		if r.paused == nil {
			r.paused = make(map[store.Key]int64)
		}
		r.paused[k] = now + int64(refusalPause)
	}
	return fmt.Errorf("%d MiB are free: %w", free>>20, errNoRoomToMove)
}
