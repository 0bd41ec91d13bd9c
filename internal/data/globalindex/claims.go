package globalindex

import (
	"errors"
	"fmt"

	"github.com/raftfleet/raftfleet/internal/data/tables"
)

// A Key is one in a unique index.
type Key struct{ Index, Key string }

// A Claim asks for a key that a command has put into a unique index.
type Claim struct {
	Key
	Shape       Shape
	Transaction [16]byte // whose step the command is, or zero
	// Unrecorded says that only this build has the index, as far as the object knows. Unchecked says that the object has not indexed all its rows yet.
	Unrecorded, Unchecked bool
}

// Claims are what must be granted before the entry of an evaluation is proposed. The commands have run as if they were.
type Claims struct {
	Type, Object string
	Stamp        Stamp // of that entry
	Life         uint64
	Policy       Version // that the object follows
	Keys         []Claim
	// Doubtful says that the object may never get some of the keys, because a command has failed or a transaction is undecided.
	Doubtful bool
	// Trial asks only whether the keys are taken, and claims nothing.
	Trial bool
}

// Verdicts say which keys were refused, and with which error. The next evaluation of the same commands returns those errors.
type Verdicts struct {
	Refused map[Key]error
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

// Of returns the error for a claim, or nil if it may be made. v may be nil.
func (v *Verdicts) Of(c *Claim) error {
	if v == nil {
		return nil
	}
	err := v.Refused[c.Key]
	switch twice, isTwice := err.(*takenTwice); {
	case err == nil && v.Exhausted:
		return Unavailable(c.Index, "commands have tried too many keys that are taken")
	case isTwice && twice.transaction != c.Transaction: // that transaction may fail, and leave the key free
		return Unavailable(c.Index, "another write is about to take the key")
	}
	return err
}

// Errors that a verdict may match.
var (
	// ErrUnavailable means that nobody can tell now whether a key is free.
	ErrUnavailable = fmt.Errorf("%w", tables.ErrIndexNotReady)
	// ErrSibling means that another object of the same transaction takes the key.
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

// IsUnavailable reports whether a command has failed because of such a verdict.
func IsUnavailable(err error) bool { return errors.Is(err, ErrUnavailable) }
