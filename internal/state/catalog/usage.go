package catalog

import (
	"encoding/json"
	"slices"
	"strconv"
	"strings"

	"github.com/raftfleet/raftfleet/internal/base/atomics"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/placement"
)

// Usage has the sizes and loads that placement goes by. It is kept among the settings, which release 3 stores without reading them.
// A fleet of small, even groups on disks with room has none.
type Usage struct {
	Bytes   map[ident.GroupID]int64         `json:"bytes,omitempty"` // of a member of each large group
	Calls   map[ident.GroupID]float64       `json:"calls,omitempty"` // each second, of each hot group
	Typical placement.Usage                 `json:"typical"`         // the mean of the other groups
	Disks   map[ident.NodeID]placement.Disk `json:"disks,omitempty"` // that members could fill
	At      int64                           `json:"at"`              // when it was recorded, in ns since 1970

	parts []string // the settings that it was read from
}

// UsagePrefix begins the keys of the settings that have the parts of the Usage.
const UsagePrefix = "usage."

func usageKey(part int) string { return UsagePrefix + strconv.Itoa(part) }

// Of returns the usage of a group. A field is 0 unless the group is large, or hot.
func (u *Usage) Of(g ident.GroupID) placement.Usage {
	return placement.Usage{Bytes: u.Bytes[g], Calls: u.Calls[g]}
}

// Empty reports whether only the numbers of members and leaders count.
func (u *Usage) Empty() bool { return len(u.Bytes)+len(u.Calls)+len(u.Disks) == 0 }

// Replace returns the command that records next in place of u.
func (u *Usage) Replace(next *Usage) *SetSettings {
	set := make(map[string]string)
	if !next.Empty() {
		b, _ := json.Marshal(next) // it has only finite numbers
		for part := range slices.Chunk(b, MaxSetting) {
			set[usageKey(len(set))] = string(part)
		}
	}
	for end := max(len(set)+1, len(u.parts)); len(set) < end; { // a missing part ends the record, even if u is not the newest one
		set[usageKey(len(set))] = ""
	}
	return &SetSettings{Settings: set}
}

// Usage returns the recorded usage, which the caller must not change. One that cannot be read counts as empty, and is measured again.
func (m *Machine) Usage() *Usage {
	var parts []string
	m.mu.RLock()
	for part := m.settings[usageKey(0)]; part != ""; part = m.settings[usageKey(len(parts))] {
		parts = append(parts, part)
	}
	m.mu.RUnlock()
	if last := atomics.Load(&m.usage); last != nil && slices.Equal(last.parts, parts) {
		return last
	}
	u := new(Usage)
	if json.Unmarshal([]byte(strings.Join(parts, "")), u) != nil {
		*u = Usage{}
	}
	u.parts = parts
	atomics.Store(&m.usage, u)
	return u
}
