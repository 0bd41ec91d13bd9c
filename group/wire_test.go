package group_test

import (
	"context"
	"io"
	"strings"
	"testing"

	. "github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/outbox"
)

// All tests of this package are external. With a single internal one, Go would compile every package between group and
// grouptest a second time. So this file repeats the few facts that they need.

// The first byte of a snapshot is its format.
const formatSnapshotter, formatVersion = 2, 3

func isUnknownFormat(err error) bool {
	return err != nil && strings.Contains(err.Error(), "unknown format")
}

// appendOperation appends the head of a command or query.
func appendOperation(dst []byte, name string) []byte {
	return append(append(dst, byte(len(name))), name...)
}

// typedMachine has methods that the engine finds in the machine of a Definition.
type typedMachine interface {
	Machine
	ApplyWith(meta Meta, command []byte, o outbox.Outbox) ([]byte, error)
	SnapshotInPlace() (write func(io.Writer) error, inPlace bool, err error)
	State() any
}

func stateIn[S any](m Machine) *S { return m.(typedMachine).State().(*S) }

// A stubCaller remembers the last command, and answers it with an error.
type stubCaller struct {
	Caller
	command []byte
	err     error
}

func (c *stubCaller) Command(_ context.Context, _ string, command []byte, _ ...CallOption) ([]byte, error) {
	c.command = command
	return nil, c.err
}

// commandOf returns the bytes that an operation sends.
func commandOf[S, A, R any](t testing.TB, o *Operation[S, A, R], arg A) []byte {
	c := &stubCaller{err: io.EOF}
	_, err := o.Call(t.Context(), c, "g", arg)
	if c.command == nil {
		t.Fatal(err)
	}
	return c.command
}

// failing returns a function that gives the error which callers get if a command of a state machine has failed.
func failing(registered ...error) func(*MachineError) error {
	d := Define("wallet", func() *int { return new(int) }).Errors(registered...)
	pay := Command0(d, "pay", func(*int) (None, error) { return None{}, nil })
	return func(answer *MachineError) error {
		_, err := pay.Call(context.Background(), &stubCaller{err: answer}, "g")
		return err
	}
}
