package main

import (
	"fmt"
	"slices"

	"github.com/raftfleet/raftfleet/fleet/view"
)

// usageColumns shows bytes, free space and calls. A fleet of small, even groups has none of these columns.
type usageColumns struct{ grid }

func (u *usageColumns) row(all ...view.Usage) {
	var bytes, free, calls []any
	for _, one := range all {
		bytes = append(bytes, textIf(one.Bytes > 0, byteSize(one.Bytes)))
		free = append(free, textIf(one.Reserve > 0, byteSize(one.Free)))
		calls = append(calls, textIf(one.Calls > 0, fmt.Sprintf("%.0f", one.Calls)))
	}
	u.add(slices.Concat(bytes, free, calls)...)
}

func textIf(known bool, text string) string {
	if !known {
		return ""
	}
	return text
}

// insert puts the columns that have a value before a column of a grid with as many rows. Each value of a row has a suffix in the header.
func (u *usageColumns) insert(g *grid, at int, suffixes ...string) {
	if len(u.rows) == 0 {
		return
	}
	for _, name := range []string{"BYTES", "FREE", "CALLS/S"} {
		for _, suffix := range suffixes {
			u.header = append(u.header, name+suffix)
		}
	}
	shown := u.withoutEmptyColumns()
	g.header = slices.Insert(g.header, at, shown.header...)
	for i := range g.rows {
		g.rows[i] = slices.Insert(g.rows[i], at, shown.rows[i]...)
	}
}

// unevenUsage is the ratio of bytes or calls above which a node counts as uneven. Groups cannot be split, so it is far above the planner's.
func (t tolerance) unevenUsage() float64 { return 1 + 4*float64(t)/100 }
