package diagnostics

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/cluster/planner"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/placement"
)

func viewUsage(u placement.Usage, d placement.Disk) view.Usage {
	v := view.Usage{Bytes: u.Bytes, Calls: rounded(u.Calls, 10)}
	if d != (placement.Disk{}) {
		v.Free, v.Reserve = max(0, d.Space-u.Bytes), d.Reserve
	}
	return v
}

// usageRatio returns 0 without a quota.
func usageRatio[T int64 | float64](have, quota T) float64 {
	if quota <= 0 {
		return 0
	}
	return rounded(float64(have)/float64(quota), 100)
}

// targetText says why a group should get a target, and what it weighs if it is large or hot.
func targetText(c *catalog.Machine, t *placement.Target, ns catalog.Names) string {
	text := planner.CauseText(t.Cause, ns)
	if g, ok := c.GroupByID(t.Group); ok {
		text = cmp.Or(homeText(c, g, t.Cause, ns), text)
	}
	if t.ForLoad && t.Cause.Kind == placement.Lead {
		text += ", which has too many calls"
	}
	return text + weightText(c.Usage().Of(t.Group))
}

// causeText is like targetText for the target that a group has.
func causeText(c *catalog.Machine, g *catalog.Group, ns catalog.Names) string {
	if g.Cause.Kind == 0 {
		return planner.GroupCause(g, ns)
	}
	if text := homeText(c, g, g.Cause, ns); text != "" && !g.Back {
		return text
	}
	return planner.GroupCause(g, ns) + weightText(c.Usage().Of(g.ID))
}

func weightText(u placement.Usage) string {
	var parts []string
	if u.Bytes > 0 {
		parts = append(parts, sizeText(u.Bytes))
	}
	if u.Calls > 0 {
		parts = append(parts, fmt.Sprintf("%.0f calls a second", u.Calls))
	}
	if len(parts) == 0 {
		return ""
	}
	return "; the group has " + strings.Join(parts, " and ")
}

func sizeText(bytes int64) string {
	size, units := float64(bytes)/1024, []string{"KiB", "MiB", "GiB", "TiB"}
	for len(units) > 1 && size >= 1024 {
		size, units = size/1024, units[1:]
	}
	return fmt.Sprintf("%g %s", rounded(size, 10), units[0])
}
