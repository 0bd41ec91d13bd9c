package consensus

import (
	"fmt"
	"strings"
)

// MessageKind is the kind of a message. Names with Reply are answers.
type MessageKind uint8

const (
	// MsgAppend replicates Entries, which follow the entry (Index, LogTerm). Commit is the leader's commit index.
	MsgAppend MessageKind = 1 + iota
	// MsgAppendReply acknowledges that the follower has the leader's log durably up to Index. With Reject, the entry at
	// Index, before the new ones, does not match, and no entry after (HintIndex, HintTerm) can.
	MsgAppendReply
	// MsgHeartbeat shows that the leader is alive, and that the entry (Commit, LogTerm) is committed. Context is the
	// number of the leader's round, or 0 if it needs no answer. A leader with leases asks the follower to vote
	// for nobody else for HintIndex ticks.
	MsgHeartbeat
	// MsgHeartbeatReply returns the Context of the heartbeat. HintIndex is 1 if the follower declines the promise.
	MsgHeartbeatReply
	// MsgPreVote asks: would you vote for me in Term? The sender's log ends at (Index, LogTerm).
	MsgPreVote
	// MsgPreVoteReply says yes for the Term of the question. With Reject it says no: then Term is the replying member's
	// own, and (Index, LogTerm) is the last entry that this member knows to be committed.
	MsgPreVoteReply
	// MsgVote asks for a vote in Term. The sender's log ends at (Index, LogTerm). Context is 1 if the leader asked for
	// the election with MsgTimeoutNow.
	MsgVote
	// MsgVoteReply gives the vote. With Reject it refuses.
	MsgVoteReply
	// MsgTimeoutNow asks the receiver to start an election at once, because the leader wants to hand over.
	MsgTimeoutNow
	// MsgSnapshot asks the receiver to install a snapshot. The body is sent with it, and must be stored before the
	// message is stepped.
	MsgSnapshot
	// MsgSleep asks a follower to sleep, because the group has nothing to do. The log ends at (Index, LogTerm), and is
	// committed up to Commit. Context and HintIndex are as in MsgHeartbeat.
	MsgSleep
	// MsgSleepReply says that the follower sleeps. It returns the Context of MsgSleep.
	MsgSleepReply
	// MsgWakeUp tells a leader that a member of its sleeping group is awake. A learner that does not know the leader
	// sends it to all voters.
	MsgWakeUp

	lastMessageKind = MsgWakeUp
)

var messageKindNames = [...]string{
	MsgAppend: "Append", MsgAppendReply: "AppendReply",
	MsgHeartbeat: "Heartbeat", MsgHeartbeatReply: "HeartbeatReply",
	MsgPreVote: "PreVote", MsgPreVoteReply: "PreVoteReply",
	MsgVote: "Vote", MsgVoteReply: "VoteReply",
	MsgTimeoutNow: "TimeoutNow", MsgSnapshot: "Snapshot",
	MsgSleep: "Sleep", MsgSleepReply: "SleepReply", MsgWakeUp: "WakeUp",
}

// String returns the name of the kind, such as "AppendReply".
func (k MessageKind) String() string {
	if k >= 1 && int(k) < len(messageKindNames) {
		return messageKindNames[k]
	}
	return fmt.Sprintf("kind(%d)", uint8(k))
}

// Message is a message from one member to another. Kind says which fields are used. The others are zero.
type Message struct {
	Kind                MessageKind
	Reject              bool
	From, To            MemberID
	Term                uint64
	Index, LogTerm      uint64
	Commit              uint64
	HintIndex, HintTerm uint64
	Context             uint64
	// Entries follow Index without a gap.
	Entries []Entry
	// Snapshot is set in MsgSnapshot only.
	Snapshot *SnapshotMeta
	// Note is for the caller, who may add bytes of its own to a message that it sends. The protocol ignores them.
	// Releases before 9 cannot decode a message with a note.
	Note []byte
}

// String returns the message on one line, for tests and logs.
func (m Message) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%v->%v %v term=%d", m.From, m.To, m.Kind, m.Term)
	switch m.Kind {
	case MsgAppend, MsgPreVote, MsgVote, MsgSleep:
		fmt.Fprintf(&b, " log=%d/%d", m.Index, m.LogTerm)
	case MsgAppendReply:
		fmt.Fprintf(&b, " index=%d", m.Index)
	case MsgPreVoteReply:
		if m.Reject {
			fmt.Fprintf(&b, " committed=%d/%d", m.Index, m.LogTerm)
		}
	}
	if m.Commit != 0 {
		fmt.Fprintf(&b, " commit=%d", m.Commit)
	}
	if m.Reject {
		b.WriteString(" reject")
		if m.Kind == MsgAppendReply {
			fmt.Fprintf(&b, " hint=%d/%d", m.HintIndex, m.HintTerm)
		}
	}
	if m.Context != 0 {
		fmt.Fprintf(&b, " context=%d", m.Context)
	}
	if m.Kind == MsgHeartbeatReply && m.HintIndex == declined {
		b.WriteString(" declined")
	}
	if len(m.Entries) > 0 {
		b.WriteString(" entries=[")
		for i, e := range m.Entries {
			if i > 0 {
				b.WriteByte(' ')
			}
			fmt.Fprintf(&b, "%d/%d", e.Index, e.Term)
			switch e.Kind {
			case EntryCommand:
				fmt.Fprintf(&b, ":%q", e.Data)
			default:
				fmt.Fprintf(&b, ":%v", e.Kind)
			}
		}
		b.WriteByte(']')
	}
	if m.Snapshot != nil {
		fmt.Fprintf(&b, " snapshot=%d/%d %v", m.Snapshot.Index, m.Snapshot.Term, m.Snapshot.Config)
	}
	return b.String()
}
