package consensus

// Between two calls, a group has nothing to do long before it sleeps. If the caller knows which nodes are alive, it needs no heartbeats then:
// a quiet follower trusts its leader until somebody gives it a reason not to, and a quiet leader knows that all members have its log. Unlike sleep,
// this takes no messages to begin or to end. A member is quiet by its own decision, and any work ends it.
//
// Only liveness depends on this: a quiet member behaves like one whose ticks are late. Late ticks only make a follower keep its promise
// to a leader with a lease for longer. But it must not make up for more ticks than it has missed, see skippable.

// quietness is what a member needs to decide whether it is quiet.
type quietness struct {
	allowed bool
	quiet   bool
	trusts  bool  // follower: it has heard its leader since it last had a reason to doubt it
	loud    uint8 // leader: ticks for which a member that is awake still needs heartbeats
}

// AllowQuiet says whether the member may be quiet, see Settle. Allow it only if the programs of all members know Settle: others would
// take a quiet leader for dead. A member with leases also needs Config.TickNanos.
func (c *Core) AllowQuiet(allowed bool) {
	c.quietness.allowed = allowed && (!c.UsesLeases() || c.cfg.TickNanos > 0)
}

// Settle reports whether the member is quiet: it is awake, and needs no ticks until the next call of another method. Call it when there is no
// more Output.
//
// While a follower is quiet, the caller watches the node of its leader, and calls Suspect if that is silent, or Wake if it has restarted. A quiet
// member does not count the ticks until sleep: the caller calls SleepAlone.
func (c *Core) Settle() bool {
	q := &c.quietness
	was := q.quiet
	if q.quiet = q.allowed && !c.asleep && c.storageErr == nil && c.needsNoTicks(); !q.quiet {
		return false
	}
	if c.role == Leader && !was {
		c.electionElapsed, c.heartbeatElapsed = 0, 0
		for i := range c.peers {
			p := &c.peers[i]
			p.active, p.activeBefore = p.Match == c.log.last, false
		}
	}
	c.log.evict(c.applied, c.state.Commit, 1, c.cfg.CacheBytes+4*c.cfg.MaxApplyBytes) // no follower needs what is applied
	return true
}

func (c *Core) needsNoTicks() bool {
	if c.role != Leader {
		return c.role == Follower && c.leader != 0 && c.quietness.trusts && c.noVoteTicks == 0 && c.install == nil && c.installing == 0 &&
			c.state.Commit == c.log.last && c.Configuration().Contains(c.leader) // if the news of a commit is lost, its pre-vote asks for it
	}
	if c.quietness.loud > 0 || c.sleep.trying || c.cfg.SleepTicks > 0 && c.sleep.idle >= c.cfg.SleepTicks || c.state.Commit != c.log.last {
		return false
	}
	for i := range c.peers {
		if p := &c.peers[i]; p.id != c.cfg.ID && p.Match > p.commitSent {
			return false
		}
	}
	return c.idle()
}

// sendDueHeartbeats is sendHeartbeats without the followers that are quiet, if the leader only waits for others to catch up. It still hears each of them
// in each election timeout, at least once.
func (c *Core) sendDueHeartbeats() {
	if !c.quietness.allowed || c.quietness.loud > 0 || c.state.Commit != c.log.last || len(c.reads) > 0 || c.transfer.target != 0 {
		c.sendHeartbeats()
		return
	}
	c.heartbeatElapsed = 0
	c.openRound()
	for i := range c.peers {
		p := &c.peers[i]
		if heard := p.active && c.electionElapsed-p.heardAt < c.cfg.ElectionTicks/2; !heard || p.Match != c.log.last || p.commitSent != c.log.last {
			c.remind(p)
		}
	}
}

// remind sends a heartbeat that no commit or read waits for. A follower that lags and does not answer gets only
// two or three in each election timeout. If its node is overloaded, thousands of leaders wait for it, and their
// heartbeats would keep it so.
func (c *Core) remind(p *peer) {
	every := uint8(min(max(1, c.cfg.ElectionTicks/c.cfg.HeartbeatTicks*2/5), 128))
	if p.unanswered == 0 || p.Match == c.log.last || p.commitSent < p.Match {
		c.sendHeartbeat(p)
	}
	p.unanswered = (p.unanswered + 1) % every
}

// Quiet returns what Settle returned last.
func (c *Core) Quiet() bool { return c.quietness.quiet }

// Suspect tells a member that its leader, or for a leader some of its followers, were not heard for some ticks. A follower that may be quiet continues as
// if it had got these ticks, up to one election timeout. If it had another reason to doubt its leader, it campaigns at the next tick.
// With leases, only those ticks count for which the follower itself has not heard its leader.
func (c *Core) Suspect(ticks int) {
	ticks = c.skippable(ticks)
	switch {
	case c.asleep:
	case c.role == Leader:
		c.getLoud()
		for i := range c.peers {
			if p := &c.peers[i]; c.gone(p) {
				p.active = false
			}
		}
	case c.quietness.allowed && !c.quietness.trusts && c.leader != 0 && ticks >= c.cfg.ElectionTicks:
		c.electionElapsed = max(c.electionElapsed, c.electionTimeout-1) // another member has noticed it first, and was refused
	case c.quietness.allowed:
		c.electionElapsed = max(c.electionElapsed, min(ticks, c.cfg.ElectionTicks))
		if c.UsesLeases() && c.quietness.trusts {
			// The caller notices silence a little later than ticks would have. Half of the random wait makes up for that.
			c.electionTimeout = (c.electionTimeout + c.cfg.ElectionTicks) / 2
		}
		fallthrough
	default:
		c.quietness.trusts = false
	}
}

// getLoud makes a leader send heartbeats for a while: for long enough that a few may be lost, and that it notices a lost quorum.
func (c *Core) getLoud() {
	if c.quietness.quiet && c.quietness.loud == 0 {
		c.heartbeatElapsed = c.cfg.HeartbeatTicks
	}
	if c.quietness.allowed {
		c.quietness.loud = uint8(min(c.cfg.ElectionTicks+1, 255))
	}
}

// stepQuiet handles signs that some member has no leader. This member may be quiet, or become so soon.
func (c *Core) stepQuiet(m *Message) {
	switch {
	case m.Kind != MsgPreVote && m.Kind != MsgVote && m.Kind != MsgWakeUp || !c.quietness.allowed:
	case c.role == Leader:
		if c.peerOf(m.From) != nil || m.Kind != MsgWakeUp { // see stepAsleep
			c.getLoud()
		}
	case c.quietness.trusts && (m.Kind != MsgWakeUp || m.From == c.leader):
		if c.quietness.trusts = false; m.From != c.leader {
			c.wakeLeader()
		}
	}
}

// abdicate ends a leadership within its term. Quiet followers would not notice that.
func (c *Core) abdicate() {
	if c.quietness.allowed {
		for i := range c.peers {
			if id := c.peers[i].id; id != c.cfg.ID {
				c.send(Message{Kind: MsgWakeUp, To: id})
			}
		}
	}
	c.becomeFollower(c.state.Term, 0)
}

// stayAwakeForCall is stayAwake for a call, whose own messages wake the followers. If they are lost, the leader does not become quiet.
func (c *Core) stayAwakeForCall() {
	if !c.asleep || !c.quietness.allowed || len(c.behind) > 0 {
		c.stayAwake()
		return
	}
	c.wakeAlone()
	c.heartbeatElapsed = 0
	c.openRound()
}

// TellCommit makes a leader tell its followers of the commit now, and not at the next tick, if that is all that keeps it from being quiet. Call it
// if no other entry is likely to take the commit index along soon.
func (c *Core) TellCommit() {
	if c.role != Leader || !c.quietness.allowed || c.state.Commit != c.log.last {
		return
	}
	untold := false
	for i := range c.peers {
		p := &c.peers[i]
		if p.Match != c.log.last {
			return
		}
		untold = untold || p.id != c.cfg.ID && p.commitSent < p.Match
	}
	c.mustSendCommits = c.mustSendCommits || untold
}

// RepeatCommit makes a leader tell its followers of the commit index now, even if it has told them before.
func (c *Core) RepeatCommit() {
	if c.role != Leader || c.asleep {
		return
	}
	for i := range c.peers {
		c.peers[i].commitSent = 0
	}
	c.mustSendCommits = true
}

// SleepAlone puts a quiet member to sleep without asking the others, and reports whether it could: it must have applied its whole log. It frees
// memory, and lets Rest and ForgetLeader follow. A quiet member knows all that it would learn if the group fell asleep together.
func (c *Core) SleepAlone() bool {
	last := c.log.last
	if !c.quietness.quiet || c.asleep || c.state.Commit != last || c.log.durable != last || c.applied != last || !c.stateDurable() || !c.needsNoTicks() {
		return false
	}
	if c.role == Leader {
		c.leaderFallsAsleep()
	} else {
		c.followerFallsAsleep()
	}
	return true
}
