package ledger

import (
	"time"

	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// forgotten is the value of CounterRejected after ForgetRejections. As a time, it is long ago.
const forgotten = 1

// RejectedAt returns 0 unless every answer is a rejection by an object that did not exist, and no object has ended
// since. It then returns when a call last relied on the group, in ns since 1970.
func (l *Ledger) RejectedAt() int64 { return int64(l.Number(CounterRejected)) }

// RememberRejection is Remember for a failure in an object that does not exist.
func (w *Writer) RememberRejection(key string, keep time.Duration, fingerprint protocol.ID, answer []byte) {
	if w.RejectedAt() != 0 || !w.HasAnswers(w.Now) {
		w.SetNumber(CounterRejected, uint64(w.Now))
	}
	w.setAnswer(key, keep, fingerprint, answer)
}

// RenewRejections moves RejectedAt to the present, unless it is 0.
func (w *Writer) RenewRejections() {
	if w.RejectedAt() != 0 {
		w.SetNumber(CounterRejected, uint64(w.Now))
	}
}

// ForgetRejections lets the group end in spite of its answers. RejectedAt must not be 0. If the group stays for another
// reason, it still gives these answers, and that renews them.
func (w *Writer) ForgetRejections() { w.SetNumber(CounterRejected, forgotten) }

// OwesAnswers reports whether the group must linger for its answers.
func (l *Ledger) OwesAnswers(now int64) bool { return l.HasAnswers(now) && l.RejectedAt() != forgotten }
