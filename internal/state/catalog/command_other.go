package catalog

import (
	"cmp"
	"maps"
	"slices"

	"github.com/raftfleet/raftfleet/group"
)

// DropArchive removes an archive. Errors: group.ErrInvalidArgument and
// ErrNoArchive.
type DropArchive struct {
	Name string
}

func (d *DropArchive) fields(c *coder) { c.string(&d.Name, MaxName) }
func (d *DropArchive) check() error    { return checkName("name", d.Name) }

func (d *DropArchive) apply(m *Machine, _ moment) (func(*coder), error) {
	g, ok := m.archives[d.Name]
	if !ok {
		return nil, refuse(ErrNoArchive, "nothing is archived as %q: list the archives for their names", d.Name)
	}
	m.dropGroup(g)
	return nothing, nil
}

// nothing is the result of commands that have none.
func nothing(c *coder) { c.version(resultVersion) }

// SetSettings sets small fleet-wide values by key. An empty value removes the key. Other keys
// do not change. Errors: group.ErrInvalidArgument and ErrLimit.
type SetSettings struct {
	Settings map[string]string
}

func (s *SetSettings) fields(c *coder) { texts(c, &s.Settings, MaxSettings) }

func (s *SetSettings) check() error {
	if len(s.Settings) > MaxSettings {
		return refuse(group.ErrInvalidArgument, "settings are %d: give at most %d", len(s.Settings), MaxSettings)
	}
	for _, one := range sortedSettings(s.Settings) { // sorted, so that all replicas return the same error
		if err := cmp.Or(checkName("setting", one.key), checkText("value of "+one.key, one.value, MaxSetting)); err != nil {
			return err
		}
	}
	return nil
}

func (s *SetSettings) apply(m *Machine, _ moment) (func(*coder), error) {
	next := maps.Clone(m.settings)
	for key, value := range s.Settings {
		if value == "" {
			delete(next, key)
		} else {
			next[key] = value
		}
	}
	if len(next) > MaxSettings {
		return nil, refuse(ErrLimit, "the fleet would have %d settings, at most %d are possible: remove some first", len(next), MaxSettings)
	}
	m.settings = next
	m.publishFollowRules()
	return nothing, nil
}

func sortedSettings(m map[string]string) []setting {
	var sorted []setting
	for _, key := range slices.Sorted(maps.Keys(m)) {
		sorted = append(sorted, setting{key, m[key]})
	}
	return sorted
}
