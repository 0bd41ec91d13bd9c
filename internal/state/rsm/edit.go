package rsm

import (
	"encoding/binary"
	"fmt"
	"math/bits"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/calloption"
	"github.com/raftfleet/raftfleet/internal/data/edit"
	"github.com/raftfleet/raftfleet/internal/data/relation"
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

// editKeyTime is how long the key of an edit lasts, whatever the type says about those of its commands.
const editKeyTime = 24 * time.Hour

// From continuityRules on, the result of an edit with a key ends with the fields of relation.Continuity, as uvarints.
const continuityRules = DerivedRules

// edit serves such a request. Its key does not keep a failure, so that the operator can fix the cause and go on. All batches of an import share one
// record, which is among the brief keys and so takes no room of the application.
//
//	answer of the record = last batch(uvarint) its answer
func (c *clerk) edit(r *Request) ([]byte, error) {
	switch {
	case c.object == nil: // no leader proposes this
		return nil, ErrEditOfMachine
	case c.Rules < EditRules:
		return nil, ErrEditTooEarly
	}
	command, err := edit.Decode(r.Body)
	if err != nil {
		return nil, err
	}
	keyed, key, fingerprint := r.ID != ID{}, r.ID.key(recordOutcome), fingerprintOf(r)
	var last uint64
	if first := c.recall(key); keyed && first != nil {
		var n int
		switch last, n = binary.Uvarint(first.answer()); {
		case first.fingerprint() == fingerprint:
			return first.answer()[n:], nil
		case command.Batch == last:
			return nil, group.ErrKeyReused
		case command.Batch < last:
			return EncodeAnswer(nil, nil, int(c.Rules)), nil
		}
	} else if keyed && c.Ledger.briefBytes() >= maxBriefBytes {
		return nil, fmt.Errorf("it remembers too many edits and transactions: %w", group.ErrOverloaded)
	}
	if c.staysDormant() {
		return nil, errDormant
	}
	c.object.edits = true
	result, _, err := c.runFor(r.Name, r.Body)
	c.object.edits = false
	if keyed && err == nil && c.Rules >= continuityRules {
		result = binary.AppendUvarint(binary.AppendUvarint(result, last), (c.Ledger.Life()+1)/2)
	}
	answer := EncodeAnswer(result, err, int(c.Rules))
	if keyed && err == nil {
		c.remember(key, editKeyTime, fingerprint, append(binary.AppendUvarint(nil, command.Batch), answer...))
	}
	return answer, nil
}

// LastEdit returns the last batch that the object has applied under the key of an edit. It returns 0 if it remembers none, or has taken an edit with
// another key since.
func (s *State) LastEdit(key string) uint64 {
	own := remembered(s.Ledger.get(hashOf([]byte(key)).key(recordOutcome)))
	if own == nil {
		return 0
	}
	halves := make(map[ID]bool)
	for range bits.Len(relation.MaxChangeRows) {
		key += relation.SplitSuffix
		halves[hashOf([]byte(key))] = true
	}
	for id, other := range s.Ledger.answersOf(recordOutcome).byID { // only those of edits last as long
		if other.until() > own.until() && !halves[id] {
			return 0
		}
	}
	batch, _ := binary.Uvarint(own.answer())
	return batch
}

// carryOut runs a command on a machine. An edit passes no wrapper, since that knows only the type's operations.
func (e *evaluator) carryOut(work *decoded, meta *group.Meta, command []byte) ([]byte, error) {
	if e.edits {
		return work.typed.Edit(e.access(), command)
	}
	return work.apply(meta, command, &e.trial)
}
