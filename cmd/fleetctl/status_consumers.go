package main

import (
	"fmt"
	"strings"

	"github.com/raftfleet/raftfleet/fleet/view"
)

// printNewConsumers prints the progress of the consumers that have not reached all objects, if there are any.
func (a *app) printNewConsumers(all []view.NewConsumer) {
	g := &grid{header: []string{"NEW CONSUMER", "TYPE", "STREAM", "PROGRESS"}}
	for _, c := range all {
		g.add(c.Name, c.Type, c.Stream, consumerProgress(c))
	}
	a.printSection(g)
}

func consumerProgress(c view.NewConsumer) string {
	const named = 3
	reached := fmt.Sprintf("%d of %s", c.Done, plural(c.Total, "object"))
	switch {
	case len(c.Lacking) > named:
		return "waits for a deploy on " + plural(len(c.Lacking), "node")
	case len(c.Lacking) > 0:
		return "waits for a deploy on " + strings.Join(c.Lacking, ", ")
	case c.Total == 0:
		return "has not begun"
	case c.Missed > 0:
		return fmt.Sprintf("%s; %d to try again, such as %s", reached, c.Missed, c.Failure)
	}
	return reached
}
