package explore

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/raftfleet/raftfleet/consensus"
)

// Twins makes the cores with which CheckRecord compares a record. They only read the member's disk.
type Twins struct {
	// Clone returns a copy of the member's core.
	Clone func() *consensus.Core
	// Restart returns a new core from the member's disk, with a state whose commit index may be newer than the disk's.
	Restart func(consensus.HardState) (*consensus.Core, error)
}

// CheckRecord checks that consensus.Record refines consensus.Core: if the record of a member accepts a message, a core
// ends with the same term, vote, leader, log and commit index, sends the same reply, and waits for its disk exactly if
// the record does. So whatever a test shows for cores also holds if some of them are records.
//
// It checks the record as it is against a copy of the core. It also checks the record without its leader against a
// restarted core, since a caller may clear the leader at any time. It reports whether either record accepted the
// message, and does not change the core.
func CheckRecord(core *consensus.Core, m *consensus.Message, twins Twins) (accepted bool, err error) {
	record, ok := core.Record()
	if !ok {
		return false, nil
	}
	if step, ok := record.Step(m); ok {
		accepted = true
		if err := compareStep(twins.Clone(), m, &step); err != nil {
			return true, fmt.Errorf("the record %+v accepts %v, but %w", record, m, err)
		}
	}
	record.Leader, record.Round = 0, 0
	step, ok := record.Step(m)
	if !ok {
		return accepted, nil
	}
	restarted, err := twins.Restart(record.State)
	if err == nil {
		err = compareStep(restarted, m, &step)
	}
	if err != nil {
		return true, fmt.Errorf("the record %+v accepts %v, but after a restart %w", record, m, err)
	}
	return true, nil
}

// compareStep passes a message to a core, and returns an error unless that does the same as a record.
func compareStep(core *consensus.Core, m *consensus.Message, step *consensus.RecordStep) error {
	if m.Kind == consensus.MsgSleep || core.HasOutput() {
		drain(core)
	}
	if core.Asleep() && m.Kind != consensus.MsgPreVote && m.Kind != consensus.MsgVote && core.Leader() != 0 {
		core.Wake() // asleep, it would not answer a repeated message
		drain(core)
	}
	did, err := stepAndDrain(core, m)
	if err == nil && m.Kind == consensus.MsgSleep && !core.Asleep() {
		// A core sleeps only once it has applied its log, so the leader asks again. A record applies nothing.
		var again reaction
		again, err = stepAndDrain(core, m)
		did.replies = again.replies
	}
	if err != nil {
		return fmt.Errorf("a core refuses it: %w", err)
	}
	switch next, ok := core.Record(); {
	case !ok || next != step.Next:
		return fmt.Errorf("a core becomes %+v and the record %+v", next, step.Next)
	case !slices.EqualFunc(did.entries, step.Entries, sameEntry):
		return fmt.Errorf("a core writes %v and the record %v", did.entries, step.Entries)
	case did.installed != step.Installs:
		return fmt.Errorf("a core installs a snapshot: %t, and the record: %t", did.installed, step.Installs)
	case did.synced != step.Sync:
		return fmt.Errorf("a core syncs: %t, and the record: %t", did.synced, step.Sync)
	case !sameReply(did.replies, &step.Reply, step.Next.Last):
		return fmt.Errorf("a core replies %v and the record %v", did.replies, step.Reply)
	}
	return nil
}

// A reaction is what a core has done until it had no more output.
type reaction struct {
	entries           []consensus.Entry
	synced, installed bool
	replies           []consensus.Message
}

func stepAndDrain(core *consensus.Core, m *consensus.Message) (reaction, error) {
	if err := core.Step(*m); err != nil {
		return reaction{}, err
	}
	return drain(core), nil
}

// drain reports all writes of a core as durable and all committed entries as applied, without carrying them out.
func drain(core *consensus.Core) (did reaction) {
	var o consensus.Output
	for {
		for index := core.AppliedIndex() + 1; index <= core.Commit() && index == core.AppliedIndex()+1; index++ {
			core.Applied(index)
		}
		if !core.HasOutput() {
			return did
		}
		core.Output(&o)
		for _, m := range o.Messages {
			// Only a core with a clock doubts its leader, and a heartbeat without a round needs no answer.
			if m.Kind != consensus.MsgWakeUp && (m.Kind != consensus.MsgHeartbeatReply || m.Context != 0) {
				did.replies = append(did.replies, m)
			}
		}
		if o.Write.Ticket != 0 {
			did.entries, did.synced = append(did.entries, o.Write.Entries...), true
			did.installed = did.installed || o.Write.Install != nil
			core.Persisted(o.Write.Ticket)
		}
	}
}

func sameEntry(a, b consensus.Entry) bool {
	return a.Index == b.Index && a.Term == b.Term && a.Kind == b.Kind && bytes.Equal(a.Data, b.Data)
}

// sameReply reports whether a core has sent a record's reply and nothing else. A core may acknowledge more of its log,
// because it remembers what earlier messages have matched.
func sameReply(ofCore []consensus.Message, ofRecord *consensus.Message, last uint64) bool {
	if len(ofCore) != 1 {
		return len(ofCore) == 0 && ofRecord.Kind == 0
	}
	m := ofCore[0]
	if m.Kind == consensus.MsgAppendReply && !m.Reject && m.Index <= last {
		m.Index = min(m.Index, ofRecord.Index)
	}
	return bytes.Equal(consensus.AppendMessage(nil, &m), consensus.AppendMessage(nil, ofRecord))
}
