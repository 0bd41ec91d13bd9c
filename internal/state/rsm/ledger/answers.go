package ledger

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"iter"
	"maps"
	"slices"

	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// Remembered is an answer that the group keeps for a time.
//
//	remembered = Until(8) Fingerprint(16) Answer(rest)
type Remembered []byte

const rememberedHead = 8 + len(protocol.ID{})

func (r Remembered) Until() int64 { return int64(binary.BigEndian.Uint64(r)) }

func (r Remembered) Fingerprint() protocol.ID { return protocol.ID(r[8:]) }

func (r Remembered) Answer() []byte { return r[rememberedHead:] }

// answers are the records of one kind that are remembered for a time. Each call with a key adds one and later drops it, on every member. In a sorted
// tree with an index by time, that would miss the cache more often.
type answers struct {
	byID map[protocol.ID]Remembered
	// due is a heap that has each answer at least once. It may still have those that were deleted or replaced.
	due []expiry
	// bound is at least the time of the last one. Like due, it can differ between members.
	bound int64
}

type expiry struct {
	until int64
	id    protocol.ID
}

func (a *expiry) compare(b *expiry) int {
	if a.until != b.until {
		return cmp.Compare(a.until, b.until)
	}
	return bytes.Compare(a.id[:], b.id[:])
}

// put sets an answer, or deletes it if r is nil. It returns the former one.
func (a *answers) put(id protocol.ID, r Remembered) (old Remembered) {
	old = a.byID[id]
	if r != nil {
		if a.byID == nil {
			a.byID = make(map[protocol.ID]Remembered)
		}
		a.byID[id] = r
		a.push(expiry{r.Until(), id})
	} else if old != nil {
		if delete(a.byID, id); len(a.byID) == 0 {
			a.bound = 0
		}
		switch last := len(a.due) - 1; id { // one that has expired, or that an evaluation takes back
		case a.due[0].id:
			a.pop()
		case a.due[last].id:
			a.due = a.due[:last]
		}
	}
	if len(a.due) > 2*len(a.byID)+8 || cap(a.due) > 4*len(a.byID)+64 {
		a.rebuild()
	}
	return old
}

// first returns the answer whose time is over first, if that is at or before now.
func (a *answers) first(now int64) (protocol.ID, bool) {
	for len(a.due) > 0 && a.due[0].until <= now {
		e := a.due[0]
		if len(a.due) == len(a.byID) {
			return e.id, true
		}
		if r := a.byID[e.id]; r != nil && r.Until() == e.until {
			return e.id, true
		}
		a.pop()
	}
	return protocol.ID{}, false
}

// outlast reports whether the time of any answer is not over.
func (a *answers) outlast(now int64) bool {
	for _, r := range a.byID {
		if r.Until() > now {
			return true
		}
	}
	return false
}

func (a *answers) sortedIDs() []protocol.ID {
	if len(a.byID) == 0 { // the iterator would allocate
		return nil
	}
	return slices.SortedFunc(maps.Keys(a.byID), func(x, y protocol.ID) int { return bytes.Compare(x[:], y[:]) })
}

// rebuild frees the memory of deleted answers. A map never does that by itself.
func (a *answers) rebuild() {
	all := a.byID
	if *a = (answers{}); len(all) > 0 {
		a.byID, a.due = make(map[protocol.ID]Remembered, len(all)), make([]expiry, 0, len(all))
	}
	for id, r := range all {
		a.byID[id] = r
		a.push(expiry{r.Until(), id})
	}
}

// push and pop are those of container/heap, which would allocate each element.
func (a *answers) push(e expiry) {
	at := len(a.due)
	a.due, a.bound = append(a.due, e), max(a.bound, e.until)
	for parent := (at - 1) / 2; at > 0 && e.compare(&a.due[parent]) < 0; at, parent = parent, (parent-1)/2 {
		a.due[at] = a.due[parent]
	}
	a.due[at] = e
}

func (a *answers) pop() {
	n, at := len(a.due)-1, 0
	e := a.due[n]
	for child := 1; child < n; at, child = child, 2*child+1 {
		if child+1 < n && a.due[child+1].compare(&a.due[child]) < 0 {
			child++
		}
		if e.compare(&a.due[child]) <= 0 {
			break
		}
		a.due[at] = a.due[child]
	}
	a.due[at] = e
	a.due = a.due[:n]
}

// briefBytes returns the size of a record if it is a brief key, and otherwise 0.
func briefBytes(key string, value Remembered) int {
	if key[0] != RecordOutcome || value == nil || value.Fingerprint() == (protocol.ID{}) {
		return 0
	}
	return len(key) + len(value)
}

// BriefBytes returns the size of the brief keys.
func (l *Ledger) BriefBytes() int {
	if !l.Used() {
		return 0
	}
	return l.brief
}

// Recall returns what is remembered in a record, nil if there is nothing or its time is over.
func (l *Ledger) Recall(key string, now int64) Remembered {
	if r := Remembered(l.Get(key)); r != nil && r.Until() > now {
		return r
	}
	return nil
}

// Outcomes yields the answers of kind RecordOutcome in any order.
func (l *Ledger) Outcomes() iter.Seq2[protocol.ID, Remembered] {
	return maps.All(l.answersOf(RecordOutcome).byID)
}

// HasAnswers reports whether the time of any answer is not over.
func (l *Ledger) HasAnswers(now int64) bool {
	return l.Used() && (l.answersOf(RecordKey).outlast(now) || l.answersOf(RecordOutcome).outlast(now))
}

// AnswersUntil returns a time at which those of all answers are over. It can differ between members.
func (l *Ledger) AnswersUntil() int64 {
	return max(l.answersOf(RecordKey).bound, l.answersOf(RecordOutcome).bound)
}
