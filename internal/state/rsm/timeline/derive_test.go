package timeline

import (
	"testing"

	"github.com/raftfleet/raftfleet/internal/data/history"
	"github.com/raftfleet/raftfleet/internal/data/rows"
	"github.com/raftfleet/raftfleet/internal/state/rsm/object"
	"github.com/raftfleet/raftfleet/internal/state/timers"
)

// FuzzDerivations applies any bytes as the derivations of an entry, which must not panic.
func FuzzDerivations(f *testing.F) {
	journal := rows.Journal{Memory: new(rows.Memory)}
	journal.Set("films", []byte("a"), []byte("b"))
	journal.Set("films", []byte("a"), nil)
	changes := journal.Since(0)
	f.Add(derivationsFormat.Append(nil, []derivation{{To: len(changes), Timers: [][]byte{{1}}, AllOthers: true}}))
	f.Add(derivationsFormat.Append(nil, []derivation{{From: 3, To: 2}}))
	f.Add(derivationsFormat.Append(nil, []derivation{{Into: history.Derivation{Slot: 200}}}))
	f.Fuzz(func(t *testing.T, derivations []byte) {
		o := new(object.Object)
		if err := ReplayRows(o, new(timers.Timers), changes, derivations); err == nil && o.Rows().Size("films").Rows > 1 {
			t.Errorf("the changes have left %+v", o.Rows().Size("films"))
		}
	})
}
