package group

import (
	"fmt"
	"reflect"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/internal/data/codec"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
)

// readWhole decodes an argument, and returns the stored fields that it has no place for. Timers, effects, messages and replies all read theirs
// with it, and wait unless nothing is left over.
func readWhole[A any](c *codec.Codec, b []byte, arg *A) (unknown []string, err error) {
	drift, err := c.DecodeDrift(b, arg, false)
	return drift.Unknown, err
}

// Renamed declares that the field of the argument which older builds named from is now named to. Without it, a timer, message or reply whose argument
// has the old field waits, and an object refuses such a call. The paths are those of [Definition.Renamed]. In a [Reply], they begin with "Arg." or "Result.".
//
// Call it where the operation is defined. It panics if from still exists, if to does not, or if the type is in use. It returns o.
func (o *Operation[S, A, R]) Renamed(from, to string) *Operation[S, A, R] {
	o.definition.mustBeOpen()
	mustDeclare("operation", o.info.Name, "Renamed", o.argument.Rename(from, to))
	return o
}

// Dropped declares that the operation does without these fields, which the argument had in older builds. It is called and panics like
// [Operation.Renamed]. It returns o.
func (o *Operation[S, A, R]) Dropped(paths ...string) *Operation[S, A, R] {
	o.definition.mustBeOpen()
	for _, path := range paths {
		mustDeclare("operation", o.info.Name, "Dropped", o.argument.Drop(path))
	}
	return o
}

// Dropped is [Operation.Dropped] for an operation whose argument was a struct in older builds.
func (o *Operation0[S, R]) Dropped(paths ...string) *Operation0[S, R] {
	o.with.Dropped(paths...)
	return o
}

// Renamed is [Operation.Renamed] for the argument of an effect. Without it, a pending effect whose argument has the old field waits. It returns a.
func (a *Action[S, A]) Renamed(from, to string) *Action[S, A] {
	a.mustBeOpen()
	mustDeclare("effect", a.name, "Renamed", a.argument.Rename(from, to))
	return a
}

// Dropped is [Operation.Dropped] for the argument of an effect. It returns a.
func (a *Action[S, A]) Dropped(paths ...string) *Action[S, A] {
	a.mustBeOpen()
	for _, path := range paths {
		mustDeclare("effect", a.name, "Dropped", a.argument.Drop(path))
	}
	return a
}

func mustDeclare(kind, name, method string, err error) {
	if err != nil {
		panic(fmt.Sprintf("group: %s %q: %s: %v", kind, name, method, err))
	}
}

func (a *Action[S, A]) readArgument(b []byte) (arg A, err error) {
	unknown, err := readWhole(a.argument, b, &arg)
	if err == nil && len(unknown) > 0 {
		err = fmt.Errorf("in this build, %s has no field %s", reflect.TypeFor[A](), strings.Join(unknown, ", "))
	}
	if err != nil {
		return arg, &typedef.Unreadable{Err: fmt.Errorf("effect %s: the argument cannot be read: %w", a.name, err)}
	}
	return arg, nil
}

func (a *Action[S, A]) check(b []byte) error {
	_, err := a.readArgument(b)
	return err
}

func (d *Definition[S]) findAction(name string) (action, error) {
	if a := d.actions[name]; a != nil {
		return a, nil
	}
	return nil, &typedef.Unreadable{Err: fmt.Errorf("type %q has no effect %q: %w", d.name, name, ErrUnknownOperation)}
}

func (t *typedDefinition[S]) CheckEffect(action string, arg []byte) error {
	a, err := (*Definition[S])(t).findAction(action)
	if err != nil {
		return err
	}
	return a.check(arg)
}

func (t *typedDefinition[S]) EffectTimeout(action string) time.Duration {
	if a := t.actions[action]; a != nil {
		return a.attemptLimit()
	}
	return 0
}

func (t *typedDefinition[S]) ArgumentFields(command []byte) []string {
	o, payload, err := (*Definition[S])(t).find(command, false)
	if err != nil {
		return nil
	}
	return o.(withArgument).argumentCodec().StoredFields(payload)
}
