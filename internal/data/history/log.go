package history

import (
	"encoding/binary"
	"iter"
	"slices"

	"github.com/raftfleet/raftfleet/internal/data/rows"
)

// Each string has its length before it, as a uvarint.
//
//	position = time(8) number(8), big-endian
//	row      = (time(varint) change(string))*; the row's key is the first position. Times count from that, and numbers follow each other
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

func (p Position) precedes(o Position) bool {
	return p.Time < o.Time || p.Time == o.Time && p.Number < o.Number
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

// A logRow has consecutive changes.
type logRow struct {
	first   Position
	changes []byte
}

func (r *logRow) add(p Position, change []byte) {
	if len(r.changes) == 0 {
		r.first = p
	}
	r.changes = appendString(binary.AppendVarint(r.changes, p.Time-r.first.Time), change)
}

func (r logRow) decode() (all []*Change) {
	for rest := r.changes; len(rest) > 0; {
		later, n := binary.Varint(rest)
		c := &Change{Position: Position{r.first.Time + later, r.first.Number + uint64(len(all))}}
		c.keys, rest = cutString(rest[max(n, 0):])
		c.Label, c.keys = CutLabel(c.keys)
		all = append(all, c)
	}
	return all
}

// Changes yields those from a time on, the newest first. Unless before is zero, it begins below that. The rows must not change meanwhile.
func (r *Record) Changes(in rows.Source, from int64, before Position) iter.Seq[*Change] {
	within := rows.Range{Reverse: true}
	if before != (Position{}) {
		within.High = before.appendTo(nil)
	}
	return func(yield func(*Change) bool) {
		for _, s := range slices.Backward(r.segmentsFrom(from)) {
			for key, value := range in.Scan(s.log, within) {
				for _, c := range slices.Backward(logRow{positionIn(key), value}.decode()) {
					if c.Time < from || (within.High == nil || c.precedes(before)) && !yield(c) {
						return
					}
				}
			}
		}
	}
}
