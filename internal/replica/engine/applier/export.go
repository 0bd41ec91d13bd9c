package applier

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/binfmt"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/replica/engine/durable"
	"github.com/raftfleet/raftfleet/internal/replica/watchdog"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/state/rsm/lifecycle"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// StateInfo describes the state of a group in a stream.
type StateInfo struct {
	Index, Term uint64 // of the last entry in it
	Time        int64  // of the group then, in ns since 1970
	Sealed      uint64 // as rsm.State.Sealed
	Size        int64  // of the stream, in bytes; 0 if it is not known
	Rules       uint8  `msgpack:"-"` // of the group then; only ReplayLog sets it
}

// Describe reads what the head of a stream says, without consuming it.
func (s *StateInfo) Describe(stream *bufio.Reader) error {
	head, err := stream.Peek(1 + 3*8)
	if err != nil {
		return fmt.Errorf("read the head of a state: %w", err)
	}
	s.Time, s.Sealed = int64(binary.LittleEndian.Uint64(head[9:])), binary.LittleEndian.Uint64(head[17:])
	return nil
}

// exportable returns why the state cannot be exported. It runs on the apply worker.
func (sn *Snapshots) exportable() error {
	if sn.a.sealed.Load() == lifecycle.EndedSeal {
		return fmt.Errorf("group %q: %w", sn.a.spec.Name, protocol.ErrEnded)
	}
	if !sn.a.state.Ready() {
		return sn.a.Ended()
	}
	return nil
}

// Save makes sure that the newest snapshot has all that was committed before. It returns false without an error if the snapshot has failed.
func (sn *Snapshots) Save(ctx context.Context) (bool, error) {
	saved := make(chan error, 1)
	_, err := Between(ctx, sn.a, func(*Worker) (none struct{}, err error) {
		if err := sn.exportable(); err != nil {
			return none, err
		}
		if have, ok, err := sn.a.node.Disk.Store.SnapshotInfo(sn.a.spec.Key()); err != nil || ok && have.Index == sn.a.state.Index {
			saved <- err
		} else {
			sn.wanted = append(sn.wanted, func(err error) { saved <- err })
		}
		return none, nil
	})
	if err != nil {
		return false, err
	}
	failed, err := scheduler.Await(ctx, sn.a.node.Exec, saved)
	return failed == nil && err == nil, err
}

// OpenMemory returns the state without the disk. A machine that cannot copy its state cheaply encodes it first, and the stream holds these bytes.
func (sn *Snapshots) OpenMemory(ctx context.Context) (StateInfo, io.ReadCloser, error) {
	type captured struct {
		info  StateInfo
		head  []byte
		write func(io.Writer) error
	}
	c, err := Between(ctx, sn.a, func(*Worker) (c captured, err error) {
		if err := sn.exportable(); err != nil {
			return c, err
		}
		write, inPlace, err := sn.capture()
		if err == nil && inPlace {
			var encoded bytes.Buffer
			_, err = sn.encode(sn.a.guard.slot, true, &encoded, func(w *snapshotWriter) error { return write(w) })
			write = copying(&encoded)
		}
		return captured{StateInfo{Index: sn.a.state.Index, Term: sn.a.term, Time: sn.a.time.Load(), Sealed: sn.a.sealed.Load()}, sn.a.state.Head(), write}, err
	})
	if err != nil {
		return StateInfo{}, nil, err
	}
	return c.info, piped(c.head, c.write), nil
}

func copying(from io.Reader) func(io.Writer) error {
	return func(w io.Writer) error {
		_, err := io.Copy(w, from)
		return err
	}
}

// WriteFirstState turns the stream of another group into this one's first snapshot, which is sealed with a number. The caller installs it.
func (sn *Snapshots) WriteFirstState(config group.Config, number uint64, state io.Reader) (body durable.Written, err error) {
	var first rsm.State
	first.Init(sn.a.identity(), config, sn.a.spec.InitialMeta().Index, sn.a.spec.Created)
	in := bufio.NewReaderSize(state, 64<<10)
	head, err := first.Transplant(in, number)
	if err != nil {
		return body, fmt.Errorf("group %q: read its first state: %w", sn.a.spec.Name, err)
	}
	body = sn.a.node.Disk.Receive(sn.a.node.Ctx, sn.a.spec.Key(), io.MultiReader(bytes.NewReader(head), in))
	if body.Err != nil {
		return body, fmt.Errorf("group %q: store its first state: %w", sn.a.spec.Name, body.Err)
	}
	return body, nil
}

// A DetachableType has machines that show their state to others. Those of the detached type do not, but are the same otherwise.
type DetachableType interface{ Detached() group.Type }

// ReplayLog builds the state at an index from the member's disk, without changing the member. The commands at skip do not run.
func (sn *Snapshots) ReplayLog(last uint64, skip []watchdog.Position, stuck OnStuck) (StateInfo, io.ReadCloser, error) {
	s := StateInfo{Index: last}
	var err error
	for range 3 { // the log may be compacted while it is read, but a fenced member takes few snapshots
		var state *rsm.State
		g := &guard{skip: skip}
		sn.a.node.Calls.Run(sn.a.spec.Group, sn.a.spec.Name, stuck, func(slot *watchdog.Slot) {
			g.slot = slot
			state, s.Term, err = sn.stateAt(last, g)
		})
		if _, halted := errors.AsType[*HaltedError](err); halted {
			break
		}
		if err == nil && len(g.skip) > 0 {
			return s, nil, &HaltedError{Err: fmt.Errorf("the log has no command at %s", g.skip[0])}
		}
		if err == nil {
			s.Index, s.Rules = state.Index, state.Rules
			stream, err := sn.stream(state)
			return s, stream, err
		}
	}
	return s, nil, err
}

// stateAt returns another copy of the member's state, which has its log up to an index, and the term of the last entry in it.
func (sn *Snapshots) stateAt(last uint64, g *guard) (state *rsm.State, term uint64, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("group %q: while its log was applied: %w", sn.a.spec.Name, g.panicked(p))
		}
	}()
	config, err := rsm.DecodeConfig(sn.a.spec.Config)
	if err != nil {
		return nil, 0, err
	}
	id, first := sn.a.identity(), sn.a.spec.InitialMeta()
	id.Guard = g
	if t, ok := sn.a.typ.(DetachableType); ok {
		id.Type = t.Detached()
	}
	if sn.a.spec.Loaded {
		first = consensus.SnapshotMeta{}
	}
	state = new(rsm.State)
	state.Init(id, config, first.Index, sn.a.spec.Created)
	s, _, err := sn.readSnapshot(state, g.slot, nil)
	if err != nil {
		return nil, 0, err
	}
	if !state.Ready() {
		return nil, 0, fmt.Errorf("group %q: the member never got the group's first state: %w", sn.a.spec.Name, ErrExportRefused)
	}
	for term = max(first.Term, s.Term); state.Index < last; {
		entries, err := sn.a.disk.Entries(state.Index+1, last+1, 1<<20)
		if err == nil && len(entries) == 0 {
			err = fmt.Errorf("group %q: the log ends at %d, and had entries up to %d: %w", sn.a.spec.Name, state.Index, last, binfmt.ErrMalformed)
		}
		if err != nil {
			return nil, 0, err
		}
		for _, e := range entries {
			if term = e.Term; e.Kind != consensus.EntryCommand {
				state.Pass(e.Index)
			} else if err := state.Apply(e.Index, e.Data, nil); err != nil {
				return nil, 0, g.explain(fmt.Errorf("entry %d: %w", e.Index, err))
			}
		}
	}
	return state, term, nil
}

// stream encodes a state that nobody else uses, as it is read.
func (sn *Snapshots) stream(state *rsm.State) (io.ReadCloser, error) {
	if state.Sealed == lifecycle.EndedSeal {
		return nil, fmt.Errorf("group %q: %w", sn.a.spec.Name, protocol.ErrEnded)
	}
	write, _, err := capture(state, max(int(state.Rules), sn.a.ReadableRules()))
	if err != nil {
		return nil, err
	}
	return piped(state.Head(), write), nil
}

// piped returns a stream that has head, and then what write writes.
func piped(head []byte, write func(io.Writer) error) io.ReadCloser {
	out, in := io.Pipe()
	go func() {
		buffer := bufio.NewWriterSize(in, 64<<10)
		err := safely("written", func() error { return withHead(buffer, head, write) })
		if err == nil {
			err = buffer.Flush()
		}
		in.CloseWithError(err) // nil means io.EOF
	}()
	return out
}
