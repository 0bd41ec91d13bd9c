package sim

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/outbox"
	"github.com/raftfleet/raftfleet/internal/storage/store"
	"github.com/raftfleet/raftfleet/internal/storage/wal"
)

// history is the sequence of commands that a group has applied. All members must apply the
// same. Each group has a type of its own, so that a machine knows its history before the
// first command. A group that is restored from an archive continues the history, and the
// type, of the one before.
type history struct {
	ordinal int         // number of its type
	name    string      // of its groups; empty: no group has it yet
	group   *groupModel // nil in a fleet, where several groups may have had it
	applied []applied   // by count of commands, from 1
	floor   uint64      // the highest count that a client was told
	removed int64       // when the removal of its group was acknowledged; 0: it was not
	requested
	timersAfter [][]pendingTimer // like applied; only in runs with backups
}

// applied is the place of a command in its history.
type applied struct{ index, op, hash uint64 }

// was reports whether the state after count commands had this hash.
func (h *history) was(count, hash uint64) bool {
	return count <= uint64(len(h.applied)) && (count == 0 && hash == 0 || count > 0 && h.applied[count-1].hash == hash)
}

// mostHistories is how many groups a run may have in all, not counting restored ones.
var mostHistories = map[Level]int{Groups: 24, Fleets: 96}

// newHistory takes a history for a group; nil when the run has used them up.
func (w *world) newHistory(name string) *history {
	for _, h := range w.histories {
		if h.name == "" {
			h.name = name
			return h
		}
	}
	return nil
}

func typeName(ordinal int) string { return fmt.Sprintf("history%d", ordinal) }

// historyOf returns the history of a type; nil when the type is none of this run's.
func (w *world) historyOf(typeName string) *history {
	var i int
	if _, err := fmt.Sscanf(typeName, "history%d", &i); err != nil || i >= len(w.histories) {
		return nil
	}
	return w.histories[i]
}

// types returns the types that a node's program registers.
func (n *node) types() []group.Type {
	if n.w.plan.objects() {
		return n.objectTypes()
	}
	types := make([]group.Type, len(n.w.histories))
	for i, h := range n.w.histories {
		types[i] = group.RawType(typeName(i), func() group.Machine { return &machineState{n: n, history: h} })
	}
	return types
}

// trialRules is a version of the rules of groups that changes what a command does. Nodes
// know it when their programs are upgraded during the run.
const trialRules = 200

// machineState is the machine of one member. It counts its commands and hashes them in
// order, so that a count stands for one state.
type machineState struct {
	n       *node
	history *history

	count, hash, index uint64
}

// EqualBytes lets members compare their states: none may be stopped for a difference.
func (m *machineState) EqualBytes() bool { return true }

// CommandsRun belongs to EqualBytes.
func (m *machineState) CommandsRun() []string { return nil }

// refusedOp tells which commands the machine answers with an error.
func refusedOp(op uint64) bool { return op%16 == 7 }

// Apply implements group.Machine. The engine calls ApplyWith.
func (m *machineState) Apply(group.Meta, []byte) ([]byte, error) { return nil, errors.ErrUnsupported }

// ApplyWith is Apply with a way to ask the group for more than a change of the state.
func (m *machineState) ApplyWith(meta group.Meta, b []byte, o outbox.Outbox) ([]byte, error) {
	w, h, command := m.n.w, m.history, binary.LittleEndian.Uint64(b)
	op := command & numberMask
	m.count++
	m.hash = mix(mix(mix(m.hash, meta.Index), uint64(meta.Time.UnixNano())), xxhash.Sum64(b))
	if m.n.rules >= trialRules && meta.Rules >= trialRules {
		m.hash = mix(m.hash, trialRules) // an older program does not know this
		w.result.Counts["newer rules"]++
	}
	if meta.Index < m.index {
		w.violate(Forward, "node %d applies entry %d to history %d after %d", m.n.id, meta.Index, h.ordinal, m.index)
	}
	m.index = meta.Index
	if g := h.group; g != nil {
		g.commitTo(meta.Index, m.n)
		if m.count > uint64(len(h.applied)) { // a member that applies it later sees a time that has passed
			g.checkTime(m.n, meta.Index, meta.Time)
		}
	}
	first := m.check(meta, command)
	if w.failure == nil {
		m.request(meta, command, o, first)
	}
	if first && w.plan.Faults&Backup != 0 {
		w.mayAct(h.name, "applies a command or a timer")
		h.timersAfter = append(h.timersAfter, slices.Clone(h.timers))
	}
	if answer := m.state(); refusedOp(op) {
		return nil, errors.New(string(answer))
	} else {
		return answer, nil
	}
}

// check compares a command that the machine applied with what others applied, and reports
// whether it is the first to apply it.
func (m *machineState) check(meta group.Meta, command uint64) (first bool) {
	w, h, id, op := m.n.w, m.history, m.n.id, command&numberMask
	w.result.Checked++
	if m.count <= uint64(len(h.applied)) {
		if a := h.applied[m.count-1]; a != (applied{m.index, op, m.hash}) {
			w.violate(Agreement, "history %d: node %d applies command %d at %d as number %d, others command %d at %d", h.ordinal, id, op, m.index, m.count, a.op, a.index)
		}
		return false
	}
	if m.count != uint64(len(h.applied))+1 {
		w.violate(Agreement, "history %d: node %d applies number %d, nobody has %d", h.ordinal, id, m.count, len(h.applied)+1)
		return false
	}
	h.applied = append(h.applied, applied{m.index, op, m.hash})
	w.trace.add(m.hash)
	h.onTime(m, meta, command)
	if command&byTimer == 0 {
		h.place(m.n, op)
	}
	return true
}

// place checks the command of a client that has just become the last one of the history.
func (h *history) place(n *node, op uint64) {
	w, c, count := n.w, n.w.commands[op], uint64(len(h.applied))
	switch {
	case c == nil || c.name != h.name || h.group != nil && c.of != h:
		w.violate(Apart, "history %d: node %d applies command %d, which was not for it", h.ordinal, n.id, op)
		return
	case c.position != 0:
		w.violate(Once, "command %d (%v) is number %d of history %d, and is applied again as number %d of history %d", op, c.id, c.position, c.in.ordinal, count, h.ordinal)
	case c.state == refused:
		w.violate(Refused, "command %d (%v) was refused (%v) and is applied as number %d of history %d", op, c.id, c.err, count, h.ordinal)
	}
	c.in, c.position = h, count
}

// stateBytes is the size of an encoded state: the number of the history, count and hash.
const stateBytes = 24

func (m *machineState) state() []byte {
	return appendState(make([]byte, 0, stateBytes), m.history, m.count, m.hash)
}

func appendState(b []byte, h *history, count, hash uint64) []byte {
	b = binary.LittleEndian.AppendUint64(b, uint64(h.ordinal))
	return binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(b, count), hash)
}

// decode reads an encoded state. It reports whether the history ever had it. The state of an object counts from now on, see confirm.
func (w *world) decode(b []byte) (h *history, count, hash uint64, ok bool) {
	if w.plan.objects() && len(b) == 2+stateBytes {
		b = b[2:] // a result, in MessagePack
	}
	if len(b) != stateBytes || binary.LittleEndian.Uint64(b) >= uint64(len(w.histories)) {
		return nil, 0, 0, false
	}
	h, count, hash = w.histories[binary.LittleEndian.Uint64(b)], binary.LittleEndian.Uint64(b[8:]), binary.LittleEndian.Uint64(b[16:])
	w.confirm(w.candidates[hash])
	return h, count, hash, h.was(count, hash)
}

// Query implements group.Machine.
func (m *machineState) Query([]byte) ([]byte, error) { return m.state(), nil }

// Snapshot implements group.Machine.
func (m *machineState) Snapshot() (func(io.Writer) error, error) {
	b := m.state()
	return func(to io.Writer) error { _, err := to.Write(b); return err }, nil
}

// Restore implements group.Machine.
func (m *machineState) Restore(r io.Reader) error {
	var b [stateBytes]byte
	if _, err := io.ReadFull(r, b[:]); err != nil {
		return err
	}
	h, count, hash, ok := m.n.w.decode(b[:])
	if !ok || h != m.history {
		m.n.w.violate(Alike, "node %d restores a state of history %d that never was: %x", m.n.id, m.history.ordinal, b)
	}
	m.count, m.hash, m.index = count, hash, 0
	return nil
}

// snapshotSaved checks a snapshot that became durable: all snapshots of an index are equal,
// and hold the configuration and the state at that index.
func (w *world) snapshotSaved(n *node, key store.Key, meta store.Snapshot, body []byte) {
	g := w.groupOf(key.Group)
	if g == nil {
		w.violate(Apart, "node %d saves a snapshot of group %d, which never existed", n.id, key.Group)
		return
	}
	wrong := func(format string, args ...any) {
		w.violate(Alike, "group %d: the snapshot at %d on node %d "+format, append([]any{g.id, meta.Index, n.id}, args...)...)
	}
	w.result.Checked++
	w.result.Counts["snapshots"]++
	g.commitTo(meta.Index, n)
	l := g.logOf(key.Member)
	if l == nil {
		l = n.disk.begin(g, wal.Member{Group: uint64(key.Group), ID: uint64(key.Member)})
		l.unlogged = true
	}
	l.snapshot = max(l.snapshot, meta.Index)
	if c, err := consensus.DecodeConfiguration(bytes.Clone(meta.Config)); err != nil {
		wrong("has no configuration: %v", err)
	} else if in := g.configAt(nil, meta.Index); meta.ConfigIndex != in.index || !c.Equal(&in.config) {
		wrong("has the configuration %v of %d, but %v of %d was in force", c, meta.ConfigIndex, in.config, in.index)
	}
	if whole, alike := n.disk.withRows(key, meta, body); alike {
		sum := xxhash.Sum64(whole)
		if other, ok := g.snapshots[meta.Index]; ok && other != sum && !w.dependsOnBuild(g, body) {
			wrong("differs from those of others")
		}
		g.snapshots[meta.Index] = sum
	}
	if g.committed >= meta.Index && g.at(meta.Index).term != meta.Term {
		wrong("has term %d, but the entry has %d", meta.Term, g.at(meta.Index).term)
	}
	if g.id.IsCatalog() || g.kind == "room" || g.kind == "account" || w.fleet != nil && w.fleet.program != nil {
		return
	}
	h, count, _, ok := w.decode(w.stateIn(body))
	switch {
	case !ok:
		wrong("holds a state that never was")
	case meta.Index == 1: // of a group that is restored
		g.began = count
	case h.group != g: // indexes of an earlier group are in its history too
	case count > 0 && h.applied[count-1].index > meta.Index || count < uint64(len(h.applied)) && h.applied[count].index <= meta.Index:
		wrong("holds %d commands, which is not the state at that index", count)
	}
}
