package rsm

import (
	"context"
	"errors"
	"fmt"
	"io"
	"reflect"
	"time"

	"github.com/raftfleet/raftfleet/group"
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

// instance is a machine, and what it can do.
type instance struct {
	group.Machine
	typed      typedef.Machine
	withOutbox outboxMachine
	withMeta   metaMachine
	indexed    indexedMachine
	wrapped    wrappedMachine
}

func newInstance(m group.Machine) *instance {
	in := &instance{Machine: m}
	in.typed, _ = Find[typedef.Machine](m)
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

// withCommand lets a Meta reach the command that runs.
func withCommand(meta group.Meta, c typedef.Command) group.Meta {
	if meta.Rules >= DeployRules {
		typedef.Attach(&meta, c)
	}
	return meta
}

// apply runs a command. Its Meta comes from withCommand.
func (in *instance) apply(meta *group.Meta, command []byte, o outbox.Outbox) ([]byte, error) {
	if in.withOutbox != nil {
		return in.withOutbox.ApplyWith(*meta, command, o)
	}
	return in.Apply(*meta, command)
}

func (in *instance) query(meta group.Meta, query []byte) (result []byte, err error) {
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

// at is called whenever the Meta of queries changes.
func (in *instance) at(meta group.Meta) {
	if in.wrapped != nil {
		in.wrapped.QueriesAt(meta)
	}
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
	in, meta := newInstance(t.NewMachine()), group.Meta{Name: name, Time: now}
	if in.typed != nil {
		meta.Behavior = in.typed.Definition().Behavior()
	}
	in.at(meta)
	return in.query(meta, query)
}

// Act calls the action of an effect once.
func Act(ctx context.Context, t group.Type, c group.Caller, groupName string, e *timers.Effect) error {
	machine, ok := Find[actingMachine](t.NewMachine())
	if !ok {
		return fmt.Errorf("type %q has no effects; if its machine wraps another, give it a method Unwrap: %w", t.TypeName(), group.ErrUnknownOperation)
	}
	return machine.Act(typedef.WithGroup(ctx, groupName), c, e.Action, e.ID(), e.Arg)
}
