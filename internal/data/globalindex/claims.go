package globalindex

import (
	"errors"
	"fmt"

	"github.com/raftfleet/raftfleet/internal/base/errortable"
	"github.com/raftfleet/raftfleet/internal/data/tables"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
)

// A Key is one in a unique index.
type Key = typedef.IndexKey

// A Claim asks for a key that a command has put into a unique index.
type Claim struct {
	Key
	Shape       Shape
	Transaction [16]byte // whose step the command is, or zero
	// Unrecorded says that only this build has the index, as far as the object knows. Unchecked says that the object has not indexed all its rows yet.
	Unrecorded, Unchecked bool
	// Moves says that the key comes from another object of the transaction. The claim is granted beside that object's
	// entry, and the coordinator confirms that the object gives up the key.
	Moves bool
	// Vacant says that the command has failed, so the key is not claimed. Its error only relies on the key being free.
	Vacant bool
}

// Claims are what must be granted before the entry of an evaluation is proposed. The commands have run as if they were.
type Claims struct {
	Type, Object string
	Stamp        Stamp // of that entry
	Life         uint64
	Policy       Version // that the object follows
	Keys         []Claim
	// Relied are keys that commands have only observed. Once the others are granted, these must be taken or Vacant, all at
	// one moment.
	Relied []Claim
	// Doubtful says that the object may never get some of the keys, because a command has failed or a transaction is undecided.
	Doubtful bool
	// Trial asks only whether the keys are taken, and claims nothing.
	Trial bool
}

// Verdicts say which keys were refused, and with which error. The next evaluation of the same commands returns those errors.
type Verdicts struct {
	Refused map[Key]error
	Owners  map[Key]string // of the keys that are taken
	// Old says that some verdicts may be older than the commands, so each one that a command meets must be confirmed.
	Old bool
	// Await is set if a key is contended. It calls done, from any goroutine, when the other writes have ended or have
	// taken too long.
	Await func(done func(ended bool))
	// Again asks for another evaluation even if nothing was refused.
	Again bool
	// Rounds counts the evaluations so far, and Exhausted refuses all other keys.
	Rounds    int
	Exhausted bool
}

// Refuse adds a verdict.
func (v *Verdicts) Refuse(k Key, err error) {
	if v.Refused == nil {
		v.Refused = make(map[Key]error)
	}
	v.Refused[k], v.Again = err, true
}

// RefuseFor adds the verdict on a key that an object has, or gets in the claimant's own transaction.
func (v *Verdicts) RefuseFor(owner string, k Key, err error) {
	if v.Owners == nil {
		v.Owners = make(map[Key]string)
	}
	v.Owners[k] = owner
	v.Refuse(k, err)
}

// Recalled returns the verdicts with which a command that has waited runs again, or nil. One that searches for a free
// key then need not try all taken keys again, one after another.
func (v *Verdicts) Recalled() *Verdicts {
	old := &Verdicts{Old: true}
	for k, owner := range v.Owners {
		if err := v.Refused[k]; errors.Is(err, tables.ErrDuplicate) && !errors.Is(err, ErrSibling) {
			old.RefuseFor(owner, k, err)
		}
	}
	if len(old.Owners) == 0 {
		return nil
	}
	return old
}

// Of returns the error for a claim, or nil if it may be made. v may be nil.
func (v *Verdicts) Of(c *Claim) error {
	if v == nil {
		return nil
	}
	err := v.Refused[c.Key]
	switch twice, isTwice := err.(*takenTwice); {
	case err == nil && v.Exhausted:
		return Unavailable(c.Index, "commands have tried too many keys that are taken")
	case c.Moves && (!IsUnavailable(err) || errors.Is(err, ErrContended)):
		// The verdict is on the claim of another command.
		return nil
	case isTwice && twice.transaction != c.Transaction: // that transaction may fail, and leave the key free
		return ErrContended
	}
	return err
}

// Errors that a verdict may match.
var (
	// ErrUnavailable means that nobody can tell now whether a key is free.
	ErrUnavailable = fmt.Errorf("%w", tables.ErrIndexNotReady)
	// ErrUnread is ErrUnavailable because the leader's copy of the catalog is behind, as it is just after a restart.
	ErrUnread = fmt.Errorf("the leader has not read the fleet's global indexes yet: %w", ErrUnavailable)
	// ErrContended is ErrUnavailable because of a write that has not ended yet. The claimant waits for it, and runs again.
	ErrContended = fmt.Errorf("another write is about to take or free a key of a global index: %w", ErrUnavailable)
	// ErrSibling means that another object of the same transaction takes or frees the key.
	ErrSibling = fmt.Errorf("%w", tables.ErrDuplicate)
)

// Taken returns the verdict for a key that another row has. Like all verdicts, it names neither the key nor its owner.
func Taken(index string) error { return fmt.Errorf("global index %q: %w", index, tables.ErrDuplicate) }

// TakenTwice is Taken for ErrSibling. It holds only for the steps of one transaction.
func TakenTwice(index string, transaction [16]byte) error { return &takenTwice{index, transaction} }

type takenTwice struct {
	index       string
	transaction [16]byte
}

func (e *takenTwice) Error() string {
	return fmt.Sprintf("global index %q, in two objects of the transaction: %v", e.index, ErrSibling)
}

func (*takenTwice) Unwrap() error { return ErrSibling }

// Unavailable returns a verdict that matches ErrUnavailable.
func Unavailable(index, why string) error {
	return fmt.Errorf("global index %q: %s: %w", index, why, ErrUnavailable)
}

// Postponed returns the error for a call to an object that has left nothing behind. The caller's node sends it again.
func Postponed(object string, why error) error {
	reason := errortable.ErrLocked
	if why == ErrUnread { // no other transaction is in the way, so a prepare need not give up early
		reason = errortable.ErrOverloaded
	}
	return fmt.Errorf("group %q: %w", object, errortable.Errorf(reason, "%v", why))
}

// IsUnavailable reports whether a command has failed because of such a verdict.
func IsUnavailable(err error) bool { return errors.Is(err, ErrUnavailable) }
