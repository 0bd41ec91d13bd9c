package ledger

import (
	"encoding/binary"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/binfmt"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// A Sink carries out the changes of a Writer. It either applies them, or tries them for an entry that a leader evaluates.
type Sink interface {
	PutRecord(key string, value []byte)
}

// A Writer changes a ledger at one position in the log. It reads the ledger with all changes so far.
type Writer struct {
	*Ledger
	To     Sink
	Name   string // of the group
	Group  ident.GroupID
	Object uint64 // the identity of the object that has the name, see package lifecycle
	Index  uint64
	Item   int
	Now    int64
	Rules  uint8 // with the rise that the entry may bring
}

// Set sets a record.
func (w *Writer) Set(key string, value []byte) { w.To.PutRecord(key, value) }

// Remove deletes a record.
func (w *Writer) Remove(key string) { w.To.PutRecord(key, nil) }

// SetNumber sets a record that Number reads.
func (w *Writer) SetNumber(key string, n uint64) { w.Set(key, binary.AppendUvarint(nil, n)) }

// Own records the group's name before it first has to do with another group, see Read.
func (w *Writer) Own() {
	if w.Get(ownerKey) == nil {
		w.Set(ownerKey, append([]byte{}, w.Name...))
	}
}

// NewID returns the ID of a stream to a receiver, or of a lock for "". Like the id of an effect, it depends on nothing but its place in the log. So a
// state machine's stream stays the same when a build that also sends to others applies the log again.
func (w *Writer) NewID(to string) protocol.ID {
	w.Own()
	return protocol.HashOf(append(binfmt.AppendNumbers(make([]byte, 0, 64), uint64(w.Group), w.Index, uint64(w.Item)), to...))
}

// Remember keeps an answer for a time. Neither it nor the answers before it are forgotten early, see RememberRejection.
func (w *Writer) Remember(key string, keep time.Duration, fingerprint protocol.ID, answer []byte) {
	if w.RejectedAt() != 0 {
		w.Remove(CounterRejected)
	}
	w.setAnswer(key, keep, fingerprint, answer)
}

func (w *Writer) setAnswer(key string, keep time.Duration, fingerprint protocol.ID, answer []byte) {
	value := binary.BigEndian.AppendUint64(make([]byte, 0, rememberedHead+len(answer)), uint64(w.Now+int64(keep)))
	w.Set(key, append(append(value, fingerprint[:]...), answer...))
}

// Expire deletes at most n answers of a kind whose time is over, and reports whether there were as many.
func (w *Writer) Expire(kind byte, n int) bool {
	for ; n > 0 && w.Count(kind) > 0; n-- {
		id, over := w.answersOf(kind).first(w.Now)
		if !over {
			break
		}
		w.Remove(KeyFor(kind, id))
	}
	return n == 0
}
