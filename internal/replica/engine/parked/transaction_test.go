package parked

import (
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/group"
)

func TestASlowTransactionKeepsTheResultOfItsEntry(t *testing.T) {
	for name, c := range map[string]struct {
		took     time.Duration
		proposed bool
		padding  int
		err      error
		want     string
	}{
		"slow":            {took: slowAfter, proposed: true, want: "result"},
		"declined":        {took: slowAfter, want: "result"},
		"large":           {took: slowAfter, proposed: true, padding: maxKeptResult},
		"fast":            {took: slowAfter - 1, proposed: true},
		"refused":         {took: slowAfter, err: group.ErrAborted},
		"outcome unknown": {took: slowAfter, proposed: true, err: group.ErrOverloaded},
	} {
		t.Run(name, func(t *testing.T) {
			now, got := int64(c.took), ""
			done := func(result []byte, _ error) { got = string(result) }
			d := &Transaction{proposed: c.proposed}
			table := Table{Now: func() int64 { return now }, joinable: map[Key]*Transaction{{}: d}}
			d.answer(append([]byte("result"), make([]byte, c.padding)...), c.err, now)
			table.Tick()
			now += int64(resultLasts) - 1
			table.Tick()
			if joined := table.Join(Key{}, done); got != c.want || joined != (c.want != "") {
				t.Errorf("a late copy joined: %t, and got %q; want %q", joined, got, c.want)
			}
			now++
			table.Tick()
			if table.Join(Key{}, done) {
				t.Error("the result is kept for too long")
			}
		})
	}
}
