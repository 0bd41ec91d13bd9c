package program

import (
	"errors"
	"fmt"
	"io"
	"math"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
)

// Decoded is a machine with the state of an object.
type Decoded struct {
	*Instance
	Drift *typedef.Drift
}

// Load returns a machine for the encoded state of an object. Its Drift says whether it can be used.
func Load(t group.Type, data []byte) *Decoded {
	d := &Decoded{Instance: NewInstance(t.NewMachine())}
	if d.Typed == nil {
		detail := fmt.Sprintf("the group is an object, and this build has raw machines for type %q: use group.DefineObject", t.TypeName())
		err := fmt.Errorf("%s: %w", detail, group.ErrStateMismatch)
		d.Drift = &typedef.Drift{Detail: detail, Commands: err, Queries: err}
	} else if len(data) > 0 {
		d.Drift = d.Typed.LoadObject(data)
	}
	return d
}

// CommandsErr returns why this build must run no command on the state, or nil.
func (d *Decoded) CommandsErr() error {
	if d.Drift == nil {
		return nil
	}
	return d.Drift.Commands
}

// QueriesErr is CommandsErr for queries.
func (d *Decoded) QueriesErr() error {
	if d.Drift == nil {
		return nil
	}
	return d.Drift.Queries
}

// Capture returns a function that writes the snapshot of a machine. If inPlace is true, it must be called before the machine changes.
// rules is the newest version that all readers know.
func Capture(machine group.Machine, rules int) (write func(io.Writer) error, inPlace bool, err error) {
	if m, ok := Find[interface{ SnapshotUnder(rules int) }](machine); ok {
		m.SnapshotUnder(rules)
	}
	if m, ok := machine.(inPlaceMachine); ok {
		return m.SnapshotInPlace()
	}
	write, err = machine.Snapshot()
	return write, false, err
}

// CheckWrapper returns an error if a machine wraps the typed one, and has a state of its own. An object would lose that.
func (in *Instance) CheckWrapper() error {
	if _, bare := in.Machine.(typedef.Machine); bare {
		return nil
	}
	var sizes [2]LimitedWriter
	for i, m := range []group.Machine{in.Machine, in.Typed.(group.Machine)} {
		sizes[i].Left = math.MaxInt
		write, err := m.Snapshot()
		if err == nil {
			err = write(&sizes[i])
		}
		if err != nil {
			return err
		}
	}
	if sizes[0] != sizes[1] {
		return errors.New("a machine wraps that of the type and writes snapshots of its own, and an object stores only the inner state: move all fields there")
	}
	return nil
}

// A LimitedWriter discards a number of bytes, and then fails.
type LimitedWriter struct{ Left int }

func (w *LimitedWriter) Write(b []byte) (int, error) {
	if w.Left -= len(b); w.Left < 0 {
		return 0, group.ErrStateTooLarge
	}
	return len(b), nil
}
