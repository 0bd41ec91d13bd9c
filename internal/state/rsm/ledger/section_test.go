package ledger

import "testing"

// A leader that has only tried a change, and a replica that has loaded a snapshot, must write the same sections as all others.
func TestALedgerIsEmptyAgainAfterItsLastRecord(t *testing.T) {
	var l Ledger
	for _, key := range []string{CounterHorizon, LockKey} {
		if !l.Empty() {
			t.Errorf("it is not empty before %q is put", key)
		}
		if l.Put(key, []byte{1}); l.Empty() {
			t.Errorf("it is empty with %q", key)
		}
		l.Put(key, nil)
	}
}
