package main

import (
	"fmt"
	"strings"

	"github.com/raftfleet/raftfleet/fleet/view"
)

// printBackground prints the background work of the first few nodes that have any.
func (a *app) printBackground(all []view.Background) {
	const shown = 10
	g := &grid{header: []string{"NODE", "BACKGROUND WORK", "PACE", "CATCHING UP"}}
	for _, b := range all[:min(len(all), shown)] {
		pace := "full speed"
		if b.GivesWay {
			pace = "gives way to calls"
		}
		left := textIf(len(b.CatchingUp) > 0 && b.CatchUpSeconds > 0, " ("+span(b.CatchUpSeconds)+" left)")
		g.add(b.Node, strings.Join(b.Work, ", "), pace, strings.Join(b.CatchingUp, ", ")+left)
	}
	a.printSection(g)
	if more := len(all) - shown; more > 0 {
		fmt.Fprintf(a.errs, "and %s with background work; --output json has all\n", plural(more, "more node"))
	}
}
