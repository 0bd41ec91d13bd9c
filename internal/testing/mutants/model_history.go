package mutants

import "fmt"

// foundInThePast returns a bug that the model's cases of history find, with only one theme.
func foundInThePast(name string, hazard int, file, old, new, theme string) Mutant {
	search := fmt.Sprintf("./internal/testing/model -run ^TestHazard340_History$ -theme %s -seeds 60", theme)
	return Mutant{Name: "history-" + name, Hazard: hazard, File: file, Old: old, New: new, Level: ByModel, Scope: search, CaughtBy: search}
}

// historyMutants are bugs in reads of the past and in rewinds.
var historyMutants = []Mutant{
	foundInThePast("count-has-no-versions", 340, "internal/state/history/write.go",
		"c.Before.Rows != left {", "c.Before.Rows < left {", "rewinds"),
	foundInThePast("trimming-leaves-the-beginning", 340, "internal/state/history/segment.go",
		"w.begin(w.Segments[0].Last, why)", "w.begin(w.Since, why)", "limits"),
	foundInThePast("backward-scan-takes-the-newest-version", 340, "internal/state/history/scan.go",
		"slices.Insert(found.versions, 0, value)", "append(found.versions, value)", "rewinds"),
	foundInThePast("newer-segment-comes-first", 340, "internal/state/history/scan.go",
		"append(o.versions, n.versions...)", "append(n.versions, o.versions...)", "limits"),
	foundInThePast("deltas-are-applied-forward", 340, "internal/state/history/version.go",
		"deltas = append(deltas, v[1:])", "deltas = slices.Insert(deltas, 0, v[1:])", "rewinds"),
	foundInThePast("unsettled-time-is-answered", 340, "internal/state/rsm/as_of.go",
		"at >= max(s.Time, r.Floor) || locked", "locked", "clocks"),
	foundInThePast("absence-is-not-asked-again", 340, "internal/routing/router/past.go",
		"confirmed := 0, false;", "confirmed := 0, true;", "lives"),
	foundInThePast("empty-history-is-lost-at-the-end", 340, "internal/state/rsm/linger.go",
		"if s.Object.KeepsHistory() {", "if s.historyUntil() != 0 {", "lives"),
	foundInThePast("removal-is-forgotten", 340, "internal/state/catalog/history.go",
		"old.Kept() && g.Phase.named()", "old.Kept() && !g.Phase.named()", "lives"),
	foundInThePast("burial-has-its-own-time", 340, "internal/state/rsm/history.go",
		"h.Burying = h.Ended, OperationEnd,", "h.Burying = h.Ended-1, OperationEnd,", "lives"),
	foundInThePast("participant-commits-at-its-own-time", 341, "internal/state/rsm/history.go",
		"\t\th.at = at\n", "\t\th.at = max(h.at, at)\n", "clocks"),
	foundInThePast("coordinator-ignores-the-votes", 341, "internal/state/rsm/history.go",
		"return max(h.at, voted)", "return h.at", "clocks"),
	{
		Name: "history-locked-object-answers", Hazard: 341, File: "internal/state/rsm/as_of.go", Level: ByTest,
		Old: `l.Coordinator != "" && at >= l.Time`, New: `l.Coordinator != "" && at > l.Time+1<<40`,
		Why:      "the model hardly ever reads between a vote and its decision",
		CaughtBy: "./internal/state/rsm -run ^TestHazard341_ALockedParticipant",
	},
	foundInThePast("message-carries-no-time", 341, "internal/state/rsm/messages.go",
		"h.at = max(h.at, h.label.Sent", "_ = max(h.at, h.label.Sent", "clocks"),
	foundInThePast("object-is-not-frozen", 342, "internal/state/rsm/rewind.go",
		"return l != nil && l.frozen", "return l != nil && l.frozen && l.dormant", "rewinds"),
	foundInThePast("rewind-is-seen-half-done", 342, "internal/state/rsm/as_of.go",
		"r != nil && r.Rewind.Runs() {", "r != nil && r.Rewind.Runs() && r.Burying {", "large"),
	foundInThePast("rewind-stops-after-a-step", 342, "internal/state/tables/rewind.go",
		"last && more || !last && tx.StepIsFull()", "!last && more && tx.StepIsFull()", "large"),
	foundInThePast("rewind-skips-the-change-stream", 342, "internal/state/tables/rewind.go",
		"return tx.feed(t, r, present, row)", "return nil", "rewinds"),
	foundInThePast("rewind-fires-timers-again", 342, "internal/state/rsm/rewind.go",
		"case !fired || again:", "case !fired || again || present == nil:", "rewinds"),
	foundInThePast("rewind-keeps-newer-timers", 342, "internal/state/rsm/rewind.go",
		"\tcase old == nil:\n\t\treturn nil, false", "\tcase old == nil:\n\t\treturn present, false", "rewinds"),
	foundInThePast("objects-rewind-at-their-own-times", 342, "internal/state/rsm/rewind.go",
		"max(own.At, r.At)", "own.At", "rewinds"),
	foundInThePast("drop-keeps-the-changes", 343, "internal/state/rsm/rewind.go",
		"h.Restart(h.Floor, why)", "_ = why", "limits"),
}
