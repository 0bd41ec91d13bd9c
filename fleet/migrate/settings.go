package migrate

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/fleet/migrate/internal/release1"
	"github.com/raftfleet/raftfleet/internal/cluster/planner"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
)

// renamedLimits has today's name for each limit of balancing that release 1 named differently.
var renamedLimits = map[string]string{
	"settle": "stabilization_window", "settle_most": "stabilization_max", "brake_percent": "safety_hold_percent",
	"rest": "cooldown", "epsilon_percent": "tolerance_percent", "most_per_zone": "max_per_zone",
}

// limits returns the limits that operators have set, and notes the settings that a backup cannot have.
func (m *migration) limits() map[string]string {
	limits := make(map[string]string)
	for key, value := range m.old.Settings {
		name := strings.TrimPrefix(key, "limit.")
		limits[cmp.Or(renamedLimits[name], name)] = value
	}
	for _, name := range slices.Sorted(maps.Keys(limits)) {
		if name == "pause" {
			m.note("balancing was paused: it is not in the restored fleet")
		} else if _, _, err := planner.Setting(name, limits[name]); err != nil {
			m.note("the setting %q is left out: %v", name, err)
		} else {
			continue
		}
		delete(limits, name)
	}
	return limits
}

// config returns the configuration of a group, within the upper limits that release 1 did not have.
func (m *migration) config(g *release1.Group) ([]byte, error) {
	old, err := release1.DecodeConfig(g.Config)
	if err != nil {
		return nil, err
	}
	c := old
	if c.ElectionTimeout > time.Minute {
		c.ElectionTimeout, c.HeartbeatInterval = time.Minute, min(c.HeartbeatInterval, time.Minute/3)
		if c.LeaseDrift >= c.ElectionTimeout {
			c.LeaseDrift = 0 // a smaller one would not be safe
		}
	}
	c.SnapshotFactor, c.SnapshotLeast, c.SnapshotMost = min(c.SnapshotFactor, 1_000_000), min(c.SnapshotLeast, 1<<40), min(c.SnapshotMost, 1<<40)
	if c != old {
		m.note("%s: its configuration was lowered to today's limits: %+v", title(g.Name, g.Archive), c)
	}
	return rsm.EncodeConfig(c), c.Validate()
}
