package rsm

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/outbox"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/timers"
)

// command is the outbox.Outbox of the command that is applied now. It stages the Output.
type command struct {
	state *State
	index uint64
	out   Output
	meta  group.Meta // of the last command of a state machine, see currentMeta

	unencoded error // see CannotEncode
}

func (c *command) begin(s *State, index uint64, item int) {
	c.state, c.index, c.out.Item = s, index, item
}

// currentMeta returns the Meta for the machine. Most commands have that of the one before.
func (c *command) currentMeta() *group.Meta {
	if s, m := c.state, &c.meta; m.Index != c.index || m.Rules != int(s.Rules) || m.Behavior != s.Behavior {
		*m = withCommand(s.Meta(c.index), typedef.Command{Outbox: c})
	}
	return &c.meta
}

func (c *command) release(to Consumer) {
	if c.out.Settings {
		c.out.Last = c.state.linger()
	}
	if to != nil {
		to.Release(&c.out)
	}
	if o := &c.out; o.Started == nil && o.Stopped == nil && o.Timer == nil && o.Err == nil && o.Refusal == nil && !o.Settings && !o.Checksum && !o.Unheard {
		o.Ran, o.Answer, o.Command, o.Result = false, nil, nil, nil // the usual command. To clear all takes as long as to run it
	} else {
		*o = Output{}
	}
}

func (c *command) Schedule(operation, key string, at time.Time, command []byte) error {
	return c.state.Timers.Set(&timers.Timer{At: timers.Time(at), Operation: operation, Key: key, Command: command})
}

func (c *command) CancelTimer(operation, key string) { c.state.Timers.Cancel(operation, key) }

func (c *command) Do(action, key string, arg []byte) error {
	s := c.state
	added := &timers.Effect{Group: s.Group, Number: s.Effects.Last + 1, Action: action, Key: key, Arg: arg}
	if s.Rules >= DeployRules {
		added.Order, added.Index, added.Number = added.Number, c.index, c.effectNumber(action, key)
	}
	if s.Rules >= AnswerRules {
		added.Since = s.Time
	}
	replaced, err := s.Effects.Add(added)
	if err == nil {
		c.stopped(replaced)
		c.out.Started = append(c.out.Started, added)
	}
	return err
}

// effectNumber depends on the command's place in the log and on nothing that other effects change. So an effect keeps its id, and the
// entry that says that it is done still finds it, when a build with more or fewer effects applies the log again.
//
// The place includes the group. After a recovery or restore the indexes begin anew, and effects of the former log are still pending.
func (c *command) effectNumber(action, key string) uint64 {
	b := binary.AppendUvarint(make([]byte, 0, 128), uint64(c.state.Group))
	b = binary.AppendVarint(binary.AppendUvarint(b, c.index), int64(c.out.Item))
	if t := c.out.Timer; t != nil {
		b = appendStrings(b, t.Operation, t.Key)
	}
	sum := sha256.Sum256(appendStrings(b, action, key))
	return binary.LittleEndian.Uint64(sum[:]) | 1<<63 // older rules count from 1
}

func (c *command) CancelEffect(action, key string) { c.removeEffect(c.state.Effects.Find(action, key)) }

// removeEffect removes a pending effect, which may be nil.
func (c *command) removeEffect(e *timers.Effect) {
	c.state.Effects.Remove(e)
	c.stopped(e)
}

func (c *command) stopped(e *timers.Effect) {
	if e == nil {
		return
	}
	if i := slices.Index(c.out.Started, e); i >= 0 { // nobody has heard of it
		c.out.Started = slices.Delete(c.out.Started, i, i+1)
	} else {
		c.out.Stopped = append(c.out.Stopped, e)
	}
}

// Send implements outbox.Sender.
func (c *command) Send(m *outbox.Message) error { return c.books().send(m) }

func (c *command) books() books {
	return books{c.state, c, c.state.Time, c.index, c.out.Item, c.state.Rules, nil}
}
func (c *command) put(key string, value []byte)   { c.state.put(key, value) }
func (c *command) setTimer(t *timers.Timer) error { return c.state.Timers.Set(t) }
func (c *command) moveCut(number uint64)          { c.state.moveCut(number) }

func (c *command) End() {
	c.state.Sealed, c.out.Settings = EndedSeal, true
	c.state.Timers = timers.Timers{} // they do not fire any more
}

// CannotEncode is called by package group for the argument of a timer or effect. The command may ignore that error.
func (c *command) CannotEncode(err error) {
	if c.unencoded == nil || len(c.unencoded.Error()) < 1000 {
		c.unencoded = errors.Join(c.unencoded, err)
	}
}

// Unencoded returns why arguments of timers or effects could not be encoded since the last call.
func (s *State) Unencoded() error {
	err := s.running.unencoded
	s.running.unencoded = nil
	return err
}
