package catalog

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"github.com/raftfleet/raftfleet/internal/base/atomics"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
)

// The records of global indexes are among the settings, see globalindex.Index.

// SwapSetting changes a setting only if it still has a value. An empty value stands for none. Propose it only when all nodes know
// feature.GlobalIndexes. Errors: ErrPhaseMoved, and those of SetSettings.
type SwapSetting struct{ Key, Old, New string }

func (s *SwapSetting) fields(c *coder) {
	c.string(&s.Key, MaxName)
	c.string(&s.Old, MaxSetting)
	c.string(&s.New, MaxSetting)
}

func (s *SwapSetting) set() *SetSettings {
	return &SetSettings{Settings: map[string]string{s.Key: s.New}}
}

func (s *SwapSetting) check() error {
	return cmp.Or(s.set().check(), checkText("former value", s.Old, MaxSetting))
}

func (s *SwapSetting) apply(m *Machine, at moment) (func(*coder), error) {
	if now := m.settings[s.Key]; now != s.Old && now != s.New {
		return nil, refuse(ErrPhaseMoved, "setting %s was changed meanwhile", s.Key)
	}
	return s.set().apply(m, at)
}

// outdateIndexes retires the layouts of a type's indexes, because they lack the rows of a group that has just been
// adopted or renamed. The keeper then builds new ones.
//
// Before feature.AdoptedRows the command must leave the records as they are, so the copy only makes a note for the
// keeper, see Outdated.
func (m *Machine) outdateIndexes(typeName string, at moment) {
	for _, x := range globalindex.ReadRecords(m.id(), m.settings).All {
		if x.Type != typeName {
			continue
		}
		for i := range x.Layouts {
			l := &x.Layouts[i]
			if l.Stage == globalindex.Retired {
				continue
			}
			l.Stage = globalindex.Retired
			if feature.AdoptedRows.In(feature.Version(at.rules)) {
				m.settings = maps.Clone(m.settings)
				m.settings[globalindex.SettingKey(x.Type, x.Name)] = x.Setting()
			} else if name := x.ShardName(l, 0); !slices.Contains(m.outdated, name) {
				m.outdated = append(m.outdated, name)
			}
		}
	}
}

// Outdated reports whether this copy has seen a group adopted or renamed that a layout may lack, although its record
// does not say so. A copy that has got the change with a snapshot cannot know.
func (m *Machine) Outdated(x *globalindex.Index, l *globalindex.Layout) bool {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return len(m.outdated) > 0 && slices.Contains(m.outdated, x.ShardName(l, 0))
}

// An indexView has the global indexes of one state of a copy, so that leaders can read them without its lock.
type indexView struct {
	machine  *Machine
	catalog  ident.GroupID
	next     ident.GroupID // the state knows all groups below
	settings map[string]string
	records  *globalindex.Records
}

// viewIndexes brings the view up to date. It returns nil if this node has no copy.
func (l *Local) viewIndexes() *indexView {
	m := atomics.Load(&l.machine)
	if m == nil {
		return nil
	}
	m.mu.RLock()
	defer m.mu.RUnlock()
	v, last := &indexView{machine: m, catalog: m.id(), next: ident.GroupID(m.nextGroup)}, atomics.Load(&l.indexes)
	if m.OnlyHead() { // it was stored before any of the replicas here began
		v.next = math.MaxUint64
	}
	if last != nil && last.machine == m && maps.Equal(last.settings, m.settings) {
		v.settings, v.records = last.settings, last.records
	} else {
		v.settings, v.records = maps.Clone(m.settings), globalindex.ReadRecords(m.id(), m.settings)
	}
	atomics.Store(&l.indexes, v) // under the lock, so no older view can replace it
	return v
}

// Indexes returns the global indexes in this node's copy, or nil if it has none.
func (l *Local) Indexes() *globalindex.Records {
	if v := l.viewIndexes(); v != nil {
		return v.records
	}
	return nil
}

// RecentIndexes is Indexes for callers that have not caught up. It usually takes no lock, and may lack the changes of
// the entry that is being applied. It returns nil for the copy of a catalog that was replaced: the shards in that copy
// may still answer, but they lack all later keys.
func (l *Local) RecentIndexes() *globalindex.Records {
	v, followed := atomics.Load(&l.indexes), l.Group()
	if v == nil || v.machine != atomics.Load(&l.machine) || v.catalog != followed {
		v = l.viewIndexes()
	}
	if v == nil || v.catalog != followed {
		return nil
	}
	return v.records
}

// IndexPolicy returns what an object must follow. It is nil if the copy is older than the group, because it may then lack an index that the group began with.
func (l *Local) IndexPolicy(typeName string, g ident.GroupID) *globalindex.Policy {
	v := atomics.Load(&l.indexes)
	if v == nil || v.machine != atomics.Load(&l.machine) || g >= v.next {
		v = l.viewIndexes()
	}
	if v == nil || g >= v.next {
		return nil
	}
	return v.records.Policy(typeName)
}
