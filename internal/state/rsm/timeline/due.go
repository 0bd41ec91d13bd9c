package timeline

import (
	"time"
)

// historyLinger is how much longer than its window an object lingers. Readers go by another clock when they rely on its absence.
const historyLinger = time.Minute

// Due returns when the history needs an entry, 0 for never.
func (s Reader) Due() int64 {
	r := s.Object.History()
	if r == nil || s.Life.Sealed != 0 {
		return 0
	}
	at, full := r.TrimDue(s.Object.Rows())
	switch {
	case r.Burying, r.Rewind.Runs() && r.Rewind.Failure == "", s.Ledger.Frozen() && r.Owner != ownerOf(s.Identity):
		return s.Time
	case r.Rewind.Runs(): // a step has failed, and nobody else may ask for it again
		return s.Time + int64(time.Minute)
	case r.Rewind.Pending(), at == 0:
		return 0
	case full:
		return s.Time
	case s.endsWithoutUse(): // see TrimDue
		return 0
	}
	return max(at, s.Time)
}

func (s Reader) endsWithoutUse() bool { return s.Build.RemoveAfter() != 0 && !s.Ledger.Dormant() }

// TrimDue returns when the history of an object with RemoveAfter needs a TrimRequest, 0 for never. Any other entry would count as a use.
func (s Reader) TrimDue() int64 {
	if !s.endsWithoutUse() || s.Life.Sealed != 0 {
		return 0
	}
	r := s.Object.History()
	if r == nil || r.Rewind.Pending() {
		return 0
	}
	at, _ := r.TrimDue(s.Object.Rows())
	return at
}

// OwedUntil returns until when an object that has ended must linger for its history, 0 if it need not.
func (s Reader) OwedUntil() int64 {
	if r := s.Object.History(); r != nil && r.Ended != 0 {
		return r.Ended + int64(r.Policy.Keep+historyLinger)
	}
	return 0
}
