package group

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/raftfleet/raftfleet/internal/data/codec"
	"github.com/raftfleet/raftfleet/internal/data/outbox"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
)

// The first byte of a snapshot is its format.
const (
	formatFields      = 1 // the state's fields, by package codec
	formatSnapshotter = 2 // what the state's own Snapshot wrote
	formatVersion     = 3 // a byte for the version of the state, and then one of the formats above. Without it, the version is 1
)

var errFormat = errors.New("unknown format: run the release that wrote it")

// stateMachine is the Machine of a Definition.
type stateMachine struct {
	definition *definition
	state      any          // a *S, which is nil if the constructor of an object has panicked, see current
	ran        uint64       // the bits of the commands that ran; with more than 64 operations, some share a bit
	rules      int          // by which snapshots are written, see codec.Codec.Under
	at         *Meta        // see QueriesAt
	drift      *codec.Drift // of an object
	dropped    *codec.Drift // of the last snapshot of a state machine, if that had unknown fields
}

// current returns the state, and calls the constructor again if there is none. It does not change m, since queries run concurrently.
func (m *stateMachine) current() any {
	if m.lacksState() {
		return m.definition.state.construct()
	}
	return m.state
}

func (m *stateMachine) lacksState() bool { return m.state == m.definition.state.none }

func (m *stateMachine) Apply(meta Meta, command []byte) ([]byte, error) {
	return m.apply(&meta, command)
}

func (m *stateMachine) apply(meta *Meta, command []byte) ([]byte, error) {
	meta.Time, meta.typeName, m.rules = meta.Time.UTC(), m.definition.name, meta.Rules
	return m.run(meta, command, false)
}

// ApplyWith is Apply for the engine, whose commands can set timers, start effects and end their group.
func (m *stateMachine) ApplyWith(meta Meta, command []byte, o outbox.Outbox) ([]byte, error) {
	meta.command().Outbox = o
	return m.apply(&meta, command)
}

// Footprint implements typedef.Machine.
func (m *stateMachine) Footprint(sample int) int64 {
	if m.definition.codec == nil || m.lacksState() {
		return 0
	}
	return m.definition.codec.Footprint(m.state, sample)
}

// Act runs an effect for the engine.
func (m *stateMachine) Act(ctx context.Context, c Caller, action, id string, arg []byte) error {
	a, err := m.definition.findAction(action)
	if err != nil {
		return err
	}
	return checkGiveUp(a.act(ctx, c, id, arg), m.definition.name)
}

// EffectToJSON returns the argument of an effect in JSON, to show it.
func (m *stateMachine) EffectToJSON(action string, arg []byte) ([]byte, error) {
	a, err := m.definition.findAction(action)
	if err != nil {
		return nil, err
	}
	return a.argumentToJSON(arg)
}

// SnapshotUnder tells the machine which version of the rules all readers of its next snapshot know, for the engine.
func (m *stateMachine) SnapshotUnder(rules int) { m.rules = rules }

// State returns the state itself, for package grouptest.
func (m *stateMachine) State() any { return m.current() }

// EqualBytes tells the engine whether equal states have equal snapshots, so that replicas can be compared.
func (m *stateMachine) EqualBytes() bool {
	return m.definition.codec != nil && !m.definition.codec.Foreign()
}

// CommandsRun returns the names of the commands that ran since the last call, for the engine.
func (m *stateMachine) CommandsRun() []string {
	var names []string
	for name, o := range m.definition.operations {
		if !o.info.Query && m.ran&o.bit != 0 {
			names = append(names, name)
		}
	}
	m.ran = 0
	return names
}

func (m *stateMachine) Query(query []byte) ([]byte, error) {
	var meta Meta
	if m.at != nil {
		meta = *m.at
	}
	return m.run(&meta, query, true)
}

// QueriesAt sets the Meta of Query, for a machine inside another.
func (m *stateMachine) QueriesAt(meta Meta) { m.at = &meta }

// QueryWith is Query for the engine, which knows the last entry that the state contains.
func (m *stateMachine) QueryWith(meta Meta, query []byte) ([]byte, error) {
	return m.run(&meta, query, true)
}

func (m *stateMachine) run(meta *Meta, b []byte, query bool) ([]byte, error) {
	o, payload, err := m.definition.find(b, query)
	if err != nil {
		return nil, err
	}
	if !query {
		m.ran |= o.bit
		if m.lacksState() {
			m.state = m.current()
		}
	}
	if d := m.definition; d.tables != nil {
		meta.command().Tables, meta.typeName = d.beginTables(meta.command().Tables, query), d.name
		defer meta.command().Tables.Close()
	}
	return o.run(meta, m.current(), payload)
}

// find returns the operation of a command or query, and its encoded argument.
func (d *definition) find(b []byte, query bool) (*operation, []byte, error) {
	name, payload, err := splitOperation(b)
	if err != nil {
		return nil, nil, &typedef.Unreadable{Err: err}
	}
	o := d.operations[string(name)]
	if o == nil || o.info.Query != query {
		return nil, nil, &typedef.Unreadable{Err: fmt.Errorf("type %q has no %s %q: %w", d.name, kindOf(query), name, ErrUnknownOperation)}
	}
	return o, payload, nil
}

func (m *stateMachine) Snapshot() (func(io.Writer) error, error) {
	write, inPlace, err := m.SnapshotInPlace()
	if err != nil || !inPlace {
		return write, err
	}
	var b bytes.Buffer
	if err := write(&b); err != nil {
		return nil, err
	}
	return func(w io.Writer) error { _, err := w.Write(b.Bytes()); return err }, nil
}

// SnapshotInPlace is Snapshot for callers that can stop commands: if inPlace is set, the state must not change until write
// has returned. This saves a copy of the state.
func (m *stateMachine) SnapshotInPlace() (write func(io.Writer) error, inPlace bool, err error) {
	format, state, rules := byte(formatFields), m.state, m.rules
	if m.lacksState() && m.definition.object {
		if state, err = m.definition.tryNewState(); err != nil {
			return nil, false, m.failed("snapshot", err)
		}
	}
	var own func(io.Writer) error
	if s, ok := state.(Snapshotter); ok {
		format = formatSnapshotter
		if own, err = s.Snapshot(); err != nil {
			return nil, false, m.failed("snapshot", err)
		}
	} else if clone, ok := m.definition.state.clone(state); ok {
		state = clone
	} else {
		inPlace = true
	}
	return func(w io.Writer) error {
		_, err := w.Write(m.definition.appendStateHead(nil, format))
		if err == nil && own != nil {
			err = own(w)
		} else if err == nil {
			err = m.definition.codec.Under(rules).Write(w, state)
		}
		return m.failed("snapshot", err)
	}, inPlace, nil
}

func (m *stateMachine) Restore(r io.Reader) error {
	var how stateReading
	err := m.restore(r, &how)
	if m.dropped = nil; how.drift != nil && len(how.drift.Unknown) > 0 {
		m.dropped = how.drift
	}
	return m.failed("restore", err)
}

// stateReading says how a state is read, and gets what was found.
type stateReading struct {
	object   bool
	drift    *codec.Drift // nil for a Snapshotter
	migrated bool
}

func (m *stateMachine) restore(r io.Reader, how *stateReading) error {
	d := m.definition
	version, format, err := readStateHead(r)
	if err != nil {
		return err
	}
	var state any
	if migrate := d.migrations[version]; migrate != nil {
		how.migrated = true
		state, err = migrate(r, format, how)
	} else if version == d.version {
		state, err = readState(r, format, d.codec, &d.state, how)
	} else {
		err = fmt.Errorf("%w (the state has version %d, in this program it has %d)", errFormat, version, d.version)
	}
	if err == nil {
		m.state = state
	}
	return err
}

// newStateCodec returns the codec for the snapshots of a state, nil if it is a Snapshotter. The pointer may be nil.
func newStateCodec(state any) (*codec.Codec, error) {
	if _, own := state.(Snapshotter); own {
		return nil, nil
	}
	c, err := codec.New(typeAt(state), true)
	if err != nil {
		return nil, fmt.Errorf("the state cannot be encoded: %w; or implement group.Snapshotter", err)
	}
	return c, nil
}

func (d *definition) appendStateHead(dst []byte, format byte) []byte {
	if d.version > 1 {
		dst = append(dst, formatVersion, byte(d.version))
	}
	return append(dst, format)
}

func readStateHead(r io.Reader) (version int, format byte, err error) {
	var b [2]byte
	if _, err := io.ReadFull(r, b[:1]); err != nil || b[0] != formatVersion {
		return 1, b[0], err
	}
	_, err = io.ReadFull(r, b[:])
	return int(b[0]), b[1], err
}

// readState reads the state of a snapshot after its head. c is that of newStateCodec.
func readState(r io.Reader, format byte, c *codec.Codec, t *stateType, how *stateReading) (any, error) {
	var state any
	var err error
	switch {
	case c == nil && format == formatSnapshotter:
		state = t.construct()
		if err := state.(Snapshotter).Restore(r); err != nil {
			return nil, err
		}
	case c != nil && format == formatFields && how.object:
		state = t.zero()
		if how.drift, err = c.DecodeDrift(r.(*bytes.Buffer).Bytes(), state, true); err != nil {
			return nil, err
		}
		if len(how.drift.Missing) > 0 {
			defaults := t.zero() // a copy, since the constructor may give all states the same map
			b, err := c.AppendWhole(nil, t.construct(), nil)
			if err = cmp.Or(err, c.Decode(b, defaults)); err != nil {
				return nil, fmt.Errorf("the state of a new group: %w", err)
			}
			how.drift.FillMissing(state, defaults)
		}
	case c != nil && format == formatFields:
		sized, ok := r.(interface{ Len() int }) // the reader of a node has Len
		if !ok {
			b, err := io.ReadAll(r)
			if err != nil {
				return nil, err
			}
			whole := bytes.NewReader(b)
			r, sized = whole, whole
		}
		state = t.zero() // not the constructor: its maps may have entries that are not in the snapshot
		if how.drift, err = c.ReadDrift(r, sized.Len(), state); err != nil {
			return nil, err
		}
	default:
		return nil, fmt.Errorf("%w (%d; this program has 1 for fields, 2 for a Snapshotter)", errFormat, format)
	}
	return state, rebuild(state)
}

func rebuild(state any) error {
	if s, ok := state.(Rebuilder); ok {
		return s.Rebuild()
	}
	return nil
}

func (m *stateMachine) failed(doing string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s of a state of type %q: %w", doing, m.definition.name, err)
}
