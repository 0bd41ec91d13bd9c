package rsm

import (
	"crypto/sha256"
	"encoding/binary"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/binfmt"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/data/outbox"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm/ledger"
	"github.com/raftfleet/raftfleet/internal/state/rsm/logentry"
	"github.com/raftfleet/raftfleet/internal/state/rsm/messages"
	"github.com/raftfleet/raftfleet/internal/state/rsm/program"
	"github.com/raftfleet/raftfleet/internal/state/rsm/stage"
	"github.com/raftfleet/raftfleet/internal/state/rsm/trial"
	"github.com/raftfleet/raftfleet/internal/state/timers"
)

// command is the outbox.Outbox of the command that is applied now. It stages the Output.
type command struct {
	state *State
	index uint64
	out   Output
	meta  *group.Meta // of the last command of a state machine, or nil; see currentMeta
}

func (c *command) begin(s *State, index uint64, item int) {
	c.state, c.index, c.out.Item = s, index, item
}

// currentMeta returns the Meta for the machine. Most commands have that of the one before.
func (c *command) currentMeta() *group.Meta {
	if c.meta == nil {
		c.meta = new(group.Meta)
	}
	s, m := c.state, c.meta
	if m.Index != c.index || feature.Exceeds(s.Rules, uint8(m.Rules)) || m.Behavior != s.Behavior {
		*m = program.WithCommand(s.Meta(c.index), typedef.Command{Outbox: c})
	}
	return c.meta
}

// outdateMeta makes the next command get a new Meta.
func (c *command) outdateMeta() {
	if c.meta != nil {
		c.meta.Index = 0
	}
}

func (c *command) release(to Consumer) {
	if c.out.Settings {
		c.out.Last = c.state.linger()
	}
	if to != nil {
		to.Release(&c.out)
	}
	if o := &c.out; o.isUsual() {
		o.Ran, o.Answer, o.Command, o.Result = false, nil, nil, nil // the usual command. To clear all takes as long as to run it
	} else {
		*o = Output{}
	}
}

// isUsual reports whether the Output is only that of a command that has succeeded.
func (o *Output) isUsual() bool {
	succeeded := o.Err == nil && o.Refusal == nil
	forCaller := o.Timer == nil && !o.Unheard
	nothingElse := o.Started == nil && o.Stopped == nil && !o.Settings && !o.Checksum && o.Unkept == nil
	return succeeded && forCaller && nothingElse
}

func (c *command) Schedule(operation, key string, at time.Time, command []byte) error {
	return c.state.Timers.Set(&timers.Timer{At: timers.Time(at), Operation: operation, Key: key, Command: command})
}

func (c *command) CancelTimer(operation, key string) { c.state.Timers.Cancel(operation, key) }

func (c *command) Do(action, key string, arg []byte) error {
	s := c.state
	added := &timers.Effect{Group: s.Group, Number: s.Effects.Last + 1, Action: action, Key: key, Arg: arg}
	added.Object = s.Effects.Object
	if feature.StableEffectIDs.In(s.Rules) {
		added.Order, added.Index, added.Number = added.Number, c.index, c.effectNumber(action, key)
	}
	if feature.HeldTimers.In(s.Rules) {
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
		b = binfmt.AppendStrings(b, t.Operation, t.Key)
	}
	sum := sha256.Sum256(binfmt.AppendStrings(b, action, key))
	return binary.LittleEndian.Uint64(sum[:]) | 1<<63 // older rules count from 1
}

func (c *command) CancelEffect(action, key string) { c.RemoveEffect(c.state.Effects.Find(action, key)) }

// RemoveEffect removes a pending effect, which may be nil.
func (c *command) RemoveEffect(e *timers.Effect) {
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

func (c *command) End() {
	c.state.BecomeEnded()
	c.out.Settings = true
	c.state.Timers = timers.Timers{} // they do not fire any more
}

func (c *command) ScheduleEvery(operation, key string, first time.Time, every time.Duration, command []byte) error {
	return c.SetTimer(timers.Recurring(operation, key, first, every, command))
}

func (c *command) TimersOf(operation string) []outbox.Timer { return c.state.Timers.Of(operation) }

func (c *command) Become(object uint64) { c.state.Effects.Become(object, globalindex.Reserved) }

func (c *command) NoteLoss(operation, key, lastError string) {
	c.out.Unkept = &timers.Sample{Timers: 1, Operation: operation, Key: key, Failure: timers.Failure{Error: lastError}}
}

func (c *command) ReplaceArgument(number uint64, arg []byte) error {
	old := c.state.Effects.Get(number)
	if old == nil {
		return nil
	}
	added, err := trial.ReplaceEffect(&c.state.Effects, old, arg)
	if c.stopped(old); added != nil {
		c.out.Started = append(c.out.Started, added)
	}
	return err
}

// CommitRows fails, since only a lock has such a request.
func (*command) CommitRows([]byte) error { return logentry.ErrBadBatch }

// ledger returns a writer for this position in the log.
func (c *command) ledger() ledger.Writer {
	s := c.state
	return ledger.Writer{
		Ledger: &s.Ledger, To: c, Name: s.Name, Group: s.Group, Object: s.Effects.Object,
		Index: c.index, Item: c.out.Item, Now: s.Time, Rules: s.Rules,
	}
}

// Send implements outbox.Sender.
func (c *command) Send(m *outbox.Message) error {
	return messages.Send(new(c.ledger()), stage.NoTimeline{}, m)
}

func (c *command) Enqueue(m *outbox.Message) {
	messages.Enqueue(new(c.ledger()), stage.NoTimeline{}, m)
}
func (c *command) PutRecord(key string, value []byte) { c.state.Ledger.Put(key, value) }
func (c *command) SetTimer(t *timers.Timer) error     { return c.state.Timers.Set(t) }

// MoveCut saves the state for a backup.
func (c *command) MoveCut(number uint64) {
	s, last := c.state, c.state.Cut
	s.Cut = nil // the saved state has none
	s.Cut = last.Next(number, s.Time, s.save)
}

// CannotEncode is called by package group.
func (c *command) CannotEncode(err error) { c.state.Build.CannotEncode(err) }
