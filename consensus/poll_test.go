package consensus

import "testing"

func TestHazard293_APollCountsOnlyItsOwnAnswers(t *testing.T) {
	p := Poll{Leader: 1, Term: 3, Round: 7}
	for id := range MemberID(5) {
		p.Voters = append(p.Voters, Member{ID: id + 1, Node: uint64(id) + 11})
	}
	answerOf := func(id MemberID) Message {
		follower := Record{ID: id, State: HardState{Term: 3}, Leader: 1}
		step, ok := follower.Step(new(p.Heartbeat(id)))
		if !ok || step.Sync {
			t.Fatalf("a record does not answer at once: %+v", step)
		}
		return step.Reply
	}
	for _, c := range []struct {
		what    string
		from    MemberID
		node    uint64
		change  func(*Message)
		missing int
	}{
		{"an earlier round", 2, 12, func(m *Message) { m.Context-- }, 2},
		{"an earlier term", 2, 12, func(m *Message) { m.Term-- }, 2},
		{"a later term", 2, 12, func(m *Message) { m.Term++ }, 2},
		{"another kind", 2, 12, func(m *Message) { m.Kind = MsgSleepReply }, 2},
		{"another receiver", 2, 12, func(m *Message) { m.To = 4 }, 2},
		{"the leader itself", 2, 11, func(m *Message) { m.From = 1 }, 2},
		{"another node", 2, 13, nil, 2},
		{"no voter", 6, 16, nil, 2},
		{"the first answer", 2, 12, nil, 1},
		{"its duplicate", 2, 12, nil, 1},
		{"the second answer", 5, 15, nil, 0},
	} {
		m := answerOf(c.from)
		if c.change != nil {
			c.change(&m)
		}
		p.Step(c.node, &m)
		if p.Missing() != c.missing {
			t.Fatalf("after %s, %d answers are missing, want %d", c.what, p.Missing(), c.missing)
		}
	}
}
