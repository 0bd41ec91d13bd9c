package rsm

import "math"

// A Passive entry changes only an object's bytes, rows, sessions and keys, and may set timers. It starts no effect, message or transaction, and
// changes no setting. So a member that has it in its log has nothing to do for it, and may apply it much later.
type Passive struct {
	Time       int64 // of the entry, in ns since 1970
	FirstTimer int64 // the earliest time to which it sets a timer, math.MaxInt64 if it sets none
}

// ReadPassive looks at an entry without a state. It returns false if the entry is not Passive, or is malformed.
func ReadPassive(entry []byte) (Passive, bool) {
	batch, err := readBatch(entry)
	if err != nil || !batch.evaluated {
		return Passive{}, false
	}
	p := Passive{Time: batch.time, FirstTimer: math.MaxInt64}
	for it := new(Item); ; {
		more, err := batch.next(it)
		switch {
		case !more:
			return p, err == nil
		case it.Kind == ItemCommand, it.Kind == ItemRegister: // an object only looks up the session of such a command
		case it.Kind != itemResult || !p.addResult(it.Body):
			return Passive{}, false
		}
	}
}

// addResult reads the body of an itemResult, see requestSchedule.
func (p *Passive) addResult(body []byte) bool {
	r := reader{rest: body}
	for r.next(); len(r.rest) > 0 && !r.failed; {
		switch r.uvarint() {
		case requestSchedule:
			_, _ = r.next(), r.next()
			p.FirstTimer = min(p.FirstTimer, r.varint())
			_, _ = r.uvarint(), r.next()
		case requestPut:
			if key, _ := r.next(), r.next(); len(key) == 0 || !isAnswer(key[0]) {
				return false
			}
		default:
			return false
		}
	}
	return !r.failed
}
