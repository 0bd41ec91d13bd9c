package engine

import (
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/engine/applier"
	"github.com/raftfleet/raftfleet/internal/engine/durable"
	"github.com/raftfleet/raftfleet/internal/engine/inflight"
	"github.com/raftfleet/raftfleet/internal/engine/liveness"
	"github.com/raftfleet/raftfleet/internal/engine/traffic"
	"github.com/raftfleet/raftfleet/internal/engine/trouble"
	"github.com/raftfleet/raftfleet/internal/ident"
	"github.com/raftfleet/raftfleet/internal/store"
	"github.com/raftfleet/raftfleet/internal/wal"
)

// member is this node's replica of one group. Unless a comment says otherwise, only its event loop uses a field.
type member struct {
	unsaved string // see Info.Unsaved

	host *Host
	loop *eventLoop
	spec Spec
	core *consensus.Core
	// near has the first voters once more. With many groups, each pointer on the way to the configuration is a cache miss. It may be outdated, since
	// a member never changes its node.
	near [3]consensus.Member

	place     liveness.Place // in eventLoop.members
	passing   bool           // it leaves the memory when its calls end, see churns
	touched   bool           // it is in eventLoop.touched
	gathering bool           // it is in eventLoop.gathering
	bytes     int64          // counted in eventLoop.bytes
	turnAt    int64          // monotonic time until which it is quiet after the start of its node, see awaitsTurn
	unloadAt  int64          // monotonic time at which it is unloaded if it sleeps on
	failed    error          // why it failed

	// Calls that wait.
	waiting      []proposal               // to be proposed in this iteration
	newReads     []func(ReadGrant, error) // to be asked in this iteration
	waitingBytes int                      // at least those of waiting
	evaluation   *evaluation              // of the first ones in waiting, see evaluate.go
	inflight     inflight.Queue
	reads        []readRound
	lastRead     uint64
	transfer     *transferWait
	progress     *progressWait
	audit        *leaderAudit // of a leader

	// What the core said last.
	role    consensus.Role
	term    uint64
	peers   []ident.NodeID // the other nodes of the configuration, as Host.countPeers knows them
	peersOf *consensus.Configuration

	unlogged     bool                      // the snapshot has everything, and there is no log. The next write begins one
	commitMoved  bool                      // the newest commit index is not written yet
	compactAt    *consensus.SnapshotMeta   // a durable snapshot whose log is kept a while for slow followers
	unreadable   int64                     // monotonic time since which the log cannot be read, 0 if it can
	appliedAt    uint64                    // last index that the apply worker reported
	handedOver   uint64                    // last index that the apply worker got
	reportedHeld bool                      // see reportHeld
	tooLarge     bool                      // to become an object
	holding      atomic.Bool               // an entry that changes which timers wait is under way
	review       *review                   // nil unless timers have waited in this leadership
	handovers    atomic.Pointer[handovers] // nil in most groups
	borrowed     inflight.Borrowed
	stamper      liveness.Stamper
	firing       atomic.Bool        // an entry that moves the group's time is under way
	switching    atomic.Bool        // the leader's rsm.ItemBuild is not applied or refused yet
	outsiders    []consensus.Member // senders that are not in the configuration
	campaigns    bool               // as soon as the group's first state is durable, see LoadState
	electing     []func(error)      // calls that wait for the election which they caused
	fenced       uint64             // see Info.Fenced
	unreported   []uint64           // writes that became durable while the member was fenced
	led          uint64             // the term that it may have led when it failed
	successors   []consensus.Member // who is to elect another leader since then, see wakeOthers

	proposedAt   int64 // monotonic time of the last entry with proposals
	rarelyCalled bool  // the one before was at least a tick earlier, so the next one will hardly take the commit index along

	// inline is where the core is, and where the slices of a group with one call at a time begin. Among many groups, each allocation of its own that
	// a call reaches is a cache miss. A whole member fits into a page.
	inline struct {
		core    consensus.Core
		waiting [1]proposal
		peers   [2]ident.NodeID
	}

	applier applier.Applier
	disk    durable.Member

	// Any goroutine may use these.
	info    atomic.Pointer[Info]
	traffic traffic.Counter
	used    atomic.Bool // by local queries, which do not wake the group
	early   atomic.Bool // memory is short, so it does not wait for UnloadAfter

	listed, counted bool // in Host.members; in roster.leaders. Guarded by roster.mu

}

func (m *member) key() store.Key { return m.spec.Key() }

func (m *member) walKey() wal.Member { return durable.LogKey(m.key()) }

// unreadableTimeout is how long reads of a member's log may fail before the member is stopped. They are repeated each tick.
const unreadableTimeout = 10 * time.Second

// checkStorage stops a member whose log cannot be read.
func (m *member) checkStorage(err error) {
	if err == nil {
		m.unreadable = 0
		return
	}
	switch now := m.host.exec.Monotonic(); {
	case errors.Is(err, wal.ErrCorrupt):
		m.fail(err)
	case m.unreadable == 0:
		m.unreadable = now
		m.host.log.Warn("a member's log cannot be read; trying again", "group", m.spec.Name, "error", err)
	case now-m.unreadable > int64(unreadableTimeout):
		m.fail(err)
	}
}

// nodeOf returns the node of a member, 0 if it is not known.
func (m *member) nodeOf(id consensus.MemberID) ident.NodeID {
	for _, p := range m.near {
		if p.ID == id {
			return ident.NodeID(p.Node)
		}
	}
	if p, ok := m.core.Configuration().Member(id); ok {
		return ident.NodeID(p.Node)
	}
	for _, s := range m.outsiders {
		if s.ID == id {
			return ident.NodeID(s.Node)
		}
	}
	return 0
}

// speaksFor reports whether a node may send messages of a member. A member never changes its node. The node of a member that
// is not in the configuration is remembered: this replica may not know yet that it was added.
func (m *member) speaksFor(node ident.NodeID, id consensus.MemberID) bool {
	if slices.Contains(m.near[:], consensus.Member{ID: id, Node: uint64(node)}) {
		return true
	}
	if known, ok := m.core.Configuration().Member(id); ok {
		return ident.NodeID(known.Node) == node
	}
	for i := range m.outsiders {
		if m.outsiders[i].ID == id {
			m.outsiders[i].Node = uint64(node)
			return true
		}
	}
	if len(m.outsiders) == 8 {
		m.outsiders = slices.Delete(m.outsiders, 0, 1)
	}
	m.outsiders = append(m.outsiders, consensus.Member{ID: id, Node: uint64(node)})
	return true
}

// persisted tells the core that a write is durable. While the member is fenced, it only keeps the ticket: the core
// would acknowledge the write.
func (m *member) persisted(ticket uint64) {
	if m.fenced != 0 {
		m.unreported = append(m.unreported, ticket)
		return
	}
	m.core.Persisted(ticket)
	m.noteProgress()
	if m.campaigns && !m.core.Installing() {
		m.campaigns = false
		m.core.Campaign()
	}
	m.loop.touch(m)
}

// appliedTo reacts to progress of the apply worker.
func (m *member) appliedTo(index uint64) {
	if index <= m.appliedAt {
		return
	}
	m.appliedAt = index
	m.core.Applied(index)
	m.borrowed.Release(min(m.core.FirstInMemory(), m.appliedAt+1))
	if len(m.reads) > 0 {
		m.answerReads()
	}
	m.compactWhenFollowed()
	if m.role == consensus.Leader && m.applier.Leading() != m.term {
		m.leadingChanged()
	}
}

// changed handles a change that the core has reported: a new role, term, leader or configuration, or that the member
// fell asleep or woke up.
func (m *member) changed() {
	role, term := m.core.Role(), m.core.Term()
	lost := m.role == consensus.Leader && (role != consensus.Leader || term != m.term)
	m.role, m.term = role, term
	clear(m.near[copy(m.near[:], m.core.Configuration().Voters):])
	m.allowQuiet()
	m.beginAudit()
	if m.peersOf != m.core.Configuration() {
		m.countPeers()
	}
	m.host.behind.Set(m.spec.Group, m.core.Behind(), m.host.gone)
	m.publish() // before the callers get their errors and look for the new leader
	if lost {
		// The next leader may keep these entries or not: the outcome is unknown, and the session makes a retry safe.
		m.inflight.FailAll(fmt.Errorf("group %q: %w", m.spec.Name, ErrLeadershipLost))
		m.failReads(m.notLeader())
		m.failPolls(m.notLeader())
		for _, kind := range [...]trouble.Kind{TimersWait, StateMismatch, FieldsCarried, NotAnObject} { // the next leader reports them
			m.host.troubles.Set(&m.spec, kind, "")
		}
		m.applier.ForgetDrift()
		m.tooLarge = false
		m.forgetWithheld()
	}
	m.checkTransfer()
	m.leadingChanged()
	if len(m.electing) > 0 && (m.core.Leader() != 0 || role == consensus.Follower) {
		m.endElecting(nil)
	}
}

// others returns the other nodes of a configuration.
func (h *Host) others(c *consensus.Configuration) (nodes []ident.NodeID) {
	for _, p := range c.All() {
		if n := ident.NodeID(p.Node); n != h.node {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// countPeers updates the host's list of nodes that get heartbeats.
func (m *member) countPeers() {
	var now []ident.NodeID
	if m.peersOf = nil; m.running() {
		m.peersOf = m.core.Configuration()
		now = m.host.others(m.peersOf)
	}
	if !slices.Equal(now, m.peers) {
		m.host.countPeers(now, m.peers)
		m.peers = now
	}
}

// failWaiting ends every call that waits for this member.
func (m *member) failWaiting(err error) {
	for i := range m.waiting {
		m.waiting[i].done(nil, err)
	}
	m.waiting, m.evaluation = nil, nil
	m.inflight.FailAll(fmt.Errorf("group %q: %w: %w", m.spec.Name, ErrLeadershipLost, err))
	m.failReads(err)
	m.failPolls(err)
	m.endElecting(err)
	if m.transfer != nil {
		m.transfer.done(err)
		m.transfer = nil
	}
}

// fail stops this member for good. Other members go on.
func (m *member) fail(reason error) {
	if !m.running() {
		return
	}
	m.setFailed(reason)
	// If the disk of this node has failed, the others notice that the node is silent. Very many groups would elect at once if each were woken.
	if m.role == consensus.Leader && !m.host.failed.Load() {
		m.led, m.successors = m.term, m.core.Configuration().All()
		m.awaitSuccessor(firstWakePause)
	}
	m.failWaiting(m.failed)
	m.countPeers()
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
	m.newReads, m.outsiders, m.borrowed = nil, nil, inflight.Borrowed{}
	if len(m.waiting) == 0 {
		m.inline.waiting = [1]proposal{}
		m.waiting = m.inline.waiting[:0]
	}
	if len(m.reads) == 0 {
		m.reads = nil
	}
	m.inflight.Shrink()
	m.applier.Shrink()
}
