package release1

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"reflect"
	"sync"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/group/kv"
	"github.com/raftfleet/raftfleet/internal/data/codec"
	"github.com/raftfleet/raftfleet/internal/data/outbox"
)

// converter is a machine whose state can be written in today's format.
type converter interface {
	machine
	write(io.Writer) error
}

// The state of a type from group.Define began with a version and then one of these. Today the version is left out.
const (
	formatFields      = 1
	formatSnapshotter = 2
)

// definedMachine is the machine of a type from group.Define.
type definedMachine interface {
	group.Machine
	State() any
	ApplyWith(group.Meta, []byte, outbox.Outbox) ([]byte, error)
}

func newConverter(t group.Type, v *values) converter {
	m := t.NewMachine()
	d, ok := m.(definedMachine)
	if !ok {
		return raw{m}
	}
	if _, ok := d.State().(*kv.Store); ok {
		return &oldStore{values: v, items: make(map[string]kv.Item)}
	}
	commands := make(map[string]group.OperationInfo)
	for _, o := range group.Operations(t) {
		if !o.Query {
			commands[o.Name] = o
		}
	}
	return &defined{raw: raw{m}, values: v, machine: d, commands: commands}
}

// raw is a machine that reads its bytes itself. They have not changed.
type raw struct{ group.Machine }

func (r raw) restore(state []byte) error { return r.Restore(bytes.NewReader(state)) }

func (r raw) apply(meta group.Meta, command []byte) (int, error) {
	result, err := r.Apply(meta, command)
	if err != nil {
		return errorSize(err), nil
	}
	return 1 + len(result), nil
}

// AppliedUpTo implements indexed.
func (r raw) AppliedUpTo(index uint64) {
	if whole, ok := r.Machine.(indexed); ok {
		whole.AppliedUpTo(index)
	}
}

func (r raw) write(w io.Writer) error {
	write, err := r.Snapshot()
	if err != nil {
		return err
	}
	return write(w)
}

// defined runs today's machine of a type from group.Define, and converts the values for it.
type defined struct {
	raw
	*values
	machine  definedMachine
	commands map[string]group.OperationInfo
}

func (d *defined) restore(state []byte) error {
	if len(state) < 2 || state[0] != 1 || state[1] != formatFields && state[1] != formatSnapshotter {
		return errors.New("it is not the state of a type from group.Define")
	}
	if state[1] == formatSnapshotter {
		return d.raw.restore(state[1:])
	}
	var fresh bytes.Buffer
	if err := d.write(&fresh); err != nil {
		return err
	}
	if fresh.Bytes()[0] != formatFields {
		return errors.New("the type has got a group.Migrate or a Snapshotter since: give it as release 1 had it; the nodes that restore the backup run its migrations")
	}
	t := reflect.TypeOf(d.machine.State()).Elem()
	c, err := codecOf(t)
	if err != nil {
		return err
	}
	value := reflect.New(t).Interface()
	if err := d.decode(state[2:], value); err != nil {
		return fmt.Errorf("decode %s: %w: give the type as release 1 had it, or be lenient if fields were removed on purpose", t, err)
	}
	if state, err = c.Append([]byte{formatFields}, value); err != nil {
		return err
	}
	return d.raw.restore(state)
}

func (d *defined) apply(meta group.Meta, command []byte) (int, error) {
	name, old := splitCommand(command)
	o, known := d.commands[name]
	if !known {
		return d.invalid(meta, fmt.Errorf("the type has no command %q", name))
	}
	c, err := codecOf(o.ArgumentType)
	if err != nil {
		return 0, err
	}
	argument := reflect.New(o.ArgumentType).Interface()
	if err := d.decode(old, argument); err != nil {
		return d.invalid(meta, fmt.Errorf("decode the argument of %q: %w", name, err))
	}
	if command, err = c.Append(append([]byte{byte(len(name))}, name...), argument); err != nil {
		return 0, err
	}
	// The machine would answer with an error that cannot be told from one of the command.
	if err := c.Decode(command[1+len(name):], reflect.New(o.ArgumentType).Interface()); err != nil {
		return 0, fmt.Errorf("convert the argument of %q: %w", name, err)
	}
	var asked noOutbox
	answer, err := d.machine.ApplyWith(meta, command, &asked)
	if asked {
		return 0, fmt.Errorf("command %q sets a timer, starts an effect or ends the group, which release 1 did not: give the type as release 1 had it", name)
	}
	if err != nil {
		return errorSize(err), nil
	}
	result := reflect.New(o.ResultType).Interface()
	if c, err := codecOf(o.ResultType); err != nil || c.Decode(answer, result) != nil {
		return 1 + len(answer), nil // nearly the same size
	}
	return resultSize(result), nil
}

var codecs sync.Map // *codec.Codec by reflect.Type

// codecOf returns today's codec of a type, unless it would lose a part of a value.
func codecOf(t reflect.Type) (*codec.Codec, error) {
	if c, ok := codecs.Load(t); ok {
		return c.(*codec.Codec), nil
	}
	c, err := codec.New(t, false)
	if err == nil {
		err = checkKept(t, make(map[reflect.Type]bool))
	}
	if err == nil {
		codecs.Store(t, c)
	}
	return c, err
}

// noOutbox is an outbox.Outbox that is true once a command has asked for something.
type noOutbox bool

func (o *noOutbox) Schedule(string, string, time.Time, []byte) error { *o = true; return nil }
func (o *noOutbox) Do(string, string, []byte) error                  { *o = true; return nil }
func (o *noOutbox) End()                                             { *o = true }
func (o *noOutbox) CancelTimer(string, string)                       {}
func (o *noOutbox) CancelEffect(string, string)                      {}
