package group

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"sync/atomic"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/data/codec"
	"github.com/raftfleet/raftfleet/internal/data/history"
	"github.com/raftfleet/raftfleet/internal/data/tables"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
)

// A Definition is a [Type] whose state is an S. [Command] and [Query] add operations to it. Once the program's package
// variables are initialized, it is safe for concurrent use.
type Definition[S any] struct {
	_    [0]func(*S)
	core *definition
}

// definition is the core of a Definition. It implements typedef.Definition.
type definition struct {
	name            string
	kept            history.Policy
	declaresHistory bool
	refusesAsOf     bool
	state           stateType
	codec           *codec.Codec  // of snapshots; nil if *S is a Snapshotter
	version         int           // of S, see Migrate
	typed           []CallOption  // of every call
	existing        []CallOption  // of commands that create nothing; nil unless the type has one that Creates
	removeAfter     time.Duration // see OnDemand
	maxGroups       int           // see OnDemand
	nearCallers     bool          // see LeadNearCallers
	object          bool          // see DefineObject
	maxBytes        int           // see MaxStateBytes
	behavior        int           // see Behavior
	keyTime         time.Duration // see KeepKeys
	maxKeys         int           // see KeepKeys
	leaseDrift      time.Duration // see LeaseDrift

	operations   map[string]*operation
	stateQueries map[string]bool             // see StateQueries
	keyQuotas    map[string]typedef.KeyQuota // of the commands that have their own
	actions      map[string]action
	migrations   map[int]migration    // by the version that they read
	history      codec.History        // of codec and former
	former       map[int]*codec.Codec // of the states that they read
	sentinels    []error
	tables       *tables.Schema // nil if there are none
	global       globalIndexes
	closed       atomic.Bool // a machine reads the fields above
}

// A stateType makes and copies the states of one Go type S.
type stateType struct {
	none      any                         // a nil *S
	construct func() any                  // the program's constructor; nil if it gave none
	clone     func(state any) (any, bool) // false unless *S is a Cloner
}

//go:noinline
func stateTypeOf[S any](construct func() *S) stateType {
	t := stateType{none: (*S)(nil), clone: func(state any) (any, bool) {
		if s, ok := state.(Cloner[S]); ok {
			return s.Clone(), true
		}
		return nil, false
	}}
	if construct != nil {
		t.construct = func() any { return construct() }
	}
	return t
}

// zero returns a pointer to a zero state.
func (t *stateType) zero() any { return newValue(typeAt(t.none)) }

// definitionOf returns the core of the Definition that a type is or embeds, or nil.
func definitionOf(t typedef.Named) *definition {
	if d, ok := t.(interface{ definition() *definition }); ok {
		return d.definition()
	}
	return nil
}

func (d *Definition[S]) definition() *definition { return d.core }

// A Snapshotter is a *S that writes its own snapshots, by the rules of [Machine]. Restore is called on a new state.
type Snapshotter interface {
	Snapshot() (write func(io.Writer) error, err error)
	Restore(r io.Reader) error
}

// A Cloner is a *S with a cheap copy, as copy-on-write structures have. Snapshots are written from the copy while commands
// are applied. The copy must not change when the original does.
type Cloner[S any] interface {
	Clone() *S
}

// A Rebuilder is a *S with fields that are not in snapshots. Rebuild is called after each restore, to derive them from the
// rest. It can also fill in what snapshots of your earlier builds lack, such as the map of a new field.
type Rebuilder interface {
	Rebuild() error
}

// Define makes a type whose groups are state machines: every replica runs every command. [DefineObject] is safer when the program
// changes; use Define for large states and the highest rates. new returns the state of a new group, which must always be the same. Call it in
// package variables. It panics if name is not 1 to 200 bytes of printable text, or if S cannot be encoded.
//
// Snapshots hold all fields of S. So S must not contain interfaces, channels, functions, complex numbers, unexported fields,
// pointers that form a cycle, or maps with floating-point numbers, pointers or times in their keys. Pointers to the same value
// point to copies after a snapshot. The tag `msgpack:"-"` leaves a field out; see [Rebuilder]. A type with the methods of
// [encoding.BinaryMarshaler] or [encoding.TextMarshaler], and those to decode, encodes itself; equal values must be equal
// bytes. A struct that embeds such a type also keeps its other exported fields, if they follow these rules, but no others. Values may be
// nested 500 deep, where each struct, pointer, slice and map counts: a linked list can have 249 elements. A state that is deeper cannot be saved,
// and fleetctl doctor names it. A [Snapshotter] is free of all these rules.
//
// A [time.Time] comes back in UTC. A [math/big.Float] keeps its value, precision and rounding mode, but not its
// accuracy; inside a value of type any, it is rounded. Other types that encode themselves keep what their methods
// keep: a [net.IP] comes back with 16 bytes, and a [regexp.Regexp] without Longest.
//
// Arguments and results of operations follow the same rules, but may contain values of type any. These are decoded as bool,
// int64, uint64 (above the range of int64), float64, string, []byte, [time.Time], []any or map[string]any. Times are decoded
// as UTC.
//
// While a snapshot is written, the group's commands wait, up to 1 s for each 100 MB. They do not wait if *S is a [Cloner] or
// a [Snapshotter]. Queries never wait.
//
// A fleet compares the replicas of a group by checksums of their snapshots, to find commands that are not deterministic. It does
// not if *S is a [Snapshotter], or if S contains types that encode themselves, except for types without pointers, slices and maps,
// and a few of the standard library, such as [time.Time] and [math/big.Int].
//
// A later release may add fields to S. They are zero in the groups of older builds, whatever new gives them; see [Rebuilder]. It may remove
// fields, which fleetctl doctor reports unless they are declared with [Definition.Dropped]. [Migrate] allows other changes of S, and
// [Definition.Behavior] those of commands.
func Define[S any](name string, new func() *S) *Definition[S] {
	return &Definition[S]{core: newDefinition(name, stateTypeOf(new), false)}
}

func newDefinition(name string, state stateType, object bool) *definition {
	d := &definition{
		name: name, state: state, object: object, version: 1, typed: []CallOption{ofType(name)},
		operations: map[string]*operation{}, actions: map[string]action{}, migrations: map[int]migration{},
	}
	d.global.options = func() []CallOption { return d.typed }
	err := checkDefinition(name, ident.MaxNameBytes, state.construct == nil)
	if err == nil {
		d.codec, err = newStateCodec(state.none)
	}
	if err != nil {
		panic(fmt.Sprintf("group: type %q: %v", name, err))
	}
	if d.codec != nil {
		d.history.Add(d.codec)
	}
	return d
}

// Errors registers errors that operations return, so that errors.Is finds them in what the caller gets. An error is
// recognized however the operation has wrapped or joined it. It is also recognized by its text alone, if that stands between colons, as in
// fmt.Errorf("context: %v: details", err). Text that is quoted with %q never counts.
// Errors panics for a text that is empty or registered already. It returns d.
func (d *Definition[S]) Errors(sentinels ...error) *Definition[S] {
	d.core.addErrors(sentinels)
	return d
}

func (d *definition) addErrors(sentinels []error) {
	d.mustBeOpen()
	for _, e := range sentinels {
		text := e.Error()
		if text == "" || slices.ContainsFunc(d.sentinels, func(other error) bool { return other.Error() == text }) {
			panic(fmt.Sprintf("group: type %q: the text %q of an error is empty or not unique", d.name, text))
		}
		d.sentinels = append(d.sentinels, e)
	}
	// The longest match counts.
	slices.SortStableFunc(d.sentinels, func(a, b error) int { return len(b.Error()) - len(a.Error()) })
}

// TypeName implements [Type].
func (d *Definition[S]) TypeName() string { return d.core.name }

// NewMachine implements [Type].
func (d *Definition[S]) NewMachine() Machine { return d.core.newMachine() }

func (d *definition) newMachine() *stateMachine {
	d.closed.Store(true)
	if d.object {
		state, _ := d.tryNewState() // a panic must not stop a member, so it is left to the calls that need this state
		return &stateMachine{definition: d, state: state}
	}
	return &stateMachine{definition: d, state: d.state.construct()}
}

// tryNewState calls the constructor, and turns its panic into an error.
func (d *definition) tryNewState() (state any, err error) {
	defer func() {
		if p := recover(); p != nil {
			state, err = d.state.none, fmt.Errorf("the constructor: %v: %w", p, ErrPanicked)
		}
	}()
	return d.state.construct(), nil
}

// mustBeOpen panics once there is a machine: it may be reading the operations, and all replicas must have the same.
func (d *definition) mustBeOpen() {
	if d.closed.Load() {
		panic(fmt.Sprintf("group: type %q is in use already: define its operations and errors in package variables", d.name))
	}
}

// EncodeState returns a state as snapshots hold it, for fleet.WithInitialState.
func (d *Definition[S]) EncodeState(state *S) ([]byte, error) { return d.core.encodeState(state) }

func (d *definition) encodeState(state any) ([]byte, error) {
	m := stateMachine{definition: d, state: state}
	write, _, err := m.SnapshotInPlace()
	if err != nil {
		return nil, err
	}
	var b bytes.Buffer
	err = write(&b)
	return b.Bytes(), err
}

// DecodeState returns the state that EncodeState encoded, or that a snapshot holds. It migrates older versions.
func (d *Definition[S]) DecodeState(b []byte) (*S, error) {
	state, err := d.core.decodeState(b)
	return state.(*S), err
}

func (d *definition) decodeState(b []byte) (any, error) {
	m := stateMachine{definition: d, state: d.state.none}
	err := m.Restore(bytes.NewReader(b))
	return m.state, err
}
