package diagnostics

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/calloption"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
)

const (
	groupsLimit    = "groups_limit"
	lingeringLimit = "lingering_limit"
)

// isNearLimit reports whether 90% of a limit are used. A limit below 10 is most likely meant to be reached.
func isNearLimit(used, limit int) bool { return limit >= 10 && used >= limit-limit/10 }

// capacityProblems warns before the fleet, or a type that this node knows, has no room for more groups.
func capacityProblems(c *catalog.Machine, types map[string]group.Type, now time.Time) (out []view.Problem) {
	if used := c.NumCounted(""); isNearLimit(used, c.Capacity()) {
		out = append(out, view.Problem{
			Kind: groupsLimit, Thing: "fleet",
			Reason: fmt.Sprintf("the fleet has %d groups, and can have at most %d", used, c.Capacity()),
			Remedy: "remove groups, or move some types to another fleet",
		})
	}
	for _, name := range slices.Sorted(maps.Keys(types)) {
		limits := limitsOf(types[name])
		if !c.History(name).Kept() && lacksRoomToLinger(c, name, limits.MaxLingering, now) {
			out = append(out, view.Problem{
				Kind: lingeringLimit, Thing: name,
				Reason: fmt.Sprintf("%d groups of this type have ended or were never created, but still store idempotency keys "+
					"or messages, and calls that create a group fail once there are %d, unless old rejections can be forgotten",
					c.NumLingering(name), limits.MaxLingering),
				Remedy: "declare which commands create an object with Creates, shorten KeepKeys, " +
					"or raise MaxLingering in the type's OnDemand",
			})
		}
		if used, limit := c.NumCounted(name), limits.MaxGroups; isNearLimit(used, limit) {
			out = append(out, view.Problem{
				Kind: groupsLimit, Thing: name,
				Reason: fmt.Sprintf("this type has %d groups, and calls that create one fail once it has %d", used, limit),
				Remedy: "raise MaxGroups in the type's OnDemand, or remove groups of this type",
			})
		}
	}
	return out
}

// lacksRoomToLinger reports whether a type is near MaxLingering even without the rejections that it could forget now.
// The fleet forgets them only when it needs room, so a healthy type can stay at its limit for good.
func lacksRoomToLinger(c *catalog.Machine, typeName string, limit int, now time.Time) bool {
	used, old := c.NumLingering(typeName), now.Add(-rsm.RejectionTime).UnixNano()
	if !isNearLimit(used, limit) {
		return false
	}
	for g := range c.EachGroup() {
		if g.OnlyRejections && g.Type == typeName && g.Created <= old {
			used--
		}
		if !isNearLimit(used, limit) {
			return false
		}
	}
	return true
}

// limitsOf returns zeros if a type has no limits.
func limitsOf(t group.Type) calloption.OnDemand {
	d := typedef.Of(t)
	if d == nil || !d.OnDemand() {
		return calloption.OnDemand{}
	}
	return *calloption.Resolve(d.Options()).OnDemand
}
