package lifecycle

import (
	"bytes"
	"math"

	"github.com/raftfleet/raftfleet/internal/base/binfmt"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/state/rsm/ledger"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// EndedSeal is the seal of a group that has ended itself. No removal has such a number, so nothing opens the group again.
const EndedSeal = math.MaxUint64

// Life is the part of a group's Facts that is not in its ledger or its history.
type Life struct {
	Sealed   uint64 // number of the removal that closed the group, EndedSeal if it ended itself, 0 if it is open
	pristine bool   // no command has run on the machine, which is that of a new group
	seemsNew bool   // see SeemNew
}

// Facts returns those that a Life and its ledger show.
func (l *Life) Facts(records *ledger.Ledger) Facts {
	return Facts{Frozen: records.Frozen(), Dormant: records.Dormant(), Sealed: l.Sealed != 0, Ended: l.Sealed == EndedSeal}
}

// Pristine reports whether the group is new, and has never run a command as a state machine. After a Restore, it is true only for a type of objects.
func (l *Life) Pristine() bool { return l.pristine }

// SealedError returns why a closed group refuses a call.
func (l *Life) SealedError() error {
	if l.Sealed == EndedSeal {
		return protocol.ErrEnded
	}
	return protocol.ErrRemoved
}

// BecomeNew says that the group's machine is as its constructor has made it.
func (l *Life) BecomeNew() { l.pristine = true }

// BecomeActive says that the machine has run a command, or has come from a snapshot. An object becomes active by having a state.
func (l *Life) BecomeActive() { l.pristine, l.seemsNew = false, false }

// SeemNew says that a snapshot has the state of a new group, but cannot show that no command has run. Replicas may
// differ in this, so it must not affect how they apply an entry.
func (l *Life) SeemNew() { l.seemsNew = true }

// SeemsNew reports whether the group is Pristine, or has run no command since SeemNew.
func (l *Life) SeemsNew() bool { return l.pristine || l.seemsNew }

// Seal closes the group for a removal. It does nothing, and returns false, if a later removal has sealed the group or the group has ended.
func (l *Life) Seal(removal uint64) bool {
	if removal < l.Sealed {
		return false
	}
	l.Sealed = removal
	return true
}

// Unseal opens the group again, on the same condition as Seal.
func (l *Life) Unseal(removal uint64) bool {
	if removal < l.Sealed {
		return false
	}
	l.Sealed = 0
	return true
}

// BecomeEnded ends the group.
func (l *Life) BecomeEnded() { l.Sealed = EndedSeal }

// BecomeDormant lets a group that has just ended linger.
func (l *Life) BecomeDormant(records *ledger.Ledger) {
	l.Sealed = 0
	records.Put(ledger.CounterDormant, []byte{1})
}

// Freeze lets a rewind hold the object.
func Freeze(w *ledger.Writer) { w.SetNumber(ledger.CounterFrozen, 1) }

// Thaw ends that, if the object is frozen.
func Thaw(w *ledger.Writer) {
	if w.Frozen() {
		w.Remove(ledger.CounterFrozen)
	}
}

// The next group of a name must know what the last one owes. So a dormant group is woken with the state of a new one, or it is replaced by a group
// that inherits its ledger. Its life counts its ends and wakes, and is odd while it is dormant. The catalog has that number too, so that it neither
// lists nor counts a dormant group. It hears of an end afterwards, from the courier, and decides about a wake beforehand. Without feature.Lives, or
// without a catalog, the next command wakes the group, see protocol.Terms.

// Wake begins the next life, if the group is dormant.
func Wake(w *ledger.Writer) { wake(w, w.Life()+1) }

func wake(w *ledger.Writer, life uint64) {
	if !w.Dormant() {
		return
	}
	w.Remove(ledger.CounterDormant)
	w.RenewRejections() // the session of the call that wakes it will have an answer
	if feature.Lives.In(w.Rules) {
		w.SetNumber(ledger.CounterLife, life)
	}
}

// WakeInto begins the life that the catalog has given to a dormant group. A late copy of that request finds the group in a later life, and does nothing.
func WakeInto(w *ledger.Writer, life uint64) {
	if feature.Lives.In(w.Rules) && w.Dormant() && life > w.Life() && life%2 == 0 {
		wake(w, life)
		w.Set(ledger.CounterReported, report(w.Group, life))
	}
}

// report is what CounterReported has when the catalog knows a life. It names the group, since one that is recovered or restored has a new record there.
func report(g ident.GroupID, life uint64) []byte { return binfmt.AppendNumbers(nil, life, uint64(g)) }

// NoteReported records that the catalog knows the life of a group.
func NoteReported(w *ledger.Writer, g ident.GroupID, life uint64) {
	if g == w.Group && life == w.Life() {
		w.Set(ledger.CounterReported, report(g, life))
	}
}

// Unreported returns the life of a group if the catalog may not know it, and otherwise 0.
func Unreported(l *ledger.Ledger, g ident.GroupID, rules uint8) uint64 {
	life := l.Life()
	switch {
	case life == 0, !feature.Lives.In(rules):
		return 0
	case !l.Dormant() && l.Number(ledger.CounterReported) == life: // also in another group: a new record says that it is awake
		return 0
	case bytes.Equal(l.Get(ledger.CounterReported), report(g, life)):
		return 0
	}
	return life
}
