package rsm

import "github.com/raftfleet/raftfleet/internal/rows"

// Footprint returns about how many bytes of memory the machine or the object needs, 0 if only its program knows. See codec.Codec.Footprint for
// sample.
func (s *State) Footprint(sample int) int64 {
	o := s.object
	if o == nil {
		return s.machine.footprint(sample)
	}
	decodedBytes := int64(0)
	if v := o.view.Load(); v != nil {
		decodedBytes = v.footprint(sample)
	}
	size := s.Rows().Total()
	if s.KeepsRowsForBackup() && s.cut.rows.Total().Bytes > size.Bytes { // most rows are in both
		size = s.cut.rows.Total()
	}
	return size.Bytes + size.Rows*rows.Overhead + int64(len(o.data)) + max(decodedBytes, 2*int64(len(o.data))) // any query may decode it
}

func (in *instance) footprint(sample int) int64 {
	if in == nil || in.typed == nil {
		return 0
	}
	return in.typed.Footprint(sample)
}
