package history

import (
	"encoding/binary"
	"fmt"
	"iter"
	"strings"

	"github.com/raftfleet/raftfleet/internal/base/atomics"
	"github.com/raftfleet/raftfleet/internal/data/rows"
)

// A Past is a rows.Reader for the rows as they were before a position. Its Spaces and Total are those of the present. Ask Err after reading.
type Past struct {
	rows.Reader // the present
	// Skip may be nil. Scan calls it for each key that it passes over because that had no row then, and stops at an error.
	Skip func() error

	from     Position
	segments []placed // that have changes from there on
	failure  atomics.Pointer[error]
}

// Before returns the rows without the changes from a position on. The caller must check that the history covers it.
func (r *Record) Before(present rows.Reader, from Position) *Past {
	return &Past{Reader: present, from: from, segments: r.segmentsFrom(from.Time)}
}

// Sample returns the same rows with an Err of their own. A scan that passes over so many keys ends early.
func (p *Past) Sample(skips int) *Past {
	skipped := 0
	return &Past{Reader: p.Reader, from: p.from, segments: p.segments, Skip: func() error {
		if skipped++; skipped%skips == 0 {
			return ErrUnknown
		}
		return nil
	}}
}

// Err returns an error if Skip has, or if a space was read that has changed without versions or is damaged. What was read must then be dropped.
func (p *Past) Err() error {
	if err := atomics.Load(&p.failure); err != nil {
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
	p.fail(fmt.Errorf("%s after that time: %w", what, ErrUnknown))
}

func (p *Past) fail(err error) { atomics.CompareAndSwap(&p.failure, nil, &err) }

// Versions yields what each change from the position on has overwritten in a key, the oldest first. Their Version must have had no New.
func (p *Past) Versions(space string, key []byte) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for v := range p.stored(space, key) {
			if !yield(wholeIn(v)) {
				return
			}
		}
	}
}

func (p *Past) stored(space string, key []byte) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		prefix := versionKey(space, key)
		later := rows.Range{}.Through(prefix).From(p.from.appendTo(prefix))
		for _, s := range p.segments {
			if !s.has(space) {
				continue
			}
			for _, value := range p.Reader.Scan(s.versions, later) {
				if !yield(value) {
					return
				}
			}
		}
	}
}

func (p *Past) resolve(versions iter.Seq[[]byte], present func() []byte) []byte {
	value, err := resolve(versions, present)
	if err != nil {
		p.fail(fmt.Errorf("an old value is damaged (%v): %w", err, ErrUnknown))
	}
	return value
}

// Get implements rows.Source.
func (p *Past) Get(space string, key []byte) []byte {
	p.check(space)
	return p.resolve(p.stored(space, key), func() []byte { return p.Reader.Get(space, key) })
}

// Size implements rows.Reader. It has no checksum, and its bytes are only about right.
func (p *Past) Size(space string) rows.Size {
	p.check(space)
	for old := range p.Versions(sizeSpace, []byte(space)) {
		count, n := binary.Varint(old)
		size, _ := binary.Varint(old[max(n, 0):])
		return rows.Size{Rows: count, Bytes: size}
	}
	return p.Reader.Size(space)
}

// State returns the encoded state that preceded the present one. It is empty if the object had none.
func (p *Past) State(present []byte) ([]byte, error) {
	state := p.resolve(p.stored(StateSpace, nil), func() []byte { return present })
	return state, p.Err()
}
