package rsm

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"iter"
	"strings"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/outbox"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
)

// The messages of a sender to one receiver form a stream, which lasts until all are acknowledged. Their numbers rise. The receiver keeps the number of
// the last one that it has applied, until the sender closes the stream. The sender repeats that until it has an answer.
//
// A late copy of a message must not open a closed stream again. So each stream has a stamp, and the receiver keeps its horizon: the highest stamp of all
// streams that it has closed. A stream at or below it is never opened. If it is still open at its sender, it was never opened at all, and the sender gives
// it a higher stamp. That is safe with any clocks. They only keep most new streams above the horizon.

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
	ID           ID
	Stamp, last  uint64 // last is the number of the last message
	Count, Bytes int    // of its messages
}

func readPair(to string, b []byte) (p Pair, ok bool) {
	if len(b) < len(ID{}) {
		return Pair{To: to}, false
	}
	in := reader{rest: b[len(ID{}):]}
	return Pair{To: to, ID: ID(b), Stamp: in.uvarint(), last: in.uvarint(), Count: int(in.uvarint()), Bytes: int(in.uvarint())}, true
}

func (l *Ledger) pair(to string) (Pair, bool) { return readPair(to, l.get(keyOf(recordPair, to))) }

// setPair stores a stream, or begins to close it if it has no messages.
func (b books) setPair(p Pair) {
	if p.Count > 0 {
		b.set(keyOf(recordPair, p.To), appendNumbers(append(make([]byte, 0, 48), p.ID[:]...), p.Stamp, p.last, uint64(p.Count), uint64(p.Bytes)))
		return
	}
	b.remove(keyOf(recordPair, p.To))
	b.set(p.ID.key(recordClosing), append(binary.AppendUvarint(nil, p.Stamp), p.To...))
}

// Pairs yields the streams that have messages.
func (l *Ledger) Pairs() iter.Seq[Pair] {
	return func(yield func(Pair) bool) {
		for to, value := range l.scan(keyOf(recordPair, ""), "") {
			if p, ok := readPair(to, value); ok && !yield(p) {
				return
			}
		}
	}
}

// A Message waits in its sender.
//
//	message = isReply(1) type reply command(rest)
type Message struct {
	outbox.Message
	Number uint64 // about the time at which it was sent, in ns since 1970
}

func appendMessage(dst []byte, m *outbox.Message) []byte {
	return append(appendStrings(append(dst, byteOf(m.IsReply)), m.Type, m.Reply), m.Command...)
}

func readMessage(to string, b []byte) outbox.Message {
	in := reader{rest: b}
	m := outbox.Message{To: to, IsReply: in.uvarint() != 0, Type: in.text(), Reply: in.text()}
	m.Command = in.rest
	return m
}

func messagesOf(to string) string { return keyOf(recordMessage, to+"\x00") }

// Messages yields the messages to a receiver whose numbers are above after.
func (l *Ledger) Messages(to string, after uint64) iter.Seq[Message] {
	return func(yield func(Message) bool) {
		for number, value := range l.scan(messagesOf(to), sortable(after+1)) {
			if len(number) == 8 && !yield(Message{readMessage(to, value), binary.BigEndian.Uint64([]byte(number))}) {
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
	ID    ID
	Stamp uint64
}

// Closings yields them.
func (l *Ledger) Closings() iter.Seq[Closing] {
	return func(yield func(Closing) bool) {
		for id, value := range l.scan(keyOf(recordClosing, ""), "") {
			in := reader{rest: value}
			if stamp := in.uvarint(); !yield(Closing{To: string(in.rest), ID: ID([]byte(id)), Stamp: stamp}) {
				return
			}
		}
	}
}

// roomFor returns an error if the backlog has reached a multiple of its limits.
func (l *Ledger) roomFor(to string, times int) error {
	if p, _ := l.pair(to); p.Count >= times*maxPairMessages || p.Bytes >= times*maxPairBytes {
		return fmt.Errorf("%d messages with %d bytes wait for group %q: %w", p.Count, p.Bytes, to, group.ErrTooManyMessages)
	}
	if l.count(recordMessage) >= times*maxMessages || l.bytes(recordMessage) >= times*maxMessagesBytes {
		return fmt.Errorf("%d messages with %d bytes wait: %w", l.count(recordMessage), l.bytes(recordMessage), group.ErrTooManyMessages)
	}
	return nil
}

// send adds a message if there is room.
func (b books) send(m *outbox.Message) error {
	err := b.Ledger.roomFor(m.To, 1)
	if err == nil {
		b.enqueue(m)
	}
	return err
}

func (b books) enqueue(m *outbox.Message) {
	value := appendMessage(make([]byte, 0, 8+len(m.Type)+len(m.Reply)+len(m.Command)), m)
	p, open := b.Ledger.pair(m.To)
	if !open {
		p.ID, p.Stamp = b.newID(m.To), uint64(b.now)
	}
	p.last = max(p.last+1, uint64(b.now)) // by the clock, so that they also rise after the group was set back to a backup
	if h := b.recorder; h != nil {        // the receiver's change is at or after the number
		p.last, h.sends = max(p.last, uint64(h.at)), true
		h.notePeer(m.To)
	}
	p.Count, p.Bytes = p.Count+1, p.Bytes+len(value)
	b.setPair(p)
	b.set(messagesOf(m.To)+sortable(p.last), value)
}

// drop removes the messages of a stream with numbers from first to last, and returns how many.
func (b books) drop(p Pair, first, last uint64) uint64 {
	var keys []string
	for number, value := range b.Ledger.scan(messagesOf(p.To), sortable(first)) {
		if number > sortable(last) {
			break
		}
		keys, p.Count, p.Bytes = append(keys, messagesOf(p.To)+number), p.Count-1, p.Bytes-len(value)
	}
	for _, key := range keys {
		b.remove(key)
	}
	if len(keys) > 0 {
		b.setPair(p)
	}
	return uint64(len(keys))
}

func (b books) acknowledge(to string, stream ID, number uint64) {
	if p, open := b.Ledger.pair(to); open && p.ID == stream {
		b.drop(p, 0, number)
	}
}

// cancel removes one message to a receiver, or all for number 0.
func (b books) cancel(to string, number uint64) uint64 {
	p, _ := b.Ledger.pair(to)
	if number == 0 {
		return b.drop(p, 0, 1<<64-1)
	}
	return b.drop(p, number, number)
}

func (b books) restamp(to string, stream ID, horizon uint64) {
	if p, open := b.Ledger.pair(to); open && p.ID == stream && p.Stamp <= horizon {
		p.Stamp = max(horizon+1, uint64(b.now))
		b.setPair(p)
	}
}

func (b books) closeStream(stream ID, stamp uint64) {
	b.remove(stream.key(recordSender))
	if stamp > b.Ledger.number(counterHorizon) {
		b.setNumber(counterHorizon, stamp)
	}
}

// deliver applies a message, unless it was applied before. r.Previous is the number of the message before it, or 0 if all earlier ones are known to be
// delivered. After an error the message is not applied.
func (c *clerk) deliver(r *Request) (Answer, error) {
	stream := r.ID.key(recordSender)
	last := c.Ledger.number(stream)
	switch horizon := max(c.Ledger.number(counterHorizon), uint64(c.Created)); {
	case last == 0 && r.Stamp <= horizon:
		return Answer{Status: StatusStale, Number: horizon}, nil
	case r.Number <= last:
		return Answer{}, nil
	case r.Previous > last:
		return Answer{Status: StatusGap}, nil
	case last == 0 && c.Ledger.count(recordSender) >= maxStreams:
		return Answer{}, fmt.Errorf("%d groups send to it: %w", maxStreams, group.ErrOverloaded)
	case r.Reply != "" && (r.Name == "" || strings.Contains(r.Name, "\x00") || c.Build.definition == nil):
		return Answer{}, errBadRequest
	case r.Reply != "":
		if err := c.Ledger.roomFor(r.Name, 2); err != nil {
			return Answer{}, err
		}
	}
	if !r.Brief || !c.Ledger.Dormant() { // else the group that asked is gone
		if err := c.runMessage(r); err != nil {
			return Answer{}, err
		}
	}
	c.own()
	c.setNumber(stream, r.Number)
	return Answer{}, nil
}

func (c *clerk) runMessage(r *Request) error {
	if c.staysDormant() {
		return errDormant
	}
	if r.Reply != "" && c.object != nil {
		c.object.resultRoom = maxMessageCommand
	}
	if h := c.recorder; h != nil {
		h.label.Sent = typedef.Moment(timeOf(int64(r.Number)))
		h.at = max(h.at, h.label.Sent)
		h.notePeer(r.Name)
	}
	result, refused, err := c.run(r.Body)
	if refused {
		return err
	}
	if e := c.object; err != nil && e != nil && len(e.data) == 0 && c.createdFor(r) {
		e.End() // like an object whose first call fails
	}
	if r.Reply != "" {
		if size := len(result); size > maxMessageCommand && c.Rules >= AnswerRules { // only in a state machine
			result, err = nil, fmt.Errorf("it has %d bytes, and a reply at most %d: %w", size, maxMessageCommand, group.ErrResultLost)
		} else if size > maxMessageCommand {
			result, err = nil, fmt.Errorf("the command was applied, but its result has %d bytes, and a reply at most %d", size, maxMessageCommand)
		}
		command := c.Build.definition.Reply(r.Reply, c.Name, bytes.Clone(r.Body), result, err, int(max(c.Rules, DeployRules)))
		c.enqueue(&outbox.Message{To: r.Name, Type: r.Type, Command: command, IsReply: true})
	}
	return nil
}

// createdFor reports whether a message has had its receiver created. It goes by the clocks, which can only make an empty group stay or end.
func (c *clerk) createdFor(r *Request) bool {
	return c.Build.definition != nil && c.Build.definition.OnDemand() && !r.Brief && (c.Ledger.Life() > 0 || r.Number <= uint64(c.Created))
}
