package consensus

import (
	"slices"

	"github.com/raftfleet/raftfleet/consensus/quorum"
)

// sleepProgress is the progress of a leader that puts its group to sleep. The leader waits until the group has been
// idle for SleepTicks, and asks all members to sleep. When all of them sleep, it sleeps too.
type sleepProgress struct {
	idle   int // ticks
	trying bool
	round  uint64 // of the MsgSleep that must be answered
}

// Behind returns the nodes of members that may lack entries, because they were gone when this member fell asleep. When one of them is back, the
// caller must wake the leader or run a CatchUp, or wake another member if the leader is gone. It is empty while the
// member is awake.
func (c *Core) Behind() []uint64 { return c.behind }

// gone reports whether the group can sleep without a member.
func (c *Core) gone(p *peer) bool {
	return c.cfg.Gone != nil && p.id != c.cfg.ID && c.cfg.Gone(c.nodeOf(p))
}

func (c *Core) nodeOf(p *peer) uint64 {
	m, _ := c.Configuration().Member(p.id)
	return m.Node
}

// idle reports whether nothing is left to do: every member has the whole log, or is gone, everything is committed, durable and applied, and
// no call waits.
func (c *Core) idle() bool {
	last := c.log.last
	if !c.committedInTerm() || c.state.Commit != last || c.log.durable != last || c.applied != last ||
		!c.stateDurable() || len(c.reads) > 0 || len(c.readsReady) > 0 || c.transfer.target != 0 || c.Configuration().Joint() {
		return false
	}
	for i := range c.peers {
		if p := &c.peers[i]; p.leaving || p.Match != last && !c.gone(p) {
			return false
		}
	}
	return true
}

// tickSleep advances a leader's timer for sleep.
func (c *Core) tickSleep() {
	if c.cfg.SleepTicks == 0 {
		return
	}
	if !c.idle() {
		c.stayAwake()
		return
	}
	c.sleep.idle++
	if c.sleep.trying {
		c.maybeSleep() // a member that has not answered may be gone now
		return
	}
	if c.sleep.idle < c.cfg.SleepTicks {
		return
	}
	c.round++
	c.sleep.trying, c.sleep.round = true, c.round
	for i := range c.peers {
		c.peers[i].slept = c.peers[i].id == c.cfg.ID
	}
	c.heartbeatElapsed = 0
	c.requestSleep()
	c.maybeSleep()
}

// SleepEarly lets a leader put its group to sleep at the next tick if the group has been idle for some ticks, although SleepTicks have not
// passed yet.
func (c *Core) SleepEarly(idle int) {
	if c.sleep.idle >= idle {
		c.sleep.idle = max(c.sleep.idle, c.cfg.SleepTicks)
	}
}

// requestSleep sends MsgSleep to all members that have not answered it yet. The others sleep already, and a heartbeat
// would wake them.
func (c *Core) requestSleep() {
	for i := range c.peers {
		if p := &c.peers[i]; !p.slept {
			c.send(Message{Kind: MsgSleep, To: p.id, Index: c.log.last, LogTerm: c.log.lastTerm(), Commit: c.state.Commit, HintIndex: c.askedTicks(), Context: c.sleep.round})
		}
	}
}

func (c *Core) stepSleepReply(p *peer, m *Message) {
	if c.sleep.trying && m.Context == c.sleep.round {
		p.slept = true
		c.maybeSleep()
	}
}

// maybeSleep puts the leader to sleep when all other members sleep or are gone. Without a quorum it stays awake, and steps down.
func (c *Core) maybeSleep() {
	for i := range c.peers {
		if p := &c.peers[i]; !p.slept && !c.gone(p) {
			return
		}
	}
	if !c.idle() {
		c.stayAwake()
		return
	}
	if c.tally(func(p *peer) vote {
		if p.slept {
			return voteYes
		}
		return voteNo
	}) == quorum.Won {
		c.leaderFallsAsleep()
	}
}

func (c *Core) leaderFallsAsleep() {
	for i := range c.peers {
		if p := &c.peers[i]; p.Match != c.log.last {
			c.behind = append(c.behind, c.nodeOf(p))
		}
	}
	c.sleep = sleepProgress{}
	c.lease.restart()
	c.peers, c.reads, c.readsReady, c.needSnapshot = nil, nil, nil, nil
	c.fallAsleep()
}

// stayAwake restarts the idle time, and wakes the members that sleep already.
func (c *Core) stayAwake() {
	if c.asleep {
		c.wakeUp()
		return
	}
	c.sleep.idle = 0
	if c.sleep.trying {
		c.sleep.trying = false
		c.sendHeartbeats()
	}
}

// stepSleep puts this member to sleep if it has nothing left to do. Otherwise the request counts as a heartbeat, and the leader
// repeats it.
func (c *Core) stepSleep(m *Message) {
	if m.Context < c.leaderRound || m.Index != c.log.last || !c.log.matches(m.Index, m.LogTerm) {
		return // the leader has sent a newer message since
	}
	c.matched = max(c.matched, m.Index)
	c.commitTo(min(m.Commit, m.Index))
	if c.state.Commit != m.Index || c.log.durable != m.Index || c.applied != m.Index || !c.stateDurable() || c.install != nil || c.installing != 0 {
		c.reply(Message{Kind: MsgHeartbeatReply, To: m.From, Term: c.state.Term, HintIndex: c.answerToAsk(m), Context: m.Context})
		return
	}
	c.reply(Message{Kind: MsgSleepReply, To: m.From, Term: c.state.Term, Context: m.Context})
	c.followerFallsAsleep()
}

func (c *Core) followerFallsAsleep() {
	if c.cfg.Gone != nil {
		for _, other := range c.Configuration().All() {
			if other.ID != c.cfg.ID && c.cfg.Gone(other.Node) {
				c.behind = append(c.behind, other.Node)
			}
		}
	}
	c.fallAsleep()
}

// fallAsleep frees the memory that a sleeping member does not need.
func (c *Core) fallAsleep() {
	c.asleep, c.changed = true, true
	c.quietness = quietness{allowed: c.quietness.allowed}
	c.evict()
	c.shrink()
}

// wakeUp restores the state that a member had when it fell asleep.
func (c *Core) wakeUp() {
	if c.asleep {
		if c.wakeAlone(); c.role == Leader {
			c.sendHeartbeats()
		}
	}
}

// wakeAlone is wakeUp without messages.
func (c *Core) wakeAlone() {
	behind := c.behind
	c.asleep, c.changed, c.behind = false, true, nil
	c.resetElectionTimer()
	if c.role != Leader {
		return
	}
	c.electionElapsed = 0
	c.rebuildPeers()
	for i := range c.peers {
		p := &c.peers[i]
		if slices.Contains(behind, c.nodeOf(p)) {
			continue // the leader looks for the last entry that it has
		}
		p.Match = c.log.last // all others had the whole log when the leader fell asleep
		p.BecomeReplicate()
		p.commitSent = c.state.Commit
	}
}

// Wake ends sleep, for example because the leader's node died. A leader sends heartbeats. A follower tells its leader, which
// answers if it lives. The caller has missed heartbeats of the node for a while already, so the follower waits only for that answer
// and the random part of its election timeout. With leases it also waits until a whole timeout has passed since it heard its leader.
func (c *Core) Wake() {
	if c.role == Leader {
		c.stayAwake()
		return
	}
	if c.asleep || c.quietness.quiet {
		c.wakeUp()
		c.quietness.trusts = false
		answer := 1 + max(2*c.cfg.HeartbeatTicks, c.cfg.ElectionTicks/4)
		c.electionElapsed = c.skippable(max(0, c.cfg.ElectionTicks-answer))
		c.wakeLeader()
	}
}

// AskForLeader wakes the voters if this member knows no leader, as after a restart: if one of them leads, and sleeps, it answers. Otherwise
// this member might win an election that nobody needs.
func (c *Core) AskForLeader() {
	if c.leader != 0 || c.role != Follower {
		return
	}
	config := c.Configuration()
	for _, half := range [...][]Member{config.Voters, config.Outgoing} {
		for i := range half {
			if half[i].ID != c.cfg.ID {
				c.send(Message{Kind: MsgWakeUp, To: half[i].ID})
			}
		}
	}
}

// ForgetLeader tells a sleeping member that the process of its leader is gone, or that a quorum is. The member sleeps on without a leader,
// and grants its vote to whoever asks. It elects a leader only after Wake or Campaign, so the caller must call them when the group has
// something to do.
func (c *Core) ForgetLeader() {
	if !c.asleep || c.leader == 0 {
		return
	}
	behind := c.behind
	c.becomeFollower(c.state.Term, 0)
	c.asleep, c.behind = true, behind
	if c.cfg.LeaseNanos > 0 {
		c.noVoteTicks = c.cfg.ElectionTicks - c.skippable(c.cfg.ElectionTicks) // the leader's lease may depend on this member's last answer
	}
}

func (c *Core) wakeLeader() {
	if c.leader != 0 && c.leader != c.cfg.ID {
		c.send(Message{Kind: MsgWakeUp, To: c.leader})
	}
}

// stepAsleep handles a message to a sleeping member, and returns true if the member can sleep on. Otherwise it wakes
// the member and returns false.
func (c *Core) stepAsleep(m *Message) bool {
	current := m.Term == c.state.Term
	switch m.Kind {
	case MsgPreVote, MsgVote:
		// The sender is awake and knows no leader.
	case MsgWakeUp:
		if !c.Configuration().Contains(m.From) {
			return true // a removed member that does not know of its removal would keep the group awake
		}
	case MsgSleep:
		if current && m.From == c.leader && m.Index == c.log.last {
			if m.Context >= c.leaderRound {
				c.leaderRound = m.Context
				c.reply(Message{Kind: MsgSleepReply, To: m.From, Term: c.state.Term, Context: m.Context})
			}
			return true
		}
	default:
		if r := (Rested{Leader: c.leader, Term: c.state.Term, Index: c.log.last, Round: c.leaderRound}); r.Ignores(c.cfg.ID, m) {
			return true
		}
	}
	if m.Term < c.state.Term && m.Kind != MsgPreVote && m.Kind != MsgVote && m.Kind != MsgWakeUp {
		c.stepOld(m)
		return true
	}
	c.wakeUp()
	if c.role == Follower && m.From != c.leader && (m.Kind == MsgPreVote || m.Kind == MsgVote) {
		c.wakeLeader()
	}
	return false
}
