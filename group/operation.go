package group

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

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
	_    [0]func(*S, *A, *R)
	core *operation
}

// operation is the core of an Operation or Operation0.
type operation struct {
	definition       *definition
	info             OperationInfo
	fn               func(meta Meta, state, arg any) (result any, err error)
	argument, result *codec.Codec
	bit              uint64 // see stateMachine.ran
	frees            bool   // see FreesSpace
	creation         creation
	replies          func() *codec.Codec // see replyCodec
	renamedResult    func() *codec.Codec // result, with the declarations of the stored structs inside it
}

// An operationFunc is the function that a program gives for an operation.
type operationFunc struct {
	argument, result any // nil pointers that give the types
	missing          bool
	needsMeta        bool
	run              func(meta Meta, state, arg any) (result any, err error)
}

// Command adds a command to a type. fn may change the state. The caller gets its result, or its error as a [MachineError]. In an
// object, an error undoes all that fn did. In a state machine it undoes nothing, and fn must be deterministic. fn must not change the
// result later.
//
// Call it in package variables. It panics if the name is invalid or taken, if A or R cannot be encoded (see [Define]), or if
// a node already uses the type.
func Command[S, A, R any](d *Definition[S], name string, fn func(*S, A) (R, error)) *Operation[S, A, R] {
	return &Operation[S, A, R]{core: d.core.addOperation(name, false, withoutMeta(fn))}
}

// CommandWithMeta is [Command] for a function that needs a [Meta]: to use tables, streams, timers, effects, messages, [End] or the time.
func CommandWithMeta[S, A, R any](d *Definition[S], name string, fn func(Meta, *S, A) (R, error)) *Operation[S, A, R] {
	return &Operation[S, A, R]{core: d.core.addOperation(name, false, withMeta(fn))}
}

// Query adds a query to a type. fn must not change the state: it runs concurrently with other queries. Otherwise Query is
// like [Command].
func Query[S, A, R any](d *Definition[S], name string, fn func(*S, A) (R, error)) *Operation[S, A, R] {
	return &Operation[S, A, R]{core: d.core.addOperation(name, true, withoutMeta(fn))}
}

// QueryWithMeta is [Query] for a function that needs a [Meta], usually to read tables and streams. Use [Meta.Now] for
// the current time: [Meta].Time is that of the group's last log entry, so in an idle group it may be long ago.
func QueryWithMeta[S, A, R any](d *Definition[S], name string, fn func(Meta, *S, A) (R, error)) *Operation[S, A, R] {
	return &Operation[S, A, R]{core: d.core.addOperation(name, true, withMeta(fn))}
}

//go:noinline
func withoutMeta[S, A, R any](fn func(*S, A) (R, error)) operationFunc {
	return operationFunc{(*A)(nil), (*R)(nil), fn == nil, false, func(_ Meta, state, arg any) (any, error) {
		result, err := fn(state.(*S), *arg.(*A))
		return &result, err
	}}
}

//go:noinline
func withMeta[S, A, R any](fn func(Meta, *S, A) (R, error)) operationFunc {
	return operationFunc{(*A)(nil), (*R)(nil), fn == nil, true, func(meta Meta, state, arg any) (any, error) {
		result, err := fn(meta, state.(*S), *arg.(*A))
		return &result, err
	}}
}

func (d *definition) addOperation(name string, query bool, fn operationFunc) *operation {
	argument, result := typeAt(fn.argument), typeAt(fn.result)
	o := &operation{definition: d, fn: fn.run, info: OperationInfo{
		Name: name, Query: query, Argument: describeJSON(argument), Result: describeJSON(result), ArgumentType: argument, ResultType: result,
	}}
	err := checkDefinition(name, maxOperationName, fn.missing)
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
	o.replies = sync.OnceValue(func() *codec.Codec { return replyCodec(argument, result) })
	o.renamedResult = sync.OnceValue(func() *codec.Codec { return o.result.Inheriting(d.storedCodecs()) })
	d.operations[name] = o
	if query && !fn.needsMeta {
		if d.stateQueries == nil {
			d.stateQueries = make(map[string]bool)
		}
		d.stateQueries[name] = true
	}
	return o
}

// StateQueries implements typedef.Definition.
func (d *definition) StateQueries() map[string]bool { return d.stateQueries }

// Call sends the operation to a group and returns its result. c is usually a node of the fleet. If the operation itself
// returned an error, the error is a [MachineError]. For all other errors, [OutcomeOf] says whether a command was applied.
func (o *Operation[S, A, R]) Call(ctx context.Context, c Caller, group string, arg A, opts ...CallOption) (R, error) {
	var result R
	err := o.core.call(ctx, c, group, &arg, &result, opts)
	return result, err
}

func (o *operation) call(ctx context.Context, c Caller, group string, arg, result any, opts []CallOption) error {
	b, err := o.encode(group, arg)
	if err != nil {
		return err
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
	return o.decode(group, answer, err, result)
}

// encode returns the command or query for an argument.
func (o *operation) encode(group string, arg any) ([]byte, error) {
	b, err := o.argument.Append(appendOperation(make([]byte, 0, 64), o.info.Name), arg)
	if err != nil {
		return nil, fmt.Errorf("%s of group %q: %w: %w", o.info.Name, group, ErrInvalidArgument, err)
	}
	return b, nil
}

// decode reads the answer of a group into a zero result. After an error, that is still zero.
func (o *operation) decode(group string, answer []byte, err error, result any) error {
	if err != nil {
		return o.explain(err)
	}
	if err := o.renamedResult().Decode(answer, result); err != nil {
		setZero(result)
		return o.unreadable(group, err)
	}
	return nil
}

func (o *operation) unreadable(group string, err error) error {
	return o.info.afterRun(fmt.Errorf("%s of group %q was carried out, but its result cannot be read: run the same version of the program on all nodes: %w", o.info.Name, group, err))
}

func (o *operation) check(payload []byte, rules int, strict bool) error {
	return o.readArgument(payload, newValue(o.info.ArgumentType), rules, strict)
}

func (o *operation) readArgument(payload []byte, arg any, rules int, strict bool) (err error) {
	if c := o.argument.Under(rules); !strict {
		err = c.Decode(payload, arg)
	} else if unknown, failed := readWhole(c, payload, arg); failed != nil {
		err = failed
	} else if len(unknown) > 0 {
		return &typedef.Unreadable{Err: fmt.Errorf("%w: operation %q: in the leader's build, %s has no field %s",
			ErrInvalidArgument, o.info.Name, o.info.ArgumentType, strings.Join(unknown, ", "))}
	}
	if err != nil {
		// The reason is left out: its text may differ between releases, and all replicas must give the same answer.
		return &typedef.Unreadable{Err: fmt.Errorf("%w: operation %q: the bytes are not the encoding of %s",
			ErrInvalidArgument, o.info.Name, o.info.ArgumentType)}
	}
	return nil
}

func (o *operation) run(meta *Meta, state any, payload []byte) ([]byte, error) {
	arg := newValue(o.info.ArgumentType)
	if err := o.readArgument(payload, arg, meta.Rules, meta.command().Strict); err != nil {
		return nil, err
	}
	if err := o.checkExistence(meta); err != nil {
		return nil, err
	}
	result, err := o.fn(*meta, state, arg)
	if err != nil {
		return nil, err
	}
	b, err := o.encodeResult(meta, result)
	if err != nil && meta.command().Strict {
		err = fmt.Errorf("%v: %w", err, ErrCannotEncode)
	} else if err != nil && !o.info.Query && meta.has(feature.LostResults) {
		err = fmt.Errorf("%v: %w", err, ErrResultLost)
	}
	return b, err
}

// explain adds to a machine's error the operation's name and the registered errors that it stands for.
func (o *operation) explain(err error) error {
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
