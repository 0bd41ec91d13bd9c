package rsm

import (
	"github.com/raftfleet/raftfleet/internal/data/tables"
	"github.com/raftfleet/raftfleet/internal/state/rsm/upkeep"
	"github.com/raftfleet/raftfleet/internal/state/timers"
)

// Tables describes the stored tables and streams, also those that this build lacks.
func (s *State) Tables() []tables.Info {
	schema := s.Build.Schema()
	if schema == nil {
		schema = new(tables.Schema)
	}
	return schema.Describe(s.Object.Rows(), s.hasEffect)
}

func (s *State) hasEffect(action, key string) bool { return s.Effects.Find(action, key) != nil }

func (s *State) keepsUp() bool { return upkeep.Runs(s.Object, &s.Build, s.roughPhase) }

// TablesBehind reports whether the next entry would begin something that the builds have added or dropped.
func (s *State) TablesBehind(members tables.Members) bool {
	return s.keepsUp() && s.Build.Schema().Behind(s.Object.Store(), members)
}

// CheckUnkeyed returns an error if an effect without a key is a consumer's batch that this build would take for one of another stream.
func (s *State) CheckUnkeyed(e *timers.Effect) error {
	if s.Build.Schema() == nil {
		return nil
	}
	return s.Build.Schema().CheckUnkeyed(s.Object.Rows(), e.Action, e.Arg)
}

// CheckKeys compares some more rows of the tables in use with this build's key functions. It changes nothing that is replicated.
func (s *State) CheckKeys() {
	if unfinished, _ := s.Object.KeyStatus(); unfinished {
		s.AnnounceUpkeep(&s.Build)
		s.Object.KeyChecks(s.Build.Schema()).Step(s.Object.Rows())
	}
}

// CheckAllKeys repeats CheckKeys until all rows are compared.
func (s *State) CheckAllKeys() {
	for unfinished := true; unfinished; unfinished, _ = s.Object.KeyStatus() {
		s.CheckKeys()
	}
}

// ProveKeyFields is tables.KeyChecks.ProveKeyFields for the table of a name. It changes nothing that is replicated.
func (s *State) ProveKeyFields(table string) bool {
	checks := s.Object.KeyChecks(s.Build.Schema())
	if checks == nil || s.Build.Schema().Table(table) == nil {
		return false
	}
	s.AnnounceUpkeep(&s.Build)
	return checks.ProveKeyFields(s.Build.Schema().Table(table), s.Object.Rows())
}
