package engine

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/bufpool"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/replica/engine/applier"
	"github.com/raftfleet/raftfleet/internal/replica/engine/reads"
	"github.com/raftfleet/raftfleet/internal/replica/engine/residency"
	"github.com/raftfleet/raftfleet/internal/replica/engine/workers"
	"github.com/raftfleet/raftfleet/internal/routing/sessionclient"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/session"
	"github.com/raftfleet/raftfleet/internal/storage/store"
	"github.com/raftfleet/raftfleet/internal/storage/wal"
	"github.com/raftfleet/raftfleet/internal/testing/crashfs"
)

// A cluster has several hosts in one process. Their network is in memory and can be cut. Their logs are real, on disks
// in memory that survive the end of a host.
type cluster struct {
	t     *testing.T
	types []group.Type
	// maxQueued limits what waits for a log. 0 means the log's default.
	maxQueued    int64
	stuckAfter   time.Duration
	tick         time.Duration           // 0 means 10 ms
	memory       int64                   // HostConfig.MemberMemory
	programs     map[ident.NodeID]uint64 // what runs on each node, 0 means 1
	rules        map[ident.NodeID]uint8  // the newest rules that each node knows, 0 means all
	mu           sync.Mutex
	nodes        map[ident.NodeID]*testNode
	cut          map[[2]ident.NodeID]bool
	loses        atomic.Pointer[func(*consensus.Message) bool] // which messages the network loses, nil for none
	logged       syncBuffer                                    // the log lines of all hosts
	beforeResume func(*Host)
	indexes      Indexes
	created      int64                                   // Spec.Created of new groups
	sessions     map[ident.GroupID]*sessionclient.Client // see command
}

type testNode struct {
	c     *cluster
	id    ident.NodeID
	boot  uint64
	fs    *crashfs.FS
	store store.Store
	log   *wal.Log
	host  *Host
	inbox chan func()
	done  chan struct{}
	sent  atomic.Int64 // frames with messages
	wall  atomic.Int64 // how far the node's clock is ahead of the true time
}

// setClock is an Exec with a wrong wall clock.
type setClock struct {
	scheduler.Exec
	ahead *atomic.Int64
}

func (c setClock) Now() time.Time { return c.Exec.Now().Add(time.Duration(c.ahead.Load())) }

// inBubble runs a parallel test in virtual time, which passes only while all goroutines of the test wait. A busy
// machine therefore cannot make a node look lost, or let a group fall asleep between two calls.
//
// The clock stops while a goroutine spins or waits for a mutex, so a test that needs time to pass then would hang.
func inBubble(t *testing.T, test func(*testing.T)) {
	t.Parallel()
	start := time.Now().Add(time.Hour)
	skipped := false
	synctest.Test(t, func(t *testing.T) {
		defer func() { skipped = t.Skipped() }()
		time.Sleep(time.Until(start)) // see memnet.PrepareBubble
		test(t)
	})
	if skipped { // package synctest would report that the test has passed
		t.SkipNow()
	}
}

// runInBubble is t.Run for a subtest in virtual time. Package synctest allows no subtests inside a bubble.
func runInBubble(t *testing.T, name string, test func(*testing.T)) {
	t.Run(name, func(t *testing.T) { inBubble(t, test) })
}

func newCluster(t *testing.T, nodes int, types ...group.Type) *cluster {
	c := &cluster{t: t, types: types, nodes: make(map[ident.NodeID]*testNode), cut: make(map[[2]ident.NodeID]bool), sessions: make(map[ident.GroupID]*sessionclient.Client)}
	for i := range nodes {
		id := ident.NodeID(i + 1)
		c.nodes[id] = &testNode{c: c, id: id, fs: crashfs.New(), store: store.OpenMemory(fmt.Sprint(id))}
		c.start(id)
	}
	t.Cleanup(func() {
		for id := range c.nodes {
			c.stop(id)
		}
	})
	return c
}

func (c *cluster) start(id ident.NodeID) {
	c.t.Helper()
	n := c.nodes[id]
	var err error
	n.log, err = wal.Open("wal", wal.Options{FS: n.fs, SegmentBytes: 1 << 20, Checkpoints: n.store, MaxQueuedBytes: c.maxQueued})
	if err != nil {
		c.t.Fatal(err)
	}
	n.inbox, n.done = make(chan func(), 4096), make(chan struct{})
	logger := slog.New(slog.NewTextHandler(io.MultiWriter(testWriter{c.t}, &c.logged), &slog.HandlerOptions{Level: slog.LevelWarn}))
	host, err := NewHost(HostConfig{
		Node: id, Log: n.log, Store: n.store, Transport: n, Types: c.types, Logger: logger,
		Tick:    cmp.Or(c.tick, 10*time.Millisecond),
		Program: max(1, c.programs[id]), Rules: c.rules[id], MemberMemory: c.memory, StuckAfter: c.stuckAfter,
		Exec: setClock{scheduler.System, &n.wall}, Indexes: c.indexes, Boot: n.boot + 1,
	})
	if err != nil {
		c.t.Fatal(err)
	}
	c.mu.Lock()
	n.host = host
	n.boot++
	c.mu.Unlock()
	go func() {
		defer close(n.done)
		for f := range n.inbox {
			f()
		}
	}()
	if c.beforeResume != nil {
		c.beforeResume(host)
	}
	if err := host.Lifecycle.Resume(); err != nil {
		c.t.Fatal(err)
	}
}

type testWriter struct{ t *testing.T }

func (w testWriter) Write(b []byte) (int, error) {
	w.t.Logf("%s", bytes.TrimSpace(b))
	return len(b), nil
}

// stop ends a node's process; its disk stays.
func (c *cluster) stop(id ident.NodeID) {
	n := c.nodes[id]
	c.mu.Lock()
	host := n.host
	n.host = nil
	c.mu.Unlock()
	if host == nil {
		return
	}
	host.checkRoster(c.t)
	host.Close()
	c.mu.Lock()
	close(n.inbox)
	c.mu.Unlock()
	<-n.done
	if err := n.log.Close(); err != nil {
		c.t.Error(err)
	}
}

// checkRoster compares the roster with all members. So each test of this package shows that no change was missed.
func (h *Host) checkRoster(t *testing.T) {
	v := h.members.View()
	defer v.Close()
	want, leaders := make(map[ident.GroupID]*Info), 0
	got := make(map[ident.GroupID]*Info)
	active := h.Directory.roster.View()
	defer active.Close()
	counted, _ := active.Count()
	for _, m := range residency.Loaded[*member](v) {
		g, info := m.spec.Group, m.published()
		if info.Role == consensus.Leader && !info.Ended() && !g.IsCatalog() {
			leaders++
		}
		if !info.Asleep || info.Failed != nil || info.Divided != "" {
			want[g] = info
		}
	}
	active.AppendIf(nil, func(info *Info) bool {
		got[info.Group] = info
		return false
	})
	if !maps.Equal(got, want) || counted != leaders {
		t.Errorf("the roster has the active members %v, want %v, and %d leaders, want %d", got, want, counted, leaders)
	}
}

// to runs f as the other node's reader does, unless the network drops the message.
func (n *testNode) to(id ident.NodeID, f func(*Host, uint64)) error {
	c := n.c
	c.mu.Lock()
	defer c.mu.Unlock()
	peer := c.nodes[id]
	if peer == nil || peer.host == nil || n.host == nil || c.cut[[2]ident.NodeID{n.id, id}] {
		return nil
	}
	host, boot := peer.host, n.boot
	select {
	case peer.inbox <- func() { f(host, boot) }:
		return nil
	default:
		return errors.New("full")
	}
}

func (n *testNode) Send(to ident.NodeID, encode func([]byte) []byte) error {
	b := encode(nil)
	n.sent.Add(1)
	if loses := n.c.loses.Load(); loses != nil {
		if m, err := consensus.DecodeMessage(b[messageHeader:]); err == nil && (*loses)(&m) {
			return nil
		}
	}
	return n.to(to, func(h *Host, boot uint64) {
		memory := bufpool.New(len(b))
		h.Messages(n.id, boot, [][]byte{append(memory.Bytes, b...)}, memory)
		memory.Release()
	})
}

func (n *testNode) SendHeartbeat(to ident.NodeID, payload []byte) {
	n.to(to, func(h *Host, boot uint64) { h.Health.Heartbeat(n.id, boot, payload) })
}

func (n *testNode) SendSnapshot(_ context.Context, to ident.NodeID, header []byte, body io.Reader) error {
	b, err := io.ReadAll(body)
	if err != nil {
		return err
	}
	result := make(chan error, 1)
	if err := n.to(to, func(h *Host, _ uint64) {
		go func() { result <- h.Snapshots.Snapshot(n.id, header, bytes.NewReader(b)) }()
	}); err != nil {
		return err
	}
	select {
	case err := <-result:
		return err
	case <-time.After(2 * time.Second):
		return errors.New("lost")
	}
}

// cutOff separates a node from all others, or joins it again.
func (c *cluster) cutOff(id ident.NodeID, off bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for other := range c.nodes {
		c.cut[[2]ident.NodeID{id, other}], c.cut[[2]ident.NodeID{other, id}] = off, off
	}
}

func (c *cluster) host(id ident.NodeID) *Host {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.nodes[id].host
}

// quick never sleeps. Its timeout is longer than the pauses of a busy machine, so that the leader changes only when a test wants that.
var quick = group.Config{HeartbeatInterval: 50 * time.Millisecond, ElectionTimeout: 700 * time.Millisecond, SleepAfter: -1}

func (c *cluster) add(g ident.GroupID, typ string, config group.Config, on ...ident.NodeID) {
	c.t.Helper()
	spec := Spec{Group: g, Name: fmt.Sprintf("g%d", g), Type: typ, Config: rsm.EncodeConfig(config), Created: c.created}
	for i, id := range on {
		spec.InitialVoters = append(spec.InitialVoters, Peer{Member: ident.MemberID(i + 1), Node: id})
	}
	for i, id := range on {
		spec.Member = ident.MemberID(i + 1)
		if err := c.host(id).Lifecycle.Start(spec); err != nil {
			c.t.Fatal(err)
		}
	}
}

// eventually polls a state for which there is no event to wait for.
func (c *cluster) eventually(what string, ok func() bool) {
	c.t.Helper()
	deadline := time.Now().Add(time.Minute) // with the race detector on a busy machine, filling a disk takes over 20 s
	for !ok() {
		if time.Now().After(deadline) {
			c.t.Fatalf("never: %s", what)
		}
		time.Sleep(2 * time.Millisecond) // so that the event loops get the processor
	}
}

// leader waits until a group has a leader whose machine exists or is unloaded.
func (c *cluster) leader(g ident.GroupID) ident.NodeID {
	c.t.Helper()
	var leader ident.NodeID
	c.eventually(fmt.Sprintf("group %d has a leader", g), func() bool {
		var term uint64
		var m *member
		leader = 0
		for id := range c.nodes {
			if h := c.host(id); h != nil {
				if info, ok := h.Directory.Info(g); ok && info.Role == consensus.Leader && info.Term >= term {
					leader, term, m = id, info.Term, h.member(g)
				}
			}
		}
		return leader != 0 && (m == nil || m.applier.Kind() != nil)
	})
	return leader
}

// command retries until it is acknowledged. The command is applied once: if it has no id, it gets one.
func (c *cluster) command(g ident.GroupID, p Proposal) []byte {
	c.t.Helper()
	return c.commandTo(func(error) ident.NodeID { return c.leader(g) }, g, p)
}

// commandAt is like command for a group that may need the call to elect a leader. It asks the member on a node, and another one only if
// that has won the election.
func (c *cluster) commandAt(node ident.NodeID, g ident.GroupID, p Proposal) []byte {
	c.t.Helper()
	return c.commandTo(func(last error) ident.NodeID { return cmp.Or(leaderIn(last), node) }, g, p)
}

// leaderIn returns the leader that an error names, 0 if there is none.
func leaderIn(err error) ident.NodeID {
	if refusal, is := errors.AsType[*NotLeaderError](err); is {
		return refusal.Leader
	}
	return 0
}

// commandTo sends each attempt to the node that next returns. next gets the error of the last attempt, nil before the first.
func (c *cluster) commandTo(next func(last error) ident.NodeID, g ident.GroupID, p Proposal) (result []byte) {
	c.t.Helper()
	var err error
	defer func() {
		if err != nil {
			c.t.Logf("the last attempt: %v", err)
		}
	}()
	session, needsID, unknown := c.session(g), p.ID == group.CommandID{}, false
	c.eventually("a command is acknowledged", func() bool {
		if p.ID == (group.CommandID{}) {
			if p.ID, p.Slots, err = session.Begin(); err != nil {
				c.t.Fatal(err)
			}
		}
		result, err = c.try(next(err), g, p)
		if needsID && !unknown && errors.Is(err, group.ErrSessionExpired) { // the test has set the clocks forward, or has loaded a state
			session.SetSession(c.register(g))
			p.ID = group.CommandID{}
		} else if err != nil && group.OutcomeOf(err) == group.Unknown {
			unknown = true
		}
		return err == nil
	})
	if needsID {
		session.Done(p.ID)
	}
	return result
}

// session returns the client for the commands of a group. It begins with the first session, which needs no entry of its own.
func (c *cluster) session(g ident.GroupID) *sessionclient.Client {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.sessions[g] == nil {
		c.sessions[g] = new(sessionclient.Client)
		c.sessions[g].SetSession(session.FirstSession(g))
	}
	return c.sessions[g]
}

// snapshot makes the member on a node take a snapshot of all that it has applied.
func (c *cluster) snapshot(id ident.NodeID, g ident.GroupID) {
	c.t.Helper()
	_, state, err := c.host(id).Snapshots.OpenState(c.t.Context(), g)
	if err != nil {
		c.t.Fatal(err)
	}
	state.Close()
}

// errNoAnswer leaves the outcome of a command unknown.
var errNoAnswer = errors.New("no answer")

type outcome struct {
	result []byte
	err    error
}

func (c *cluster) try(at ident.NodeID, g ident.GroupID, p Proposal) ([]byte, error) {
	h := c.host(at)
	if h == nil {
		return nil, ErrStopped
	}
	done := make(chan outcome, 1)
	h.Calls.Propose(g, p, func(b []byte, err error) { done <- outcome{b, err} })
	select {
	case o := <-done:
		if o.err != nil {
			return nil, o.err
		}
		return protocol.DecodeResult(o.result)
	case <-time.After(5 * time.Second):
		return nil, errNoAnswer
	}
}

func (c *cluster) register(g ident.GroupID) uint64 {
	c.t.Helper()
	var session uint64
	c.eventually("a session is registered", func() bool {
		done := make(chan error, 1)
		c.host(c.leader(g)).Calls.Register(g, func(id uint64, err error) { session = id; done <- err })
		return <-done == nil
	})
	return session
}

// sum is a raw machine that adds numbers.
type sum struct{ n uint64 }

func (s *sum) Apply(_ group.Meta, b []byte) ([]byte, error) {
	if len(b) != 8 {
		return nil, errors.New("want eight bytes")
	}
	s.n += binary.LittleEndian.Uint64(b)
	return binary.LittleEndian.AppendUint64(nil, s.n), nil
}
func (s *sum) Query([]byte) ([]byte, error) { return binary.LittleEndian.AppendUint64(nil, s.n), nil }
func (s *sum) Snapshot() (func(io.Writer) error, error) {
	b := binary.LittleEndian.AppendUint64(nil, s.n)
	return func(w io.Writer) error { _, err := w.Write(b); return err }, nil
}
func (s *sum) Restore(r io.Reader) error {
	var b [8]byte
	if _, err := io.ReadFull(r, b[:]); err != nil {
		return err
	}
	s.n = binary.LittleEndian.Uint64(b[:])
	return nil
}

var sumType = group.RawType("sum", func() group.Machine { return new(sum) })

func number(n uint64) []byte { return binary.LittleEndian.AppendUint64(nil, n) }

func (c *cluster) local(id ident.NodeID, g ident.GroupID) uint64 {
	h := c.host(id)
	if h == nil {
		return 0
	}
	b, err := h.Calls.QueryLocal(c.t.Context(), g, typedef.Query{})
	if err != nil || len(b) != 8 {
		return 0
	}
	return binary.LittleEndian.Uint64(b)
}

func (c *cluster) query(g ident.GroupID) uint64 {
	c.t.Helper()
	var n uint64
	c.eventually("a query is answered", func() bool {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		b, err := c.host(c.leader(g)).Calls.Query(ctx, g, nil)
		if err == nil {
			n = binary.LittleEndian.Uint64(b)
		}
		return err == nil
	})
	return n
}

// command returns the sequence of the nth command of a session in a slot.
func command(n, slot uint64) uint64 { return n<<session.SlotBits | slot }

// changeState changes the state of only this member, and waits until that is published.
func (m *member) changeState(change func(*rsm.State)) {
	done := make(chan struct{})
	m.applier.Do(func(w *applier.Worker) { defer close(done); change(w.State()); w.Publish() })
	<-done
}

// overdue moves the first timer far into the past.
func overdue(s *rsm.State) {
	first := *slices.Collect(s.Timers.All())[0]
	first.At = 1
	if err := s.Timers.Set(&first); err != nil {
		panic(err)
	}
}

// applierHas reports whether the apply worker has got the entry at an index.
func (m *member) applierHas(index uint64) (has bool) {
	m.loop.callWait(func() { has = m.handedOver >= index })
	return has
}

// Query answers a linearizable query from this node's member, which must lead.
func (h *Calls) Query(ctx context.Context, g ident.GroupID, q []byte) ([]byte, error) {
	for {
		query := typedef.ReadQuery(q)
		grant, err := workers.Await(ctx, h.exec, func(done func(ReadGrant, error)) { h.GrantFor(g, query, done) })
		if err != nil {
			return nil, err
		}
		result, _, err := h.QueryGranted(h.AfterGrant(ctx, &grant), &grant, query)
		if err == ErrNeedsMember {
			if grant, err = h.awaitGrant(ctx, g, reads.Query); err != nil {
				return nil, err
			}
			result, _, err = h.QueryGranted(ctx, &grant, query)
		}
		if h.Holds(ctx, grant) {
			return result, err
		}
	}
}
