package consensus

// maxReads bounds the reads that wait.
const maxReads = 1 << 16

// pendingRead waits for a round of heartbeats that a quorum answers. This proves that the leader still led when the read
// arrived. The round is 0 until it begins.
type pendingRead struct {
	id, round, index uint64
}

// Read asks the leader for an index at which its state answers a linearizable read (thesis 6.4). The answer comes in
// Output.Reads with the same id, unless the role or the term changes before. Reads between two Outputs share one round.
func (c *Core) Read(id uint64) error {
	if c.role != Leader {
		return ErrNotLeader
	}
	if len(c.reads) >= maxReads {
		return ErrOverloaded
	}
	c.stayAwakeForCall()
	c.reads = append(c.reads, pendingRead{id: id})
	return nil
}

// readsWaiting reports whether reads wait for a round that can be opened.
func (c *Core) readsWaiting() bool {
	return len(c.reads) > 0 && c.reads[len(c.reads)-1].round == 0 && c.committedInTerm()
}

// startReads begins one round for the reads that arrived since the last one. Their index is the present commit index. Before
// the first commit of the term, other entries may be committed already, so reads wait until then.
func (c *Core) startReads() {
	if !c.readsWaiting() {
		return
	}
	round := c.round + 1
	for i := len(c.reads) - 1; i >= 0 && c.reads[i].round == 0; i-- {
		c.reads[i].round, c.reads[i].index = round, c.state.Commit
	}
	if !c.askFastPeers() {
		c.sendHeartbeats()
	}
	c.confirmRounds()
}

// openRound numbers the next heartbeats. A member that echoes the number followed this leader after this moment.
func (c *Core) openRound() {
	c.round++
	c.lease.open(c.round, c.now, c.leaseNanos())
}

// confirmRounds answers the reads, and extends the lease, for the rounds that a quorum has answered.
func (c *Core) confirmRounds() {
	if len(c.reads) == 0 && c.lease.opened == 0 {
		return
	}
	round := c.quorumRound()
	if c.lease.opened > 0 {
		c.lease.confirm(c.promisedRound(), c.cfg.LeaseNanos)
	}
	done := 0
	for done < len(c.reads) && c.reads[done].round != 0 && c.reads[done].round <= round {
		c.readsReady = append(c.readsReady, ReadReady{ID: c.reads[done].id, Index: c.reads[done].index})
		done++
	}
	if done > 0 {
		c.reads = append(c.reads[:0], c.reads[done:]...)
		c.noteFastPeers(round)
	}
}
