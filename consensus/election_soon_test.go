package consensus

import "testing"

func TestHazard216_AfterASplitVoteTheBetterCandidateTriesAgainSoon(t *testing.T) {
	for _, c := range []struct {
		name  string
		ahead uint64 // entries that the rival has more
		soon  bool
	}{{"equal logs and a lower id", 0, true}, {"a shorter log", 1, false}} {
		s := newSolo(t, Config{}, voters(1, 2, 3))
		s.campaign(0)
		s.sync()
		s.hear(Message{Kind: MsgVote, From: 2, Term: s.Term(), Index: s.LastIndex() + c.ahead, LogTerm: s.log.lastTerm()})
		if soon := s.TicksToElection() <= 1+s.cfg.HeartbeatTicks; soon != c.soon || s.Role() != Candidate {
			t.Errorf("with %s the %v tries again after %d ticks", c.name, s.Role(), s.TicksToElection())
		}
	}
}

// Nodes notice a silent one at different times. The member that noticed first has asked for a vote in vain, and waits a whole timeout.
func TestHazard216_AFollowerThatRefusedAVoteCampaignsOnceItsLeaderIsSuspect(t *testing.T) {
	s := newSolo(t, Config{}, voters(1, 2, 3))
	s.AllowQuiet(true)
	s.hear(Message{Kind: MsgHeartbeat, From: 2, Term: 5})
	s.sync()
	s.hear(Message{Kind: MsgPreVote, From: 3, Term: 6, Index: s.LastIndex(), LogTerm: s.log.lastTerm()})
	s.Settle()
	if s.Suspect(s.cfg.ElectionTicks); s.TicksToElection() != 1 {
		t.Errorf("it campaigns after %d ticks", s.TicksToElection())
	}
}
