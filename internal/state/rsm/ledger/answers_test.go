package ledger

import (
	"bytes"
	"encoding/binary"
	"maps"
	"math/rand/v2"
	"testing"

	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// Members that took different ways to the same answers must drop them in the same order.
func TestAnswersExpireLikeThoseOfAPlainMap(t *testing.T) {
	for seed := range uint64(50) {
		random := rand.New(rand.NewPCG(seed, 1))
		var a answers
		model := make(map[protocol.ID]Remembered)
		for step := range 2000 {
			id, now := protocol.ID{byte(random.IntN(2 + 4*int(seed)))}, int64(step/10)
			var r Remembered
			switch random.IntN(4) {
			case 0:
				var first *expiry
				for id, r := range model {
					if e := (expiry{r.Until(), id}); e.until <= now && (first == nil || e.compare(first) < 0) {
						first = &e
					}
				}
				var due bool
				if id, due = a.first(now); due != (first != nil) || due && id != first.id {
					t.Fatalf("seed %d, step %d: %v, %v; want %v", seed, step, id, due, first)
				}
			case 1:
			default:
				r = append(Remembered(binary.BigEndian.AppendUint64(nil, uint64(now+random.Int64N(20)))), make([]byte, len(protocol.ID{}))...)
			}
			if old := a.put(id, r); !bytes.Equal(old, model[id]) {
				t.Fatalf("seed %d, step %d: the former answer is %v, want %v", seed, step, old, model[id])
			}
			if model[id] = r; r == nil {
				delete(model, id)
			}
			if r != nil && (a.bound < r.Until() || r.Until() > now && !a.outlast(now)) || a.outlast(a.bound) {
				t.Fatalf("seed %d, step %d: all answers are said to end by %d", seed, step, a.bound)
			}
			if len(a.due) > 2*len(model)+8 {
				t.Fatalf("seed %d, step %d: %d times for %d answers", seed, step, len(a.due), len(model))
			}
		}
		if !maps.EqualFunc(a.byID, model, func(x, y Remembered) bool { return bytes.Equal(x, y) }) {
			t.Fatalf("seed %d: the answers differ", seed)
		}
	}
}
