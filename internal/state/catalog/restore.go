package catalog

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/raftfleet/raftfleet/internal/base/atomics"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
)

// A Restore is the record of a restore from a backup that is not complete, or whose effects are paused. It is kept among the settings, so
// it needs no command of its own, and older programs ignore it.
//
// Until the restore is complete, its groups stay closed, and no node creates a group that it may still add.
type Restore struct {
	Backup string `json:"backup"` // its ID, or the result of WithItsPause
	// Names, Prefix and Type select the groups, by the names that they get. If all are empty, the whole fleet is restored.
	Names  []string `json:"names,omitempty"`
	Prefix string   `json:"prefix,omitempty"`
	Type   string   `json:"type,omitempty"`

	Complete bool `json:"complete,omitempty"`
	Paused   bool `json:"paused,omitempty"` // the effects of its groups
	// Enforced lets the catalog refuse creations that were in flight when the record was written. Release 4 would apply them, so
	// set it only if all nodes are newer.
	Enforced bool `json:"enforced,omitempty"`
	// PlantsFrom is the lowest GroupID that the restore or an interrupted attempt may have planted. It is 0 without
	// feature.BulkRestores.
	PlantsFrom ident.GroupID `json:"plants_from,omitempty"`
}

// restorePrefix begins the keys of restores among the settings.
const restorePrefix = "restore."

// RestoredFrom begins Group.Recovered of the groups that were restored from a backup.
func RestoredFrom(backup string) string { return "restored from backup " + backup + " " }

// WithItsPause returns what stands for a backup's ID in the groups that were paused when the backup was made. A record
// with this text covers only those groups, while a record with the plain ID covers them along with the others.
func WithItsPause(backup string) string { return backup + " (with its pause)" }

// BackupID returns the ID of the backup.
func (r Restore) BackupID() string { return strings.TrimSuffix(r.Backup, WithItsPause("")) }

// Whole reports whether all groups of the backup are restored.
func (r Restore) Whole() bool { return len(r.Names) == 0 && r.Prefix == "" && r.Type == "" }

func (r Restore) selects(name, typeName string) bool {
	return (len(r.Names) == 0 || slices.Contains(r.Names, name)) && strings.HasPrefix(name, r.Prefix) && (r.Type == "" || r.Type == typeName)
}

// Covers reports whether a group belongs to the restore. In a fleet that is restored as a whole, all groups do but the shards of its indexes.
func (r Restore) Covers(g *Group) bool {
	return r.Whole() && g.Type != globalindex.ShardType || !r.Whole() && r.selects(g.Name, g.Type) && strings.HasPrefix(g.Recovered, RestoredFrom(r.Backup))
}

// Key returns the key of the setting. A restore that is repeated has the same one.
func (r Restore) Key() string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %q %q %q", r.Backup, r.Names, r.Prefix, r.Type))
	return fmt.Sprintf("%s%x", restorePrefix, sum[:12])
}

// Same reports whether two records are of the same restore.
func (r Restore) Same(o Restore) bool {
	return r.Backup == o.Backup && slices.Equal(r.Names, o.Names) && r.Prefix == o.Prefix && r.Type == o.Type
}

// Value returns the value of the setting. It is empty, which removes the setting, if the restore holds nothing back any more.
func (r Restore) Value() string {
	if r.Complete && !r.Paused {
		return ""
	}
	b, _ := json.Marshal(r) // it has only texts and booleans
	return string(b)
}

// Split divides the names of a restore, so that each part fits into a setting.
func (r Restore) Split() []Restore {
	longest := r
	longest.Complete, longest.Paused = true, true
	if len(r.Names) < 2 || len(longest.Value()) <= MaxSetting {
		return []Restore{r}
	}
	first, second := r, r
	first.Names, second.Names = r.Names[:len(r.Names)/2], r.Names[len(r.Names)/2:]
	return append(first.Split(), second.Split()...)
}

// Restores are the records of restores, ordered by key. They must not be changed.
type Restores []Restore

// decodedRestores saves decoding the settings for each group and each effect.
type decodedRestores struct {
	settings map[string]string
	restores Restores
}

// Restores returns the restores that are not complete, or whose effects are paused.
func (m *Machine) Restores() Restores {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.restoresLocked()
}

// reserved refuses a name that an enforced restore may still add.
func (m *Machine) reserved(name, typeName string) error {
	for _, r := range m.restoresLocked() {
		if err := (Restores{r}).Await(name, typeName); err != nil && r.Enforced {
			return refuse(ErrRefused, "%v", err)
		}
	}
	return nil
}

func (m *Machine) restoresLocked() Restores {
	if last := atomics.Load(&m.restores); last != nil && maps.Equal(last.settings, m.settings) {
		return last.restores
	}
	var all Restores
	for _, s := range sortedSettings(m.settings) {
		var r Restore
		if strings.HasPrefix(s.key, restorePrefix) && json.Unmarshal([]byte(s.value), &r) == nil {
			all = append(all, r)
		}
	}
	atomics.Store(&m.restores, &decodedRestores{maps.Clone(m.settings), all})
	return all
}

// HasRestored reports whether a group belongs to a restore.
func (m *Machine) HasRestored(r Restore) bool {
	for g := range m.EachGroup() {
		if r.Covers(g) {
			return true
		}
	}
	return false
}

// Incomplete returns those that are not complete.
func (all Restores) Incomplete() Restores {
	return slices.DeleteFunc(slices.Clone(all), func(r Restore) bool { return r.Complete })
}

// Close reports whether a group must stay closed.
func (all Restores) Close(g *Group) bool {
	return slices.ContainsFunc(all, func(r Restore) bool { return !r.Complete && r.Covers(g) })
}

// KeepWaiting reports whether a group that has no seal must wait for a restore. g is nil if its record is not known. A
// restore that is repeated after it was complete covers groups that have served since, and these go on.
func (all Restores) KeepWaiting(id ident.GroupID, g *Group) bool {
	return slices.ContainsFunc(all, func(r Restore) bool {
		return !r.Complete && r.PlantsFrom != 0 && id >= r.PlantsFrom && (g == nil || r.Covers(g))
	})
}

// PausedOrigin returns the text with which Recovered must begin in a group that replaces g, so that its effects stay
// paused. It is empty if no such text is needed.
func (all Restores) PausedOrigin(g *Group) string {
	for _, r := range all {
		if r.Paused && !r.Whole() && r.Covers(g) {
			return RestoredFrom(r.Backup) + "and then "
		}
	}
	return ""
}

// Pause reports whether the effects of a group must not run.
func (all Restores) Pause(g *Group) bool {
	return slices.ContainsFunc(all, func(r Restore) bool { return r.Paused && r.Covers(g) })
}

// PauseAll reports whether the effects of the whole fleet are paused.
func (all Restores) PauseAll() bool {
	return slices.ContainsFunc(all, func(r Restore) bool { return r.Paused && r.Whole() })
}

// Await returns an error if a restore may still add a group of this name. typeName is empty if it is not known.
func (all Restores) Await(name, typeName string) error {
	for _, r := range all {
		if !r.Complete && r.selects(name, typeName) {
			return fmt.Errorf("group %q waits until backup %s is restored: repeat the restore if it was interrupted", name, r.Backup)
		}
	}
	return nil
}
