package effects

// OutOfTurn is the error of an effect without a key that waits for all older ones of its action. It is tried again as soon as these are gone,
// and counts as no failure.
type OutOfTurn string

func (e OutOfTurn) Error() string { return string(e) }

// wakeNext ends the backoff of the oldest effect of an action, if that was out of turn. The caller holds t.mu.
func (t *Table) wakeNext(action string) {
	if e := t.pending.First(action); e != nil {
		if r := t.runs[e.Number]; r != nil && r.state == Backoff && isOutOfTurn(r.failure) {
			r.wake()
		}
	}
}

func isOutOfTurn(err error) bool {
	_, is := err.(OutOfTurn)
	return is
}
