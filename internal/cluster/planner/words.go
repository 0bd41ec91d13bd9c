package planner

import (
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/placement"
)

// Causes are stored as data. These functions turn them into text with the names of the nodes.

// GroupCause says why a group has its target.
func GroupCause(g *catalog.Group, ns catalog.Names) string {
	switch {
	case g.Back && g.Cause.Kind != placement.Lead:
		return "the last move made no progress and was taken back"
	case g.Cause.Kind == 0:
		return g.Recovered
	}
	return CauseText(g.Cause, ns)
}

// CauseText says why a target changes.
func CauseText(c placement.Cause, ns catalog.Names) string {
	from, to := "node "+ns.Of(c.From), "node "+ns.Of(c.To)
	if c.To == 0 && (c.From == 0 && c.Kind != placement.Create && c.Kind != 0 || c.Kind >= placement.Spread) &&
		c.Kind != placement.Lead {
		return "the move was called off, because its receiver is unavailable"
	}
	switch c.Kind {
	case placement.Create:
		return "the group is new"
	case placement.Repair, placement.Damaged, placement.Drain:
		why := map[placement.Kind]string{placement.Repair: "is gone", placement.Damaged: "has damaged data of the group", placement.Drain: "is being drained"}[c.Kind]
		switch {
		case c.From == 0:
			return "a member is missing: " + to + " gets one"
		case c.To == 0:
			return from + " " + why + ", and no other node can take its member"
		}
		return from + " " + why + ": " + to + " replaces it"
	case placement.Resize:
		if c.To == 0 {
			return "fewer members are wanted: " + from + " loses its member"
		}
		return "more members are wanted: " + to + " gets one"
	case placement.Relabel:
		if c.To == 0 {
			return "the labels or types of " + from + " do not fit the group: it loses its member"
		}
		return "the labels and types of " + to + " fit the group, and those of " + from + " do not"
	case placement.Spread:
		return "the group can be in more zones: from " + from + " to " + to
	case placement.Balance:
		return "the nodes are unevenly loaded: from " + from + " to " + to
	case placement.Copyset:
		return "nodes share groups with too many others: from " + from + " to " + to
	case placement.Room:
		return "the disk of " + from + " fills up: " + to + " has room"
	case placement.Size:
		return from + " has too many bytes: " + to + " takes its member"
	case placement.Traffic:
		return from + " has too many calls: " + to + " takes its member and leads"
	case placement.Lead:
		switch {
		case c.ByOperator:
			return "an operator chose " + to + " as the leader"
		case c.From == 0:
			return to + " should lead"
		}
		return to + " should lead instead of " + from
	}
	return ""
}
