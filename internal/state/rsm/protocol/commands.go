package protocol

import (
	"errors"
	"fmt"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/binfmt"
	"github.com/raftfleet/raftfleet/internal/base/calloption"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/retryable"
	"github.com/raftfleet/raftfleet/internal/state/timers"
)

// Keyed returns a request of a kind that can have a caller's key. The key may be empty. If a transaction has the key of a slot, the ID is
// that of the slot, and Previous is the number of its use.
func Keyed(kind RequestKind, key string, body []byte) (Request, error) {
	r := Request{Kind: kind, Body: body}
	if len(key) > typedef.MaxKeyBytes {
		return r, fmt.Errorf("%w: a key of %d bytes, the limit is %d", group.ErrInvalidArgument, len(key), typedef.MaxKeyBytes)
	}
	if key == typedef.EmptyKey {
		return r, fmt.Errorf("%w: the key is empty or begins with a zero byte: give text, such as a hash in hex", group.ErrInvalidArgument)
	}
	if slot, use := typedef.CutSlotKey(key); use != 0 && r.Begins() {
		key, r.Previous = slot, use
	}
	if key != "" {
		r.ID, r.Brief = HashOf([]byte(key)), key[0] == typedef.BriefKey[0]
	}
	return r, nil
}

// An operator's edit is a RequestCommand with a Previous of 1. So it waits for transactions, counts as a use and has a key like any command. Callers
// choose only the body of a request, and timers, messages and steps are no such requests, so none of them can run an edit.

// CommandRequest returns the request for a command whose options need one.
func CommandRequest(command []byte, o *calloption.Options) (Request, error) {
	r, err := Keyed(RequestCommand, o.Key, command)
	r.Name, r.Previous = o.Token, uint64(binfmt.ByteOf(o.Edit))
	r.Stamp = uint64(binfmt.ByteOf(o.Tentative))
	return r, err
}

// IsTentative reports whether the request is a command with calloption.Options.Tentative.
func (r *Request) IsTentative() bool { return r.Kind == RequestCommand && r.Stamp != 0 }

// Edits reports whether the body is a command of package edit.
func (r *Request) Edits() bool { return r.Kind == RequestCommand && r.Previous != 0 }

// The reasons why a group takes no edit.
var (
	ErrEditOfMachine = fmt.Errorf("%w: only objects can be edited, and this group is still a state machine: see fleetctl doctor", group.ErrInvalidArgument)
	ErrEditTooEarly  = retryable.Errorf(group.ErrOverloaded, "to edit or import, all nodes must run a release after 4: finish the upgrade")
)

// An effect gives up with a RequestCommand that has its Number. So the command waits for a transaction, and for the builds of the members, like any
// other. It runs only while the effect is pending, and removes it, so a copy does nothing and it needs no session.

// GiveUpRequest returns the request for the error of an action, nil unless that gives up. Propose it only if all nodes know feature.Lives: release 3 would
// run the command unconditionally. If the answer is no error, remove the effect as after a success: it is still pending if its group has ended.
func GiveUpRequest(e *timers.Effect, err error) *Request {
	if g, ok := errors.AsType[*typedef.GiveUp](err); ok {
		return &Request{Kind: RequestCommand, Number: e.Number, Body: g.Command}
	}
	return nil
}

// An operator skips one item by taking it out of its consumer's pending batch. The effect keeps its id and its place, also if its object has ended.

// SkipItemRequest returns the request for that. The Number of its answer is how many pending batches have the item. It is skipped only if that is one.
func SkipItemRequest(consumer string, item group.Position) Request {
	return Request{Kind: RequestSkipItem, Name: consumer, Number: item.Number, Stamp: item.Incarnation}
}
