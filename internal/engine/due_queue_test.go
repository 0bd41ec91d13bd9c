package engine

import (
	"testing"

	"pgregory.net/rapid"
)

type queuedNumber struct {
	at       int64
	position int
}

func (n *queuedNumber) movedTo(position int) { n.position = position }

func TestDueQueueReturnsTheEarliest(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var q dueQueue[*queuedNumber]
		var all []*queuedNumber
		for _, at := range rapid.SliceOfN(rapid.Int64Range(-1, 50), 1, 200).Draw(t, "times") {
			if at >= 0 && (at%3 != 0 || len(all) == 0) {
				all = append(all, &queuedNumber{at: at})
				q.add(all[len(all)-1], at)
			} else if len(all) > 0 {
				i := rapid.IntRange(0, len(all)-1).Draw(t, "item")
				if n := all[i]; at%2 == 0 {
					n.at = at
					q.move(n.position, at)
				} else {
					q.remove(n.position)
					all = append(all[:i], all[i+1:]...)
				}
			}
		}
		last := int64(0)
		for range all {
			n, due := q.first(never)
			if _, early := q.first(n.at - 1); !due || early || n.at < last || n.position != 0 {
				t.Fatalf("%+v follows %d", n, last)
			}
			last = n.at
			q.remove(0)
		}
		if len(q) > 0 {
			t.Fatalf("%d are left", len(q))
		}
	})
}
