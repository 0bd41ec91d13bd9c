package rsm

import (
	"fmt"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/calloption"
	"github.com/raftfleet/raftfleet/internal/state/retryable"
)

// An operator's edit is a RequestCommand with a Previous of 1. So it waits for transactions, counts as a use and has a key like any command. Callers
// choose only the body of a request, and timers, messages and steps are no such requests, so none of them can run an edit.

// The reasons why a group takes no edit.
var (
	ErrEditOfMachine = fmt.Errorf("%w: only objects can be edited, and this group is still a state machine: see fleetctl doctor", group.ErrInvalidArgument)
	ErrEditTooEarly  = retryable.Errorf(group.ErrOverloaded, "to edit or import, all nodes must run a release after 4: finish the upgrade")
)

// CommandRequest returns the request for a command whose options need one.
func CommandRequest(command []byte, o *calloption.Options) (Request, error) {
	r, err := Keyed(RequestCommand, o.Key, command)
	r.Name, r.Previous = o.Token, uint64(byteOf(o.Edit))
	return r, err
}

// Edits reports whether the body is a command of package edit.
func (r *Request) Edits() bool { return r.Kind == RequestCommand && r.Previous != 0 }

// edit serves such a request. Its key does not keep a failure, so that the operator can fix the cause and go on.
func (c *clerk) edit(r *Request) ([]byte, error) {
	switch {
	case c.object == nil: // no leader proposes this
		return nil, ErrEditOfMachine
	case c.Rules < EditRules:
		return nil, ErrEditTooEarly
	}
	keyed, fingerprint := r.ID != ID{}, ID{}
	if keyed {
		fingerprint = fingerprintOf(r)
		if first, err := c.lookUp(r, fingerprint); err != nil || first != nil {
			return first, err
		}
	}
	if c.staysDormant() {
		return nil, errDormant
	}
	c.object.edits = true
	result, _, err := c.run(r.Body)
	c.object.edits = false
	answer := EncodeAnswer(result, err, int(c.Rules))
	if keyed && err == nil {
		c.remember(r.ID.key(recordKey), c.keyTime(r), fingerprint, answer)
	}
	return answer, nil
}

// carryOut runs a command on a machine. An edit passes no wrapper, since that knows only the type's operations.
func (e *evaluator) carryOut(work *decoded, meta *group.Meta, command []byte) ([]byte, error) {
	if e.edits {
		return work.typed.Edit(e.access(), command)
	}
	return work.apply(meta, command, &e.trial)
}
