package session

import "github.com/raftfleet/raftfleet/group"

// smallAnswer is the size up to which callers send no receipts. A receipt would take about as many bytes as it frees.
const smallAnswer = 64

// Received drops the answer of a command whose caller has it. The slot keeps the command's sequence, so a late copy is
// refused. A late receipt changes nothing, because its slot has another sequence by then.
func (t *Sessions) Received(id group.CommandID) {
	s, at := t.find(id.Session), SlotOf(id.Sequence)
	if s != nil && at < len(s.slots) && s.slots[at].sequence == id.Sequence {
		t.forget(s.slots[at])
	}
}

// EndIdle is Expire for an entry that does not move the group's time. The table keeps its time too, so that a clock
// that was wrong for this entry does not delay the end of later sessions.
func (t *Sessions) EndIdle(now int64) {
	for t.oldest != nil && now-t.oldest.active > t.ttl {
		t.remove(t.oldest)
	}
}

// LargeAnswerBytes returns the total size of the kept answers that are large enough for a receipt.
func (t *Sessions) LargeAnswerBytes() int { return t.largeBytes }

// largeSize returns what an answer adds to LargeAnswerBytes.
func largeSize(answer []byte) int {
	if len(answer) <= smallAnswer {
		return 0
	}
	return len(answer)
}
