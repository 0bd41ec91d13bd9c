package engine

import "sync/atomic"

// shared has the last few values that were asked for. Most members have equal ones, and a copy for each would not be in the cache.
type shared[T comparable] struct {
	values [16]atomic.Pointer[T]
	added  atomic.Uint32
}

var (
	sharedKinds shared[groupKind]
	sharedVotes shared[vote]
)

// of returns a pointer to an equal value, which nobody may change.
func (s *shared[T]) of(value T) *T {
	for i := range s.values {
		if known := s.values[i].Load(); known != nil && *known == value {
			return known
		}
	}
	added := new(value)
	s.values[s.added.Add(1)%uint32(len(s.values))].Store(added)
	return added
}
