package sim

import (
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/internal/testing/integration"
	"github.com/raftfleet/raftfleet/internal/testing/tuning"
)

// Objects whose commands are random, fail and panic, while builds are deployed and rolled back during all other faults.
func TestHazard160_162_164_166_167_ObjectsHold(t *testing.T) {
	t.Parallel()
	wanted := []string{"deploys", "rollbacks", "became objects", "errors of objects", "panics of objects", "timers of objects", "effects of objects"}
	holdUntil(t, tuning.Runs[uint64](8, 20), wanted, func(seed uint64) Plan { return shortPlan(5*seed + 1) })
}

// The leadership of an object often changes between builds with different fields.
func TestHazard169_FieldsOfOtherBuildsAreKept(t *testing.T) {
	t.Parallel()
	holdUntil(t, 4, []string{"fields carried"}, func(seed uint64) Plan {
		p := NewPlan(Groups, 10*seed+6, Deploy|Transfer, Sound)
		p.Faults, p.hot = p.Faults|Transfer, Transfer
		p.Steps, p.Size, p.members, p.think, p.pace = shortRun, Size{Nodes: 3, Groups: 1, Clients: 1}, 3, 30*time.Millisecond, 3*time.Second
		return p
	})
}

// On whole nodes, objects are also watched, moved, unloaded, backed up and restored.
func TestObjectsHoldInFleets(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	wanted := []string{"deploys", "errors of objects", "timers of objects", "watched", "fleets restored"}
	holdUntil(t, 2, wanted, func(seed uint64) Plan {
		p := NewPlan(Fleets, 120*seed+1+5*(seed%2), Deploy|Sleep|Compact|Drain, Sound)
		p.Faults |= Backup
		p.Duration, p.pace, p.think = 15*time.Second, 2*time.Second, 100*time.Millisecond
		p.Limit(Size{Nodes: 4, Groups: 2, Clients: 3})
		return p
	})
}

// Quiet groups that nobody calls get over a leader that is cut off, restarts or steps down, and over a lost entry.
func TestHazard190_QuietGroupsMendThemselves(t *testing.T) {
	t.Parallel()
	holdUntil(t, 10, []string{"quiet groups disturbed"}, func(seed uint64) Plan {
		p := NewPlan(Groups, 7*seed+2, Sleep|Transfer, Sound)
		p.Steps, p.Size, p.members, p.config.SleepAfter = 500, Size{Nodes: 3, Groups: 1, Clients: 1}, 3, longAwake
		return p
	})
}

// Hazard 217: nodes without memory unload their members before the snapshots are durable, and crash at any moment.
func TestHazard217_MembersLeaveBeforeTheirSnapshots(t *testing.T) {
	t.Parallel()
	for seed := range uint64(4) {
		p := NewPlan(Groups, 7*seed+2, Sleep|Crash, Sound)
		p.Steps, p.Size, p.members, p.memory, p.config.UnloadAfter = 300, Size{Nodes: 3, Groups: 4, Clients: 1}, 3, 1, time.Hour
		hold(t, p)
	}
}

// Followers of objects append entries while they are unloaded, and nodes crash, lose power and are cut off at any moment.
func TestHazard293_UnloadedFollowersAppend(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	reached := []string{"entries of records", "votes of records", "tails of leaders", "logs deleted for records"}
	holdUntil(t, tuning.Runs[uint64](24, 100), reached, func(seed uint64) Plan {
		p := NewPlan(Groups, 10*seed+6, Deploy|Sleep|Crash|Power|Partition|Transfer|Reorder|Duplicate, Sound)
		p.Faults |= Sleep
		p.Steps, p.Size, p.members, p.think, p.pace, p.memory = 4*shortRun, Size{Nodes: 3, Groups: 3, Clients: 2}, 3, time.Second, 4*time.Second, 0
		p.config.ElectionTimeout, p.config.LeaseDrift, p.config.SleepAfter, p.config.UnloadAfter = time.Second, 0, 100*time.Millisecond, time.Millisecond
		if seed%3 == 1 {
			p.config.LeaseDrift = 100 * time.Millisecond
		} else if seed%6 == 2 { // only two members may have tails, so these are folded all the time
			p.config.UnloadAfter, p.memory = time.Hour, 300
		}
		return p
	})
}
