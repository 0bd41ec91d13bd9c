package consensus

import "testing"

// Hazard 190: a leader that waits for a learner sends fewer heartbeats to the followers that are quiet, and enough to hear a quorum.
func TestHazard190_ALeaderThatWaitsForALearnerStillHearsItsFollowers(t *testing.T) {
	const learner, ticks = 4, 60
	s := newSolo(t, Config{}, voters(1, 2, 3))
	s.lead(2, 3)
	s.AllowQuiet(true)
	index, err := s.ProposeChange(Change{AddLearners: []Member{{ID: learner, Node: learner}}}, s.ConfigIndex())
	if err != nil {
		t.Fatal(err)
	}
	s.sync()
	for _, follower := range []MemberID{2, 3} {
		s.hear(Message{Kind: MsgAppendReply, From: follower, Term: s.Term(), Index: index})
	}
	heartbeats := make(map[MemberID]int)
	for range ticks {
		s.Tick(s.now)
		for _, m := range s.sync() {
			if heartbeats[m.To]++; m.To != learner && m.Context != 0 {
				s.hear(Message{Kind: MsgHeartbeatReply, From: m.To, Term: m.Term, Context: m.Context})
			}
		}
	}
	if usual := ticks / s.cfg.HeartbeatTicks; s.Role() != Leader || heartbeats[learner] < usual || heartbeats[2] > usual/2 {
		t.Errorf("a %v after these heartbeats: %v", s.Role(), heartbeats)
	}
}
