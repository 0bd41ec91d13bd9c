package consensus

import "testing"

func TestACatchUpBringsARecordUpToDate(t *testing.T) {
	u := CatchUp{Leader: 1, Follower: Member{ID: 3, Node: 13}, Term: 5, Last: 9, Round: 2}
	follower := Record{ID: 3, State: HardState{Term: 4, Vote: 3, Commit: 7}, Last: 7, LastTerm: 4}
	exchange := func(m Message, want CatchUpAnswer) Message {
		t.Helper()
		step, ok := follower.Step(&m)
		if got := u.Step(13, &step.Reply); !ok || got != want {
			t.Fatalf("the record answers %v with %v, which means %d, want %d", m, step.Reply, got, want)
		}
		follower = step.Next
		return step.Reply
	}
	lack := exchange(u.Probe(), Lacking)
	entries := []Entry{{Index: 8, Term: 5, Kind: EntryEmpty}, {Index: 9, Term: 5}}
	exchange(u.Append(lack.HintIndex, lack.HintTerm, entries[:1]), Unrelated)
	complete := exchange(u.Append(8, 5, entries[1:]), Complete)
	if follower.Last != 9 || follower.State.Commit != 9 || follower.Leader != 1 {
		t.Errorf("the follower ends as %+v", follower)
	}
	exchange(u.Probe(), Complete)
	if step, ok := follower.Step(new(u.Notice(3))); !ok || step.Sync || step.Reply.Kind != 0 {
		t.Errorf("a notice causes %+v", step)
	}

	for what, change := range map[string]func(*Message){
		"an earlier term":       func(m *Message) { m.Term-- },
		"a later term":          func(m *Message) { m.Term++ },
		"another member":        func(m *Message) { m.From = 2 },
		"another leader":        func(m *Message) { m.To = 2 },
		"another kind":          func(m *Message) { m.Kind = MsgHeartbeatReply },
		"a shorter log":         func(m *Message) { m.Index-- },
		"an earlier rejection":  func(m *Message) { m.Reject, m.Index = true, 7 },
		"a later leader's work": func(m *Message) { m.Reject, m.Index = true, 10 },
	} {
		m := complete
		change(&m)
		if u.Step(13, &m) != Unrelated {
			t.Errorf("%s counts as an answer", what)
		}
	}
	if u.Step(12, &complete) != Unrelated {
		t.Error("another node can answer")
	}
}
