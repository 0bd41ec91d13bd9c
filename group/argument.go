package group

import (
	"fmt"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/internal/data/codec"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
)

// readWhole decodes an argument, and returns the stored fields that it has no place for. Timers, effects, messages and replies all read theirs
// with it, and wait unless nothing is left over.
func readWhole(c *codec.Codec, b []byte, arg any) (unknown []string, err error) {
	drift, err := c.DecodeDrift(b, arg, false)
	return drift.Unknown, err
}

// Renamed declares that the field of the argument which older builds named from is now named to. Without it, a timer, message or reply whose argument
// has the old field waits, and an object refuses such a call. The paths are those of [Definition.Renamed]. In a [Reply], they begin with "Arg." or "Result.".
//
// Call it where the operation is defined. It panics if from still exists, if to does not, or if the type is in use. It returns o.
func (o *Operation[S, A, R]) Renamed(from, to string) *Operation[S, A, R] {
	o.core.renameField(from, to)
	return o
}

func (o *operation) renameField(from, to string) {
	o.definition.mustBeOpen()
	mustDeclare("operation", o.info.Name, "Renamed", o.argument.Rename(from, to))
}

// Dropped declares that the operation does without these fields, which the argument had in older builds. It is called and panics like
// [Operation.Renamed]. It returns o.
func (o *Operation[S, A, R]) Dropped(paths ...string) *Operation[S, A, R] {
	o.core.dropFields(paths)
	return o
}

func (o *operation) dropFields(paths []string) {
	o.definition.mustBeOpen()
	for _, path := range paths {
		mustDeclare("operation", o.info.Name, "Dropped", o.argument.Drop(path))
	}
}

// Dropped is [Operation.Dropped] for an operation whose argument was a struct in older builds.
func (o *Operation0[S, R]) Dropped(paths ...string) *Operation0[S, R] {
	o.core.dropFields(paths)
	return o
}

// Renamed is [Operation.Renamed] for the argument of an effect. Without it, a pending effect whose argument has the old field waits. It returns a.
func (a *Action[S, A]) Renamed(from, to string) *Action[S, A] {
	a.core.renameField(from, to)
	return a
}

func (a *effect) renameField(from, to string) {
	a.mustBeOpen()
	mustDeclare("effect", a.name, "Renamed", a.argument.Rename(from, to))
}

// Dropped is [Operation.Dropped] for the argument of an effect. It returns a.
func (a *Action[S, A]) Dropped(paths ...string) *Action[S, A] {
	a.core.dropFields(paths)
	return a
}

func (a *effect) dropFields(paths []string) {
	a.mustBeOpen()
	for _, path := range paths {
		mustDeclare("effect", a.name, "Dropped", a.argument.Drop(path))
	}
}

func mustDeclare(kind, name, method string, err error) {
	if err != nil {
		panic(fmt.Sprintf("group: %s %q: %s: %v", kind, name, method, err))
	}
}

func (a *effect) readArgument(b []byte) (any, error) {
	arg := newValue(a.argument.Type())
	unknown, err := readWhole(a.argument, b, arg)
	if err == nil && len(unknown) > 0 {
		err = fmt.Errorf("in this build, %s has no field %s", a.argument.Type(), strings.Join(unknown, ", "))
	}
	if err != nil {
		return arg, &typedef.Unreadable{Err: fmt.Errorf("effect %s: the argument cannot be read: %w", a.name, err)}
	}
	return arg, nil
}

func (a *effect) check(b []byte) error {
	_, err := a.readArgument(b)
	return err
}

func (d *definition) findAction(name string) (action, error) {
	if a := d.actions[name]; a != nil {
		return a, nil
	}
	return nil, &typedef.Unreadable{Err: fmt.Errorf("type %q has no effect %q: %w", d.name, name, ErrUnknownOperation)}
}

func (d *definition) CheckEffect(action string, arg []byte) error {
	a, err := d.findAction(action)
	if err != nil {
		return err
	}
	return a.check(arg)
}

func (d *definition) EffectTimeout(action string) time.Duration {
	if a := d.actions[action]; a != nil {
		return a.attemptLimit()
	}
	return 0
}

func (d *definition) ArgumentFields(command []byte) []string {
	o, payload, err := d.find(command, false)
	if err != nil {
		return nil
	}
	return o.argument.StoredFields(payload)
}
