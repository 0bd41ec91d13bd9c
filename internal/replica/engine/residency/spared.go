package residency

import (
	"sync"
	"sync/atomic"

	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// spared has the leaders that stay in memory for transaction functions although the node is far over its bound. Other
// members may keep it there for hours, and no function could finish meanwhile. Together, these leaders take at most
// TrialExcess. Any goroutine may use it.
type spared struct {
	mu      sync.Mutex
	leaders map[ident.GroupID]sparedLeader
	bytes   atomic.Int64 // written under mu
}

type sparedLeader struct{ bytes, until int64 }

// SparesForTrials reports whether a leader that transaction functions need until a monotonic time may stay in memory,
// although the members exceed their bound.
func (b *Memory) SparesForTrials(g ident.GroupID, bytes, now, until int64) bool {
	return !b.critical.Load() && (b.Excess() <= TrialExcess || b.spared.admit(g, bytes, now, until))
}

func (s *spared) admit(g ident.GroupID, bytes, now, until int64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.drop(g)
	if s.bytes.Load()+bytes > TrialExcess {
		for other, l := range s.leaders {
			if l.until <= now {
				s.drop(other)
			}
		}
	}
	if s.bytes.Load()+bytes > TrialExcess {
		return false
	}
	if s.leaders == nil {
		s.leaders = make(map[ident.GroupID]sparedLeader)
	}
	s.leaders[g] = sparedLeader{bytes, until}
	s.bytes.Add(bytes)
	return true
}

// StopSparing frees the place that SparesForTrials has given to a leader, if any.
func (b *Memory) StopSparing(g ident.GroupID) {
	s := &b.spared
	if s.bytes.Load() == 0 {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.drop(g)
}

func (s *spared) drop(g ident.GroupID) {
	s.bytes.Add(-s.leaders[g].bytes)
	delete(s.leaders, g)
}
