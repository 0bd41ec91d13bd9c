package tables

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/internal/data/rows"
)

// An item is trimmed only if the build of every member would trim it. So while builds differ, the longest retention counts.

// A Retention says which items of a stream a build keeps. The zero value keeps all.
type Retention struct {
	For   time.Duration // 0 for always
	Items uint64        // 0 for all
}

func (k Retention) text() string {
	return strconv.FormatUint(k.Items, 10) + " " + strconv.FormatInt(int64(k.For), 10)
}

// parseRetention reads what text wrote. For any other text, it keeps all items.
func parseRetention(text string) Retention {
	first, second, _ := strings.Cut(text, " ")
	items, badItems := strconv.ParseUint(first, 10, 64)
	ns, badTime := strconv.ParseUint(second, 10, 62)
	if badItems != nil || badTime != nil {
		return Retention{}
	}
	return Retention{time.Duration(ns), items}
}

// tooMany is the time from which an item can go that is not among the last ones.
const tooMany = 1

// trimAt returns from when on a retention lets the oldest item go, 0 if time alone does not lead to that.
func (t *Table) trimAt(from rows.Reader, r *record, keep Retention) int64 {
	switch count := uint64(from.Size(t.Name).Rows); {
	case count == 0:
	case slices.ContainsFunc(r.Consumers, func(c consumer) bool { return c.Done <= r.Trimmed.Number }):
	case slices.ContainsFunc(t.Consumers, func(name string) bool { return !r.hasConsumer(name) }):
	case keep.Items > 0 && count > keep.Items:
		return tooMany
	case r.Trimmed.Number < r.lastLeft() && keep.For == 0:
		return r.Left.Until
	case keep.For > 0:
		return itemAt(from, t.Name, r.Trimmed.Number+1).Time + int64(keep.For)
	}
	return 0
}

// mayTrim reports whether this build would trim the oldest item now, and whether the builds of all members would.
func (tx *Tx) mayTrim(t *Table, r *record) (own, all bool) {
	lets := func(keep Retention) bool {
		at := t.trimAt(tx.rows, r, keep)
		return at != 0 && at <= tx.leader.Now
	}
	if !lets(t.Keep) {
		return false, false
	}
	others, known := tx.leader.Members.Retentions(t.Name)
	return true, known && !slices.ContainsFunc(others, func(text string) bool { return !lets(parseRetention(text)) })
}

// trim removes at most n items.
func (tx *Tx) trim(t *Table, r *record, n int) {
	next := *r
	for before := tx.replaced(); n > 0 && tx.replaced()-before < MaxChangedBytes; n-- {
		if _, all := tx.mayTrim(t, &next); !all {
			break
		}
		key := itemKey(next.Trimmed.Number + 1)
		next.Trimmed = readItem(key, tx.set(t.Name, key, nil)).Position
	}
	if next.Trimmed != r.Trimmed {
		tx.save(t.Name, new(next))
	}
}

// trimWaits reports whether the last upkeep has left items because of other builds.
func (r *record) trimWaits() bool { return r.Failure == "" && r.FailedAt != 0 }

// agreed reports whether all members have the retention of this build.
func (t *Table) agreed(members Members) bool {
	others, known := members.Retentions(t.Name)
	return known && !slices.ContainsFunc(others, func(text string) bool { return parseRetention(text) != t.Keep })
}

// While trimming waits for other builds, an idle object tries again after as long as it has waited, within these limits.
const firstTrimPause, longestTrimPause = int64(5 * time.Second), int64(10 * time.Minute)

// trimDue returns when trimming needs an entry, 0 for never. It cannot ask the other members, since it runs on all of them after each entry.
func (t *Table) trimDue(from rows.Reader, r *record) int64 {
	at := t.trimAt(from, r, t.Keep)
	if at == 0 || !r.trimWaits() {
		return at
	}
	since := at
	if at == tooMany {
		since = itemAt(from, t.Name, r.lastNumber(from, t.Name)).Time
	}
	return max(at, r.FailedAt+min(max(r.FailedAt-since, firstTrimPause), longestTrimPause))
}
