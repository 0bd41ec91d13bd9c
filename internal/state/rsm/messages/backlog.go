// Package messages delivers the messages between groups exactly once and in order. Its records in the ledger are those of the kinds RecordPair,
// RecordMessage and RecordClosing in a sender, and RecordSender and the horizon in a receiver.
//
// The messages of a sender to one receiver form a stream, which lasts until all are acknowledged. Their numbers rise. The receiver keeps the number of
// the last one that it has applied, until the sender closes the stream. The sender repeats that until it has an answer.
//
// A late copy of a message must not open a closed stream again. So each stream has a stamp, and the receiver keeps its horizon: the highest stamp of all
// streams that it has closed. A stream at or below it is never opened. If it is still open at its sender, it was never opened at all, and the sender gives
// it a higher stamp. That is safe with any clocks. They only keep most new streams above the horizon.
package messages

import (
	"encoding/binary"
	"fmt"
	"iter"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/binfmt"
	"github.com/raftfleet/raftfleet/internal/data/outbox"
	"github.com/raftfleet/raftfleet/internal/state/rsm/ledger"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/stage"
)

// The limits of a group's backlog. Replies may use twice as much, so that two groups that ask each other never wait for each other's room.
const (
	maxMessages       = 100_000
	maxMessagesBytes  = 64 << 20
	maxPairMessages   = 10_000
	maxPairBytes      = 16 << 20
	maxStreams        = 1_000_000 // that a receiver has open
	maxMessageCommand = outbox.MaxMessageBytes
)

// A Pair is the stream to one receiver.
//
//	pair = id(16) stamp last count bytes
type Pair struct {
	To           string
	ID           protocol.ID
	Stamp, last  uint64 // last is the number of the last message
	Count, Bytes int    // of its messages
}

func readPair(to string, b []byte) (p Pair, ok bool) {
	if len(b) < len(protocol.ID{}) {
		return Pair{To: to}, false
	}
	in := binfmt.Reader{Rest: b[len(protocol.ID{}):]}
	return Pair{To: to, ID: protocol.ID(b), Stamp: in.Uvarint(), last: in.Uvarint(), Count: int(in.Uvarint()), Bytes: int(in.Uvarint())}, true
}

func pairTo(l *ledger.Ledger, to string) (Pair, bool) {
	return readPair(to, l.Get(ledger.KeyOf(ledger.RecordPair, to)))
}

// setPair stores a stream, or begins to close it if it has no messages.
func setPair(w *ledger.Writer, p Pair) {
	if p.Count > 0 {
		w.Set(ledger.KeyOf(ledger.RecordPair, p.To), binfmt.AppendNumbers(append(make([]byte, 0, 48), p.ID[:]...), p.Stamp, p.last, uint64(p.Count), uint64(p.Bytes)))
		return
	}
	w.Remove(ledger.KeyOf(ledger.RecordPair, p.To))
	w.Set(ledger.KeyFor(ledger.RecordClosing, p.ID), append(binary.AppendUvarint(nil, p.Stamp), p.To...))
}

// Pairs yields the streams that have messages.
func Pairs(l *ledger.Ledger) iter.Seq[Pair] {
	return func(yield func(Pair) bool) {
		for to, value := range l.Scan(ledger.KeyOf(ledger.RecordPair, ""), "") {
			if p, ok := readPair(to, value); ok && !yield(p) {
				return
			}
		}
	}
}

// A Message waits in its sender.
//
//	message = flags(1) [asker] type reply command(rest)
type Message struct {
	outbox.Message
	Number uint64 // about the time at which it was sent, in ns since 1970
}

// The flags of a message.
const (
	isReply  = 1 << iota
	hasAsker // it needs feature.Identities
)

// AppendMessage encodes a message without its receiver.
func AppendMessage(dst []byte, m *outbox.Message) []byte {
	dst = append(dst, isReply*binfmt.ByteOf(m.IsReply)|hasAsker*binfmt.ByteOf(m.Asker != 0))
	if m.Asker != 0 {
		dst = binary.AppendUvarint(dst, m.Asker)
	}
	return append(binfmt.AppendStrings(dst, m.Type, m.Reply), m.Command...)
}

// ReadMessage reads what AppendMessage wrote.
func ReadMessage(to string, b []byte) outbox.Message {
	in := binfmt.Reader{Rest: b}
	flags := in.Uvarint()
	m := outbox.Message{To: to, IsReply: flags&isReply != 0}
	if flags&hasAsker != 0 {
		m.Asker = in.Uvarint()
	}
	m.Type, m.Reply = in.Text(), in.Text()
	m.Command = in.Rest
	return m
}

func messagesOf(to string) string { return ledger.KeyOf(ledger.RecordMessage, to+"\x00") }

// Messages yields the messages to a receiver whose numbers are above after.
func Messages(l *ledger.Ledger, to string, after uint64) iter.Seq[Message] {
	return func(yield func(Message) bool) {
		for number, value := range l.Scan(messagesOf(to), sortable(after+1)) {
			if len(number) == 8 && !yield(Message{ReadMessage(to, value), binary.BigEndian.Uint64([]byte(number))}) {
				return
			}
		}
	}
}

// A Closing is a stream whose receiver may not know yet that it is over.
//
//	closing = stamp receiver(rest)
type Closing struct {
	To    string
	ID    protocol.ID
	Stamp uint64
}

// Closings yields them.
func Closings(l *ledger.Ledger) iter.Seq[Closing] {
	return func(yield func(Closing) bool) {
		for id, value := range l.Scan(ledger.KeyOf(ledger.RecordClosing, ""), "") {
			in := binfmt.Reader{Rest: value}
			if stamp := in.Uvarint(); !yield(Closing{To: string(in.Rest), ID: protocol.ID([]byte(id)), Stamp: stamp}) {
				return
			}
		}
	}
}

// roomFor returns an error if the backlog has reached a multiple of its limits.
func roomFor(l *ledger.Ledger, to string, times int) error {
	if p, _ := pairTo(l, to); p.Count >= times*maxPairMessages || p.Bytes >= times*maxPairBytes {
		return fmt.Errorf("%d messages with %d bytes wait for group %q: %w", p.Count, p.Bytes, to, group.ErrTooManyMessages)
	}
	if l.Count(ledger.RecordMessage) >= times*maxMessages || l.Bytes(ledger.RecordMessage) >= times*maxMessagesBytes {
		return fmt.Errorf("%d messages with %d bytes wait: %w", l.Count(ledger.RecordMessage), l.Bytes(ledger.RecordMessage), group.ErrTooManyMessages)
	}
	return nil
}

// Send adds a message if there is room.
func Send(w *ledger.Writer, timeline stage.Timeline, m *outbox.Message) error {
	err := roomFor(w.Ledger, m.To, 1)
	if err == nil {
		Enqueue(w, timeline, m)
	}
	return err
}

// Enqueue adds a message whose room was checked before.
func Enqueue(w *ledger.Writer, timeline stage.Timeline, m *outbox.Message) {
	value := AppendMessage(make([]byte, 0, 18+len(m.Type)+len(m.Reply)+len(m.Command)), new(tagged(w, *m)))
	p, open := pairTo(w.Ledger, m.To)
	if !open {
		p.ID, p.Stamp = w.NewID(m.To), uint64(w.Now)
	}
	p.last = max(p.last+1, uint64(w.Now))      // by the clock, so that they also rise after the group was set back to a backup
	p.last = max(p.last, timeline.Sends(m.To)) // the receiver's change is at or after the number
	p.Count, p.Bytes = p.Count+1, p.Bytes+len(value)
	setPair(w, p)
	w.Set(messagesOf(m.To)+sortable(p.last), value)
}

// drop removes the messages of a stream with numbers from first to last, and returns how many.
func drop(w *ledger.Writer, p Pair, first, last uint64) uint64 {
	var keys []string
	for number, value := range w.Scan(messagesOf(p.To), sortable(first)) {
		if number > sortable(last) {
			break
		}
		keys, p.Count, p.Bytes = append(keys, messagesOf(p.To)+number), p.Count-1, p.Bytes-len(value)
	}
	for _, key := range keys {
		w.Remove(key)
	}
	if len(keys) > 0 {
		setPair(w, p)
	}
	return uint64(len(keys))
}

func acknowledge(w *ledger.Writer, to string, stream protocol.ID, number uint64) {
	if p, open := pairTo(w.Ledger, to); open && p.ID == stream {
		drop(w, p, 0, number)
	}
}

// cancel removes one message to a receiver, or all for number 0.
func cancel(w *ledger.Writer, to string, number uint64) uint64 {
	p, _ := pairTo(w.Ledger, to)
	if number == 0 {
		return drop(w, p, 0, 1<<64-1)
	}
	return drop(w, p, number, number)
}

func restamp(w *ledger.Writer, to string, stream protocol.ID, horizon uint64) {
	if p, open := pairTo(w.Ledger, to); open && p.ID == stream && p.Stamp <= horizon {
		p.Stamp = max(horizon+1, uint64(w.Now))
		setPair(w, p)
	}
}

// Received yields the open streams of messages to the group, each with the number of the last message that the group has applied.
func Received(l *ledger.Ledger) iter.Seq2[protocol.ID, uint64] {
	return func(yield func(protocol.ID, uint64) bool) {
		for id, value := range l.Scan(ledger.KeyOf(ledger.RecordSender, ""), "") {
			if last, _ := binary.Uvarint(value); !yield(protocol.ID([]byte(id)), last) {
				return
			}
		}
	}
}

func sortable(n uint64) string { return string(binary.BigEndian.AppendUint64(make([]byte, 0, 8), n)) }

// AppendChecksum appends what the members of a state machine must agree on, or they would lose or repeat messages.
func AppendChecksum(b []byte, l *ledger.Ledger) []byte {
	b = binfmt.AppendNumbers(b, uint64(l.Count(ledger.RecordSender)))
	for p := range Pairs(l) {
		b = binfmt.AppendNumbers(binfmt.AppendStrings(b, p.To), p.last, uint64(p.Count))
	}
	return b
}
