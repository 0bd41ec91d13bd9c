package main

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
)

// span formats a duration for people, with at most two units.
func span(seconds float64) string {
	if seconds <= 0 || math.IsNaN(seconds) {
		return "0s"
	}
	const maxSeconds = 1e9 // about 30 years; a much larger number would overflow a Duration
	d := time.Duration(min(seconds, maxSeconds) * float64(time.Second)).Round(time.Second)
	if d == 0 {
		return "<1s"
	}
	units := []struct {
		name string
		of   time.Duration
	}{{"d", 24 * time.Hour}, {"h", time.Hour}, {"m", time.Minute}, {"s", time.Second}}
	var b strings.Builder
	for i, u := range units {
		if d < u.of {
			continue
		}
		fmt.Fprintf(&b, "%d%s", d/u.of, u.name)
		if i+1 < len(units) {
			if n := d % u.of / units[i+1].of; n > 0 {
				fmt.Fprintf(&b, "%d%s", n, units[i+1].name)
			}
		}
		break
	}
	return b.String()
}

// ratio formats how many times its quota a node or zone has.
func ratio(r float64) string {
	if r == 0 {
		return ""
	}
	return strconv.FormatFloat(r, 'f', 2, 64)
}

func quotaOf(s float64) string {
	if s == math.Trunc(s) {
		return strconv.FormatFloat(s, 'f', 0, 64)
	}
	return strconv.FormatFloat(s, 'f', 1, 64)
}

// membersAndLeaders formats both numbers.
func membersAndLeaders(members, leaders int) string {
	return plural(members, "member") + " and " + plural(leaders, "leader")
}

// nodesOf formats a list of nodes for a cell.
func nodesOf(names []string) string { return strings.Join(names, " ") }

// pausedBy describes a pause: who paused moves, when and why.
func pausedBy(p *view.BalancePause) string {
	text := "paused"
	if p.By != "" {
		text += " by " + p.By
	}
	if !p.Since.IsZero() {
		text += " since " + moment(p.Since)
	}
	if p.Reason != "" {
		text += ": " + p.Reason
	}
	return text
}

func btoi(b bool) int {
	if b {
		return 1
	}
	return 0
}

// firstOf joins at most limit words, and says how many more there are.
func firstOf(words []string, limit int) string {
	if len(words) <= limit {
		return strings.Join(words, "; ")
	}
	return fmt.Sprintf("%s; and %d more", strings.Join(words[:limit], "; "), len(words)-limit)
}

func times(n int) string {
	if n == 1 {
		return "once"
	}
	return fmt.Sprintf("%d times", n)
}

func isOrAre(n int, what string) string {
	if n == 1 {
		return "only 1 " + what + " is"
	}
	return fmt.Sprintf("only %d %ss are", n, what)
}

func plural(n int, what string) string {
	if n == 1 {
		return "1 " + what
	}
	return fmt.Sprintf("%d %ss", n, what)
}

func areStill(members int) string {
	if members == 1 {
		return "1 member is"
	}
	return plural(members, "member") + " are"
}

func yesNo(b bool) string {
	if b {
		return "yes"
	}
	return "no"
}

func moment(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return t.UTC().Format(time.RFC3339)
}
