package consensus

import (
	"errors"
	"fmt"
	"strings"
	"testing"
)

// CheckRecord is explore.CheckRecord, see record_check_test.go.
var CheckRecord func(
	core *Core, m *Message, clone func() *Core, restart func(HardState) (*Core, error),
) (accepted bool, err error)

// recordKinds are the kinds of messages that a Record may accept.
var recordKinds = []MessageKind{MsgAppend, MsgSnapshot, MsgHeartbeat, MsgSleep, MsgPreVote, MsgVote}

// checkRecord compares a member's Record with its Core, for a message that is about to arrive.
func (c *cluster) checkRecord(n *testNode, m *Message) {
	noRandom := func(int) int { return 0 } // so that the check does not change the schedule
	clone := func() *Core {
		twin := n.core.Clone(&n.disk)
		twin.cfg.Rand = noRandom
		return twin
	}
	restart := func(state HardState) (*Core, error) {
		cfg := n.core.cfg
		cfg.Rand = noRandom
		return New(cfg, &n.disk, Start{State: state, Snapshot: n.disk.snap, LastIndex: n.disk.last(), Applied: state.Commit})
	}
	accepted, err := CheckRecord(n.core, m, clone, restart)
	if err != nil {
		c.fail("member %d: %v", n.id, err)
	}
	if accepted {
		c.recordSteps[m.Kind]++
	}
}

func describeRecord(core *Core) string {
	r, ok := core.Record()
	if !ok {
		return "cannot be a record"
	}
	return showRecord(&r)
}

func showRecord(r *Record) string {
	return fmt.Sprintf("term=%d vote=%v leader=%v commit=%d last=%d/%d",
		r.State.Term, r.State.Vote, r.Leader, r.State.Commit, r.Last, r.LastTerm)
}

func describeRecordStep(core *Core, m *Message) string {
	r, ok := core.Record()
	if !ok {
		return "it cannot be a record now"
	}
	step, ok := r.Step(m)
	if !ok {
		return "the record needs a core"
	}
	did := []string{"the record becomes " + showRecord(&step.Next)}
	if step.Sync {
		did = append(did, "syncs")
	}
	if step.Reply.Kind != 0 {
		did = append(did, fmt.Sprintf("replies %v", step.Reply))
	}
	return strings.Join(did, ", ")
}

func TestHazard293_ARecordFollowsAndVotes(t *testing.T) { playStory(t, "hazard_293_record") }

// The comparison with a Core seldom or never sees these cases. Some of the messages come only after a disk was rolled
// back, and a Core accepts others.
func TestHazard293_WhatARecordLeavesToACore(t *testing.T) {
	follower := Record{ID: 3, State: HardState{Term: 3, Vote: 1, Commit: 6}, Leader: 1, Last: 7, LastTerm: 3, Round: 5}
	leaderless := Record{ID: 3, State: HardState{Term: 3, Commit: 7}, Last: 7, LastTerm: 3}
	uncommitted, led := leaderless, leaderless
	uncommitted.State.Commit, led.Leader = 6, 1
	config := voters(1, 2, 3)
	snapshot := func(term uint64, meta SnapshotMeta) Message {
		meta.Config = config
		return Message{Kind: MsgSnapshot, From: 1, Term: term, Snapshot: &meta}
	}
	for name, c := range map[string]struct {
		record  Record
		message Message
	}{
		"a commit beyond its log":   {follower, Message{Kind: MsgHeartbeat, From: 1, Term: 3, Commit: 8, LogTerm: 3}},
		"a commit of another entry": {follower, Message{Kind: MsgHeartbeat, From: 2, Term: 4, Commit: 7, LogTerm: 4}},
		"a longer promise":          {follower, Message{Kind: MsgHeartbeat, From: 1, Term: 3, HintIndex: 10, Context: 6}},
		"a second leader":           {follower, Message{Kind: MsgHeartbeat, From: 2, Term: 3, Context: 6}},
		"an earlier term":           {follower, Message{Kind: MsgHeartbeat, From: 1, Term: 2, Context: 6}},
		"a term that is too far":    {follower, Message{Kind: MsgHeartbeat, From: 1, Term: 4 + maxTermsAhead}},
		"a late request to sleep": {
			follower, Message{Kind: MsgSleep, From: 1, Term: 3, Index: 7, LogTerm: 3, Commit: 7, Context: 4},
		},
		"a change of members": {follower, Message{
			Kind: MsgAppend, From: 1, Term: 3, Index: 7, LogTerm: 3,
			Entries: []Entry{{Index: 8, Term: 3, Kind: EntryConfig, Data: config.AppendBinary(nil)}},
		}},
		"a snapshot of other members":     {follower, snapshot(3, SnapshotMeta{Index: 9, Term: 3, ConfigIndex: 8})},
		"a snapshot within its log":       {follower, snapshot(3, SnapshotMeta{Index: 7, Term: 3})},
		"a snapshot of an earlier term":   {follower, snapshot(3, SnapshotMeta{Index: 9, Term: 2})},
		"a snapshot that begins a term":   {follower, snapshot(4, SnapshotMeta{Index: 9, Term: 4})},
		"a vote with uncommitted entries": {uncommitted, Message{Kind: MsgVote, From: 2, Term: 4, Index: 7, LogTerm: 3}},
		"a vote against its leader":       {led, Message{Kind: MsgVote, From: 2, Term: 4, Index: 7, LogTerm: 3}},
		"a pre-vote against its leader":   {led, Message{Kind: MsgPreVote, From: 2, Term: 4, Index: 7, LogTerm: 3}},
		"a handover":                      {leaderless, Message{Kind: MsgTimeoutNow, From: 1, Term: 3}},
	} {
		c.message.To = c.record.ID
		if step, ok := c.record.Step(&c.message); ok {
			t.Errorf("%s: %+v", name, step)
		}
	}
}

// The other members were rolled back to a log that ends at entry 2, and have elected a leader of term 3 again.
func TestHazard293_ARecordDoesNotHideADivergedLog(t *testing.T) {
	disk := firstDisk(voters(1, 2, 3))
	disk.log = []Entry{{Index: 2, Term: 2}, {Index: 3, Term: 2}, {Index: 4, Term: 3}}
	start := Start{State: HardState{Term: 3, Commit: 4}, Snapshot: disk.snap, LastIndex: disk.last()}
	core, err := New(Config{ID: 3, Rand: func(int) int { return 0 }}, &disk, start)
	if err != nil {
		t.Fatal(err)
	}
	m := Message{Kind: MsgAppend, From: 1, To: 3, Term: 3, Index: 2, LogTerm: 2, Entries: []Entry{{Index: 3, Term: 3}}}
	record, ok := core.Record()
	if !ok {
		t.Fatal("the member cannot be a record")
	}
	if step, ok := record.Step(&m); ok {
		t.Errorf("the record replies %v", step.Reply)
	}
	if err := core.Step(m); !errors.Is(err, ErrDiverged) {
		t.Errorf("the core returns %v", err)
	}
}

func TestANoteChangesNothing(t *testing.T) {
	var states [2]string
	for i, note := range [][]byte{nil, []byte("note")} {
		s := newSolo(t, Config{}, voters(1, 2, 3))
		entries := []Entry{{Index: 2, Term: 2}}
		s.hear(Message{Kind: MsgAppend, From: 2, Term: 2, Index: 1, LogTerm: 1, Entries: entries, Note: note})
		for _, reply := range s.sync() {
			states[i] += string(AppendMessage(nil, &reply))
		}
		states[i] += string(s.AppendFingerprint(nil))
	}
	if states[0] != states[1] {
		t.Errorf("the replies and the state are %x without a note, and %x with one", states[0], states[1])
	}
}

func TestRepeatCommit(t *testing.T) {
	s := newSolo(t, Config{}, voters(1, 2, 3))
	s.AllowQuiet(true)
	expect := func(when string, count int) {
		t.Helper()
		sent := s.sync()
		if len(sent) != count {
			t.Fatalf("%s, it sends %v", when, sent)
		}
		for _, m := range sent {
			if m.Kind != MsgHeartbeat || m.Commit != s.LastIndex() || m.Context != 0 {
				t.Errorf("%s, it sends %v instead of the commit alone", when, m)
			}
		}
	}
	s.RepeatCommit()
	expect("as a follower", 0)

	s.lead(2, 3)
	for _, follower := range []MemberID{2, 3} {
		s.hear(Message{Kind: MsgAppendReply, From: follower, Term: s.Term(), Index: s.LastIndex()})
	}
	s.TellCommit()
	s.sync()
	s.TellCommit()
	expect("when the followers know the commit", 0)
	s.RepeatCommit()
	expect("when it repeats the commit", 2)

	if !s.Settle() || !s.SleepAlone() {
		t.Fatalf("the leader does not fall asleep: %+v", s.Status())
	}
	s.RepeatCommit()
	expect("asleep", 0)
	if !s.Asleep() {
		t.Error("the leader has woken up")
	}
}
