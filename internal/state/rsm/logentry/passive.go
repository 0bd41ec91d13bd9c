package logentry

import (
	"math"

	"github.com/raftfleet/raftfleet/internal/base/binfmt"
	"github.com/raftfleet/raftfleet/internal/state/rsm/ledger"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// A Passive entry changes only an object's bytes, rows, sessions and keys, and may set timers. It starts no effect, message or transaction, and
// changes no setting. So a member that has it in its log has nothing to do for it, and may apply it much later.
type Passive struct {
	Time       int64 // of the entry, in ns since 1970
	FirstTimer int64 // the earliest time to which it sets a timer, math.MaxInt64 if it sets none
}

// ReadPassive looks at an entry without a state. It returns false if the entry is not Passive, or is malformed.
func ReadPassive(entry []byte) (Passive, bool) {
	batch, err := ReadBatch(entry)
	if err != nil || !batch.Evaluated && !batch.Cleanup {
		return Passive{}, false
	}
	p := Passive{Time: batch.Time, FirstTimer: math.MaxInt64}
	for it := new(protocol.Item); ; {
		more, err := batch.Next(it)
		switch {
		case !more:
			return p, err == nil
		case it.Kind == protocol.ItemCommand, it.Kind == protocol.ItemRegister: // an object only looks up the session of such a command
		case it.Kind == protocol.ItemReceipts:
		case it.Kind != protocol.ItemResult || !p.addResult(it.Body):
			return Passive{}, false
		}
	}
}

// addResult reads the body of an ItemResult, see requestSchedule.
func (p *Passive) addResult(body []byte) bool {
	r := binfmt.Reader{Rest: body}
	for r.Next(); len(r.Rest) > 0 && !r.Failed; {
		switch r.Uvarint() {
		case requestSchedule:
			_, _ = r.Next(), r.Next()
			p.FirstTimer = min(p.FirstTimer, r.Varint())
			_, _ = r.Uvarint(), r.Next()
		case requestPut:
			if key, _ := r.Next(), r.Next(); len(key) == 0 || !ledger.IsAnswer(key[0]) {
				return false
			}
		default:
			return false
		}
	}
	return !r.Failed
}
