package history

import (
	"encoding/binary"
	"iter"

	"github.com/raftfleet/raftfleet/internal/state/rows"
)

// Each string has its length before it, as a uvarint.
//
//	position = time(8) number(8), big-endian
//	change   = label (space key)*
//	label    = operation token sent(uvarint) count(uvarint) peer*

// A Position orders the changes of an object. Several can have the same time.
type Position struct {
	Time   int64
	Number uint64
}

const positionBytes = 16

func (p Position) appendTo(dst []byte) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(dst, uint64(p.Time)), p.Number)
}

// positionIn returns the position with which a key ends.
func positionIn(key []byte) Position {
	if len(key) < positionBytes {
		return Position{}
	}
	key = key[len(key)-positionBytes:]
	return Position{int64(binary.BigEndian.Uint64(key)), binary.BigEndian.Uint64(key[8:])}
}

// Next returns the first position after p.
func (p Position) Next() Position { return Position{p.Time, p.Number + 1} }

// After returns the first position after a time.
func After(at int64) Position { return Position{Time: at + 1} }

// A Label says where a change comes from.
type Label struct {
	Operation, Token string
	Peers            []string // the groups that shared its transaction, or sent or got its messages
	Sent             int64    // about when the message was sent that it comes from, or 0
}

// Append appends the label's bytes.
func (l Label) Append(dst []byte) []byte {
	dst = binary.AppendUvarint(appendString(appendString(dst, l.Operation), l.Token), uint64(l.Sent))
	dst = binary.AppendUvarint(dst, uint64(len(l.Peers)))
	for _, peer := range l.Peers {
		dst = appendString(dst, peer)
	}
	return dst
}

// CutLabel reads what Append wrote, and returns the rest.
func CutLabel(b []byte) (l Label, rest []byte) {
	operation, b := cutString(b)
	token, b := cutString(b)
	sent, n := binary.Uvarint(b)
	l, b = Label{Operation: string(operation), Token: string(token), Sent: int64(sent)}, b[max(n, 0):]
	count, n := binary.Uvarint(b)
	for b = b[max(n, 0):]; count > 0 && len(b) > 0; count-- {
		var peer []byte
		peer, b = cutString(b)
		l.Peers = append(l.Peers, string(peer))
	}
	return l, b
}

func appendString[T string | []byte](dst []byte, s T) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(s))), s...)
}

// cutString returns nothing for malformed bytes.
func cutString(b []byte) (s, rest []byte) {
	length, n := binary.Uvarint(b)
	if n <= 0 || length > uint64(len(b)-n) {
		return nil, nil
	}
	return b[n:][:length], b[n:][length:]
}

// A Change is what one command has written, or a part of that if it was much.
type Change struct {
	Position
	Label
	keys []byte
}

// Keys yields the spaces and keys that the change has written.
func (c *Change) Keys() iter.Seq2[string, []byte] {
	return func(yield func(string, []byte) bool) {
		for rest := c.keys; len(rest) > 0; {
			var space, key []byte
			space, rest = cutString(rest)
			if key, rest = cutString(rest); !yield(string(space), key) {
				return
			}
		}
	}
}

// Changes yields those from a position on and before another, unless that is zero. The rows must not change meanwhile.
func Changes(in rows.Source, from, before Position, newestFirst bool) iter.Seq[*Change] {
	within := rows.Range{Low: from.appendTo(nil), Reverse: newestFirst}
	if before != (Position{}) {
		within.High = before.appendTo(nil)
	}
	return func(yield func(*Change) bool) {
		for key, value := range in.Scan(logSpace, within) {
			c := Change{Position: positionIn(key)}
			if c.Label, c.keys = CutLabel(value); !yield(&c) {
				return
			}
		}
	}
}
