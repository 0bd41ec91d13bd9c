package main

import (
	"fmt"

	"github.com/raftfleet/raftfleet/fleet/view"
)

// addExposure adds rows about the failure of two nodes to a table, with one column for each exposure. It adds none if
// an exposure is missing, as in the answers of older nodes.
func addExposure(table *grid, columns ...*view.Exposure) {
	pairs := []any{"two-node failures that cost a majority"}
	groups := []any{"groups that such a failure stops"}
	partners := []any{"partners of a node"}
	for _, e := range columns {
		if e == nil {
			return
		}
		pairs = append(pairs, fmt.Sprintf("%.1f%%", e.Percent))
		groups = append(groups, fmt.Sprintf("%.0f (max %d)", e.MeanGroups, e.MaxGroups))
		partners = append(partners, fmt.Sprintf("%.1f (max %d)", e.MeanPartners, e.MaxPartners))
	}
	table.add(pairs...)
	table.add(groups...)
	table.add(partners...)
}
