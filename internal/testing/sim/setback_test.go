package sim

import (
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

// The database or the log of a node is put back from an older copy, or a snapshot is damaged, while groups are unloaded. Nothing that was
// acknowledged is lost, no member that forgot something goes on, and the fleet returns to full strength without an operator.
func TestHazard139_DamageAndSetBacksHeal(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	holdUntil(t, 4, []string{"database set back", "log set back", "snapshot damaged", "rebuilt", "loads"}, func(seed uint64) Plan {
		p := NewPlan(Fleets, 24*seed, AllFaults, Sound) // neither rooms nor lost catalogs
		p.Faults, p.pace, p.Duration, p.think = SetBack|Rot|Sleep|Compact, 3*time.Second, time.Minute, 100*time.Millisecond
		p.config.SleepAfter, p.config.UnloadAfter, p.config.SnapshotLeast = time.Second, time.Millisecond, 1000
		if seed%4 >= 2 { // an old database lacks the records of new groups, and a log that grows fast drops those that rest
			p.Faults, p.pace, p.body = SetBack|Sleep|Compact|Recreate, 8*time.Second, 2500
			p.hot, p.Size.Groups, p.Size.Clients = SetBack, 4, 4
		}
		p.Limit(Size{Nodes: 3 + int(seed%2), Groups: 4})
		return p
	})
}
