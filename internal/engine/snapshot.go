package engine

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/store"
)

// The body of a snapshot is the whole replicated state:
//
//	version(1) index(8) time(8) sealed(8) rules(8) config(length 4, bytes) sessions(length 4, bytes) pending(length 4, bytes) machine(rest)
//
// index shows to which snapshot a body belongs.
const snapshotVersion = 4

const (
	// maxSnapshotPart limits the sizes of the configuration and of the session table in a snapshot.
	maxSnapshotPart = 1 << 30
	// maxPendingPart is more than timers and effects can have, see package pending.
	maxPendingPart = 192 << 20
)

func appendUint64(dst []byte, v uint64) []byte { return binary.LittleEndian.AppendUint64(dst, v) }

// snapshotHead encodes everything but the machine.
func (a *applyState) snapshotHead() []byte {
	b := []byte{snapshotVersion}
	for _, v := range [...]uint64{a.index, uint64(a.time.Load()), a.sealed.Load(), uint64(a.rules.Load())} {
		b = appendUint64(b, v)
	}
	for _, part := range [][]byte{EncodeConfig(*a.config.Load()), a.sessions.appendTo(nil), a.appendPending(nil)} {
		b = binary.LittleEndian.AppendUint32(b, uint32(len(part)))
		b = append(b, part...)
	}
	return b
}

// readSnapshotHead restores everything but the machine, from the snapshot of an index.
func (a *applyState) readSnapshotHead(r io.Reader, index uint64) error {
	if err := a.readStateHead(r, true); err != nil {
		return err
	}
	if a.index != index {
		return fmt.Errorf("the snapshot of index %d holds the state of index %d: %w", index, a.index, ErrMalformed)
	}
	return nil
}

// readStateHead restores what comes before the machine. Without own, the state is the first one of another group, and may come from
// anywhere: then it skips the configuration and the sessions, and a keeps its own.
func (a *applyState) readStateHead(r io.Reader, own bool) error {
	var fixed [1 + 4*8]byte
	if _, err := io.ReadFull(r, fixed[:]); err != nil {
		return err
	}
	if fixed[0] != snapshotVersion {
		return fmt.Errorf("snapshot of version %d, this program reads %d: %w", fixed[0], snapshotVersion, ErrUnknownVersion)
	}
	var parts [3][]byte
	for i := range parts {
		var length [4]byte
		if _, err := io.ReadFull(r, length[:]); err != nil {
			return err
		}
		n, pending := binary.LittleEndian.Uint32(length[:]), i == 2
		if n > maxSnapshotPart || pending && n > maxPendingPart {
			return fmt.Errorf("snapshot: a part of %d bytes: %w", n, ErrMalformed)
		}
		if !own && !pending {
			if _, err := io.CopyN(io.Discard, r, int64(n)); err != nil {
				return err
			}
			continue
		}
		var part bytes.Buffer // allocates no more memory than bytes arrive
		if _, err := io.CopyN(&part, r, int64(n)); err != nil {
			return err
		}
		parts[i] = part.Bytes()
	}
	if own {
		config, err := DecodeConfig(parts[0])
		if err != nil {
			return err
		}
		config = config.WithDefaults()
		sessions, err := decodeSessionTable(parts[1], config.SessionTTL, config.MaxSessions)
		if err != nil {
			return err
		}
		a.config.Store(&config)
		a.sessions = sessions
	}
	if err := a.readPending(parts[2]); err != nil {
		return err
	}
	a.index = binary.LittleEndian.Uint64(fixed[1:])
	a.time.Store(int64(binary.LittleEndian.Uint64(fixed[9:])))
	a.sealed.Store(binary.LittleEndian.Uint64(fixed[17:]))
	a.rules.Store(uint32(min(binary.LittleEndian.Uint64(fixed[25:]), 255)))
	return nil
}

// restore loads the member's newest snapshot. Before the first one, the machine is new. It runs while machineMu is held.
func (m *member) restore() (err error) {
	a := &m.applyState
	s, body, err := m.host.store.OpenSnapshot(m.key())
	if errors.Is(err, store.ErrNotFound) && m.spec.Loaded && a.index == 0 {
		return nil // the state comes later, see LoadState
	}
	if errors.Is(err, store.ErrNotFound) && a.index == 1 {
		a.machine, a.sessions.first = m.newMachine(), FirstSession(m.spec.Group)
		a.beginCommands()
		return nil
	}
	if err != nil {
		return fmt.Errorf("open the snapshot: %w", err)
	}
	defer body.Close()
	defer func() {
		if p := recover(); p != nil { // a machine may panic on bytes that it did not write
			if err = explainByDamage(nil, body); err == nil {
				panic(p)
			}
		} else if err != nil {
			err = explainByDamage(err, body)
		}
	}()
	membership, err := consensus.DecodeConfiguration(s.Config)
	if err != nil {
		return fmt.Errorf("snapshot at %d: %w", s.Index, err)
	}
	if s.Size > longSnapshot {
		defer m.host.applyWorkers.standIn()()
	}
	a.machine = nil // there may be too little memory for the old and the new state together
	r := &snapshotReader{Reader: bufio.NewReaderSize(body, int(min(s.Size, 64<<10))), left: s.Size}
	if err := a.readSnapshotHead(r, s.Index); err != nil {
		return fmt.Errorf("snapshot at %d: %w", s.Index, err)
	}
	if err := m.followRules(uint8(a.rules.Load())); err != nil {
		return fmt.Errorf("snapshot at %d: %w", s.Index, err)
	}
	machine := m.newMachine()
	if err := machine.Restore(r); err != nil {
		return fmt.Errorf("snapshot at %d: the machine cannot restore it: %w", s.Index, err)
	}
	if _, err := io.Copy(io.Discard, r); err != nil { // at the end, the store checks the CRC of the body
		return fmt.Errorf("snapshot at %d: %w", s.Index, err)
	}
	a.machine, a.membership, a.memberIndex, a.term = machine, membership, s.ConfigIndex, s.Term
	a.logBytes.Store(0)
	a.restored = s.Index
	a.beginCommands()
	a.snapshotSize.Store(s.Size)
	m.loop.call(m.adoptSettings)
	return nil
}

func (m *member) newMachine() group.Machine {
	machine := m.typ.NewMachine()
	if t, ok := machine.(unusedMachine); ok {
		m.applyState.removeAfter.Store(int64(t.RemoveAfter()))
	}
	return machine
}

// snapshotReader knows how many bytes are left, so that a machine can allocate its memory at once.
type snapshotReader struct {
	io.Reader
	left int64
}

func (r *snapshotReader) Len() int { return int(r.left) }

func (r *snapshotReader) Read(b []byte) (int, error) {
	n, err := r.Reader.Read(b)
	r.left -= int64(n)
	return n, err
}
