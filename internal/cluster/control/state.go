package control

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/replica/engine/applier"
	"github.com/raftfleet/raftfleet/internal/replica/watchdog"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/rowpatch"
	"github.com/raftfleet/raftfleet/internal/transport/wire"
)

// States moves the states of groups between nodes.
type States struct {
	*Deps
	cuts    *Cuts
	rate    int64
	pacer   scheduler.Pacer
	reads   reads
	streams streams
}

// The state of a group moves between nodes as a stream, see engine.Snapshots.OpenState, in a snapshot connection. So it may have any size,
// and no node holds more of it than a buffer. The node that has it sends it: to the node that asked for it with a ticket, or to a
// member of a new group, which begins with it.

// StateHead comes before a stream. It says where the state is from, or which group begins with it.
type StateHead struct {
	applier.StateInfo
	Leader ident.NodeID  // of a state that is recovered: the leader that its member followed
	Ticket uint64        // of the request for the state, or 0
	Group  ident.GroupID // that begins with it, in the phase that began with Epoch
	Epoch  uint64
	Boot   uint64 `msgpack:",omitempty"` // of the sender
	Saved  bool   `msgpack:",omitempty"` // the node has kept the state for readRequest.Cut. Its index is not known
	Patch  bool   `msgpack:",omitempty"` // the stream is the patch that readRequest.PatchFrom asks for
}

// stateHeader is how many bytes that are zero distinguish a StateHead from the header of a snapshot, which has a group there.
const stateHeader = 8

// IsState reports whether a stream that arrives is for ReceiveState, and not for the engine.
func IsState(header []byte) bool {
	return len(header) > stateHeader && binary.LittleEndian.Uint64(header) == 0
}

// sendState sends a state to a node, and returns what the node says when it has used it.
func (ctl *States) sendState(ctx context.Context, to ident.NodeID, head StateHead, state io.Reader) error {
	if to == ctl.ID {
		return ctl.useState(to, head, state)
	}
	head.Boot = ctl.Boot
	b, err := msgpack.Marshal(&head)
	if err != nil {
		return err
	}
	end, err := ctl.streams.begin(ctx, ctl.Exec, streamTo{to, head.Ticket != 0})
	if err != nil {
		return err
	}
	defer end()
	if head.Ticket != 0 {
		state = wire.SlowReceiver{Reader: state}
	}
	return ctl.Client.Wire.SendSnapshot(ctx, to, append(make([]byte, stateHeader), b...), state)
}

// ReceiveState uses a state that another node sends.
func (ctl *States) ReceiveState(from ident.NodeID, header []byte, state io.Reader) error {
	var head StateHead
	if err := rpc.DecodeBody(header[stateHeader:], &head); err != nil {
		return err
	}
	ctl.cuts.Heard(from, head.Boot)
	return ctl.useState(from, head, state)
}

func (ctl *States) useState(from ident.NodeID, head StateHead, state io.Reader) error {
	if head.Ticket == 0 {
		return ctl.beginWith(head, state)
	}
	r := ctl.reads.take(head.Ticket)
	if r == nil {
		return fmt.Errorf("node %s does not wait for the state that node %s sends: %w", ctl.Name, from, catalog.ErrRefused)
	}
	defer close(r.done)
	r.err = r.use(head, state)
	return r.err
}

// beginWith gives a new group its first state through this node's member, once that has started.
func (ctl *States) beginWith(head StateHead, state io.Reader) error {
	ctx := ctl.Exec.Context()
	starting, cancel := ctl.Exec.WithTimeout(ctx, rpc.ServeTimeout)
	defer cancel()
	for {
		changed := ctl.Catalog.Changed()
		if c := ctl.Catalog.View(); c != nil && !ctl.Catalog.OnlyHead() && c.NextGroup() > head.Group {
			if g, ok := c.GroupByID(head.Group); !ok || g.PhaseEpoch != head.Epoch {
				return fmt.Errorf("group %s does not wait for its first state any more: %w", head.Group, catalog.ErrPhaseMoved)
			}
		}
		err := ctl.Snapshots.LoadState(ctx, head.Group, head.Epoch, state)
		if !errors.Is(err, group.ErrNoMember) {
			return err
		}
		if ctl.Exec.Await(starting, 10*time.Millisecond, changed) != nil {
			return err
		}
	}
}

// readRequest asks a node to send the state of its member of a group.
type readRequest struct {
	Group  ident.GroupID
	Ticket uint64
	// Recovery is the epoch of a recovery: the member is fenced for it, and its whole log counts. 0: only what is committed.
	Recovery uint64
	// Skip has the commands that the state of a recovery leaves out. The member was fenced by rpc.OpHalt.
	Skip []watchdog.Position `msgpack:",omitempty"`
	// Behind allows a member that does not lead, and may lack the newest commands.
	Behind bool
	// WholeLog asks for the state with all entries on disk, also those that are not committed.
	WholeLog bool `msgpack:",omitempty"`
	// Closed requires a state that the removal with this number has closed. So it has everything that the group has acknowledged. A
	// member that is behind may know only an earlier removal, which was canceled. 0: the group may be open.
	Closed uint64
	// Cut is the number of the backup that asks. The node sends the state that it has kept for that, if any.
	Cut uint64 `msgpack:",omitempty"`
	// PatchFrom asks only for the rows that differ from those with this digest, see package rowpatch.
	PatchFrom rowpatch.Digest `msgpack:",omitempty"`
}

// ReadState reads the whole state of a group, and passes it to use as a stream: at one index, with everything that was acknowledged
// before the call. An archive needs no leader for that: one of its members is enough.
//
// use is called at most once, and its error is returned. It may read slowly, but must read something within 5 min. Three streams go from one
// node to another at a time, and others wait.
func (ctl *States) ReadState(ctx context.Context, g *catalog.Group, use func(StateHead, io.Reader) error) error {
	var began bool
	var used error
	read := func(node ident.NodeID, r readRequest) error {
		r.Group = g.ID
		err := ctl.read(ctx, node, r, func(h StateHead, state io.Reader) error {
			began = true
			used = use(h, state)
			return used
		})
		if began {
			return nil
		}
		return err
	}
	var err error
	if g.Phase == catalog.Archived {
		err = ctl.atAnyMember(ctx, g, func(node ident.NodeID) error { return read(node, readRequest{Behind: true, Closed: g.ClosedBy()}) })
	} else {
		err = ctl.atLeader(ctx, g, func(node ident.NodeID) error { return read(node, readRequest{}) })
	}
	if began {
		return used
	}
	return err
}

// openTimeout is how long a node may take until it begins to send a state.
const openTimeout = time.Hour

// read asks a node for the state of its member, and waits until use has returned or will not be called.
func (ctl *States) read(ctx context.Context, from ident.NodeID, r readRequest, use func(StateHead, io.Reader) error) error {
	r.Ticket = ctl.Draw()
	asking, cancel := scheduler.WithCancel(ctx, ctl.Exec)
	defer cancel()
	stopTimer := ctl.Exec.AfterFunc(openTimeout, cancel)
	defer stopTimer()
	reading := ctl.reads.add(r.Ticket, func(h StateHead, state io.Reader) error {
		stopTimer()
		return use(h, stoppable{ctx, state})
	})
	_, err := ctl.Client.AskFor(asking, from, rpc.EncodeRequest(rpc.OpReadState, &r), rpc.MoveTimeout)
	if ctl.reads.take(r.Ticket) != nil {
		if err == nil {
			err = rpc.ErrMalformedRequest // a node that succeeds has sent the state
		} else if asking.Err() != nil && ctx.Err() == nil {
			err = fmt.Errorf("node %s, within %s: %w", from, openTimeout, rpc.ErrNoAnswer)
		}
		return err
	}
	if _, err := scheduler.Await(context.WithoutCancel(ctx), ctl.Exec, reading.done); err != nil {
		return err
	}
	return reading.err
}

// serveRead sends the state of this node's member to the node that asks.
func (ctl *States) serveRead(ctx context.Context, to ident.NodeID, r readRequest) error {
	head := StateHead{Ticket: r.Ticket}
	var state io.ReadCloser
	var err error
	if r.Recovery != 0 {
		head, state, err = ctl.fence(ctx, r)
	} else if ctl.Retired.Has(r.Group) {
		return fmt.Errorf("the group was replaced or removed: %w", group.ErrNoMember)
	} else if r.PatchFrom != "" {
		head, state, err = ctl.openPatch(ctx, r)
	} else if state = ctl.Snapshots.OpenOvertaken(r.Group, r.Cut); state != nil {
		head.Saved, r.Closed = true, 0
	} else if r.WholeLog {
		head.StateInfo, state, err = ctl.Snapshots.OpenLog(ctx, r.Group)
	} else if r.Cut != 0 && r.Behind && r.Closed == 0 {
		var origin applier.Origin
		origin, state, err = ctl.Snapshots.OpenForBackup(ctx, r.Group, r.Cut)
		head.StateInfo, head.Saved = origin.Info, origin.Saved
	} else {
		if !r.Behind {
			asking, cancel := ctl.Exec.WithTimeout(ctx, rpc.ServeTimeout)
			defer cancel()
			if _, err := ctl.Calls.Committed(asking, r.Group); err != nil {
				return err
			}
		}
		head.StateInfo, state, err = ctl.Snapshots.OpenState(ctx, r.Group)
	}
	if errors.Is(err, protocol.ErrEnded) {
		return errHasEnded
	}
	if err != nil {
		return err
	}
	defer state.Close()
	if r.Closed != 0 && head.Sealed != r.Closed {
		return fmt.Errorf("the member on node %s does not have everything yet: %w", ctl.Name, group.ErrNoMember)
	}
	err = ctl.sendState(ctx, to, head, state)
	if errors.Is(err, wire.ErrNotSent) { // gossip may not have told of the node yet. Unlike ErrNotSent, this error lets it ask again
		return fmt.Errorf("%w: %w", err, rpc.ErrNobodyToAsk)
	}
	return err
}

// stoppable is a reader that ends with a context.
type stoppable struct {
	ctx context.Context
	io.Reader
}

func (r stoppable) Read(b []byte) (int, error) {
	if err := r.ctx.Err(); err != nil {
		return 0, err
	}
	return r.Reader.Read(b)
}

// reads are the states that this node has asked for and that have not arrived, by ticket. The zero value is ready for use.
type reads struct {
	mu       sync.Mutex
	byTicket map[uint64]*reading
}

type reading struct {
	use  func(StateHead, io.Reader) error
	done chan struct{} // closed when use has returned
	err  error         // valid then
}

func (s *reads) add(ticket uint64, use func(StateHead, io.Reader) error) *reading {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byTicket == nil {
		s.byTicket = make(map[uint64]*reading)
	}
	r := &reading{use: use, done: make(chan struct{})}
	s.byTicket[ticket] = r
	return r
}

// take returns what waits for a state, once.
func (s *reads) take(ticket uint64) *reading {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := s.byTicket[ticket]
	delete(s.byTicket, ticket)
	return r
}

// parallelStreams is how many states go to one node at a time for the same purpose. With those that members send to their followers,
// they never use all snapshot connections between two nodes.
const parallelStreams = 3

// streams limits the states that this node sends. The zero value is ready for use.
type streams struct {
	mu sync.Mutex
	to map[streamTo]chan struct{}
}

// streamTo is what a limit applies to. States that are asked for have a limit of their own: while they are read, other states may be
// sent, and must not wait for them.
type streamTo struct {
	node  ident.NodeID
	asked bool
}

// begin waits until another stream may begin. The caller calls end after it.
func (s *streams) begin(ctx context.Context, x scheduler.Exec, to streamTo) (end func(), err error) {
	s.mu.Lock()
	if s.to == nil {
		s.to = make(map[streamTo]chan struct{})
	}
	free := s.to[to]
	if free == nil {
		free = make(chan struct{}, parallelStreams)
		for range parallelStreams {
			free <- struct{}{}
		}
		s.to[to] = free
	}
	s.mu.Unlock()
	if _, err := scheduler.Await(ctx, x, free); err != nil {
		return nil, err
	}
	return func() { free <- struct{}{} }, nil
}
