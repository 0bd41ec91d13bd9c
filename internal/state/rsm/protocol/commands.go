package protocol

import (
	"errors"
	"fmt"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/binfmt"
	"github.com/raftfleet/raftfleet/internal/base/calloption"
	"github.com/raftfleet/raftfleet/internal/base/errortable"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/timers"
)

// A Key is a caller's idempotency key as a group sees it.
type Key struct {
	ID    ID     // zero if the call has no key
	Brief bool   // it only covers the retries of one call
	Use   uint64 // if ID names a slot, the number of its use; only transactions have slots
}

// CommandKey returns the Key of a command. The caller's key may be empty.
func CommandKey(key string) (Key, error) {
	if err := checkKey(key); err != nil {
		return Key{}, err
	}
	return hashKey(key, 0), nil
}

// TransactionKey is CommandKey for a transaction, whose key may be that of a slot.
func TransactionKey(key string) (Key, error) {
	if err := checkKey(key); err != nil {
		return Key{}, err
	}
	if slot, use := typedef.CutSlotKey(key); use != 0 {
		return hashKey(slot, use), nil
	}
	return hashKey(key, 0), nil
}

func checkKey(key string) error {
	if len(key) > typedef.MaxKeyBytes {
		return fmt.Errorf("%w: a key of %d bytes, the limit is %d", group.ErrInvalidArgument, len(key), typedef.MaxKeyBytes)
	}
	if key == typedef.EmptyKey {
		return fmt.Errorf("%w: the key is empty or begins with a zero byte: give text, such as a hash in hex",
			group.ErrInvalidArgument)
	}
	return nil
}

func hashKey(key string, use uint64) Key {
	if key == "" {
		return Key{Use: use}
	}
	return Key{ID: HashOf([]byte(key)), Brief: key[0] == typedef.BriefKey[0], Use: use}
}

// Key returns the key of a caller's command or transaction, and zero for any other request.
func (r *Request) Key() Key {
	switch r.Kind {
	case RequestCommand:
		return Key{ID: r.id, Brief: r.brief}
	case RequestBegin, RequestDirect, RequestVoted:
		return Key{ID: r.id, Brief: r.brief, Use: r.previous}
	}
	return Key{}
}

// Command runs a command that needs more than an ItemCommand can carry.
type Command struct {
	Key   Key
	Token string // the name of the caller's token, if it has one
	// Edit marks an operator's edit, which waits for transactions, counts as a use and has a key like any command.
	// Callers choose only the Body, and timers, messages and steps are no such requests, so none of them can run an edit.
	Edit      bool
	Tentative bool // see calloption.Options
	Body      []byte
}

// Request packs c for sending.
func (c Command) Request() Request {
	return Request{
		Kind: RequestCommand, id: c.Key.ID, brief: c.Key.Brief, name: c.Token, Body: c.Body,
		previous: uint64(binfmt.ByteOf(c.Edit)), stamp: uint64(binfmt.ByteOf(c.Tentative)),
	}
}

// Command unpacks a RequestCommand for which GivesUp is false.
func (r *Request) Command() Command {
	return Command{Key: r.Key(), Token: r.name, Edit: r.Edits(), Tentative: r.stamp != 0, Body: r.Body}
}

// CommandRequest returns the request for a command whose options need one.
func CommandRequest(command []byte, o *calloption.Options) (Request, error) {
	key, err := CommandKey(o.Key)
	return Command{Key: key, Token: o.Token, Edit: o.Edit, Tentative: o.Tentative, Body: command}.Request(), err
}

// Edits reports whether the body is a command of package edit.
func (r *Request) Edits() bool { return r.Kind == RequestCommand && r.previous != 0 }

// The reasons why a group takes no edit.
var (
	ErrEditOfMachine = fmt.Errorf("%w: only objects can be edited, and this group is still a state machine: see fleetctl doctor", group.ErrInvalidArgument)
	ErrEditTooEarly  = errortable.Errorf(group.ErrOverloaded,
		"to edit or import, all nodes must run a release after 4: finish the upgrade")
)

// GiveUp removes a pending effect, and runs a command in its place. The command waits for a transaction, and for the
// builds of the members, like any other. It runs only while the effect is pending, so a copy does nothing and the
// request needs no session.
type GiveUp struct {
	Effect  uint64 // its number, which is never 0
	Command []byte
}

// Request packs g for sending.
func (g GiveUp) Request() Request {
	return Request{Kind: RequestCommand, number: g.Effect, Body: g.Command}
}

// GiveUp unpacks a RequestCommand for which GivesUp is true.
func (r *Request) GiveUp() GiveUp { return GiveUp{Effect: r.number, Command: r.Body} }

// GivesUp reports whether the request holds a GiveUp.
func (r *Request) GivesUp() bool { return r.Kind == RequestCommand && r.number != 0 }

// GiveUpRequest returns the request for the error of an action, nil unless that gives up. Propose it only if all nodes know feature.Lives: release 3 would
// run the command unconditionally. If the answer is no error, remove the effect as after a success: it is still pending if its group has ended.
func GiveUpRequest(e *timers.Effect, err error) *Request {
	if g, ok := errors.AsType[*typedef.GiveUp](err); ok {
		return new(GiveUp{Effect: e.Number, Command: g.Command}.Request())
	}
	return nil
}
