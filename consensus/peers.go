package consensus

import (
	"github.com/raftfleet/raftfleet/consensus/quorum"
	"github.com/raftfleet/raftfleet/consensus/tracker"
)

// peer is what a leader or candidate knows about one member. The leader is its own peer, and its Match is what is durable
// on its own disk.
type peer struct {
	id MemberID
	tracker.Progress

	voter, outgoing bool // the halves of the configuration to which it belongs
	leaving         bool // it is in the committed configuration, but no longer in the one in force

	vote          vote
	active        bool  // heard since quorum was last checked
	activeBefore  bool  // heard in the interval before that
	heardAt       int   // electionElapsed when it was last heard
	probe         bool  // send an append even without entries
	unanswered    uint8 // heartbeats that were due since it was last heard, see remind
	slept         bool  // answered the present MsgSleep
	fast          bool  // it was in the quorum that confirmed the last reads, see askFastPeers
	roundSeen     uint64
	roundPromised uint64 // the last round whose answer did not decline the promise
	commitSent    uint64 // the highest commit index that was sent
	beatMatch     uint64 // Match at the last heartbeat's answer
}

type vote uint8

const (
	voteNone vote = iota
	voteYes
	voteNo
)

func (c *Core) peerOf(id MemberID) *peer {
	for i := range c.peers {
		if c.peers[i].id == id {
			return &c.peers[i]
		}
	}
	return nil
}

// rebuildPeers updates the peers after a change of the configuration. They are the members in force, those of the committed
// configuration that are leaving (they must still learn of it), and this member. Pointers to peers are invalid afterwards.
func (c *Core) rebuildPeers() {
	config := c.Configuration()
	committed, _ := c.ConfigurationAt(c.state.Commit)
	old := c.peers
	size := len(config.Voters) + len(config.Outgoing) + len(config.Learners)
	c.peers = make([]peer, 0, size)
	add := func(id MemberID) {
		if c.peerOf(id) != nil {
			return
		}
		p := peer{id: id, active: true}
		p.Reset(0, c.log.last+1)
		for i := range old {
			if old[i].id == id {
				p = old[i]
			}
		}
		p.voter, p.outgoing = hasMember(config.Voters, id), hasMember(config.Outgoing, id)
		p.leaving = !config.Contains(id)
		c.peers = append(c.peers, p)
	}
	add(c.cfg.ID)
	for _, from := range [...]*Configuration{config, committed} {
		for _, set := range [...][]Member{from.Voters, from.Outgoing, from.Learners} {
			for _, m := range set {
				add(m.ID)
			}
		}
		if config == committed || c.role != Leader {
			break
		}
	}
}

// quorumMatch returns the highest index that is durable at a quorum.
func (c *Core) quorumMatch() uint64 { return c.quorumValue(func(p *peer) uint64 { return p.Match }) }

// quorumRound returns the highest round that a quorum has answered.
func (c *Core) quorumRound() uint64 { return c.quorumValue(c.roundSeen) }

// quorumValue returns the highest value that a quorum has reached, in both halves of a joint configuration.
func (c *Core) quorumValue(value func(*peer) uint64) uint64 {
	var room [7]uint64
	values := room[:0]
	for i := range c.peers {
		if p := &c.peers[i]; p.voter {
			values = append(values, value(p))
		}
	}
	reached := quorum.Committed(values)
	if !c.Configuration().Joint() {
		return reached
	}
	values = values[:0]
	for i := range c.peers {
		if p := &c.peers[i]; p.outgoing {
			values = append(values, value(p))
		}
	}
	return min(reached, quorum.Committed(values))
}

// tally returns the result of a vote in which count says how each voter votes.
func (c *Core) tally(count func(*peer) vote) quorum.Result {
	var voters, outgoing [3]int // by vote
	for i := range c.peers {
		p := &c.peers[i]
		v := count(p)
		if p.voter {
			voters[v]++
		}
		if p.outgoing {
			outgoing[v]++
		}
	}
	result := func(n [3]int) quorum.Result {
		return quorum.Vote(n[voteNone]+n[voteYes]+n[voteNo], n[voteYes], n[voteNo])
	}
	return quorum.Both(result(voters), result(outgoing))
}

func (c *Core) roundSeen(p *peer) uint64 {
	if p.id == c.cfg.ID {
		return c.round
	}
	return p.roundSeen
}

// recent reports whether a follower was heard within the last election timeout. It is only for Status and MinMatch.
func (c *Core) recent(p *peer) bool {
	if c.quietness.quiet && c.gone(p) {
		return false
	}
	return c.answers(p) || p.activeBefore && p.heardAt > c.electionElapsed
}

// answers reports whether a member was heard since the last call of quorumActive, or sleeps already and has nothing to say.
func (c *Core) answers(p *peer) bool {
	return p.id == c.cfg.ID || p.active || c.sleep.trying && p.slept
}

// quorumActive reports whether a quorum was heard since the last call.
func (c *Core) quorumActive() bool {
	heard := c.quorumAnswers()
	for i := range c.peers {
		p := &c.peers[i]
		p.activeBefore, p.active = p.active, false
	}
	return heard
}

// quorumAnswers is quorumActive without starting a new period.
func (c *Core) quorumAnswers() bool {
	return c.tally(func(p *peer) vote {
		if c.answers(p) {
			return voteYes
		}
		return voteNone
	}) == quorum.Won
}
