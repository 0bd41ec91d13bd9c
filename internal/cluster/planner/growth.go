package planner

import (
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/placement"
)

// While groups are being added, the best leader of a group changes from one plan to the next, and new groups even out
// the leaders anyway. So a leadership that has just moved for balance stays where it is.
const (
	growthPause    = 2 * time.Second // without a new group, after which the fleet has stopped growing
	leaderCooldown = time.Minute     // at most; Limits.Cooldown can shorten it
)

// growth notices when groups are added.
type growth struct {
	next ident.GroupID
	at   time.Time
}

// until returns how long the fleet counts as growing.
func (g *growth) until(next ident.GroupID, now time.Time) time.Time {
	if g.next != 0 && g.next != next {
		g.at = now
	}
	g.next = next
	return g.at.Add(growthPause)
}

// keepsLeader reports whether a group's preferred leader must not change again yet.
func (d *decision) keepsLeader(g *catalog.Group) bool {
	if !d.growsUntil.After(d.Now) || g.Cause.Kind != placement.Lead || g.Home != "" || g.Labels.PreferLeader != "" {
		return false
	}
	leader, _ := d.Catalog.Node(g.Preferred)
	recent := d.log.Sub(time.Unix(0, g.Since)) < min(d.limits.Cooldown, leaderCooldown)
	return recent && leader.State == placement.Active
}
