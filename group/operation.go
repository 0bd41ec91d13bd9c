package group

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/raftfleet/raftfleet/internal/base/errorid"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/data/codec"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
)

// maxOperationName is the maximum length of a name in bytes. In a command, the length takes one byte.
const maxOperationName = 100

// None is the result of an operation that returns only an error. An operation without an argument is an [Operation0].
type None struct{}

// An Operation is a command or a query on a state of type S, with an argument of type A and a result of type R. It is safe
// for concurrent use.
type Operation[S, A, R any] struct {
	definition       *Definition[S]
	info             OperationInfo
	fn               func(Meta, *S, A) (R, error)
	argument, result *codec.Codec
	bit              uint64 // see stateMachine.ran
	frees            bool   // see FreesSpace
	creation         creation
}

// Command adds a command to a type. fn may change the state. The caller gets its result, or its error as a [MachineError]. In an
// object, an error undoes all that fn did. In a state machine it undoes nothing, and fn must be deterministic. fn must not change the
// result later.
//
// Call it in package variables. It panics if the name is invalid or taken, if A or R cannot be encoded (see [Define]), or if
// a node already uses the type.
func Command[S, A, R any](d *Definition[S], name string, fn func(*S, A) (R, error)) *Operation[S, A, R] {
	return newOperation(d, name, false, withoutMeta(fn))
}

// CommandWithMeta is [Command] for a function that needs a [Meta]: to use tables, streams, timers, effects, messages, [End] or the time.
func CommandWithMeta[S, A, R any](d *Definition[S], name string, fn func(Meta, *S, A) (R, error)) *Operation[S, A, R] {
	return newOperation(d, name, false, fn)
}

// Query adds a query to a type. fn must not change the state: it runs concurrently with other queries. Otherwise Query is
// like [Command].
func Query[S, A, R any](d *Definition[S], name string, fn func(*S, A) (R, error)) *Operation[S, A, R] {
	return newOperation(d, name, true, withoutMeta(fn))
}

// QueryWithMeta is [Query] for a function that needs a [Meta], usually to read tables and streams. Use [Meta.Now] for
// the current time: [Meta].Time is that of the group's last log entry, so in an idle group it may be long ago.
func QueryWithMeta[S, A, R any](d *Definition[S], name string, fn func(Meta, *S, A) (R, error)) *Operation[S, A, R] {
	return newOperation(d, name, true, fn)
}

// withoutMeta returns nil if fn is nil.
func withoutMeta[S, A, R any](fn func(*S, A) (R, error)) func(Meta, *S, A) (R, error) {
	if fn == nil {
		return nil
	}
	return func(_ Meta, s *S, a A) (R, error) { return fn(s, a) }
}

func newOperation[S, A, R any](d *Definition[S], name string, query bool, fn func(Meta, *S, A) (R, error)) *Operation[S, A, R] {
	argument, result := reflect.TypeFor[A](), reflect.TypeFor[R]()
	o := &Operation[S, A, R]{definition: d, fn: fn, info: OperationInfo{
		Name: name, Query: query, Argument: describeJSON(argument), Result: describeJSON(result), ArgumentType: argument, ResultType: result,
	}}
	err := checkDefinition(name, maxOperationName, fn == nil)
	if err == nil {
		if o.argument, err = codec.New(argument, false); err != nil {
			err = fmt.Errorf("the argument cannot be encoded: %w", err)
		}
	}
	if err == nil {
		if o.result, err = codec.New(result, false); err != nil {
			err = fmt.Errorf("the result cannot be encoded: %w", err)
		}
	}
	if err == nil && d.operations[name] != nil {
		err = errors.New("the type already has an operation of this name")
	}
	if err != nil {
		panic(fmt.Sprintf("group: operation %q of type %q: %v", name, d.name, err))
	}
	d.mustBeOpen()
	o.bit = 1 << (len(d.operations) % 64)
	d.operations[name] = o
	return o
}

// Call sends the operation to a group and returns its result. c is usually a node of the fleet. If the operation itself
// returned an error, the error is a [MachineError]. For all other errors, [OutcomeOf] says whether a command was applied.
func (o *Operation[S, A, R]) Call(ctx context.Context, c Caller, group string, arg A, opts ...CallOption) (R, error) {
	b, err := o.encode(group, &arg)
	if err != nil {
		var none R
		return none, err
	}
	if len(opts) == 0 {
		opts = o.options()
	} else {
		opts = slices.Concat(opts, o.options())
	}
	send := c.Command
	if o.info.Query {
		send = c.Query
	}
	answer, err := send(ctx, group, b, opts...)
	return o.decode(group, answer, err)
}

// encode returns the command or query for an argument.
func (o *Operation[S, A, R]) encode(group string, arg *A) ([]byte, error) {
	b, err := o.argument.Append(appendOperation(make([]byte, 0, 64), o.info.Name), arg)
	if err != nil {
		return nil, fmt.Errorf("%s of group %q: %w: %w", o.info.Name, group, ErrInvalidArgument, err)
	}
	return b, nil
}

// decode returns the result for the answer of a group.
func (o *Operation[S, A, R]) decode(group string, answer []byte, err error) (R, error) {
	var result, none R
	if err != nil {
		return none, o.explain(err)
	}
	if err := o.result.Decode(answer, &result); err != nil {
		return none, o.unreadable(group, err)
	}
	return result, nil
}

func (o *Operation[S, A, R]) unreadable(group string, err error) error {
	return o.info.afterRun(fmt.Errorf("%s of group %q was carried out, but its result cannot be read: run the same version of the program on all nodes: %w", o.info.Name, group, err))
}

// operation is an Operation of any type.
type operation interface {
	describe() OperationInfo
	argumentFromJSON(ctx context.Context, body []byte) (payload []byte, err error)
	resultToJSON(ctx context.Context, payload []byte) ([]byte, error)
	explain(error) error
	options() []CallOption
	needsObject() bool
}

// stateOperation is an operation on a state of type S.
type stateOperation[S any] interface {
	operation
	run(meta Meta, state *S, payload []byte) ([]byte, error)
	check(payload []byte, rules int, strict bool) error
	mark() uint64
	reply(operation, from string, payload, result []byte, failure error, rules int) []byte
}

func (o *Operation[S, A, R]) mark() uint64 { return o.bit }

func (o *Operation[S, A, R]) describe() OperationInfo { return o.info }

func (o *Operation[S, A, R]) check(payload []byte, rules int, strict bool) error {
	return o.readArgument(payload, new(A), rules, strict)
}

func (o *Operation[S, A, R]) readArgument(payload []byte, arg *A, rules int, strict bool) (err error) {
	if c := o.argument.Under(rules); !strict {
		err = c.Decode(payload, arg)
	} else if unknown, failed := readWhole(c, payload, arg); failed != nil {
		err = failed
	} else if len(unknown) > 0 {
		return &typedef.Unreadable{Err: fmt.Errorf("%w: operation %q: in the leader's build, %s has no field %s", ErrInvalidArgument, o.info.Name, reflect.TypeFor[A](), strings.Join(unknown, ", "))}
	}
	if err != nil {
		// The reason is left out: its text may differ between releases, and all replicas must give the same answer.
		return &typedef.Unreadable{Err: fmt.Errorf("%w: operation %q: the bytes are not the encoding of %s", ErrInvalidArgument, o.info.Name, reflect.TypeFor[A]())}
	}
	return nil
}

func (o *Operation[S, A, R]) run(meta Meta, state *S, payload []byte) ([]byte, error) {
	var arg A
	if err := o.readArgument(payload, &arg, meta.Rules, meta.command().Strict); err != nil {
		return nil, err
	}
	if err := o.checkExistence(&meta); err != nil {
		return nil, err
	}
	result, err := o.fn(meta, state, arg)
	if err != nil {
		return nil, err
	}
	b, err := o.result.Under(meta.Rules).Append(nil, &result)
	if err != nil && meta.command().Strict {
		err = fmt.Errorf("%v: %w", err, ErrCannotEncode)
	} else if err != nil && !o.info.Query && meta.has(feature.LostResults) {
		err = fmt.Errorf("%v: %w", err, ErrResultLost)
	}
	return b, err
}

// explain adds to a machine's error the operation's name and the registered errors that it stands for.
func (o *Operation[S, A, R]) explain(err error) error {
	err = o.asNotFound(err)
	id, registered := errorid.In(err), &o.definition.sentinels
	if call, ok := err.(*CallError); ok && id != "" {
		explained := *call
		explained.Err = errorid.Explain(&refusedByOperation{error: call.Err}, id, registered)
		return &explained
	}
	var from *MachineError
	if !errors.As(err, &from) {
		return err
	}
	if strings.HasSuffix(from.Text, ErrResultLost.Error()) && from.has(ErrResultLost) && !o.info.Query {
		return lostResult{fmt.Errorf("%s: %s", o.info.Name, from.Text)}
	}
	explained := &MachineError{Op: o.info.Name, Text: from.Text, sentinel: o.definition.sentinelOf(from.Text)}
	explained.keepsChanges = !o.definition.object && !o.info.Query
	return errorid.Explain(explained, id, registered)
}

// appendOperation appends the head of a command or query: the length of the operation's name in one byte, and the name. The
// argument follows.
func appendOperation(dst []byte, name string) []byte {
	return append(append(dst, byte(len(name))), name...)
}

// splitOperation is the inverse of appendOperation. The results alias b.
func splitOperation(b []byte) (name, payload []byte, err error) {
	if len(b) == 0 || b[0] == 0 || int(b[0]) >= len(b) {
		return nil, nil, fmt.Errorf("%w: the %d bytes do not begin with an operation's name: call the type's operations", ErrInvalidArgument, len(b))
	}
	end := 1 + int(b[0])
	return b[1:end], b[end:], nil
}
