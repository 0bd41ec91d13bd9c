package rsm

import (
	"io"

	"github.com/raftfleet/raftfleet/internal/data/rows"
)

// PinnedRows returns the rows as they are now. Neither later commands nor later snapshots change them. Ask Err after reading.
func (s *State) PinnedRows() *rows.Memory {
	if pinned := s.Object.frozenRows(); pinned != nil {
		return pinned
	}
	return new(rows.Memory)
}

// CaptureMachine is Capture without the rows.
func (s *State) CaptureMachine(rules int) (write func(io.Writer) error, inPlace bool, err error) {
	return s.captureMachine(rules)
}

// ProveKeyFields is tables.KeyChecks.ProveKeyFields for the table of a name. It changes nothing that is replicated.
func (s *State) ProveKeyFields(table string) bool {
	checks := s.keyChecks()
	if checks == nil || s.Build.Schema().Table(table) == nil {
		return false
	}
	_ = s.before(0, upkeepOperation)
	return checks.ProveKeyFields(s.Build.Schema().Table(table), s.Object.Rows())
}
