package consensus

import "testing"

// unload gives up the core of a sleeping member and makes another one from the disk. Both must be equal. It returns false if the member
// cannot rest.
func (c *cluster) unload(n *testNode) bool {
	if !n.core.Asleep() || len(n.writes) > 0 || len(n.committed) > 0 {
		return false
	}
	rested, ok := n.core.Rest()
	if !ok {
		return false
	}
	c.trace("unload %d: %+v", n.id, rested)
	d := &n.disk
	core, err := New(n.cfg, d, Start{State: d.state, Snapshot: d.snap, LastIndex: d.last(), Applied: rested.Index, Rested: rested})
	if err != nil {
		c.fail("load %d: %v", n.id, err)
		return false
	}
	if rested.Leader == 0 {
		n.core = core // it goes on as after a restart
		return true
	}
	before := n.core.Clone(d)
	// These do not matter to a sleeping member: they begin anew when it wakes up, or only say how much was done long ago.
	before.electionElapsed, before.electionTimeout, before.heartbeatElapsed, before.now = core.electionElapsed, core.electionTimeout, core.heartbeatElapsed, core.now
	before.logDiscarded, before.silentSince, before.quietness.allowed = core.logDiscarded, core.silentSince, false
	if n := len(core.log.terms); n > 0 { // it may be compacted
		before.log.terms = before.log.terms[len(before.log.terms)-n:]
		before.log.terms[0].first = core.log.terms[0].first
	}
	if before.role == Leader {
		before.termStart, before.matched, before.acked, before.leaderRound = core.termStart, core.matched, core.acked, core.leaderRound
	} else {
		before.acked, before.round, before.termStart = core.acked, core.round, core.termStart
	}
	if string(before.AppendFingerprint(nil)) != string(core.AppendFingerprint(nil)) {
		c.fail("member %d was unloaded as\n%+v\nand loaded as\n%+v", n.id, *before, *core)
	}
	n.core = core
	return true
}

// unloadAll unloads the members of a group that sleeps. The next proposal must need no election.
func (c *cluster) unloadAll() {
	leader := c.leading()
	term := leader.core.Term()
	for _, m := range leader.core.Configuration().All() {
		if n := c.nodes[m.ID]; !c.unload(n) {
			c.fail("member %d cannot rest: %+v", n.id, n.core.Status())
			return
		}
	}
	if n, _, now := c.agree(); c.failure == nil && (n.id != leader.id || now != term) {
		c.fail("member %d led term %d before all were unloaded, and now %d leads term %d", leader.id, term, n.id, now)
	}
}

// Hazard 70: a member that was unloaded sleeps on as if nothing had happened: its leader still leads, its old messages are ignored, and
// a disk that has changed meanwhile is noticed.
func TestHazard70_RestStory(t *testing.T) { playStory(t, "hazard_70_rest") }

func TestHazard70_AChangedDiskEndsTheRest(t *testing.T) {
	config := voters(1, 2, 3)
	meta := SnapshotMeta{Index: 5, Term: 3, Config: config, ConfigIndex: 1}
	rested := Rested{Leader: 1, Term: 3, Index: 5, Round: 9}
	start := Start{State: HardState{Term: 3, Vote: 1, Commit: 5}, Snapshot: meta, LastIndex: 5, Rested: rested}
	load := func(change func(*Start)) *Core {
		s := start
		change(&s)
		c, err := New(Config{ID: 1, Rand: func(int) int { return 0 }}, &testDisk{base: 5, baseTerm: 3, log: []Entry{{Index: 6, Term: 3}}}, s)
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	if c := load(func(*Start) {}); c.Role() != Leader || !c.Asleep() || c.round != 9 {
		t.Errorf("it does not lead on: %+v", c.Status())
	}
	for what, change := range map[string]func(*Start){
		"a newer term":                     func(s *Start) { s.State.Term, s.State.Vote = 4, 2 },
		"another entry":                    func(s *Start) { s.LastIndex = 6 },
		"an older state":                   func(s *Start) { s.Rested.Index = 6 },
		"an entry that is not applied yet": func(s *Start) { s.LastIndex, s.Rested.Index = 6, 6 },
	} {
		if c := load(change); c.Role() != Follower || c.Leader() != 0 || c.Asleep() {
			t.Errorf("%s: %+v", what, c.Status())
		}
	}
}
