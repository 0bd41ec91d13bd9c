package sim

import (
	"encoding/binary"
	"errors"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/group"
)

// command is one command of a client, with all its attempts.
type command struct {
	op    uint64 // its number, in the first bytes of its body
	name  string // of the group
	body  []byte
	id    group.CommandID
	began int64
	of    *history // of the group that had the name then
	floor uint64   // of that history then
	state commandState
	err   error  // of the last attempt
	then  func() // called when it has ended

	in       *history // that applied it; nil: none yet
	position uint64   // there
}

type commandState uint8

const (
	calling commandState = iota
	acknowledged
	unknown
	refused
)

const opBytes = 8

// newCommand creates a command for a group. then is called when the command has ended.
func (w *world) newCommand(name string, of *history, then func()) *command {
	c := &command{op: w.newID(), name: name, began: w.now, of: of, then: then}
	if of != nil {
		c.floor = of.floor
	}
	size := opBytes + w.random.IntN(w.plan.body)
	if w.random.IntN(64) == 0 {
		size += w.random.IntN(8 << 10)
	}
	c.body = make([]byte, size)
	binary.LittleEndian.PutUint64(c.body, w.drawRequest().of(c.op))
	c.body = w.operation("do", c.body)
	w.commands[c.op] = c
	w.result.Commands++
	return c
}

// endCommand records the final outcome of a command.
func (w *world) endCommand(c *command, state commandState) {
	c.state = state
	switch state {
	case acknowledged:
		w.result.Acknowledged++
	case unknown:
		w.result.Unknown++
	case refused:
		w.result.Refused++
		if c.position != 0 {
			w.violate(Refused, "command %d (%v) for %s is refused (%v) and was applied as number %d of history %d", c.op, c.id, c.name, c.err, c.position, c.in.ordinal)
		}
	}
	c.then()
}

// answerOf returns the machine's answer to a command. The machine answers some commands
// with an error.
func (w *world) answerOf(c *command, b []byte, err error) ([]byte, error) {
	var machine *group.MachineError
	if !errors.As(err, &machine) {
		return b, err
	}
	if w.plan.objects() && !strings.Contains(machine.Text, failedRun) || !w.plan.objects() && !refusedOp(c.op) {
		w.violate(Agreement, "command %d for %s is answered with the error %q", c.op, c.name, machine.Text)
	}
	return []byte(machine.Text), nil
}

// acknowledge checks the answer to a command, and ends the command.
func (w *world) acknowledge(c *command, b []byte) {
	w.result.Checked++
	if w.plan.objects() && strings.Contains(string(b), failedRun) {
		w.acknowledgeFailure(c, string(b))
		return
	}
	h, count, _, ok := w.decode(b)
	switch {
	case !ok:
		w.violate(Agreement, "command %d for %s is answered with a state that never was: %x", c.op, c.name, b)
		return
	case count == 0 || h.applied[count-1].op != c.op:
		w.violate(Kept, "command %d (%v) is acknowledged as number %d of history %d, which it is not", c.op, c.id, count, h.ordinal)
		return
	case h == c.of && count <= c.floor:
		w.violate(Fresh, "command %d began when number %d of history %d was known, and is number %d", c.op, c.floor, h.ordinal, count)
	default:
		w.checkSource(c.name, c.began, c.of, h)
	}
	h.floor = max(h.floor, count)
	w.endCommand(c, acknowledged)
}

// checkRead checks the answer to a read. When the read began, clients knew of floor
// commands of history of. A read that is not linearizable may see an old state.
func (w *world) checkRead(b []byte, name string, began int64, of *history, floor uint64, linearizable bool) {
	w.result.Checked++
	w.result.Reads++
	w.mayAct(name, "answers a query")
	h, count, _, ok := w.decode(b)
	switch {
	case !ok:
		w.violate(Agreement, "a read of %s sees a state that never was: %x", name, b)
		return
	case !linearizable:
		w.checkSource(name, 0, of, h)
		return
	case h == of && count < floor:
		w.violate(Fresh, "a read of %s sees %d commands, and %d were known before it began", name, count, floor)
	}
	w.checkSource(name, began, of, h)
	h.floor = max(h.floor, count)
}

// checkSource checks that the answer to a call comes from a group that has or had the name,
// and that was not removed before the call began. At the level of groups, a client calls
// one group, whose history is of.
func (w *world) checkSource(name string, began int64, of, h *history) {
	switch {
	case h.name != name || h != of && h.group != nil:
		w.violate(Apart, "a call of %s is answered from history %d, of another group named %s", name, h.ordinal, h.name)
	case h.removed != 0 && h.removed < began:
		w.violate(Apart, "a call of %s is answered from history %d, whose group's removal was acknowledged before the call began", name, h.ordinal)
	}
}

// pause draws how long a client waits before its next call.
func (w *world) pause() time.Duration {
	pause := w.about(w.plan.think) + 1
	if w.has(Burst) && w.random.IntN(50) == 0 {
		pause += w.about(3 * time.Second)
	}
	return time.Duration(pause)
}
