// Package program is the application's code as a group runs it: the machines of its type, what this build knows about that type, and the
// guard that watches each command. Nothing in it is replicated.
package program

import (
	"context"
	"errors"
	"fmt"
	"io"
	"reflect"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/data/outbox"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/timers"
)

// The machines of this module have more methods than group.Machine. Those that stand for one of its methods count only on the outermost
// machine, so that a wrapper sees every call. The others are also found inside wrappers.
type (
	outboxMachine interface {
		ApplyWith(meta group.Meta, command []byte, o outbox.Outbox) ([]byte, error)
	}
	metaMachine interface {
		QueryWith(meta group.Meta, query []byte) ([]byte, error)
	}
	// If inPlace is true, the state must not change until write has returned.
	inPlaceMachine interface {
		SnapshotInPlace() (write func(io.Writer) error, inPlace bool, err error)
	}
	// An indexedMachine is told when everything up to an index is applied. Meta.Index does not say this: the commands of one entry
	// share it.
	indexedMachine interface{ AppliedUpTo(index uint64) }
	// A wrappedMachine is told the Meta for the queries that its wrapper passes on.
	wrappedMachine interface{ QueriesAt(meta group.Meta) }
	actingMachine  interface {
		Act(ctx context.Context, c group.Caller, action, id string, arg []byte) error
	}
)

// An Instance is a machine, and what it can do.
type Instance struct {
	group.Machine
	Typed      typedef.Machine // nil in a raw machine
	withOutbox outboxMachine
	withMeta   metaMachine
	indexed    indexedMachine
	wrapped    wrappedMachine
}

// NewInstance finds out what a machine can do.
func NewInstance(m group.Machine) *Instance {
	in := &Instance{Machine: m}
	in.Typed, _ = Find[typedef.Machine](m)
	in.withOutbox, _ = m.(outboxMachine)
	in.indexed, _ = m.(indexedMachine)
	if in.withMeta, _ = m.(metaMachine); in.withMeta == nil {
		in.wrapped, _ = Find[wrappedMachine](m)
	}
	return in
}

// Find returns m, or else the outermost machine inside it, that is a T. A wrapper embeds group.Machine, or has a method Unwrap.
func Find[T any](m group.Machine) (found T, ok bool) {
	for depth := 0; m != nil && depth < 100; depth++ { // a machine might embed itself
		if found, ok = m.(T); ok {
			break
		}
		m = unwrap(m)
	}
	return found, ok
}

// An unwrapper promises to pass all commands on as they are.
type unwrapper interface{ Unwrap() group.Machine }

// mayTranslate reports whether a wrapper without that promise lies around the typed machine in m.
func mayTranslate(m group.Machine) bool {
	for depth := 0; m != nil && depth < 100; depth++ {
		if _, reached := m.(typedef.Machine); reached {
			return false
		}
		wrapper, ok := m.(unwrapper)
		if !ok {
			break
		}
		m = wrapper.Unwrap()
	}
	return true
}

func unwrap(m group.Machine) group.Machine {
	if wrapper, ok := m.(unwrapper); ok {
		return wrapper.Unwrap()
	}
	if v := reflect.Indirect(reflect.ValueOf(m)); v.Kind() == reflect.Struct {
		for i := range v.NumField() {
			if v.Field(i).Type() == reflect.TypeFor[group.Machine]() && v.Type().Field(i).Anonymous && v.Field(i).CanInterface() {
				inner, _ := v.Field(i).Interface().(group.Machine)
				return inner
			}
		}
	}
	return nil
}

// WithCommand lets a Meta reach the command that runs.
func WithCommand(meta group.Meta, c typedef.Command) group.Meta {
	if feature.Objects.In(feature.Version(meta.Rules)) {
		typedef.Attach(&meta, c)
	}
	return meta
}

// Run runs a command. Its Meta comes from WithCommand.
func (in *Instance) Run(meta *group.Meta, command []byte, o outbox.Outbox) ([]byte, error) {
	if in.withOutbox != nil {
		return in.withOutbox.ApplyWith(*meta, command, o)
	}
	return in.Apply(*meta, command)
}

// Ask runs a query.
func (in *Instance) Ask(meta group.Meta, query []byte) (result []byte, err error) {
	if in.withMeta != nil {
		result, err = in.withMeta.QueryWith(meta, query)
	} else {
		result, err = in.Query(query)
	}
	if err != nil {
		// The methods of an error may panic, as on a nil pointer. Run them here, where that counts as a panic of the query.
		_, _ = err.Error(), errors.Is(err, group.ErrPanicked)
	}
	return result, err
}

// At is called whenever the Meta of queries changes.
func (in *Instance) At(meta group.Meta) {
	if in.wrapped != nil {
		in.wrapped.QueriesAt(meta)
	}
}

// IsWrapped reports whether At does anything.
func (in *Instance) IsWrapped() bool { return in.wrapped != nil }

// Reached tells the machine that everything up to an index is applied.
func (in *Instance) Reached(index uint64) {
	if in.indexed != nil {
		in.indexed.AppliedUpTo(index)
	}
}

// Footprint returns about how many bytes of memory the machine needs, 0 if only its program knows. in may be nil.
func (in *Instance) Footprint(sample int) int64 {
	if in == nil || in.Typed == nil {
		return 0
	}
	return in.Typed.Footprint(sample)
}

// RemoveAfter returns how long the groups of a machine's type last without being used, 0 for always.
func RemoveAfter(m group.Machine) time.Duration {
	if unused, ok := Find[interface{ RemoveAfter() time.Duration }](m); ok {
		return unused.RemoveAfter()
	}
	return 0
}

// QueryNew answers a query from the state of a new group.
func QueryNew(t group.Type, name string, now time.Time, query []byte) ([]byte, error) {
	in, meta := NewInstance(t.NewMachine()), group.Meta{Name: name, Time: now}
	if in.Typed != nil {
		meta.Behavior = in.Typed.Definition().Behavior()
	}
	typedef.SetView(&meta, typedef.View{Blank: true})
	in.At(meta)
	return in.Ask(meta, query)
}

// Act calls the action of an effect once.
func Act(ctx context.Context, t group.Type, c group.Caller, groupName string, e *timers.Effect) error {
	machine, ok := Find[actingMachine](t.NewMachine())
	if !ok {
		return fmt.Errorf("type %q has no effects; if its machine wraps another, give it a method Unwrap: %w", t.TypeName(), group.ErrUnknownOperation)
	}
	ctx = typedef.WithEffectKey(ctx, e.Key)
	return machine.Act(typedef.WithGroup(ctx, groupName), c, e.Action, e.ID(), e.Arg)
}
