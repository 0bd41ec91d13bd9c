package timers

import (
	"cmp"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/internal/data/outbox"
)

// Of returns the timers of an operation by time and key. The order does not depend on which of them are held.
func (t *Timers) Of(operation string) (all []outbox.Timer) {
	for timer := range t.All() {
		if timer.Operation == operation {
			all = append(all, outbox.Timer{Key: timer.Key, At: time.Unix(0, timer.At).UTC(), Every: time.Duration(timer.Every)})
		}
	}
	slices.SortFunc(all, func(a, b outbox.Timer) int { return cmp.Or(a.At.Compare(b.At), cmp.Compare(a.Key, b.Key)) })
	return all
}

// A Page selects timers in the order of their operations and keys. Unlike their times, these stay the same from one page to the next.
type Page struct {
	Operation                string // empty for all
	AfterOperation, AfterKey string // of the last timer of the page before
	Limit                    int
	Failed                   bool `msgpack:",omitempty"` // the failed timers instead of the pending ones
}

func compareSlots(a, b *Timer) int {
	return cmp.Or(cmp.Compare(a.Operation, b.Operation), cmp.Compare(a.Key, b.Key))
}

// Page returns the timers of a page, and whether more follow.
func (t *Timers) Page(p Page) (page []*Timer, more bool) {
	after, limit := &Timer{Operation: p.AfterOperation, Key: p.AfterKey}, min(max(p.Limit, 1), maxTimers)
	trim := func() {
		if slices.SortFunc(page, compareSlots); len(page) > limit {
			page, more = page[:limit], true
		}
	}
	all := t.All()
	if p.Failed {
		all = t.Failed()
	}
	for timer := range all {
		if p.Operation != "" && p.Operation != timer.Operation || compareSlots(timer, after) <= 0 || more && compareSlots(timer, page[limit-1]) > 0 {
			continue
		}
		if page = append(page, timer); len(page) > 2*limit {
			trim()
		}
	}
	trim()
	return page, more
}
