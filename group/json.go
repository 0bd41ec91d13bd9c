package group

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"reflect"
	"slices"
	"strings"

	"github.com/raftfleet/raftfleet/internal/base/jsoninput"
	"github.com/raftfleet/raftfleet/internal/base/jsonschema"
	"github.com/raftfleet/raftfleet/internal/base/quote"
	"github.com/raftfleet/raftfleet/internal/data/codec"
)

// OperationInfo describes an operation.
type OperationInfo struct {
	Name  string
	Query bool // a query, not a command
	// Argument and Result describe the JSON, such as {"key": string, "version": integer}. They are "none" if there is none.
	Argument, Result string
	// ArgumentType and ResultType are the Go types.
	ArgumentType, ResultType reflect.Type
}

// describeJSON says what JSON a Go type reads and writes, for people.
func describeJSON(t reflect.Type) string {
	if t == reflect.TypeFor[None]() {
		return "none"
	}
	return jsonschema.Of(t).String()
}

func (d *definition) describe() []OperationInfo {
	list := make([]OperationInfo, 0, len(d.operations))
	for _, o := range d.operations {
		list = append(list, o.info)
	}
	slices.SortFunc(list, func(a, b OperationInfo) int { return strings.Compare(a.Name, b.Name) })
	return list
}

// Operations returns the operations of a type, sorted by name. A [RawType] has none.
func Operations(t Type) []OperationInfo {
	if typed := embeddedDefinition(t); typed != nil {
		return typed.describe()
	}
	return nil
}

// CallJSON calls the operation named op with an argument in JSON, and returns the result in JSON. The rules are those of
// encoding/json; integers are exact to 64 bits, and may be written as 60000.0 or 6e4. An empty body is the zero argument. The body is
// UTF-8 or UTF-16, with or without a byte order mark. Other encodings, halves of surrogate pairs and unknown fields are refused.
//
// The error is [ErrNoJSON] for a type without operations, [ErrUnknownOperation] if it has no such command, or query, and
// [ErrInvalidArgument] if the body does not fit. It is [ErrCommandTooLarge] if the elements of the decoded argument would need more than 32 MiB. It is
// [ErrOverloaded] if ctx ends while a large body waits for others to be decoded. Nothing is sent then. Other errors are those of [Operation.Call].
func CallJSON(ctx context.Context, c Caller, t Type, group, op string, body []byte, query bool, opts ...CallOption) ([]byte, error) {
	o, request, err := prepareJSON(ctx, t, group, op, body, query)
	if err != nil {
		return nil, err
	}
	send := c.Command
	if query {
		send = c.Query
	}
	answer, err := send(ctx, group, request, slices.Concat(opts, o.options())...)
	if err != nil {
		return nil, o.explain(err)
	}
	result, err := o.resultToJSON(ctx, answer)
	if err != nil {
		return nil, o.info.afterRun(withoutJSON(group, op, err))
	}
	return result, nil
}

// prepareJSON finds an operation by its name, and encodes a call of it.
func prepareJSON(
	ctx context.Context, t Type, group, op string, body []byte, query bool,
) (o *operation, request []byte, err error) {
	typed := embeddedDefinition(t)
	if typed == nil {
		return nil, nil, fmt.Errorf("%s of group %q, type %q: %w", op, group, t.TypeName(), ErrNoJSON)
	}
	o = typed.operations[op]
	if o == nil || o.info.Query != query {
		return nil, nil, fmt.Errorf("%w: type %q (group %q) has no %s %q; %s", ErrUnknownOperation, t.TypeName(), group, kindOf(query), op, choice(typed.describe()))
	}
	payload, err := o.argumentFromJSON(ctx, body)
	if err != nil {
		return nil, nil, fmt.Errorf("%s of group %q: %w", op, group, err)
	}
	return o, append(appendOperation(nil, op), payload...), nil
}

func withoutJSON(group, op string, err error) error {
	if errors.Is(err, ErrOverloaded) {
		return fmt.Errorf("%s of group %q was carried out, but its result cannot be sent: %w", op, group, err)
	}
	return fmt.Errorf("%s of group %q was carried out, but its result has no JSON form: %w", op, group, err)
}

func kindOf(query bool) string {
	if query {
		return "query"
	}
	return "command"
}

// choice lists the operations of a type, for an error about an unknown one.
func choice(all []OperationInfo) string {
	names := map[bool][]string{}
	for _, o := range all {
		names[o.Query] = append(names[o.Query], o.Name)
	}
	return fmt.Sprintf("commands: %s; queries: %s", strings.Join(names[false], ", "), strings.Join(names[true], ", "))
}

func (o *operation) argumentFromJSON(ctx context.Context, body []byte) ([]byte, error) {
	body, err := jsoninput.Clean(body)
	if err != nil {
		return nil, fmt.Errorf("%w: JSON: %w", ErrInvalidArgument, err)
	}
	done, err := jsoninput.Admit(ctx, body)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrOverloaded, err)
	}
	defer done()
	if err := jsoninput.Fits(body, o.info.ArgumentType); err != nil {
		return nil, fmt.Errorf("%w: JSON: %w", ErrCommandTooLarge, err)
	}
	arg := newValue(o.info.ArgumentType)
	if err := decodeJSON(body, arg); err != nil {
		return nil, err
	}
	b, err := o.argument.Append(nil, arg)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrInvalidArgument, err)
	}
	return b, jsoninput.MeterOf(ctx).Encoded(cap(b))
}

func (o *operation) resultToJSON(ctx context.Context, payload []byte) ([]byte, error) {
	c := o.renamedResult()
	return jsoninput.MeterOf(ctx).Convert(payload, func(b []byte) ([]byte, error) { return toJSON(c, b) })
}

// toJSON turns an encoded value into JSON.
func toJSON(c *codec.Codec, encoded []byte) ([]byte, error) {
	v := reflect.New(c.Type())
	if err := c.Decode(encoded, v.Interface()); err != nil {
		return nil, err
	}
	var b bytes.Buffer
	enc := json.NewEncoder(&b)
	enc.SetEscapeHTML(false) // no browser reads it
	err := enc.Encode(v.Elem().Interface())
	return bytes.TrimSuffix(b.Bytes(), []byte("\n")), err
}

// maxQuoted is how many bytes of a value an error repeats.
const maxQuoted = 100

// decodeJSON reads exactly one value into the variable that v points to.
func decodeJSON(body []byte, v any) error {
	if len(bytes.TrimSpace(body)) == 0 {
		return nil
	}
	dec := json.NewDecoder(bytes.NewReader(body))
	dec.DisallowUnknownFields()
	dec.UseNumber()
	err := dec.Decode(v)
	if again, ok := jsoninput.WithIntegers(body, typeAt(v), err); ok {
		setZero(v)
		return decodeJSON(again, v)
	}
	offset, problem := dec.InputOffset(), ""
	var syntax *json.SyntaxError
	var mismatch *json.UnmarshalTypeError
	switch {
	case err == nil:
		if _, err := dec.Token(); err == io.EOF {
			return nil
		}
		problem = "there is more after the end of the argument"
	case errors.As(err, &syntax):
		offset, problem = syntax.Offset, err.Error()
	case errors.As(err, &mismatch):
		offset, problem = mismatch.Offset, fmt.Sprintf("found %s, which is not %s", quote.Short(mismatch.Value, maxQuoted), describeJSON(mismatch.Type))
		if mismatch.Field != "" {
			problem = fmt.Sprintf("field %q: %s", mismatch.Field, problem)
		}
	case errors.Is(err, io.ErrUnexpectedEOF):
		offset, problem = int64(len(body)), "it ends too early"
	default:
		problem = quote.Short(strings.TrimPrefix(err.Error(), "json: "), 2*maxQuoted)
		if r := jsoninput.FindRefusal(body, typeAt(v)); r != nil {
			if offset, problem = r.Offset, quote.Short(r.Error(), 2*maxQuoted); r.Field != "" {
				problem = fmt.Sprintf("field %q: %s", quote.Short(r.Field, maxQuoted), problem)
			}
		}
	}
	before := body[:max(0, min(offset, int64(len(body))))]
	line := 1 + bytes.Count(before, []byte("\n"))
	column := len(before) - (bytes.LastIndexByte(before, '\n') + 1)
	return fmt.Errorf("%w: JSON line %d, column %d: %s; want %s",
		ErrInvalidArgument, line, max(column, 1), problem, describeJSON(typeAt(v)))
}
