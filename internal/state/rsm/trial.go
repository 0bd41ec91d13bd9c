package rsm

import (
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/outbox"
	"github.com/raftfleet/raftfleet/internal/data/rows"
	"github.com/raftfleet/raftfleet/internal/state/timers"
)

// trial is the outbox.Outbox of an object's commands while they are evaluated. It changes the real timers and effects, so that limits and
// replacements are exactly those that all members will find. It records each request, and how to undo it.
//
// The trial has all that commands change: those requests, the rows, and the encoded state. rollBack is the only way to take any of it back.
type trial struct {
	rules    uint8 // to which the entry raises the rules, or 0
	state    *State
	requests []byte // of the command that runs, see requestSchedule
	undo     []func()
	rows     *rows.Journal // nil until tables are used
	history  *recorder     // nil unless the object keeps it
	ended    bool
	now      int64
	item     int    // counts the results of the entry
	holding  bool   // the requests go into a Lock
	noRoom   error  // the last refusal that the command has met, without its context
	token    string // see TokenName

	data   []byte   // the state after the last command that succeeded
	owned  bool     // data is not that of the object, so its memory can be used again
	spare  []byte   // memory for the next state
	next   *decoded // has what decoding data gives, and nothing has run on it. It may be nil
	states int      // counts the changes of data
}

// A mark is a point to which a trial can go back.
type mark struct {
	undo, requests, rows, states int
	data                         []byte
}

// mark is good for one command. The next one may use the memory of the marked state again.
func (t *trial) mark() mark {
	return mark{len(t.undo), len(t.requests), len(t.changedRows(mark{})), t.states, t.data}
}

// lastingMark is good for any number of commands.
func (t *trial) lastingMark() mark {
	t.owned = false
	return t.mark()
}

// setData replaces the encoded state. owned says that nothing else has its memory.
func (t *trial) setData(data []byte, owned bool) {
	if t.spare = nil; t.owned {
		t.spare = t.data
	}
	t.data, t.owned, t.next, t.states = data, owned, nil, t.states+1
}

// setUndecoded sets a state that this build has not computed. What is known about the drift of the former state does not hold for it.
func (t *trial) setUndecoded(data []byte) {
	t.setData(data, false)
	if o := t.state.Object; o != nil {
		o.evaluated = false
	}
}

// rollBack undoes the changes after a mark.
func (t *trial) rollBack(to mark) {
	for _, undo := range slices.Backward(t.undo[to.undo:]) {
		undo()
	}
	t.undo, t.requests = t.undo[:to.undo], t.requests[:to.requests]
	if t.rows != nil {
		t.rows.RollBack(to.rows)
	}
	if t.states != to.states {
		t.data, t.owned, t.spare, t.next, t.states = to.data, false, nil, nil, to.states
	}
}

func (t *trial) books() books {
	return books{t.state, t, t.now, t.state.Index + 1, t.item, max(t.rules, t.state.Rules), t.history}
}

func (t *trial) put(key string, value []byte) {
	s, had := t.state, t.state.Ledger
	old := s.put(key, value)
	if t.undo = append(t.undo, func() { s.put(key, old); s.Ledger = had }); t.holding {
		return
	}
	if value == nil {
		t.requests = appendStrings(append(t.requests, requestDelete), key)
	} else {
		t.requests = appendBytes(appendStrings(append(t.requests, requestPut), key), value)
	}
}

// Send implements outbox.Sender.
func (t *trial) Send(m *outbox.Message) error {
	err := t.books().send(m)
	if err != nil {
		t.noRoom = group.ErrTooManyMessages
	} else if t.holding {
		t.requests = appendBytes(appendStrings(append(t.requests, requestSend), m.To), appendMessage(nil, m))
	}
	return err
}

// moveCut changes nothing yet, so the entry must end after it.
func (t *trial) moveCut(number uint64) { t.requests = appendNumbers(t.requests, requestCut, number) }

func (t *trial) Schedule(operation, key string, at time.Time, command []byte) error {
	return t.setTimer(&timers.Timer{At: timers.Time(at), Operation: operation, Key: key, Command: command})
}

func (t *trial) setTimer(timer *timers.Timer) error {
	timers := &t.state.Timers
	old := timers.Get(timer.Operation, timer.Key)
	if err := timers.Set(timer); err != nil {
		t.noRoom = group.ErrTooManyPending
		return err
	}
	t.noteTimer(timer.Operation, timer.Key, old)
	t.requests = appendSchedule(t.requests, timer)
	t.undo = append(t.undo, func() {
		if timers.Cancel(timer.Operation, timer.Key); old != nil {
			_ = timers.Set(old) // it had room before
		}
	})
	return nil
}

func (t *trial) CancelTimer(operation, key string) {
	timers := &t.state.Timers
	if old := timers.Get(operation, key); old != nil {
		t.noteTimer(operation, key, old)
		timers.Cancel(operation, key)
		t.requests = appendStrings(append(t.requests, requestCancelTimer), operation, key)
		t.undo = append(t.undo, func() { _ = timers.Set(old) })
	}
}

func (t *trial) Do(action, key string, arg []byte) error {
	effects := &t.state.Effects
	last := effects.Last
	added := &timers.Effect{Number: last + 1, Action: action, Key: key, Arg: arg}
	old, err := effects.Add(added)
	if err != nil {
		t.noRoom = group.ErrTooManyPending
		return err
	}
	t.requests = appendBytes(appendStrings(append(t.requests, requestDo), action, key), arg)
	t.undo = append(t.undo, func() {
		if effects.Remove(added); old != nil {
			_, _ = effects.Add(old)
		}
		effects.Last = last
	})
	return nil
}

func (t *trial) CancelEffect(action, key string) {
	effects := &t.state.Effects
	if old := effects.Find(action, key); old != nil {
		effects.Remove(old)
		t.requests = appendStrings(append(t.requests, requestCancelEffect), action, key)
		t.undo = append(t.undo, func() { _, _ = effects.Add(old) })
	}
}

func (t *trial) End() {
	was := t.ended
	t.ended, t.requests = true, append(t.requests, requestEnd)
	t.undo = append(t.undo, func() { t.ended = was })
}

// CannotEncode is called by package group.
func (t *trial) CannotEncode(err error) { t.state.running.CannotEncode(err) }
