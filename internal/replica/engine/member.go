package engine

import (
	"fmt"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/atomics"
	"github.com/raftfleet/raftfleet/internal/replica/engine/applier"
	"github.com/raftfleet/raftfleet/internal/replica/engine/durable"
	"github.com/raftfleet/raftfleet/internal/replica/engine/handover"
	"github.com/raftfleet/raftfleet/internal/replica/engine/inflight"
	"github.com/raftfleet/raftfleet/internal/replica/engine/liveness"
	"github.com/raftfleet/raftfleet/internal/replica/engine/progress"
	"github.com/raftfleet/raftfleet/internal/replica/engine/queue"
	"github.com/raftfleet/raftfleet/internal/replica/engine/reads"
	"github.com/raftfleet/raftfleet/internal/replica/engine/roster"
	"github.com/raftfleet/raftfleet/internal/replica/engine/routes"
	"github.com/raftfleet/raftfleet/internal/replica/engine/traffic"
	"github.com/raftfleet/raftfleet/internal/replica/engine/trouble"
)

// member is this node's replica of one group. Unless a comment says otherwise, only its event loop uses a field.
//
// A job with state of its own has a type of its own. Most are packages that never see the member, see doc.go. The methods of the others
// take the member as an argument, since pointers back to it would not fit into the page.
type member struct {
	host   *Host
	loop   *eventLoop
	spec   Spec
	core   *consensus.Core
	routes routes.Table
	peers  peerNodes

	place  liveness.Place // in eventLoop.members
	turnAt int64          // monotonic time until which it is quiet after the start of its node, see awaitsTurn
	failed error          // why it failed
	stay   residence
	log    memberLog

	// Calls that wait.
	queue     proposer
	inflight  inflight.Queue
	reads     reads.Rounds
	handover  handover.Handover
	progress  *progress.Wait
	checksums checksums

	leaderBoot uint64 // of the process that has last spoken as its leader, 0 if that is not known

	// What the core said last.
	term uint64
	role consensus.Role

	listing roster.Place // here it needs no padding
	touched bool         // it is in eventLoop.touched
	// awaitsCall is set for the iteration in which the member is loaded for a call, which only reaches it in the next
	// one. If a node that is short of memory unloaded it meanwhile, the call would load it again and again.
	awaitsCall  bool
	campaigns   bool // as soon as the group's first state is durable, see LoadState
	leaseChange leaseChange

	appliedAt  uint64 // last index that the apply worker reported
	handedOver uint64 // last index that the apply worker got
	borrowed   inflight.Borrowed
	stamper    liveness.Stamper
	upkeep     upkeep
	election   election
	fenced     uint64      // see Info.Fenced
	rare       *rareFields // nil until one of them is set

	// inline is where the core is, and where the slices of a group with one call at a time begin. Among many groups, each allocation of its own that
	// a call reaches is a cache miss. A whole member fits into a page.
	inline struct {
		core    consensus.Core
		waiting [1]queue.Proposal
	}

	// Any goroutine may use these.
	applier applier.Applier
	disk    durable.Member
	info    atomics.Pointer[Info]
	traffic traffic.Counter
}

// persisted tells the core that a write is durable. While the member is fenced, it only keeps the ticket: the core
// would acknowledge the write.
func (m *member) persisted(ticket uint64) {
	if m.fenced != 0 {
		m.openRare().unreported = append(m.unreportedWrites(), ticket)
		return
	}
	m.core.Persisted(ticket)
	if m.inflight.Len() > 0 {
		m.inflight.Synced(m.core.Durable(), m.loop.now())
	}
	m.progress.Note()
	if m.campaigns && !m.core.Installing() {
		m.campaigns = false
		m.core.Campaign()
	}
	m.loop.touch(m)
}

// rareFields are those that few members need.
type rareFields struct {
	unreported []uint64    // writes that became durable while the member was fenced
	hurried    uint8       // campaigns of hurryElection since the member last had a leader
	hurrying   bool        // another one is scheduled
	unsaved    string      // see Info.Unsaved
	succession *succession // nil unless it has failed
}

func (m *member) openRare() *rareFields {
	if m.rare == nil {
		m.rare = new(rareFields)
	}
	return m.rare
}

func (m *member) unreportedWrites() []uint64 {
	if m.rare == nil {
		return nil
	}
	return m.rare.unreported
}

func (m *member) unsaved() string {
	if m.rare == nil {
		return ""
	}
	return m.rare.unsaved
}

// appliedTo reacts to progress of the apply worker.
func (m *member) appliedTo(index uint64) {
	if index <= m.appliedAt {
		return
	}
	m.appliedAt = index
	m.core.Applied(index)
	m.borrowed.Release(min(m.core.FirstInMemory(), m.appliedAt+1))
	if m.reads.Len() > 0 {
		m.reads.Answer((*reader)(m))
	}
	m.log.compactWhenFollowed(m)
	if m.role == consensus.Leader && m.applier.Leadership.Leading() != m.term {
		m.leadingChanged()
	}
}

// changed handles a change that the core has reported: a new role, term, leader or configuration, or that the member
// fell asleep or woke up.
func (m *member) changed() {
	role, term := m.core.Role(), m.core.Term()
	lost := m.role == consensus.Leader && (role != consensus.Leader || term != m.term)
	m.role, m.term = role, term
	m.routes.KeepNear(m.core.Configuration().Voters)
	m.allowQuiet()
	m.checksums.beginAudit(m)
	if m.peers.of != m.core.Configuration() {
		m.peers.count(m)
	}
	m.host.Health.behind.Set(m.spec.Group, m.core.Behind(), m.host.Health.gone)
	m.publish() // before the callers get their errors and look for the new leader
	m.loop.passReceipts(m.spec.Group, m.published().Leader)
	if lost {
		// The next leader may keep these entries or not: the outcome is unknown, and the session makes a retry safe.
		m.inflight.FailAll(fmt.Errorf("group %q: %w", m.spec.Name, applier.ErrLeadershipLost))
		m.reads.Fail(m.notLeader())
		m.applier.Queries.Watched().Fail(m.notLeader())
		for _, kind := range [...]trouble.Kind{trouble.TimersWait, trouble.StateMismatch, trouble.FieldsCarried, trouble.NotAnObject} { // the next leader reports them
			m.host.troubles.Set(&m.spec, kind, "")
		}
		m.applier.ForgetDrift()
		m.queue.tooLarge = false
		m.upkeep.forgetWithheld(m)
	}
	m.handover.Check(m.core, m.host.exec)
	m.leadingChanged()
	m.hurryElection()
	if len(m.election.electing) > 0 && (m.core.Leader() != 0 || role == consensus.Follower) {
		m.election.endElecting(nil)
	}
}

// failWaiting ends every call that waits for this member.
func (m *member) failWaiting(err error) {
	m.queue.RefuseAll(err)
	m.queue.evaluation = nil
	m.inflight.FailAll(fmt.Errorf("group %q: %w: %w", m.spec.Name, applier.ErrLeadershipLost, err))
	m.reads.Fail(err)
	m.applier.Queries.Watched().Fail(err)
	m.election.endElecting(err)
	m.handover.Fail(err)
}

// fail stops this member for good. Other members go on.
func (m *member) fail(reason error) {
	if !m.running() {
		return
	}
	m.setFailed(reason)
	// If the disk of this node has failed, the others notice that the node is silent. Very many groups would elect at once if each were woken.
	if m.role == consensus.Leader && !m.host.failed.Load() {
		m.expectSuccessor(m.term, m.core.Configuration().All())
		m.succession().awaitSuccessor(m, firstWakePause)
	}
	m.failWaiting(m.failed)
	m.peers.count(m)
	m.publish()
	m.leadingChanged()
	m.applier.Abandon()
}

func (m *member) setFailed(reason error) {
	m.failed = fmt.Errorf("group %q: %w: %w", m.spec.Name, group.ErrMemberFailed, reason)
	m.loop.setPace(m, liveness.Halted)
	m.host.log.Error("a member failed and was stopped", "group", m.spec.Name, "group_id", m.spec.Group, "member", m.spec.Member, "reason", reason)
}

// releaseMemory frees what a sleeping member does not need.
func (m *member) releaseMemory() {
	m.borrowed = inflight.Borrowed{}
	m.routes.ForgetOutsiders()
	m.queue.Shrink(m.inline.waiting[:])
	m.reads.Shrink()
	m.inflight.Shrink()
	m.applier.Shrink()
}

// published returns what the member has last said about itself. Any goroutine may call it.
func (m *member) published() *Info { return atomics.Load(&m.info) }
