package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
)

// printSlow lists slow operations. A terminal gets the causes in one column, and a script gets a column of seconds for each.
func (a *app) printSlow(all []view.SlowOperation) error {
	g := &grid{header: []string{"TYPE", "OPERATION", "KIND", "SLOW CALLS", "SLOWEST", "GROUP", "NODE"}}
	if a.outTerminal {
		g.header = append(g.header, "SPENT ON")
	} else {
		g.header = append(g.header, "CODE", "LOCK", "DISK", "QUORUM", "QUEUE", "ROWS READ", "ROWS WRITTEN", "ATTEMPTS")
	}
	seconds := func(s float64) string { return fmt.Sprintf("%.3f", s) }
	for _, o := range all {
		c, typeName, operation := &o.Slowest, cmp.Or(o.Type, "-"), cmp.Or(o.Operation, "-")
		if a.outTerminal {
			g.add(typeName, operation, o.Kind, o.Calls, latency(c.Seconds), c.Group, c.Node, spentOn(c))
			continue
		}
		g.add(typeName, operation, o.Kind, o.Calls, seconds(c.Seconds), c.Group, c.Node,
			seconds(c.Code), seconds(c.Lock), seconds(c.Disk), seconds(c.Quorum), seconds(c.Queue), c.RowsRead, c.RowsWritten, c.Attempts)
	}
	return a.printGrid(g)
}

// spentOn names the phases that took at least a twentieth of a call, the longest first.
func spentOn(c *view.SlowCall) string {
	type phase struct {
		name    string
		seconds float64
	}
	phases := []phase{{"code", c.Code}, {"lock", c.Lock}, {"disk", c.Disk}, {"quorum", c.Quorum}, {"queue", c.Queue}}
	slices.SortStableFunc(phases, func(a, b phase) int { return cmp.Compare(b.seconds, a.seconds) })
	var parts []string
	if c.Attempts > 0 {
		parts = append(parts, plural(c.Attempts, "attempt"))
	}
	for _, p := range phases {
		if p.seconds >= c.Seconds/20 {
			parts = append(parts, p.name+" "+latency(p.seconds))
		}
	}
	text := strings.Join(parts, ", ")
	if c.RowsRead+c.RowsWritten > 0 {
		text += fmt.Sprintf("; %s read, %d written", plural(c.RowsRead, "row"), c.RowsWritten)
	}
	if c.Unanswered {
		text += "; no answer"
	}
	return text
}

// latency formats the duration of a call with about three digits.
func latency(seconds float64) string {
	d := time.Duration(seconds * float64(time.Second))
	if d >= time.Second {
		return d.Round(10 * time.Millisecond).String()
	}
	return d.Round(time.Millisecond).String()
}
