package engine

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"syscall"
	"time"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/atomics"
	"github.com/raftfleet/raftfleet/internal/base/errortable"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/oserror"
	"github.com/raftfleet/raftfleet/internal/replica/engine/applier"
	"github.com/raftfleet/raftfleet/internal/replica/engine/durable"
	"github.com/raftfleet/raftfleet/internal/replica/engine/liveness"
	"github.com/raftfleet/raftfleet/internal/replica/engine/residency"
	"github.com/raftfleet/raftfleet/internal/replica/engine/workers"
	"github.com/raftfleet/raftfleet/internal/storage/store"
)

// parallelLoads is how many members are loaded at a time. They wait for the disk most of the time.
const parallelLoads = 8

// find returns this node's member of a group, or what stays of it while it is unloaded. Both are nil if there is none, or if it is stopped.
func (h *shared) find(g ident.GroupID) (*member, *residency.Unloaded) {
	v := h.members.View()
	defer v.Close()
	m, u := v.Find(g)
	return asMember(m), u
}

// load calls then when this node's member of a group is loaded. If serve is true, and the process of the group's leader is gone, the
// member first tries to get elected, see serve: nobody else in the group may have noticed. The caller keeps some bytes until then. If all callers have
// more than maxQueuedBytes, it is refused, unless it has none. then is called from any goroutine, and must not block.
func (h *loader) load(g ident.GroupID, serve bool, bytes int, then func(error)) {
	h.await(g, residency.Waiter{Serve: serve, Bytes: bytes, Then: then})
}

func (h *loader) await(g ident.GroupID, w residency.Waiter) {
	serve, bytes, then := w.Serve, w.Bytes, w.Then
	found, begin, err := h.members.Await(g, w, func(f residency.Found) error {
		switch {
		case h.closed.Load():
			return ErrStopped
		case f.Stopped != nil:
			return (*stoppedError)(f.Stopped)
		case f.Stage == residency.Absent:
			return noMember(g)
		case f.Stage == residency.Stuck:
			return applier.BusyWith(f.Stays.Name, new(f.Call))
		case f.Stage == residency.InMemory || bytes == 0:
		case f.Stage == residency.OnDisk && (serve && h.memory.RefusesLoads(1) || h.memory.RefusesLoads(3)): // calls are refused long before messages are lost
			return errortable.Errorf(errortable.ErrMemoryShort, "group %q: node %s has no memory to load it now: "+
				"try again later, or raise its Config.MemberMemory (--member-memory)",
				f.Stays.Name, h.node)
		case f.WaitingBytes+bytes > maxQueuedBytes:
			return fmt.Errorf("group %q: it is being loaded: %w", f.Stays.Name, group.ErrOverloaded)
		}
		return nil
	})
	switch m, u := asMember(found.Member), found.Stays; {
	case begin:
		h.loadWorkers.Push(func() { h.reload(g, u) })
	case err != nil || m != nil && !serve:
		then(err)
	case m != nil && !m.loop.call(func() { m.election.serve(m, then) }):
		then(ErrStopped)
	}
}

// afterLoad repeats a call that found the member of a group unloaded, when the member is loaded. It refuses the call after any other
// error. See load for bytes.
func (h *loader) afterLoad(g ident.GroupID, bytes int, err error, again func(), refuse func(error)) {
	if !errors.Is(err, applier.ErrUnloaded) {
		refuse(err)
		return
	}
	if h.directory.LeavesToOthers(g) {
		refuse(&NotLeaderError{})
		return
	}
	if err := h.checkElection(g); err != nil {
		refuse(err)
		return
	}
	h.load(g, true, bytes, func(err error) {
		if err != nil {
			refuse(err)
			return
		}
		again()
	})
}

// loaded returns this node's member of a group, which it loads if necessary.
func (h *loader) loaded(ctx context.Context, g ident.GroupID) (*member, error) {
	return h.loadedFor(ctx, g, residency.Waiter{})
}

// loadedFor is loaded with the purpose that w describes.
func (h *loader) loadedFor(ctx context.Context, g ident.GroupID, w residency.Waiter) (*member, error) {
	for {
		if m := h.member(g); m != nil {
			return m, nil
		}
		if _, err := workers.Await(ctx, h.exec, func(done func(struct{}, error)) {
			w.Then = func(err error) { done(struct{}{}, err) }
			h.await(g, w)
		}); err != nil {
			return nil, err
		}
	}
}

// onMember runs f on the event loop of this node's member of a group, which it loads if necessary, and waits until f has returned. A
// load that is stuck is abandoned. A simulator may call it anywhere.
func (h *loader) onMember(g ident.GroupID, f func(*member)) (*member, error) {
	h.loadStopped(g)
	for {
		loaded := make(chan error, 1)
		if h.config.Manual && h.isChanging(g) { // only another goroutine can end its hold
			h.exec.Park(func() bool { return !h.isChanging(g) })
		}
		h.load(g, false, 0, func(err error) { loaded <- err })
		for h.config.Manual && len(loaded) == 0 {
			h.loadWorkers.Step()
			h.loopOf(g).iterate()
		}
		if err := <-loaded; errors.Is(err, applier.ErrBusy) {
			h.abandonLoad(g)
			continue
		} else if err != nil {
			return nil, err
		}
		m, done := h.member(g), false
		if m == nil {
			continue // it is unloaded already, or was removed
		}
		if !m.loop.callWait(func() {
			if done = !m.applier.Unloaded(); done {
				f(m)
			}
		}) {
			return nil, ErrStopped
		}
		if done {
			return m, nil
		}
	}
}

// reload makes a member from its disk and from what stayed in memory, on one of the workers.
func (h *loader) reload(g ident.GroupID, u *residency.Unloaded) {
	if h.ctx.Err() != nil { // Close waits for all loads that were asked for
		h.failLoad(g, ErrStopped)
		return
	}
	began := h.exec.Monotonic()
	m, small, err := h.reopen(g, u)
	info := m.published()
	if err == nil {
		if info.Role == consensus.Leader && u.Size > durable.LongSnapshot && h.members.Called(g) {
			h.loadOthers(&m.spec, m.core, u)
		}
		run := &loadRun{host: h.host, group: g, name: u.Name}
		err = m.applier.Load(run, small, u.Index, false)
		if !run.End() {
			return // see abandonLoad
		}
		if err == nil && m.core.Role() == consensus.Leader {
			m.applier.Leadership.LeadOn(m.core.Term())
		}
	}
	m.disk.ForgetTail()
	if leadsWithWork(u) {
		m.upkeep.inheritReport(m, err == nil && m.core.Role() == consensus.Leader)
	}
	if err != nil && (info.Role == consensus.Leader || info.Leader == 0) {
		config := m.disk.SavedConfig()
		m.expectSuccessor(info.Term, config.All())
	}
	if oserror.Is(err, syscall.EMFILE, syscall.ENFILE) { // too many open files: that passes
		m.succession().wakeOthers(m)
		h.failLoad(g, fmt.Errorf("group %q: load its member: %w: %w", u.Name, err, ErrStopped))
		return
	}
	if !m.loop.call(func() { m.reloaded(err) }) {
		h.failLoad(g, ErrStopped)
	}
	h.loads.Add(1)
	h.loadTime.Add(h.exec.Monotonic() - began)
}

// loadOthers makes the followers read their states while the leader reads its own. It asks them to sleep, which the
// record of a large state cannot answer. Any other message would wake them, and they might elect another leader
// meanwhile.
func (h *loader) loadOthers(leader *Spec, core *consensus.Core, u *residency.Unloaded) {
	term, _ := core.TermOf(u.Index)
	sleep := consensus.Message{Kind: consensus.MsgSleep, Term: core.Term(), Index: u.Index, LogTerm: term, Commit: u.Index, Context: u.Round}
	h.tellAll(leader, core.Configuration().All(), sleep)
}

// reopen makes the member that was unloaded, without its state.
func (h *loader) reopen(g ident.GroupID, u *residency.Unloaded) (m *member, small *durable.SmallSnapshot, err error) {
	r, err := h.directory.recordOf(g, u)
	m = h.newMember(r)
	info := h.directory.infoOf(g, u)
	info.Unloaded = false
	atomics.Store(&m.info, &info)
	if err == nil {
		if u.Size <= durable.LongSnapshot {
			small = h.disk.OpenSmall(m.spec.Key())
		}
		if small != nil && u.Tail > 0 {
			m.disk.ReadTail(small.Index+1, u.Last()+1)
		}
		rested := u.Rested()
		rested.Behind = h.health.behind.Of(g)
		if info.Leader == 0 || u.Open > 0 || u.AwaitsFirstEntry() {
			rested = consensus.Rested{} // go on as after a restart: its leader is gone, or it must ask what became of its last entries
		}
		_, err = m.load(consensus.Start{Rested: rested, Applied: u.Index}, small, u.Common.Unlogged)
		m.log.unlogged = m.log.unlogged && !u.Common.LogBegins
	}
	return m, small, err
}

// succession is what a member that has failed knows of the others.
type succession struct {
	led    uint64             // the term that it may have led when it failed
	others []consensus.Member // who is to elect another leader since then, see wakeOthers
}

func (m *member) expectSuccessor(led uint64, others []consensus.Member) {
	if m.openRare().succession == nil {
		m.rare.succession = new(succession)
	}
	*m.rare.succession = succession{led, others}
}

// succession returns nil unless the member has failed.
func (m *member) succession() *succession {
	if m.rare == nil {
		return nil
	}
	return m.rare.succession
}

// isAwaited reports whether the others have yet to elect a successor. s may be nil.
func (s *succession) isAwaited() bool { return s != nil && len(s.others) > 0 }

// A member that has failed wakes the others until they have another leader. The pause between two times doubles from firstWakePause to
// longestWakePause: perhaps all have failed, for example because the machine panics.
const (
	firstWakePause   = time.Second
	longestWakePause = time.Minute
)

// wakeOthers wakes the other members of a group that this one may have led when it failed, so that they elect another leader. If they sleep,
// they do not notice the failure, since its node is alive.
func (s *succession) wakeOthers(m *member) {
	if s.isAwaited() {
		m.host.tellAll(&m.spec, s.others, consensus.Message{Kind: consensus.MsgWakeUp, Term: s.led})
	}
}

// awaitSuccessor wakes the others now and after each pause until hearSuccessor ends it: the messages can be lost. It runs on the event loop.
func (s *succession) awaitSuccessor(m *member, pause time.Duration) {
	if !s.isAwaited() || m.pace() == liveness.Destroyed {
		return
	}
	s.wakeOthers(m)
	m.host.exec.AfterFunc(pause, func() {
		m.loop.call(func() { s.awaitSuccessor(m, min(2*pause, longestWakePause)) })
	})
}

// hearSuccessor looks for another leader in a message to a member that has failed.
func (s *succession) hearSuccessor(body []byte) {
	if !s.isAwaited() {
		return
	}
	msg, err := consensus.DecodeMessage(body)
	if err == nil && msg.Term >= s.led && (msg.Kind == consensus.MsgHeartbeat || msg.Kind == consensus.MsgAppend) {
		s.others = nil
	}
}

// recordOf returns the stored spec of an unloaded member. If it is read and is damaged, the member fails and keeps what
// is known of it.
func (h *Directory) recordOf(g ident.GroupID, u *residency.Unloaded) (durable.Record, error) {
	known := durable.Record{Spec: Spec{Group: g, Member: u.Common.Member, Name: u.Name, Type: u.Common.Type}}
	if u.Origin != nil {
		known.Created = u.Created
		u.Origin.Complete(&known.Spec)
		return known, nil
	}
	var r durable.Record
	b, err := h.store.Member(store.Key{Group: g, Member: u.Common.Member})
	if err == nil {
		err = msgpack.Unmarshal(b, &r)
	}
	if err != nil {
		return known, err
	}
	return r, nil
}

// reloaded puts a member on its event loop that was unloaded, and answers those who wait for it.
func (m *member) reloaded(err error) {
	h, g := m.host, m.spec.Group
	u, waiters := h.members.Loaded(g, m)
	leaderless := err == nil && h.Directory.infoOf(g, u).Leader == 0
	if leaderless {
		m.core.ForgetLeader() // its node was lost meanwhile, and this member was not told
	}
	if leaderless && u.Work != residency.NoWork {
		m.core.Wake()
	}
	electsNobody := onlyFolds(waiters) || leaderless && !h.Health.tally(u).Quorum()
	if err == nil && (u.Open > 0 || u.AwaitsFirstEntry()) {
		m.core.AskForLeader()
	} else if err == nil && electsNobody && u.Work == residency.NoWork && h.Health.behind.Of(g) == nil {
		m.core.SleepLeaderless()
	}
	m.peers.nodes = u.AppendOthers(m.peers.inline[:0], h.node) // they were counted all the time
	m.stay.probation = h.memory.Probation(&u.Numbers)
	m.stay.visited = (leaderless || u.Common.Inherited) && h.memory.ExpectsVisits(m.spec.Type)
	m.stay.loadedAt = secondOf(h.exec.Monotonic())
	m.leaderBoot = u.Common.LeaderBoot
	m.stay.examined = u.Common.Leads() && !u.Common.Inherited
	m.stay.folds = slices.ContainsFunc(waiters, func(w residency.Waiter) bool { return w.Folds })
	m.log.marked = u.Work == residency.NoWork && h.Health.behind.Of(g) == nil
	if m.applier.AwaitsRestore() { // openRestored could not find the member until now
		h.appliers.SomeAwaitRestore.Store(true)
	}
	m.begin(false, err)
	m.loop.watches.giveBack(m)
	if u.Work != residency.NoWork {
		h.Effects.Forget(g) // unless the member has resumed them, it no longer leads
	}
	for _, w := range waiters {
		for _, msg := range w.Messages {
			m.loop.step(&inMessage{member: m, from: msg.From, boot: msg.Boot, body: msg.Body})
		}
	}
	if leaderless && u.Work == residency.WorkUnknown {
		m.election.elects(m) // it is awake, so no call would make it campaign before its election timeout
	}
	for _, w := range waiters {
		if w.Serve {
			m.awaitsCall, m.loop.called = true, append(m.loop.called, m)
			m.election.serve(m, w.Then)
		} else {
			w.Then(nil)
		}
	}
}

// election has the calls that wait for the election which they caused.
type election struct{ electing []func(error) }

// serve calls then when the member can serve a call, or knows why it cannot. If the group has no leader, the member first tries to get
// elected. It runs on the event loop.
func (e *election) serve(m *member, then func(error)) {
	switch {
	case e.elects(m):
		e.electing = append(e.electing, then)
	case m.running() && m.core.Leader() == 0:
		then(m.notLeader())
	default:
		then(nil)
	}
}

// elects makes a member campaign if its group has no leader that it knows, and returns true while that goes on.
func (e *election) elects(m *member) bool {
	if !m.running() || m.fenced != 0 || m.core.Leader() != 0 {
		return false
	}
	if m.core.Role() == consensus.Follower {
		m.takeTurn()
		m.core.Wake() // if it may not campaign yet, it does so later
		m.core.Campaign()
		if m.core.UsesLeases() {
			m.core.AskForLeader() // the others must be loaded, so that their promises run out at the same time
		}
		m.loop.touch(m)
	}
	if m.core.Role() == consensus.Follower {
		return false // it may not lead, or a lease may depend on it
	}
	if len(e.electing) == 0 { // without a quorum there is no result
		m.host.exec.AfterFunc(m.applier.Config().ElectionTimeout, func() { m.loop.call(func() { e.endElecting(nil) }) })
	}
	return true
}

// endElecting answers those who wait for an election.
func (e *election) endElecting(err error) {
	waiting := e.electing
	e.electing = nil
	for _, then := range waiting {
		then(err)
	}
}

// failLoad answers those who wait for a member that could not be loaded. The next call tries again. The member no longer leads, see
// wakeOthers.
func (h *loader) failLoad(g ident.GroupID, err error) {
	for _, w := range h.members.LoadFailed(g) {
		w.Then(err)
	}
}

// countLoading returns how many members are being loaded.
func (h *shared) countLoading() int {
	v := h.members.View()
	defer v.Close()
	return v.Counts().Loading
}

func noMember(g ident.GroupID) error {
	return fmt.Errorf("group %s on this node: %w", g, group.ErrNoMember)
}

// MemberCounts says in which states the members of a node are.
type MemberCounts struct {
	Awake, Asleep, Unloaded int
	Leaders                 int           // those that lead a group, without the catalog and groups that have ended
	Bytes                   int64         // about how much memory those in memory need
	Loads                   int64         // how many members were loaded again since the start
	LoadTime                time.Duration // how long that took altogether
	RecordQueries           int64         // how many queries were answered without a load, see read_record.go
	CaughtUp                int64         // how many followers have caught up while their leaders here slept
	LedOn                   int64         // how many leaderships this process has taken over from its predecessor
	Tails                   int64         // how many unloaded members of objects have a few entries behind their snapshots
}

// MemberCounts counts the members of this node.
func (h *Reports) MemberCounts() MemberCounts {
	c := MemberCounts{Bytes: h.memberBytes(), Loads: h.loader.loads.Load(), LoadTime: time.Duration(h.loader.loadTime.Load())}
	c.RecordQueries = h.loader.recordQueries.Load()
	c.CaughtUp, c.LedOn = h.loader.caughtUp.Load(), h.loader.ledOn.Load()
	c.Tails, _ = h.members.Tails()
	v := h.members.View()
	defer v.Close()
	all := v.Counts()
	active := h.directory.roster.View()
	c.Leaders, c.Awake = active.Count()
	active.Close()
	c.Leaders += all.UnloadedLeaders
	c.Asleep, c.Unloaded = all.InMemory-c.Awake, all.Unloaded
	return c
}
