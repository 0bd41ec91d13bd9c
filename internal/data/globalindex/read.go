package globalindex

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"hash/crc32"

	"github.com/raftfleet/raftfleet/internal/data/rows"
	"github.com/raftfleet/raftfleet/internal/data/tables"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
)

// The limits of a Read.
const (
	MaxPageRows  = 1000
	MaxIncluding = 64
	MaxOwners    = 1000 // keys, for the verb Owners
)

// A Verb says what a Read asks for.
type Verb uint8

const (
	// Lookup finds the row with the Key of a unique index. It is linearizable.
	Lookup Verb = iota
	// Page lists the rows in a Span.
	Page
	// CatchUp brings the index up to date for some objects after the one in Span.After.
	CatchUp
	// Describe returns the Written of the index with the name in Shape. Release 6 rejects it.
	Describe
	// Owners finds the objects that have the keys of some Facts. Only Confirm makes its answer certain. It is refused as
	// invalid without feature.TrackedKeys.
	Owners
	// Confirm checks that there is one moment during the read at which all Facts are true.
	Confirm
)

// A Read is what a caller asks of an index. It travels as a query to the group Reserved, and the node that gets it answers.
type Read struct {
	Verb      Verb     `msgpack:"v"`
	Type      string   `msgpack:"t"`
	Shape     Shape    `msgpack:"s"`
	Key       []byte   `msgpack:"k,omitempty"`
	Span      *Span    `msgpack:"r,omitempty"`
	Including []string `msgpack:"i,omitempty"` // objects whose changes the index must have first
	Skip      []string `msgpack:"x,omitempty"` // objects that a Lookup ignores
	Facts     *Facts   `msgpack:"a,omitempty"`
	// Prefix hides all objects whose names do not begin with it. A node sets it for the token of a client.
	Prefix string `msgpack:"p,omitempty"`
	// Fresh makes the node catch up with the catalog before it answers a Describe.
	Fresh bool `msgpack:"f,omitempty"`
}

// A Span is a part of an index.
type Span struct {
	Low     []byte `msgpack:"l"`
	High    []byte `msgpack:"h"` // it counts only if Bounded is set
	Bounded bool   `msgpack:"b"`
	Reverse bool   `msgpack:"r"`
	After   *Place `msgpack:"a"` // in the direction of the span; nil at the beginning
	Limit   int    `msgpack:"n"`
}

// SpanOf returns the span of a range of keys.
func SpanOf(r rows.Range, limit int) *Span {
	return &Span{Low: r.Low, High: r.High, Bounded: r.High != nil, Reverse: r.Reverse, Limit: limit}
}

// Compare orders places in the direction of the span.
func (s *Span) Compare(a, b *Place) int {
	if s.Reverse {
		a, b = b, a
	}
	return a.Compare(b)
}

// Contains reports whether a place is in the span.
func (s *Span) Contains(p *Place) bool {
	return bytes.Compare(p.Key, s.Low) >= 0 && (!s.Bounded || bytes.Compare(p.Key, s.High) < 0) && (s.After == nil || s.Compare(s.After, p) < 0)
}

// A Result answers a Read.
type Result struct {
	Hits   []Hit   `msgpack:"h"`
	Next   *Place  `msgpack:"n,omitempty"` // nil if nothing follows
	Survey *Survey `msgpack:"s,omitempty"`
	// NotReady says why the index cannot answer. Its text names no object.
	NotReady string   `msgpack:"e,omitempty"`
	Written  *Written `msgpack:"w,omitempty"`
}

// A Hit is a row that an index has found.
type Hit struct {
	Place Place  `msgpack:"p"`
	Value []byte `msgpack:"v"`
}

// The formats of reads. Misses are what the coordinator of a transaction function must confirm: one read with Facts, or
// from callers of release 6 the lookups that have found nothing.
var (
	readFormat   = typedef.NewFormat[Read]()
	ResultFormat = typedef.NewFormat[Result]()
	MissesFormat = typedef.NewFormat[[]Read]()
)

// Query returns the read as a query.
func (r *Read) Query() []byte {
	return readFormat.Append(typedef.BeginIndexRead(), *r)
}

// IsRead reports whether a query to a group claims to be a Read.
func IsRead(group string, query typedef.Query) bool {
	return group == Reserved && query.Kind == typedef.IndexReadQuery
}

// DecodeRead reads what Read.Query returned.
func DecodeRead(query []byte) (*Read, error) {
	if q := typedef.ReadQuery(query); q.Kind == typedef.IndexReadQuery {
		query = q.IndexRead()
	}
	r, err := readFormat.Decode(query)
	if err != nil {
		return nil, fmt.Errorf("%w: this is not a read of a global index", tables.ErrInvalid)
	}
	return &r, r.Check()
}

// Check returns an error for a read that is past a limit, or that no program makes.
func (r *Read) Check() error {
	switch {
	case (r.Verb == Owners || r.Verb == Confirm) && r.Facts != nil && r.Facts.fit() &&
		(r.Verb == Confirm || r.Facts.Count() <= MaxOwners):
	case r.Verb > Describe, r.Facts != nil, r.Verb == Lookup && !r.Shape.Unique, (r.Verb == Page || r.Verb == CatchUp) &&
		r.Span == nil, len(r.Skip) > typedef.MaxGroups:
		return fmt.Errorf("%w: this is not a read of a global index", tables.ErrInvalid)
	case r.Verb == Page && r.Span.Limit < 1:
		return fmt.Errorf("global index %q: %w: a page of %d rows: ask for at least one", r.Shape.Name, tables.ErrInvalid, r.Span.Limit)
	case len(r.Including) > MaxIncluding:
		return fmt.Errorf("global index %q: %w: Including has %d objects, and the limit is %d", r.Shape.Name, tables.ErrInvalid, len(r.Including), MaxIncluding)
	}
	return nil
}

var placeFormat = typedef.NewFormat[Place]()

// Cursor returns a place as text, after a checksum that also covers the index and the direction.
func (r *Read) Cursor(p *Place) string {
	if p == nil {
		return ""
	}
	body := placeFormat.Append(nil, *p)
	sum := crc32.ChecksumIEEE(append(fmt.Appendf(nil, "%q %q %s %t ", r.Type, r.Shape.Name, r.Shape.Form, r.Span.Reverse), body...))
	return base64.RawURLEncoding.EncodeToString(append(binary.BigEndian.AppendUint32(nil, sum), body...))
}

// Resume makes the read go on after a cursor, unless that is empty.
func (r *Read) Resume(cursor string) error {
	if cursor == "" {
		return nil
	}
	if b, err := base64.RawURLEncoding.DecodeString(cursor); err == nil && len(b) > 4 {
		if p, err := placeFormat.Decode(b[4:]); err == nil && r.Cursor(&p) == cursor {
			r.Span.After = &p
			return nil
		}
	}
	return fmt.Errorf("global index %q: %w: the cursor is malformed, or belongs to another index, version or direction: start again with an empty cursor", r.Shape.Name, tables.ErrInvalid)
}
