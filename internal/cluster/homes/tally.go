package homes

import (
	"maps"
	"sync"

	"github.com/cespare/xxhash/v2"
)

const (
	tallyShards = 16
	// maxGroups is how many groups a node counts in a round, and for how many it keeps evidence. A busy group is among the first to be called.
	maxGroups = 1 << 16
)

// A tally counts the calls of one round by the name of their group. The zero value is ready for use.
type tally [tallyShards]struct {
	mu    sync.Mutex
	calls map[string]uint32
	_     [48]byte // fills a cache line
}

func (t *tally) add(name string) {
	s := &t[xxhash.Sum64String(name)%tallyShards]
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.calls == nil {
		s.calls = make(map[string]uint32)
	}
	if len(s.calls) < maxGroups/tallyShards || s.calls[name] > 0 {
		s.calls[name]++
	}
}

// take returns the counts, and begins the next round.
func (t *tally) take() map[string]uint32 {
	all := make(map[string]uint32)
	for i := range t {
		s := &t[i]
		s.mu.Lock()
		calls := s.calls
		s.calls = nil
		s.mu.Unlock()
		maps.Copy(all, calls)
	}
	return all
}
