package sim

import (
	"fmt"
	"testing"

	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

// Seeds that a search once found to fail stay in the tests. A seed gives another run when the code changes, so each bug also has a
// test of its own.
func TestSeedsThatFailedHold(t *testing.T) {
	integration.Only(t)
	for _, found := range []struct {
		level Level
		seed  uint64
	}{
		{Fleets, 3108},       // a late handshake of a process that had ended was reported as a copy of its node
		{Fleets, 204},        // a node whose database was set back by two starts was refused
		{Fleets, 732},        // the replacement of a damaged member was taken back, and never tried again
		{Fleets, 1156},       // an object that was restored before its first command reported the fields of another build
		{Fleets, 50202},      // a set-back took the record of a member of the catalog, and the check waited for its deletion
		{Fleets, 732000092},  // a member that had written nothing began again after a set-back, and the check looked at its former log
		{Fleets, 741000281},  // after a load that was refused, a leader forgot which member lacked entries
		{Groups, 731005541},  // late heartbeats of a former process made a third member forget its leader
		{Fleets, 742000116},  // a new leader of the catalog planned a move before it had applied the start of a safety hold
		{Groups, 743009198},  // two leaders failed during a move, and only learners had the entries of the second
		{Groups, 744001435},  // the end of a partition from before the healing ended a later one
		{Groups, 760008802},  // a later leader replaced an entry by an older one, and the node crashed before the next came
		{Groups, 88937750},   // a member whose log was blocked learned the time, and the check blamed a late message
		{Groups, 820002080},  // the check asked a learner to campaign
		{Groups, 821000396},  // the simulator let a load wait for a member that applied slowly
		{Groups, 1182362687}, // a slow leader handed over to a node that came back, and the check took that for a disturbance
		{Groups, 1182365085}, // likewise, with a verdict that came after the healing
		{Groups, 1182366692}, // a client kept guessing a lost node, and set its timer too late for the check
		{Groups, 1014105694}, // a late pre-vote woke a third member, which the one that had forgotten its leader elected
		{Groups, 2421363901}, // the deletion of a log was reported after a later snapshot, and the next log not at all
		{Fleets, 1787432972}, // the check expected a node whose database was set back to remember a later start of another
		{Groups, 5103105},    // all clocks were set forward by an hour during a pause, and the check took an earlier time for a wrong one
		{Groups, 562},        // a node went on after its log had failed to delete an orphan
		{Groups, 6601045},    // the simulator let a load wait for slow applies in the election after the healing, too
		{Fleets, 7700114},    // a group got its name during a call, with the setting that was asked for, and the check expected a change
		{Groups, 8303168},    // attacks on leases had paused a leader until it counted as slow, and the check gave it no excuse
		{Groups, 566956960},  // a group that had ended was removed while the check waited for it to sleep
		{Groups, 936046051},  // the messages of another group arrived while the check waited for a replica to miss its leader
		{Groups, 489803618},  // an idle node did not notice that its log had failed, and stopped long after the faults had ended
		{Groups, 356157072},  // delays had made a link lossy, and its leader rightly handed over to a node that came back
		{Groups, 909280955},  // the last report of a former peer vouched for a node that was down
		{Fleets, 909278672},  // the check gave two rooms that began at the same time the same identity
		{Groups, 838615874},  // the check looked at the links one heartbeat before a link that had broken twice was avoided
		{Fleets, 838615840},  // the simulator restarted a node with a flipped bit a second time, during the last checks
		{Groups, 10162024},   // the last report of a former peer counted for so long that a link to a dead node was avoided
		{Fleets, 10160628},   // the only member of a shrinking group's target was damaged, and the planner proposed an empty target
		{Fleets, 746331494},  // the target without a damaged member still named a node that the catalog had dropped
		// An erase compared only 32 bits of member IDs, and skipped a member that a recovered catalog had added.
		{Fleets, 730101799},
		{Groups, 730107378}, // a learner rightly replaced an entry that a later term had committed without it

		{Fleets, 512128761},     // a replica that failed answered a trial again, and the next call got that answer
		{Fleets, 2000659999704}, // a group that shrank onto other labels kept a suspect node, and lost the healthy ones
		{Fleets, 2000232927003}, // a receipt arrived for a replica that had failed before it had any settings

		{Groups, 500000000016}, // a load that overtook a record's first write began the log a second time
		{Groups, 500000000617}, // the check missed an entry that a record had stored, but never acknowledged
		{Fleets, 500000000024}, // a transfer was dropped because its turn came while an unloaded leader lacked its quorum
		{Groups, 500000101635}, // a record ignored a new leader's probe, because it had the entry and knew the round
		{Groups, 500001100131}, // the simulator replaced a lost member of an upgraded group on an older node
	} {
		t.Run(fmt.Sprint(found.seed), func(t *testing.T) {
			if found.level == Fleets { // each takes up to half a minute
				integration.OnlyMore(t)
			}
			t.Parallel()
			hold(t, NewPlan(found.level, found.seed, AllFaults, Sound))
		})
	}
}
