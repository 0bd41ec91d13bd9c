// Package statejson shows the encoded state of a group as JSON. It shows what is stored, and uses the type only to make that more
// readable. So it also works if the build cannot load the state, or lacks the type.
package statejson

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"unicode/utf8"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/codec"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/projection"
	"github.com/raftfleet/raftfleet/internal/state/rsm/program"
)

const (
	// MaxBytes is the size of the largest encoded state that is shown. Every object fits.
	MaxBytes = 8 << 20
	// MaxJSON is the size of the longest JSON.
	MaxJSON = 32 << 20
)

// ErrTooLarge is returned for a state that exceeds MaxBytes or MaxJSON.
var ErrTooLarge = errors.New("the state is too large to show: it has more than 8 MiB, or more than 32 MiB as JSON; read parts of it with a query")

// defined is a machine of group.Define or group.DefineObject.
type defined interface {
	group.Machine
	State() any
	Schema() typedef.Schema
}

// New returns the encoded state of a new group.
func New(t group.Type) (stored []byte, err error) {
	defer caught(&err)
	write, err := t.NewMachine().Snapshot()
	if err != nil {
		return nil, err
	}
	var b bytes.Buffer
	err = write(&b)
	return b.Bytes(), err
}

// Show returns what a machine's snapshot holds. t is nil if this build lacks the type. The caller adds which group it is.
func Show(t group.Type, stored []byte) (view.GroupState, error) {
	if len(stored) > MaxBytes {
		return view.GroupState{}, ErrTooLarge
	}
	v := view.GroupState{Bytes: len(stored)}
	err := fill(&v, t, stored)
	switch {
	case errors.Is(err, codec.ErrLongJSON), len(v.State) > MaxJSON:
		return view.GroupState{}, ErrTooLarge
	case err == nil:
	case json.Valid(stored) && utf8.Valid(stored): // many raw machines write JSON
		v.State = bytes.TrimSpace(stored)
	default:
		v.Base64, v.Note = true, "the state is shown in base64: "+err.Error()
		v.State, _ = json.Marshal(append([]byte{}, stored...)) // not null, if there are no bytes
	}
	return v, nil
}

// fill returns why the state has no JSON form.
func fill(v *view.GroupState, t group.Type, stored []byte) (err error) {
	defer caught(&err)
	version, fields := projection.StoredFields(stored)
	if t == nil {
		if v.State, _, err = codec.ToJSON(fields, nil, nil, MaxJSON); errors.Is(err, codec.ErrMalformed) {
			return errors.New("this node lacks the type: ask one that has it")
		}
		v.Note = "this node lacks the type, so fields have their stored names"
		return err
	}
	machine := t.NewMachine()
	inner, isDefined := program.Find[defined](machine)
	if own, ok := machine.(json.Marshaler); ok && !isDefined {
		v.State, err = marshal(machine, stored, func() any { return own })
		return err
	}
	if !isDefined {
		return errors.New("give the machine a method MarshalJSON to see it as JSON")
	}
	if fields == nil {
		if _, ok := inner.State().(json.Marshaler); !ok {
			return errors.New("it writes its own snapshots: give it a method MarshalJSON to see it as JSON")
		}
		v.State, err = marshal(inner, stored, inner.State)
		return err
	}
	schema := inner.Schema()
	c := schema.States[schema.Version]
	if version != schema.Version {
		c, v.Note = nil, fmt.Sprintf("the state is stored in version %d and this build has version %d, so fields have their stored names", version, schema.Version)
	}
	v.State, v.UnknownFields, err = codec.ToJSON(fields, c, reflect.TypeOf(inner.State()).Elem(), MaxJSON)
	return err
}

// marshal restores a new machine, and returns the JSON of what state then returns.
func marshal(m group.Machine, stored []byte, state func() any) ([]byte, error) {
	if err := m.Restore(bytes.NewReader(stored)); err != nil {
		return nil, err
	}
	return codec.MarshalJSON(state())
}

// caught turns a panic of the program's code into an error.
func caught(err *error) {
	if p := recover(); p != nil {
		*err = fmt.Errorf("the code of the type panicked: %v", p)
	}
}
