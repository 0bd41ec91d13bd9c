package rsm

import (
	"encoding/binary"
	"fmt"
	"sync/atomic"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/delta"
	"github.com/raftfleet/raftfleet/internal/data/outbox"
	"github.com/raftfleet/raftfleet/internal/data/rows"
	"github.com/raftfleet/raftfleet/internal/data/tables"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/timers"
)

// maxObjectBytes is more than any type allows.
const maxObjectBytes = 16 << 20

// Object is the state of a group whose entries hold results. Only data and rows are replicated; machines are decoded from data when they are needed.
// It is nil in a state machine, and all methods that read it allow that.
type Object struct {
	// data is the state as a machine's snapshot has it. It is replaced, never changed. It is empty until a command has succeeded: then the
	// state is that of a new group.
	data  []byte
	rows  *rows.Memory                  // nil until it has had any
	view  atomic.Pointer[decoded]       // of data, for queries
	drift atomic.Pointer[typedef.Drift] // of data, if it was decoded
	keys  atomic.Pointer[tables.KeyChecks]

	// incomplete is why a derivation could not read the old rows, or nil. The history is then wrong, and no snapshot may have it.
	incomplete error

	evaluated   bool // this build has computed the next entry, so the drift stays
	itemsWaited bool // for the timers of the last evaluation, see putsOffItems
}

// decoded is a machine with the state that data holds.
type decoded struct {
	*instance
	drift *typedef.Drift
}

// decode returns a machine for the data of an object. Its drift says whether it can be used.
func (s *State) decode(data []byte) *decoded {
	d := load(s.Type, data)
	if s.Object != nil {
		s.Object.drift.Store(d.drift)
	}
	return d
}

// load is decode for data that need not be the present state.
func load(t group.Type, data []byte) *decoded {
	d := &decoded{instance: newInstance(t.NewMachine())}
	if d.typed == nil {
		detail := fmt.Sprintf("the group is an object, and this build has raw machines for type %q: use group.DefineObject", t.TypeName())
		err := fmt.Errorf("%s: %w", detail, group.ErrStateMismatch)
		d.drift = &typedef.Drift{Detail: detail, Commands: err, Queries: err}
	} else if len(data) > 0 {
		d.drift = d.typed.LoadObject(data)
	}
	return d
}

// decodeAnew returns a machine for one command or step of a transaction. It shares no memory with anything that ran before, so the next state depends
// only on the encoded one. A new object's state takes the same way: its constructor may return maps that the program also uses elsewhere.
func (s *State) decodeAnew(data []byte) *decoded {
	d := s.decode(data)
	if len(data) == 0 && d.drift == nil {
		if first, err := d.typed.AppendObject(nil); err == nil { // else the command must make it a state that can be encoded
			return s.decode(first)
		}
	}
	return d
}

// Drift returns how the stored object differs from the type in this build, as far as commands and queries have found. It is nil if it does not.
func (o *Object) Drift() *typedef.Drift {
	if o == nil {
		return nil
	}
	return o.drift.Load()
}

// Blank reports whether the state is that of an object on which no command has succeeded.
func (o *Object) Blank() bool { return o != nil && len(o.data) == 0 }

// View returns the machine that answers queries.
func (s *State) View() group.Machine {
	if s.Object == nil {
		return s.Machine()
	}
	return s.view().Machine
}

func (s *State) view() *decoded {
	v := s.Object.view.Load()
	if v == nil { // queries that come together may each decode one
		v = s.decode(s.Object.data)
		v.at(s.queryMeta(s.Meta(max(s.Index, s.begun)), Shown(s.Object.Rows()), nil))
		s.Object.view.Store(v)
	}
	return v
}

func (s *State) queryObject(meta group.Meta, query []byte, used *tables.Usage) (result []byte, err error) {
	defer func() {
		if p := recover(); p != nil {
			result, err = nil, newPanic(query, p)
		}
	}()
	v := s.view()
	if v.drift != nil && v.drift.Queries != nil {
		return nil, v.drift.Queries
	}
	shown := Shown(s.Object.Rows())
	if result, err = v.query(s.queryMeta(meta, shown, used), query); Gap(shown) != nil {
		return nil, fmt.Errorf("the object is being rewound (%v): %w", Gap(shown), group.ErrIndexNotReady)
	}
	return result, err
}

// Forget frees the machine of an object. The next query decodes the state again.
func (o *Object) Forget() {
	if o != nil {
		o.view.Store(nil)
	}
}

// changeObject applies the change of the state in an evaluated batch. The first such batch makes the group an object, and has the whole state.
func (s *State) changeObject(change []byte) error {
	if s.Object == nil {
		if err := s.followRules(DeployRules); err != nil {
			return err
		}
		s.machine, s.Object = nil, new(Object)
	}
	o := s.Object
	o.view.Store(nil)
	ours := o.evaluated
	if o.evaluated = false; len(change) == 0 {
		return nil
	}
	data, err := delta.Apply(o.data, change, maxObjectBytes)
	if err != nil {
		return fmt.Errorf("%w: %w", err, ErrDiffers)
	}
	o.data = data
	if !ours {
		o.drift.Store(nil)
	}
	return nil
}

// The body of an itemResult has what one command of an object did, beside changing the state. All numbers are varints, and each string has its
// length before it.
//
//	result  = answer request*
//	request = requestSchedule operation key time tries command
//	        | requestCancelTimer operation key
//	        | requestDo action key argument
//	        | requestCancelEffect action key
//	        | requestEnd
//	        | requestPut key value | requestDelete key, for a record of the ledger
//	        | requestSend receiver message, only in a Lock: its number is given when it is committed
//	        | requestCut number, only in an entry without other results
//	        | requestRows changes, only in a Lock: an entry has them in its header
//	        | requestRecur operation key time tries command period phase
//	        | requestReplaceArgument number argument, of a pending effect. An empty one removes it
const (
	requestSchedule = iota
	requestCancelTimer
	requestDo
	requestCancelEffect
	requestEnd
	requestPut
	requestDelete
	requestSend
	requestCut
	requestRows
	requestRecur
	requestReplaceArgument
)

func appendSchedule(dst []byte, t *timers.Timer) []byte {
	if t.Every != 0 {
		return appendPeriod(appendTimer(append(dst, requestRecur), t), t)
	}
	return appendTimer(append(dst, requestSchedule), t)
}

func appendTimer(dst []byte, t *timers.Timer) []byte {
	dst = appendStrings(dst, t.Operation, t.Key)
	return appendBytes(binary.AppendUvarint(binary.AppendVarint(dst, t.At), t.Tries()), t.Command)
}

// A target carries out requests: a command that is applied, or a trial.
type target interface {
	outbox.Outbox
	writer
	setTimer(*timers.Timer) error
	books() books
	moveCut(number uint64)
	commitRows(changes []byte) error
	replaceArgument(number uint64, arg []byte) error
}

// carryOut carries out encoded requests. The error is errBadBatch if they are malformed.
func carryOut(requests []byte, to target) (err error) {
	r := reader{rest: requests}
	for len(r.rest) > 0 && !r.failed && err == nil {
		switch kind := r.uvarint(); kind {
		case requestSchedule, requestRecur:
			t := &timers.Timer{Operation: r.text(), Key: r.text(), At: r.varint()}
			t.SetTries(r.uvarint())
			if t.Command = r.bytes(); kind == requestRecur {
				readPeriod(&r, t)
			}
			err = to.setTimer(t)
		case requestCancelTimer:
			to.CancelTimer(r.text(), r.text())
		case requestDo:
			err = to.Do(r.text(), r.text(), r.bytes())
		case requestCancelEffect:
			to.CancelEffect(r.text(), r.text())
		case requestEnd:
			to.End()
		case requestPut, requestDelete:
			key, value := r.text(), []byte(nil)
			if kind == requestPut {
				value = r.bytes()
			}
			if r.failed = r.failed || !validRecord(key, value); !r.failed {
				to.put(key, value)
			}
		case requestSend:
			to.books().enqueue(new(readMessage(r.text(), r.next())))
		case requestCut:
			to.moveCut(r.uvarint())
		case requestRows:
			err = to.commitRows(r.next())
		case requestReplaceArgument:
			err = to.replaceArgument(r.uvarint(), r.bytes())
		default:
			r.failed = true
		}
	}
	if err == nil && r.failed {
		return errBadBatch
	}
	return err
}

// applyResult carries out what a command did on the leader. The state has its change already, so nothing may refuse it now.
func (c *command) applyResult(it *Item) error {
	s := c.state
	r := reader{rest: it.Body}
	answer := r.bytes()
	if r.failed || s.Object == nil {
		return errBadBatch
	}
	if err := carryOut(r.rest, c); err == errBadBatch {
		return err
	} else if err != nil {
		return fmt.Errorf("the leader had room for a timer or effect, and this member has %v: %w", err, ErrDiffers)
	}
	if it.Session != 0 {
		s.sessions.lookupItem(it) // it opens the first session, and frees slots
		s.sessions.storeItem(it, s.Time, answer)
	}
	c.out.Ran, c.out.Answer = true, answer
	return nil
}

// Data returns the state of an object without its rows, as its machine restores it. It is empty for a state machine and for a Blank object.
// The bytes never change, and the caller must not change them.
func (o *Object) Data() []byte {
	if o == nil {
		return nil
	}
	return o.data
}
