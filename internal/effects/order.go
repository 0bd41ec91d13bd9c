package effects

// OutOfTurn is the error of an effect that waits for older ones, see Table.HasBefore. It is tried again as soon as these are gone,
// and counts as no failure.
type OutOfTurn string

func (e OutOfTurn) Error() string { return string(e) }

// wakeNext ends the backoff of an action's effects that were out of turn, and no longer are. The caller holds t.mu.
func (t *Table) wakeNext(action string) {
	for _, e := range t.pending.Ordered() {
		if r := t.runs[e.Number]; e.Action == action && r != nil && r.state == Backoff && isOutOfTurn(r.failure) && !t.pending.HasBefore(e) {
			r.wake()
		}
	}
}

func isOutOfTurn(err error) bool {
	_, is := err.(OutOfTurn)
	return is
}
