package control

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync/atomic"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/atomics"
	"github.com/raftfleet/raftfleet/internal/base/errortable"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/cluster/backup"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// states reads the states of groups for a backup.
type states struct {
	*States
	table  *backupTable
	ends   logEnds
	waited atomic.Int64 // ns that were spent on groups without a leader

	memoryStaysShort atomic.Bool // see awaitMemory
	withoutCut       atomics.Map // see lostCut; by GroupID
	cut              uint64      // its number, see atCut
	metGone          atomic.Bool // a group was removed before it was read
}

// hurry reduces maxWaited to incrementWaited. That is not zero, because a busy leader can be slow, and an increment
// that lacks a group is no point.
func (s *states) hurry() { s.waited.Store(int64(maxWaited - incrementWaited)) }

const (
	// maxWaited is how long a backup waits for groups without a leader altogether. After that, each other one has hurriedTimeout.
	maxWaited       = 2 * time.Minute
	incrementWaited = 5 * time.Second
	hurriedTimeout  = time.Second
)

// read implements backup.Source. If a group was replaced since the backup began, it reads the one that has its state now.
func (s *states) read(ctx context.Context, g *backup.Group, use func(state io.Reader) error) error {
	var tried *catalog.Group
	var failed error
	for {
		c := s.table.latest()
		if c == nil {
			return cmp.Or(failed, rpc.ErrNobodyToAsk)
		}
		record := successor(c, g)
		switch {
		case record == nil && c.MayExist(g.ID):
			return errors.New("the catalog was recovered during the backup, and does not know the group yet")
		case record == nil:
			return backup.ErrGone
		case tried != nil && record.ID == tried.ID && record.ConfiguredIndex == tried.ConfiguredIndex &&
			record.Phase == tried.Phase:
			return failed
		case record.ID != g.ID && !g.Kept:
			*g = describe(record, c.Restores())
			g.Kept = false // as when the backup began
		}
		if failed = s.readGroup(ctx, record, g, use); failed == nil || ctx.Err() != nil {
			return failed
		}
		tried = record
		s.table.refresh(ctx, c)
	}
}

// successor returns the record of a group. If the group is gone, it returns the group that began with its state, or nil.
func successor(c *catalog.Machine, g *backup.Group) *catalog.Group {
	if record, ok := c.GroupByID(g.ID); ok {
		return record
	}
	for _, find := range []func(string) (*catalog.Group, bool){c.Group, c.Archive} {
		// A living group may have been replaced more than once.
		if next, ok := find(g.Name); ok && next.Loaded && next.ID > g.ID && (!g.Kept || next.Replaces == g.ID) {
			return next
		}
	}
	return nil
}

var errBehind = errors.New("the member has not applied all entries")

// readGroup tries one member after another. Those that have all entries come first, since they give the state without waking the group.
// Then comes the leader. If its copy cannot be read, each other member that has caught up with it is as good.
func (s *states) readGroup(ctx context.Context, record *catalog.Group, g *backup.Group, use func(io.Reader) error) error {
	var unreadable error // of a state that began to arrive
	var lacksMemory bool // a node could not load its member
	fromMembers := func(nodes []ident.NodeID, r readRequest, least uint64) bool {
		r.Group, r.Behind, r.Cut = record.ID, true, s.cut
		return slices.ContainsFunc(nodes, func(node ident.NodeID) bool {
			if !s.Peers.Hears(node) {
				return false
			}
			err := s.States.read(ctx, node, r, func(h StateHead, state io.Reader) error {
				if h.Index < least && !h.Saved {
					return errBehind
				}
				if g.Index = h.Index; r.WholeLog {
					g.Index = 0 // another entry may be committed there, so no later backup must rely on it
				}
				err := use(state)
				if err != nil {
					unreadable = fmt.Errorf("from node %s: %w", s.nodeNames().Of(node), err)
				}
				return err
			})
			lacksMemory = lacksMemory || errors.Is(err, errortable.ErrMemoryShort)
			return err == nil
		})
	}
	for since := s.Exec.Monotonic(); ; lacksMemory = false {
		if fromMembers(s.complete(record), readRequest{}, lastIndex(record, s.ends)) {
			return nil
		}
		if !lacksMemory || unreadable != nil || !s.awaitMemory(ctx, since) {
			break
		}
	}
	if record.Phase == catalog.Archived && fromMembers(record.ConfiguredNodes(), readRequest{Closed: record.ClosedBy()}, 0) {
		return nil
	}
	if s.ends.stopped(record, s.Health.DiskFull, s.Peers.Hears) {
		if nodes, last := newestLogs(record, s.ends); fromMembers(nodes, readRequest{WholeLog: true}, last) {
			return nil
		}
	}
	answered, err := s.fromLeader(ctx, record, g, use)
	if err == nil || !answered || record.Phase == catalog.Archived {
		return err
	}
	if index, e := s.committed(ctx, record); e == nil {
		for tries := range catchUpTries {
			if fromMembers(slices.Concat(record.ConfiguredNodes(), record.TargetNodes()), readRequest{}, index) {
				return nil
			}
			if unreadable != nil && tries > 0 || !s.Exec.Sleep(ctx, catchUpPause<<tries) {
				break
			}
		}
	}
	return cmp.Or(unreadable, err)
}

// A backup waits up to memoryPatience for the memory to load a member, and asks again after each memoryPause.
const memoryPatience, memoryPause = 2 * time.Minute, 200 * time.Millisecond

// awaitMemory pauses a read that has waited for memory since a monotonic time, and reports whether to try again. Once
// one read has waited in vain, the others do not wait.
func (s *states) awaitMemory(ctx context.Context, since int64) bool {
	if s.Exec.Monotonic()-since > int64(memoryPatience) {
		s.memoryStaysShort.Store(true)
	}
	return !s.memoryStaysShort.Load() && s.Exec.Sleep(ctx, memoryPause)
}

// stopped reports whether full disks keep a group from committing anything. A new leader then never learns what is committed.
// isFull is more recent than the ends, but knows only the nodes that exchange heartbeats with this one.
func (ends logEnds) stopped(g *catalog.Group, isFull, hears func(ident.NodeID) bool) bool {
	able, full := 0, 0
	for _, m := range g.Configured() {
		if ends[m.Node].of(noGroup).Full || isFull(m.Node) {
			full++
		} else if hears(m.Node) {
			able++
		}
	}
	return full > 0 && 2*able <= len(g.Configured())
}

// newestLogs returns the nodes with the newest log among a majority, and its last index. Such a member could be elected, so it has
// everything that the group has acknowledged. It may have more commands, whose callers got no answer.
func newestLogs(g *catalog.Group, ends logEnds) (nodes []ident.NodeID, last uint64) {
	if lastIndex(g, ends) == 0 {
		return nil, 0
	}
	var term uint64
	answers := 0
	for _, m := range g.Configured() {
		end := ends[m.Node].of(g.ID)
		if end.DurableTerm == 0 || end.Member != m.ID {
			continue
		}
		answers++
		switch cmp.Or(cmp.Compare(end.DurableTerm, term), cmp.Compare(end.Durable, last)) {
		case 1:
			nodes, term, last = []ident.NodeID{m.Node}, end.DurableTerm, end.Durable
		case 0:
			nodes = append(nodes, m.Node)
		}
	}
	if 2*answers <= len(g.Configured()) {
		return nil, 0
	}
	return nodes, last
}

// Followers learn what is committed a moment after their leader.
const (
	catchUpTries = 4
	catchUpPause = 100 * time.Millisecond
)

var errNoLeaderInTime = fmt.Errorf(
	"no leader answered within %s, after a longer wait for other groups: %w", hurriedTimeout, rpc.ErrNoLeader)

// fromLeader reads the state as ReadState does. answered is false if the time was over before a leader was found.
func (s *states) fromLeader(ctx context.Context, record *catalog.Group, g *backup.Group, use func(io.Reader) error) (answered bool, err error) {
	asking, cancel := scheduler.WithCancel(ctx, s.Exec)
	defer cancel()
	var began atomic.Bool
	if s.waited.Load() > int64(maxWaited) {
		defer s.Exec.AfterFunc(hurriedTimeout, func() {
			if !began.Load() {
				cancel()
			}
		})()
	}
	since := s.Exec.Now()
	err = s.ReadState(asking, record, func(h StateHead, state io.Reader) error {
		began.Store(true)
		g.Index = h.Index
		return use(state)
	})
	if err != nil && !began.Load() {
		s.waited.Add(int64(s.Exec.Now().Sub(since)))
	}
	if err != nil && !began.Load() && asking.Err() != nil && ctx.Err() == nil {
		return false, errNoLeaderInTime
	}
	return began.Load() || asking.Err() == nil && !errors.Is(err, context.DeadlineExceeded), err
}

// committed returns an index that includes everything that a group has acknowledged before the call.
func (s *states) committed(ctx context.Context, record *catalog.Group) (index uint64, err error) {
	ctx, cancel := s.Exec.WithTimeout(ctx, rpc.ServeTimeout)
	defer cancel()
	err = s.atLeader(ctx, record, func(node ident.NodeID) (err error) {
		if node == s.ID {
			index, err = s.Calls.Committed(ctx, record.ID)
			return err
		}
		index, err = rpc.Number(s.Client.Ask(ctx, node, rpc.AppendConfirm(nil, record.ID)))
		return err
	})
	return index, err
}

// complete returns the nodes whose members have the last entry of their group. This one comes first, and those that
// would have to fold a tail come last. It returns none if that is not known.
func (s *states) complete(g *catalog.Group) (nodes []ident.NodeID) {
	last := lastIndex(g, s.ends)
	var costly []ident.NodeID
	for _, m := range g.Configured() {
		switch end := s.ends[m.Node].of(g.ID); {
		case last == 0 || end.Last != last:
		case end.Tail && m.Node == s.ID:
			costly = slices.Insert(costly, 0, m.Node)
		case end.Tail:
			costly = append(costly, m.Node)
		case m.Node == s.ID:
			nodes = slices.Insert(nodes, 0, m.Node)
		default:
			nodes = append(nodes, m.Node)
		}
	}
	return append(nodes, costly...)
}
