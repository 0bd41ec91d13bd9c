package group

import (
	"bytes"
	"encoding/json"
	"fmt"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/calloption"
	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// CommandOp is the former name of an [Operation] that is a command.
//
// Deprecated: use [Operation].
type CommandOp[S, A, R any] = Operation[S, A, R]

// QueryOp is the former name of an [Operation] that is a query.
//
// Deprecated: use [Operation].
type QueryOp[S, A, R any] = Operation[S, A, R]

// Name returns the name of the operation.
//
// Deprecated: [Operations] lists the names of a type.
func (o *Operation[S, A, R]) Name() string { return o.core.info.Name }

// Hooks gives the type hooks, in place of any that it has, and returns d. It panics if a node already uses the type.
//
// Deprecated: register the result of [WithHooks].
func (d *Definition[S]) Hooks(h Hooks) *Definition[S] {
	d.core.setHooks(&h)
	return d
}

func (d *definition) setHooks(h *Hooks) {
	d.mustBeOpen()
	if d.hooksRead.Load() {
		panic(fmt.Sprintf("group: type %q is in use already: give it its hooks before a node is opened", d.name))
	}
	d.hooks = h
}

// GroupHooks returns what [Definition.Hooks] has set, or nil. It is for the engine.
//
// Deprecated: see [WithHooks].
func (d *Definition[S]) GroupHooks() *Hooks { return d.core.readHooks() }

func (d *definition) readHooks() *Hooks {
	d.hooksRead.Store(true)
	return d.hooks
}

// CheckName returns an error unless name is 1 to 200 bytes of printable UTF-8 without spaces at the ends.
//
// Deprecated: the methods that add groups check their names.
func CheckName(name string) error { return ident.CheckName(name, ident.MaxNameBytes) }

// MarshalText returns [CommandID.String], or no text for the zero value. JSON, and the arguments, results and states of
// groups, do not use it: there an id is its two numbers.
//
// Deprecated: use [CommandID.String].
func (id CommandID) MarshalText() ([]byte, error) {
	if id.IsZero() {
		return []byte{}, nil
	}
	return []byte(id.String()), nil
}

// UnmarshalText reads what MarshalText wrote.
//
// Deprecated: use [ParseCommandID].
func (id *CommandID) UnmarshalText(text []byte) error {
	if len(text) == 0 {
		*id = CommandID{}
		return nil
	}
	parsed, err := ParseCommandID(string(text))
	if err == nil {
		*id = parsed
	}
	return err
}

// commandNumbers is a CommandID without methods.
type commandNumbers CommandID

// MarshalJSON returns an object with Session and Sequence. Without this method, package json would use MarshalText. Like
// all methods it is promoted, so give a CommandID a field name in structs that are written as JSON.
func (id CommandID) MarshalJSON() ([]byte, error) { return json.Marshal(commandNumbers(id)) }

// UnmarshalJSON reads what MarshalJSON wrote, or a string with the text of MarshalText, which release 1 wrote. It refuses
// other fields: they belong to a struct that embeds a CommandID, and would stay zero.
func (id *CommandID) UnmarshalJSON(b []byte) error {
	if !bytes.HasPrefix(b, []byte(`"`)) {
		dec := json.NewDecoder(bytes.NewReader(b))
		dec.DisallowUnknownFields()
		if err := dec.Decode((*commandNumbers)(id)); err != nil {
			return fmt.Errorf("%w in a group.CommandID: if a struct embeds it, give that field a name", err)
		}
		return nil
	}
	var text string
	if err := json.Unmarshal(b, &text); err != nil {
		return err
	}
	return id.UnmarshalText([]byte(text))
}

// ReadMode says which replica may answer a query.
//
// Deprecated: see [ResolveOptions].
type ReadMode uint8

// The modes: without an option, and with [AnyMember], [Stale] and [Local].
//
// Deprecated: see [ResolveOptions].
const (
	ReadLinearizable = ReadMode(calloption.Linearizable)
	ReadAnyMember    = ReadMode(calloption.AnyMember)
	ReadStale        = ReadMode(calloption.Stale)
	ReadLocal        = ReadMode(calloption.Local)
)

// String returns "linearizable", "any-member", "stale", "local" or "invalid".
func (m ReadMode) String() string {
	if m > ReadLocal {
		return "invalid"
	}
	return [...]string{"linearizable", "any-member", "stale", "local"}[m]
}

// CallOptions is what the options of one call ask for.
//
// Deprecated: see [ResolveOptions].
type CallOptions struct {
	Read      ReadMode      // of a query
	MaxStale  time.Duration // of ReadStale
	CommandID CommandID     // of a command that is repeated, or zero
}

// ResolveOptions applies the options in order, and skips those that are nil.
//
// Deprecated: a [Caller] of your own should pass its options on to a node. They can say more than CallOptions shows.
func ResolveOptions(opts []CallOption) CallOptions {
	o := calloption.Resolve(opts)
	return CallOptions{Read: ReadMode(o.Read), MaxStale: o.MaxStale, CommandID: o.CommandID}
}
