package catalog

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"strings"

	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/data/appversion"
)

// A Visit records how far the fleet has got in bringing a consumer to the objects that are older than it. It is among
// the settings, and is changed with SwapSetting. It needs feature.ConsumerVisits.
//
// A visit only holds while all builds have the consumer. So the entry that publishes a build without it also voids
// the visit, and no rollback can go unnoticed, however short it is.
type Visit struct {
	Consumer appversion.Consumer `json:"consumer"`
	Catalog  ident.GroupID       `json:"catalog"` // in which it has begun
	Began    int64               `json:"began"`   // in ns since 1970
	// Void says that the visit must begin again. It then only records that all builds once had the consumer, so objects
	// may still keep items for it.
	Void bool `json:"void,omitempty"`

	// The objects to visit are all with an ID below Older, and those below Below that have begun with a state, as after
	// a restore. Both are 0 until the first step, and Below rises later.
	Older ident.GroupID `json:"older"`
	Below ident.GroupID `json:"below"`
	// They are visited in the order of their IDs. Cursor is the last one that was tried, and Missed are those up to it
	// that must be tried again.
	Cursor ident.GroupID   `json:"cursor"`
	Missed []ident.GroupID `json:"missed,omitempty"`
	Done   int             `json:"done"`
	Total  int             `json:"total"`

	Failure      string `json:"failure,omitempty"` // of the first of Missed
	FailingSince int64  `json:"failing_since,omitempty"`
}

const visitPrefix = "visit."

// VisitKey returns the name of a consumer's setting. The consumer's three names together could be too long for it.
func VisitKey(c appversion.Consumer) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %q %q", c.Type, c.Stream, c.Name))
	return fmt.Sprintf("%s%x", visitPrefix, sum[:16])
}

// Setting returns the value of the visit's setting, which is empty for nil.
func (v *Visit) Setting() string {
	if v == nil {
		return ""
	}
	b, _ := json.Marshal(v) // it has only numbers and strings
	return string(b)
}

// Voided returns what remains of the visit when it no longer holds.
func (v *Visit) Voided() *Visit { return &Visit{Consumer: v.Consumer, Void: true} }

// Finished reports whether all objects to visit have the consumer.
func (v *Visit) Finished() bool { return v != nil && v.Below != 0 && v.Done == v.Total }

func readVisit(key, value string) *Visit {
	if v := new(Visit); strings.HasPrefix(key, visitPrefix) && json.Unmarshal([]byte(value), v) == nil {
		return v
	}
	return nil
}

// Visits returns all visits, also those that are finished or void.
func (m *Machine) Visits() map[appversion.Consumer]*Visit {
	m.mu.RLock()
	defer m.mu.RUnlock()
	all := make(map[appversion.Consumer]*Visit)
	for key, value := range m.settings {
		if v := readVisit(key, value); v != nil {
			all[v.Consumer] = v
		}
	}
	return all
}

// TypesUnderVisit returns the types whose objects are being visited, or are about to be.
func TypesUnderVisit(c View) (types []string) {
	for key, value := range c.Settings() {
		if v := readVisit(key, value); v != nil && !v.Void && !v.Finished() {
			types = append(types, v.Consumer.Type)
		}
	}
	return types
}

// voidVisits voids the visits of some consumers, so that they begin again.
func (m *Machine) voidVisits(at moment, selects func(appversion.Consumer) bool) {
	if !feature.ConsumerVisits.In(feature.Version(at.rules)) {
		return
	}
	for key, value := range m.settings {
		if v := readVisit(key, value); v != nil && !v.Void && selects(v.Consumer) {
			m.settings = maps.Clone(m.settings)
			m.settings[key] = v.Voided().Setting()
		}
	}
}
