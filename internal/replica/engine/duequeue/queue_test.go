package duequeue

import (
	"testing"

	"pgregory.net/rapid"

	_ "github.com/raftfleet/raftfleet/internal/testing/seed"
)

type queuedNumber struct {
	at     int64
	ticket Ticket
}

func TestDueQueueReturnsTheEarliest(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var q Queue[*queuedNumber]
		var all []*queuedNumber
		for _, at := range rapid.SliceOfN(rapid.Int64Range(-1, 50), 1, 200).Draw(t, "times") {
			if at >= 0 && (at%3 != 0 || len(all) == 0) {
				all = append(all, &queuedNumber{at: at})
				all[len(all)-1].ticket = Add(&q, all[len(all)-1], at)
			} else if len(all) > 0 {
				i := rapid.IntRange(0, len(all)-1).Draw(t, "item")
				if n := all[i]; at%2 == 0 {
					n.at = at
					Move(&q, n.ticket, at)
				} else {
					Remove(&q, n.ticket)
					all = append(all[:i], all[i+1:]...)
				}
			}
		}
		last := int64(0)
		for range all {
			n, due := First(&q, Never)
			if _, early := First(&q, n.at-1); !due || early || n.at < last {
				t.Fatalf("%+v follows %d", n, last)
			}
			last = n.at
			Remove(&q, n.ticket)
		}
		if Len(&q) > 0 {
			t.Fatalf("%d are left", Len(&q))
		}
	})
}
