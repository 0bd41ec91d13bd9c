package engine

import (
	"encoding/binary"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/audit"
	"github.com/raftfleet/raftfleet/internal/replica/engine/borrowed"
	"github.com/raftfleet/raftfleet/internal/replica/engine/cleanup"
	"github.com/raftfleet/raftfleet/internal/replica/engine/damage"
	"github.com/raftfleet/raftfleet/internal/replica/engine/durable"
	"github.com/raftfleet/raftfleet/internal/replica/engine/liveness"
	"github.com/raftfleet/raftfleet/internal/replica/engine/parked"
	"github.com/raftfleet/raftfleet/internal/replica/engine/reads"
	"github.com/raftfleet/raftfleet/internal/replica/engine/records"
	"github.com/raftfleet/raftfleet/internal/replica/engine/residency"
	"github.com/raftfleet/raftfleet/internal/replica/engine/routes"
	"github.com/raftfleet/raftfleet/internal/storage/wal"
)

// An eventLoop owns many members. Only its goroutine touches their cores, so they need no locks. Other goroutines put events
// into its inbox. Each iteration takes the whole inbox, steps every member that has events, and then collects their output:
// messages go to the transport, the writes of all members go to the log as one batch, committed entries go to the apply
// workers. An event loop never waits for a disk, a peer or a state machine.
type eventLoop struct {
	host  *Host
	index int
	wake  chan struct{}
	done  chan struct{} // closed after the last iteration

	mu     sync.Mutex
	inbox  inbox
	closed bool
	queued int // bytes of proposals, reads and messages in the inbox

	calledAt atomic.Int64 // monotonic time of the last command or query, see noteCall

	// The rest belongs to the loop's goroutine.
	taken      inbox // the other half of the double buffer
	members    loopSchedule
	touched    []*member         // members that may have output
	called     []*member         // see member.awaitsCall
	gathering  []*member         // members whose commands gather, see mustGather
	hasty      bool              // other goroutines did not go first, see run
	applies    []func()          // for the apply workers, see enqueueCommitted
	message    consensus.Message // that is being stepped
	out        consensus.Output
	batch      *wal.Batch
	writes     *pendingWrites
	freeWrites sync.Pool // of *pendingWrites
	appender   durable.Appender
	sender     messageSender
	time       int64 // monotonic time, 0 until this iteration has read it
	stalled    bool  // the disk hangs; see routes.KeepsLeadership
	// blocked is set while the log accepts no batch. The batch is kept and offered again in every iteration. Meanwhile
	// entries of leaders and most proposals are refused, so that it stays small.
	blocked        bool
	held           int            // bytes of the proposals that wait for the log
	drawn          int            // bytes of this iteration's commands, while the disk is full
	nextWarning    int64          // monotonic time before which no warning about a blocked log is repeated
	down           []ident.NodeID // the nodes that are silent
	wakes, unloads liveness.Turns // see visit
	parked         parked.Table
	cleanups       cleanup.Table
	records        records.Loop
	watches        idleWatches
	note           []byte // of the message that is being sent
	hand           int    // position in members, see makeRoom

	bytes atomic.Int64 // memory of the members, see weigh

	censusAt int64 // monotonic time of the next census; 0 while memory is not crowded
}

func newLoop(h *Host, index int) *eventLoop {
	l := &eventLoop{
		host:  h,
		index: index,
		wake:  make(chan struct{}, 1),
		done:  make(chan struct{}),
	}
	l.parked = parked.Table{Exec: h.exec, Rand: h.config.Rand, Now: l.now, Call: l.call, Courier: h.config.OnDirect}
	l.records = records.Loop{Node: &h.loader.records, Driver: (*recordDriver)(l)}
	l.sender.encode = func(dst []byte) []byte { return routes.AppendMessage(dst, l.sender.group, l.sender.message) }
	return l
}

// run iterates whenever there are events.
//
// The goroutine that woke this one is often one of many that want to send commands. Go would run this one next, and each
// command would become an entry of its own. So run lets the others go first, which saves a third of the CPU time. If no calls came
// together lately, it only tries that now and then, and while commands gather.
//
// If the program keeps all cores busy with something else, the others may take 10 ms each. Then run goes first for a hundred times as long.
func (l *eventLoop) run() {
	const some, slow = 16, 5 * time.Millisecond
	alone := 0       // iterations since calls came together
	var yields int64 // monotonic time before which the others do not go first
	for range l.wake {
		l.hasty = true
		if alone < some || alone%some == 0 || len(l.gathering) > 0 {
			if began := l.host.exec.Monotonic(); began >= yields {
				runtime.Gosched()
				l.hasty = false
				if took := l.host.exec.Monotonic() - began; took > int64(slow) {
					yields = began + 100*took
				}
			}
		}
		calls, last := l.iterate()
		if last {
			close(l.done)
			return
		}
		if alone++; calls > 1 {
			alone = 0
		}
	}
}

// iterate handles everything in the inbox. It returns how many calls there were, and whether the loop was closed before.
func (l *eventLoop) iterate() (calls int, last bool) {
	l.mu.Lock()
	l.taken, l.inbox = l.inbox, l.taken
	last = l.closed
	l.mu.Unlock()
	calls = len(l.taken.proposals) + len(l.taken.reads)
	l.handle(&l.taken)
	l.taken.reset()
	return calls, last
}

// close refuses new events, handles those in the inbox and ends the loop.
func (l *eventLoop) close() {
	l.mu.Lock()
	l.inbox.calls = append(l.inbox.calls, l.sleepBeforeClose, l.shutdown)
	l.closed = true
	l.mu.Unlock()
	if l.host.config.Manual {
		l.iterate()
		return
	}
	l.signal()
	<-l.done
}

// shutdown fails the calls that wait, and writes the commit indexes that were left for later.
func (l *eventLoop) shutdown() {
	for _, m := range l.inOrder() {
		m.failWaiting(ErrStopped)
		l.writeCommit(m)
		l.setPace(m, liveness.Halted)
	}
	l.watches.end(ErrStopped, func(ident.GroupID) bool { return true })
}

// inOrder returns the loop's members in a list that stays as it is while they change. In a simulated run the order is always the same.
func (l *eventLoop) inOrder() []*member {
	all := make([]*member, scheduleOf(l).Len())
	for i := range all {
		all[i] = scheduleOf(l).At(i)
	}
	return all
}

// now returns the monotonic time, which it reads once in each iteration.
func (l *eventLoop) now() int64 {
	if l.time == 0 {
		l.time = l.host.exec.Monotonic()
	}
	return l.time
}

// handle steps the members that have events, and then collects their output.
func (l *eventLoop) handle(in *inbox) {
	l.time, l.drawn = 0, 0
	for _, m := range l.called {
		m.awaitsCall = false
	}
	l.called = emptied(l.called)
	if l.blocked {
		l.submit()
	}
	if !l.blocked {
		l.held = 0
	}
	idle := in.empty()
	if idle && !l.hasty {
		l.proposeGathered()
	}
	for _, f := range in.calls {
		f()
	}
	for _, w := range in.persisted {
		for _, t := range w.tickets {
			if t.member.running() {
				t.member.persisted(t.number)
			}
		}
		for i := range w.records {
			l.records.Synced(&w.records[i], true)
		}
		w.release()
	}
	for i := range in.messages {
		if msg := &in.messages[i]; msg.member != nil {
			l.step(msg)
		} else {
			g := ident.GroupID(binary.LittleEndian.Uint64(msg.body))
			l.stepRecord(g, residency.Message{From: msg.from, Boot: msg.boot, Body: msg.body[messageHeader:]})
			msg.memory.Release()
		}
	}
	for _, a := range in.applied {
		if a.member.running() {
			a.member.appliedTo(a.number)
			l.touch(a.member)
		}
	}
	if in.arrived != 0 {
		l.host.Health.callWaits.add(l.now() - in.arrived)
	}
	for i := range in.proposals {
		p := &in.proposals[i]
		size := p.Size()
		switch m := p.member; {
		case !m.running() && m.applier.Unloaded():
			l.host.Calls.offer(m.spec.Group, &p.Proposal)
		case !m.running():
			p.Done(nil, m.applier.Ended())
		case l.blocked && !l.hold(size) || l.overdraws(p, size):
			p.Done(nil, fmt.Errorf("group %q: the log of node %s is behind: %w", m.spec.Name, l.host.node, group.ErrOverloaded))
		default:
			m.queue.wait(m, &p.Proposal)
			l.noteCall(m)
			l.touch(m)
		}
	}
	for i := range in.reads {
		r := &in.reads[i]
		if waited := l.now() - r.at; waited > int64(noticeableWait) {
			r.done = reads.AfterWaiting(waited, r.done)
		}
		if !r.member.running() {
			if r.member.applier.Unloaded() {
				l.host.Calls.grant(r.member.spec.Group, r.kind, r.done)
			} else {
				r.done(ReadGrant{}, r.member.applier.Ended())
			}
			continue
		}
		if r.kind == reads.Confirm {
			r.member.upkeep.noteUse(r.member)
		}
		if r.member.reads.Add((*reader)(r.member), r.kind, r.done) {
			l.noteCall(r.member)
		}
		l.touch(r.member)
	}
	l.mu.Lock()
	l.queued -= in.bytes
	l.mu.Unlock()
	if in.tick {
		l.tickAwake()
		l.cleanUpDue()
		l.visitDue()
		l.records.Tick()
		l.watches.check(l)
		l.parked.Tick()
	}
	l.flush()
	if len(l.gathering) > 0 && !idle {
		l.signal() // the next iteration may have no events
	}
}

// gather lets the commands of a member wait for others, at most until all other goroutines went first and there are still no events.
func (l *eventLoop) gather(m *member) {
	if !m.queue.gathering && !l.blocked {
		m.queue.gathering = true
		l.gathering = append(l.gathering, m)
	}
}

func (l *eventLoop) proposeGathered() {
	for _, m := range l.gathering {
		m.queue.gathering = false
		if m.queue.Len() > 0 && m.running() && m.fenced == 0 && !l.blocked {
			m.queue.proposeGathered(m)
		}
		l.touch(m)
	}
	l.gathering = emptied(l.gathering)
}

// hold lets a proposal wait until the log accepts batches again, and returns false if it must be refused. Only a few
// may wait, so that small groups are not refused because of one busy group. They are refused if the leadership is lost
// meanwhile.
func (l *eventLoop) hold(size int) bool {
	if l.host.wal.Full() || l.held > 0 && l.held+size > submitBytes {
		return false
	}
	l.held += size
	return true
}

func (m *member) sleepsEarly() bool { return scheduleOf(m.loop).SleepsEarly(&m.place) }

func (l *eventLoop) tickAwake() {
	now := l.host.exec.Monotonic()
	l.stalled = l.host.Health.DiskHangs()
	early := int(liveness.EarlySleep / l.host.tick)
	for _, m := range scheduleOf(l).Ticking() {
		l.resumeApplying(m)
		if m.fenced != 0 {
			continue
		}
		if m.sleepsEarly() {
			m.core.SleepEarly(early)
		}
		m.allowQuiet()
		m.core.Tick(now)
		m.handover.Check(m.core, m.host.exec)
		m.upkeep.proposeDue(m)
		m.checksums.proposeChecksum(m)
		if m.wantsCleanup() && l.cleanups.Find(m.spec.Group) == nil {
			m.expectExpiry() // it may never fall asleep
		}
		l.touch(m)
	}
}

// touch makes flush collect the member's output.
func (l *eventLoop) touch(m *member) {
	if !m.touched {
		m.touched = true
		l.touched = append(l.touched, m)
	}
}

// step passes one message to its member, which may keep the entries.
func (l *eventLoop) step(in *inMessage) {
	m, memory := in.member, in.memory
	defer func() { memory.Release() }()
	if m.applier.Unloaded() {
		l.stepRecord(m.spec.Group, residency.Message{From: in.from, Boot: in.boot, Body: in.body})
		return
	}
	if !m.running() {
		m.succession().hearSuccessor(in.body)
		return
	}
	if m.fenced != 0 {
		return
	}
	if len(in.body) > 0 && in.body[0] == audit.Message {
		m.checksums.hearChecksum(m, in.from, in.body)
		return
	}
	msg := &l.message
	clear(msg.Entries)
	err := msg.Decode(in.body)
	if err != nil {
		l.host.log.Warn("a consensus message cannot be read and was dropped", "group", m.spec.Name, "peer", in.from, "error", err)
		return
	}
	if msg.To != consensus.MemberID(m.spec.Member) {
		return // for a former member of this node
	}
	if msg.Snapshot != nil {
		m.receiveSmallState(in.from, *msg)
		return
	}
	if !m.routes.SpeaksFor(m.core, in.from, msg.From) {
		l.host.log.Debug("a message of a member came from another node and was dropped", "group", m.spec.Name, "peer", in.from, "member", msg.From)
		return
	}
	m.takeTurn()
	if m.role != consensus.Leader {
		m.place.Use() // only messages tell it of the leader's reads
	}
	if len(msg.Entries) > 0 && !l.trimToRoom(m, msg) {
		return
	}
	memory = borrowed.Pool{Always: l.host.config.Manual}.CopySmall(msg.Entries, memory)
	if err = m.core.Step(*msg); msg.Kind == consensus.MsgAppendReply {
		m.progress.Note()
	}
	if msg.From == m.core.Leader() && routes.KeepsLeadership(msg.Kind) {
		m.leaderBoot = in.boot
	}
	if n := len(msg.Entries); n > 0 {
		m.borrowed.Add(msg.Entries[n-1].Index, m.core.LastIndex(), memory)
		memory = nil
	}
	if errors.Is(err, consensus.ErrDiverged) {
		m.fail(fmt.Errorf("%w; keep a copy of this node's data folder, which may have commands that the others lack; to go on without this member, drain the node", err))
		return
	} else if err != nil {
		l.host.log.Debug("a consensus message was refused", "group", m.spec.Name, "peer", in.from, "kind", msg.Kind, "error", err)
	} else if durable.LacksAcknowledged(m.core, msg) {
		m.failForGood(damage.SetBackMark)
		return
	}
	l.touch(m)
}

// flush collects the output of all touched members. Members that are touched meanwhile come last.
func (l *eventLoop) flush() {
	for i := 0; i < len(l.touched); i++ {
		m := l.touched[i]
		m.touched = false
		if !m.running() || m.fenced != 0 {
			continue
		}
		m.tellTime()
		m.reads.CheckBarrier((*reader)(m), m.queue.evaluation)
		m.queue.proposeWaiting(m)
		m.startQueries()
		m.tellCommit()
		for m.running() && m.core.HasOutput() {
			m.core.Output(&l.out)
			l.dispatch(m)
			m.queue.proposeWaiting(m) // some wait for a commit
		}
		if m.progress != nil && m.progress.Check(m.core, m.role == consensus.Leader, l.now) {
			m.progress = nil
		}
		l.updatePace(m)
		if m.role != consensus.Leader && m.pace() != liveness.Ticking {
			l.resumeApplying(m)
		}
		l.leaveIfPassed(m)
		if l.batch != nil && !l.blocked && l.batch.Size() >= submitBytes {
			l.submit() // the disk can begin
		}
	}
	if len(l.applies) > 0 {
		l.host.applyWorkers.Push(l.applies...)
		l.applies = emptied(l.applies)
	}
	waiting := 0 // members whose proposals wait for the log
	if l.blocked || l.held > 0 {
		for _, m := range l.touched {
			if m.queue.Len() > 0 && !m.touched {
				m.touched = true
				l.touched[waiting] = m
				waiting++
			}
		}
	}
	l.touched = slices.Delete(l.touched, waiting, len(l.touched))
	if l.batch != nil {
		l.submit()
	}
}

// dispatch carries out the output of one member.
func (l *eventLoop) dispatch(m *member) {
	m.reads.CheckStanding(m.core)
	m.journalEntries()
	out := &l.out
	if len(out.Messages) > 0 {
		l.send(m, out.Messages)
	}
	switch w := &out.Write; {
	case w.Install != nil: // see snapshotReceived
	case w.Ticket != 0:
		l.write(m, w)
	case w.StateChanged:
		m.log.commitMoved = true
	}
	m.enqueueCommitted(out.Committed)
	for _, r := range out.Reads {
		m.reads.Ready((*reader)(m), r)
	}
	for _, to := range out.NeedSnapshot {
		l.host.Snapshots.sendSnapshot(m, to)
	}
	if out.Changed {
		m.changed()
	}
	m.log.checkStorage(m, out.StorageErr)
}
