package history

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"iter"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/raftfleet/raftfleet/internal/state/delta"
	"github.com/raftfleet/raftfleet/internal/state/rows"
)

// The versions of a key lie together, the oldest first, and keys keep their order. So a key is found with one search, however many changes there are.
//
//	key of a version = space 0 1 key 0 1 position; in space and key, each 0 is followed by 255
//	version          = 0 | 1 value(rest)
const endOfPart = "\x00\x01"

func appendEscaped[T string | []byte](dst []byte, s T) []byte {
	for i := range len(s) {
		if dst = append(dst, s[i]); s[i] == 0 {
			dst = append(dst, 0xff)
		}
	}
	return dst
}

func spacePrefix(space string, room int) []byte {
	return append(appendEscaped(make([]byte, 0, len(space)+8+room), space), endOfPart...)
}

// versionKey has room for a position.
func versionKey(space string, key []byte) []byte {
	return append(appendEscaped(spacePrefix(space, 2*len(key)+positionBytes), key), endOfPart...)
}

func encodeVersion(old []byte) []byte {
	if old == nil {
		return []byte{0}
	}
	return append(append(make([]byte, 0, 1+len(old)), 1), old...)
}

func decodeVersion(b []byte) []byte {
	if len(b) == 0 || b[0] == 0 {
		return nil
	}
	return b[1:]
}

// A Past is a rows.Reader for the rows as they were before a position. Its Spaces and Total are those of the present. Ask Err after reading.
type Past struct {
	rows.Reader // the present
	// Skip may be nil. Scan calls it for each key that it passes over because that had no row then, and stops at an error.
	Skip func() error

	from Position
	gap  atomic.Pointer[error]
}

// Before returns the rows without the changes from a position on. The caller must check that the history covers it.
func Before(present rows.Reader, from Position) *Past { return &Past{Reader: present, from: from} }

// Again returns the same rows, with an Err of their own.
func (p *Past) Again() *Past { return Before(p.Reader, p.from) }

// Err returns an error if Skip has, or if a space was read that has changed without versions. What was read must then be dropped.
func (p *Past) Err() error {
	if err := p.gap.Load(); err != nil {
		return *err
	}
	return nil
}

// Lacks reports whether a space has changed without versions.
func (p *Past) Lacks(space string) bool {
	b := p.Reader.Get(gapSpace, []byte(space))
	return len(b) == 8 && int64(binary.BigEndian.Uint64(b)) >= p.from.Time
}

func (p *Past) check(space string) {
	if !p.Lacks(space) {
		return
	}
	what := fmt.Sprintf("table %q was dropped", space)
	if table, index, is := strings.Cut(space, "\x00"); is {
		what = fmt.Sprintf("index %q of table %q was built again or dropped", strings.TrimSuffix(index, "\x00"), table)
	}
	p.gap.Store(new(fmt.Errorf("%s after that time: %w", what, ErrUnknown)))
}

// Versions yields what each change from the position on has overwritten in a key, the oldest first.
func (p *Past) Versions(space string, key []byte) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		prefix := versionKey(space, key)
		for _, value := range p.Reader.Scan(versionSpace, rows.Range{}.Through(prefix).From(p.from.appendTo(prefix))) {
			if !yield(decodeVersion(value)) {
				return
			}
		}
	}
}

func (p *Past) version(space string, key []byte) (old []byte, changed bool) {
	for old := range p.Versions(space, key) {
		return old, true
	}
	return nil, false
}

// Get implements rows.Source.
func (p *Past) Get(space string, key []byte) []byte {
	p.check(space)
	if old, changed := p.version(space, key); changed {
		return old
	}
	return p.Reader.Get(space, key)
}

// Size implements rows.Reader. It has no checksum, and its bytes are only about right.
func (p *Past) Size(space string) rows.Size {
	p.check(space)
	old, changed := p.version(sizeSpace, []byte(space))
	if !changed {
		return p.Reader.Size(space)
	}
	count, n := binary.Varint(old)
	size, _ := binary.Varint(old[max(n, 0):])
	return rows.Size{Rows: count, Bytes: size}
}

// State returns the encoded state that preceded the present one. It is empty if the object had none.
func (p *Past) State(present []byte) (state []byte, err error) {
	var deltas [][]byte
	state = present
	for v := range p.Versions(StateSpace, nil) {
		if len(v) == 0 || v[0] == wholeState {
			state = v[min(1, len(v)):]
			break
		}
		deltas = append(deltas, v[1:])
	}
	for _, d := range slices.Backward(deltas) {
		if state, err = delta.Apply(state, d, 64<<20); err != nil {
			return nil, fmt.Errorf("an old state is damaged (%v): %w", err, ErrUnknown)
		}
	}
	return state, nil
}

// A Written is a key that has versions.
type Written struct {
	Key     []byte
	Changed bool   // from the position on
	Old     []byte // what it had before that, if it has Changed
}

// longRun is how many versions of a key Written reads before it searches for the next key.
const longRun = 16

// Written yields the keys of a range that have versions, in its order. It also yields those with only earlier ones, so that each step takes little time.
func (p *Past) Written(space string, r rows.Range) iter.Seq[Written] {
	prefix := slices.Clip(spacePrefix(space, 0))
	rest := rows.Range{Reverse: r.Reverse}.Prefix(prefix).From(appendEscaped(prefix, r.Low))
	if r.High != nil {
		rest = rest.Before(appendEscaped(prefix, r.High))
	}
	from := p.from.appendTo(nil)
	return func(yield func(Written) bool) {
		for rest := rest; !rest.Empty(); {
			var run []byte // the key of a version without its position
			var w Written
			length := 0
			for key, value := range p.Reader.Scan(versionSpace, rest) {
				if own := key[:len(key)-positionBytes]; !bytes.Equal(own, run) {
					if run != nil && !yield(w) {
						return
					}
					run, length = own, 0
					w = Written{Key: bytes.ReplaceAll(run[len(prefix):len(run)-len(endOfPart)], []byte{0, 0xff}, []byte{0})}
				}
				if length++; length == longRun {
					w.Old, w.Changed = p.version(space, w.Key)
					break
				}
				if bytes.Compare(key[len(run):], from) >= 0 && (r.Reverse || !w.Changed) {
					w.Old, w.Changed = decodeVersion(value), true
				}
			}
			if run == nil || !yield(w) || length < longRun {
				return
			}
			if r.Reverse {
				rest = rest.Before(run)
			} else {
				rest = rest.After(run)
			}
		}
	}
}

// Scan implements rows.Source.
func (p *Past) Scan(space string, r rows.Range) iter.Seq2[[]byte, []byte] {
	return func(yield func(key, value []byte) bool) {
		p.check(space)
		next, stop := iter.Pull(p.Written(space, r))
		defer stop()
		w, more := next()
		pass := func(key, value []byte) bool {
			if value != nil || p.Skip == nil {
				return value == nil || yield(key, value)
			}
			err := p.Skip()
			if err != nil {
				p.gap.Store(&err)
			}
			return err == nil
		}
		for key, value := range p.Reader.Scan(space, r) {
			for ; more && !bytes.Equal(w.Key, key) && bytes.Compare(w.Key, key) > 0 == r.Reverse; w, more = next() {
				if !pass(w.Key, w.Old) { // the key is not in the present
					return
				}
			}
			same := more && bytes.Equal(w.Key, key)
			if same && w.Changed {
				value = w.Old
			}
			if !pass(key, value) {
				return
			}
			if same {
				w, more = next()
			}
		}
		for ; more && pass(w.Key, w.Old); w, more = next() {
		}
	}
}
