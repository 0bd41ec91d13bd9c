package sim

import (
	"maps"
	"slices"

	"github.com/raftfleet/raftfleet/internal/testing/model/driver"
)

// These are names in Result.Counts.
const (
	boxAnswers = "answers of boxes"
	listings   = "listings"
	incidents  = "incidents"
	keysGiven  = "keys given"

	blindAnswers    = "wrong answers through a node that has not met one that knows of the recovery"
	strandedLives   = "boxes that lost their names because only lost nodes knew them"
	strandedListing = "listings without a group that only lost nodes knew"
	unpreventedKeys = "keys given twice because only lost nodes knew the first owner"
)

// RunbookAllowances cap the wrong answers that a run of the runbooks accepts. A write that was acknowledged after a
// recovery is excused only if its node could not know of that. The last three come with an old copy of the catalog.
var RunbookAllowances = []driver.Allowance{
	{Reason: blindAnswers, Of: boxAnswers, Burst: 300, PerMille: 50},
	{Reason: strandedLives, Of: incidents, Burst: 20, PerMille: 1500},
	{Reason: strandedListing, Of: listings, Burst: 20, PerMille: 5},
	{Reason: unpreventedKeys, Of: keysGiven, Burst: 5, PerMille: 3},
}

// checkHistory judges all answers. It runs last, because an answer may come before the operator's command returns.
func (r *runbookRun) checkHistory() {
	h, livesOf := r.history, make(map[uint64]boxLife)
	for _, name := range slices.Sorted(maps.Keys(h.answers)) {
		var valid []*boxAnswer
		for _, a := range h.answers[name] {
			r.result.Checked++
			r.result.Counts[boxAnswers]++
			r.checkWrites(a, livesOf)
			if r.checkAnswer(a, valid) {
				valid = append(valid, a)
				r.checkKey(a)
			}
		}
	}
	r.result.Counts[strandedLives] += int64(len(h.ignored))
	for _, l := range h.listings {
		r.checkComplete(l)
	}
}

// checkWrites checks that no write was applied twice, or after it was refused. livesOf has where each was seen first.
func (r *runbookRun) checkWrites(a *boxAnswer, livesOf map[uint64]boxLife) {
	writes := a.Box.Writes
	if len(slices.Compact(slices.Sorted(slices.Values(writes)))) != len(writes) {
		r.violate(Once, "%v has the writes %v", a, writes)
	}
	for _, id := range writes {
		if err := r.history.refused[id]; err != nil {
			r.violate(Refused, "%v has the write %d, which failed with: %v", a, id, err)
		}
		if other, seen := livesOf[id]; !seen {
			livesOf[id] = a.life()
		} else if other.first != a.life().first {
			r.violate(Once, "%v has the write %d, and so has another life in group %d", a, id, other.group)
		}
	}
}

// checkAnswer compares an answer with the earlier ones of its name. It reports whether later ones must agree with it.
func (r *runbookRun) checkAnswer(a *boxAnswer, earlier []*boxAnswer) bool {
	h := r.history
	if g := h.givenUp[a.Group]; g != nil && a.Ran > g.done {
		if g.isKnownTo(a.boxCall) {
			r.violate(Retired, "%v, although that group was replaced or removed at %.3f s", a, float64(g.done)/1e9)
		}
		r.result.Counts[blindAnswers]++
		return false
	}
	for _, before := range slices.Backward(earlier) {
		if before.ended >= a.began || h.follows(before, a) {
			continue
		}
		switch {
		case h.mayIgnore(before, a):
			h.ignored[before.life()] = true
		case h.missedReplacement(a):
			r.result.Counts[blindAnswers]++
			return false
		default:
			r.blame(a.boxCall, Kept, "%v follows %v", a, before)
			return false
		}
	}
	return true
}

// follows reports whether a is a right answer after before.
func (h *boxHistory) follows(before, a *boxAnswer) bool {
	if before.Group == 0 {
		return true
	}
	if before.life() == a.life() {
		return !before.Ended && hasPrefix(a.Box.Writes, before.Box.Writes)
	}
	endedAt, ended := h.ends[before.life()]
	isOver := (ended && endedAt <= a.ended) || h.isGivenUp(before.Group, a.ended)
	if a.Group == 0 || a.Group >= before.Group {
		return isOver
	}
	// An older group answers. Either its replacement has not returned yet, or it was stranded, and its name is free again.
	stranded := slices.ContainsFunc(h.recoveries, func(c *catalogRecovery) bool { return c.strands(a.Group) })
	return h.isGivenUp(a.Group, a.ended) || (isOver && stranded)
}

// mayIgnore reports whether a may ignore the life that before has seen, because a recovery has stranded it.
func (h *boxHistory) mayIgnore(before, a *boxAnswer) bool {
	foundAbsent := a.Group == 0 || a.Box.Writes[0] == a.write
	for _, c := range h.recoveries {
		if foundAbsent && a.ended < c.mayOmit && !h.gaveUpBetween(a.name, c.began, a.ended) {
			continue
		}
		if c.strands(before.Group) && (before.Ran <= c.done || before.blind) {
			return before.life() != a.life()
		}
	}
	return false
}

// checkKey checks that no other box had the key that a write was given.
func (r *runbookRun) checkKey(a *boxAnswer) {
	h := r.history
	if a.write == 0 || a.Box.KeyBy != a.write || a.Box.Key == "" || h.isGivenUp(a.Group, a.ended) {
		return
	}
	r.result.Counts[keysGiven]++
	for before, after := range h.livingThroughout(a.began, a.ended) {
		switch {
		case before.name == a.name || before.Box.Key != a.Box.Key || before.Box.KeyBy != after.Box.KeyBy:
		case h.mayOverlook(before.Group, a.boxCall), h.mayOverlook(a.Group, a.boxCall), h.blindWrites[before.Box.KeyBy]:
			r.result.Counts[unpreventedKeys]++
		default:
			r.blame(a.boxCall, Unique, "%v gets the key of %v", a, before)
		}
	}
}

func (r *runbookRun) checkComplete(l boxListing) {
	r.result.Checked++
	for before := range r.history.livingThroughout(l.knows, l.ended) {
		switch {
		case slices.Contains(l.names, before.name):
			continue
		case r.history.mayOverlook(before.Group, l.boxCall):
			r.result.Counts[strandedListing]++
		default:
			r.blame(l.boxCall, Listed, "the listing %v %v lacks %v", l.names, l.boxCall, before)
		}
	}
}

// blame fails the run because of a wrong answer, unless the node of the call could not know better.
func (r *runbookRun) blame(call boxCall, i Invariant, format string, args ...any) {
	if r.history.missedRecovery(call) {
		r.result.Counts[blindAnswers]++
		return
	}
	r.violate(i, format, args...)
}

func hasPrefix(writes, prefix []uint64) bool {
	return len(writes) >= len(prefix) && slices.Equal(writes[:len(prefix)], prefix)
}
