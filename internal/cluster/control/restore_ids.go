package control

import (
	"context"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// A fencing token begins with the GroupID of its lock. So a restored fleet must continue above all GroupIDs that other fleets have given since
// the backup, and only the clock knows of those: see ident.GroupAt.

const (
	// rulesTimeout is how long a new fleet may need to learn that all its nodes know the newest rules.
	rulesTimeout = 3 * time.Second
	// mostAhead is more than a recovery of the catalog can move GroupIDs ahead of a clock that has not gone back.
	mostAhead = 5 * time.Second
)

// awaitNewestRules waits briefly until the fleet has feature.TimedGroupIDs, since a restore often follows the first start of a fleet at once.
func (ctl *Restores) awaitNewestRules(ctx context.Context) {
	for waited := time.Duration(0); waited < rulesTimeout && !ctl.Versions.FleetHas(feature.TimedGroupIDs); waited += settlePause {
		if !ctl.Exec.Sleep(ctx, settlePause) {
			return
		}
	}
}

// firstRestored returns the GroupID from which a fleet continues above the one that made a backup. next is the first GroupID that
// the former fleet had not used.
func firstRestored(next ident.GroupID, now time.Time) ident.GroupID {
	if first := ident.GroupAt(now); first > next {
		return first
	}
	return next + ident.LostGroups // the clock is behind that of the other fleet
}

// aheadOfClock returns how long a recovered catalog must wait before it gives the GroupID first, so that a later restore continues above it.
// That is more than 0 only within seconds of a restore or of another recovery.
func aheadOfClock(first ident.GroupID, now time.Time) time.Duration {
	if ahead := first.Time().Sub(now); first.IsTimed() && ahead > 0 && ahead <= mostAhead {
		return ahead
	}
	return 0
}
