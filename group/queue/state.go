package queue

import (
	"cmp"
	"fmt"
	"io"
	"time"

	"github.com/google/btree"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/codec"
)

// place says who can get a message.
type place uint8

const (
	ready place = iota
	delayed
	inFlight // somebody received it
	dead
	placeCount
)

// message is a message with what the queue knows about it. It never changes while it is in a queue, since snapshots share it.
type message struct {
	Message
	MaxTries, TriesLeft int
	Place               place
	Until               time.Time // when it is visible again, for delayed and inFlight
}

// Queue is the state of a group.
type Queue struct {
	places [placeCount]*btree.BTreeG[*message] // each by Until and then Number
	last   uint64                              // number of the newest message

	// What follows is derived from the messages.
	byID, byReceipt map[string]*message
	bytes           int
}

func newQueue() *Queue {
	q := &Queue{byID: map[string]*message{}, byReceipt: map[string]*message{}}
	for i := range q.places {
		q.places[i] = btree.NewG(32, func(a, b *message) bool {
			return cmp.Or(a.Until.Compare(b.Until), cmp.Compare(a.Number, b.Number)) < 0
		})
	}
	return q
}

// number gives a new message its number, and an ID if it has none.
func (q *Queue) number(meta group.Meta, m *message) {
	q.last++
	m.Number = q.last
	for n := m.Number; m.ID == "" || q.byID[m.ID] != nil; n++ { // somebody may have used an ID of this form
		m.ID = fmt.Sprintf("%s-%d", meta.Group, n)
	}
}

func (q *Queue) add(m *message) {
	q.places[m.Place].ReplaceOrInsert(m)
	q.byID[m.ID] = m
	if m.Receipt != "" {
		q.byReceipt[m.Receipt] = m
	}
	q.bytes += len(m.ID) + len(m.Body)
}

func (q *Queue) remove(m *message) {
	q.places[m.Place].Delete(m)
	delete(q.byID, m.ID)
	delete(q.byReceipt, m.Receipt)
	q.bytes -= len(m.ID) + len(m.Body)
}

// change replaces a message by a changed copy.
func (q *Queue) change(m *message, change func(*message)) Message {
	q.remove(m)
	changed := *m
	change(&changed)
	q.add(&changed)
	return changed.Message
}

func (q *Queue) withReceipt(meta group.Meta, receipt string, change func(*message)) (ReceiptResult, error) {
	m := q.byReceipt[receipt]
	if m == nil {
		return ReceiptResult{}, nil
	}
	q.change(m, change)
	return ReceiptResult{Valid: true}, q.setTimer(meta)
}

// letters returns the dead letters that a selects, each once.
func (q *Queue) letters(a DeadLetters) []*message {
	var selected []*message
	if a.All {
		q.places[dead].Ascend(func(m *message) bool {
			selected = append(selected, m)
			return true
		})
		return selected
	}
	seen := make(map[string]bool, len(a.IDs))
	for _, id := range a.IDs {
		if m := q.byID[id]; m != nil && m.Place == dead && !seen[id] {
			selected, seen[id] = append(selected, m), true
		}
	}
	return selected
}

// page returns up to max messages with higher numbers than after from a place where messages are not hidden.
func (q *Queue) page(from place, after uint64, max int) (messages []Message, more bool) {
	messages = []Message{}
	size := 0
	q.places[from].AscendGreaterOrEqual(&message{Message: Message{Number: after + 1}}, func(m *message) bool {
		size += len(m.Body)
		more = len(messages) >= min(max, MaxAnswer) || size > MaxAnswerBytes
		if !more {
			messages = append(messages, m.Message)
		}
		return !more
	})
	return messages, more
}

// hide makes the message visible after a delay, or a dead letter if it has no tries left.
func (m *message) hide(meta group.Meta, delay time.Duration) {
	switch {
	case m.TriesLeft == 0:
		m.Place, m.Until = dead, time.Time{}
	case delay == 0:
		m.Place, m.Until = ready, time.Time{}
	default:
		m.Place, m.Until = delayed, meta.Time.Add(delay)
	}
}

func (m *message) receive(meta group.Meta, visibility time.Duration) {
	m.Tries++
	m.TriesLeft--
	m.Receipt = fmt.Sprintf("%s-%d-%d", meta.Group, m.Number, m.Tries)
	m.Place, m.Until = inFlight, meta.Time.Add(visibility)
}

// nextHidden returns the message that is visible again first, or nil if none is hidden.
func (q *Queue) nextHidden() *message {
	first, _ := q.places[delayed].Min()
	if other, some := q.places[inFlight].Min(); some && (first == nil || other.Until.Before(first.Until)) {
		first = other
	}
	return first
}

// setTimer sets the group's timer for the next hidden message. There is one timer for all of them.
func (q *Queue) setTimer(meta group.Meta) error {
	next := q.nextHidden()
	if next == nil {
		expire.Cancel(meta, "")
		return nil
	}
	return expire.Schedule(meta, "", next.Until, group.None{})
}

// head is what a snapshot has beside the messages.
type head struct {
	Last uint64 `msgpack:"l"`
}

// Snapshot implements group.Snapshotter. It takes no time: the copy shares the trees until either side changes.
func (q *Queue) Snapshot() (func(io.Writer) error, error) {
	places, head, n := q.places, head{q.last}, 0
	for i := range places {
		places[i] = places[i].Clone()
		n += places[i].Len()
	}
	return func(w io.Writer) error {
		return codec.WriteList(w, &head, n, func(yield func(*message) bool) {
			on := true
			for i := 0; i < len(places) && on; i++ {
				places[i].Ascend(func(m *message) bool {
					on = yield(m)
					return on
				})
			}
		})
	}, nil
}

// Restore implements group.Snapshotter.
func (q *Queue) Restore(r io.Reader) error {
	var head head
	err := codec.ReadList(r, &head, func(m *message) error {
		if m.Place >= placeCount {
			return fmt.Errorf("%w: a message is at place %d", codec.ErrMalformed, m.Place)
		}
		q.add(m)
		return nil
	})
	q.last = head.Last
	return err
}
