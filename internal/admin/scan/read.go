package scan

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/admin/statejson"
	"github.com/raftfleet/raftfleet/internal/data/history"
	"github.com/raftfleet/raftfleet/internal/data/relation"
	"github.com/raftfleet/raftfleet/internal/data/rows"
	"github.com/raftfleet/raftfleet/internal/data/tables"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/replica/engine/applier"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/projection"
)

const (
	// parallelGroups is how many groups a cursor loads and holds at a time.
	parallelGroups = 8
	// momentTimeout is how long a group may hold up the others in one attempt.
	momentTimeout = 2 * time.Second
	// groupWork is about what a moment costs other goroutines, and byteWork what they need for each byte that it copies.
	groupWork, byteWork = 100 * time.Microsecond, 5 * time.Nanosecond
	// A step of work ends after stepRows, or when it has read stepBytes.
	stepRows, stepBytes = 256, 32 << 10
	// maxRowBytes limits the cells of one row, so that its page fits into a frame.
	maxRowBytes = 32 << 20
)

// A reader makes the cells of one part, with the build of this node.
type reader struct {
	*projection.Reader
	table *tables.Table // nil for states and entries
	keyed bool          // the part has bounds on the key fields that this build declares
	err   error
}

func (s *Scanner) newReader(p *relation.Part) (r reader) {
	t := s.Types[p.Table.Type]
	if t == nil {
		return reader{err: fmt.Errorf("node %s lacks the type %q: %w", s.Router.Name, p.Table.Type, group.ErrUnknownType)}
	}
	if r.Reader, r.err = projection.NewReader(&p.Table, t); r.err == nil && p.Table.Source != "" {
		r.table = typedef.Of(t).Tables().Table(p.Table.Source)
		bounded := len(p.Key.Equal) > 0 || p.Key.Low.Class != relation.NullClass || p.Key.High.Class != relation.NullClass
		r.keyed = bounded && r.table.KeyFields != nil && slices.Equal(r.table.KeyFields, p.Table.Key)
	}
	return r
}

// readUnused sends the state of a new group, for one that has no members yet.
func (r *run) readUnused(ctx context.Context, g *pending) error {
	i := slices.IndexFunc(g.Parts, func(i int) bool { return r.query.Parts[i].Table.Kind == relation.States })
	if d := typedef.Of(r.Types[g.Type]); i < 0 || d != nil && d.NeedsCreation() {
		return nil
	}
	part := g.Parts[i]
	if r.newStates[part] == nil {
		own := r.newReader(&r.query.Parts[part])
		if own.err != nil {
			return own.err
		}
		state, err := statejson.New(r.Types[g.Type])
		if err == nil {
			r.newStates[part], err = own.State([]byte{}, state)
		}
		if err != nil {
			return err
		}
	}
	r.send(ctx, relation.Batch{Part: part, Object: g.Name, Rows: 1, Cells: r.newStates[part]})
	return nil
}

// run reads all groups, and ends each with a piece that says how that went.
func (c *cursor) run(ctx context.Context, groups []target) {
	c.pageBegan = c.Exec.Monotonic()
	for i := range c.parts {
		c.readers = append(c.readers, c.newReader(&c.parts[i]))
	}
	var some []target
	for first := 0; first < len(groups); first += len(some) {
		some = groups[first:min(len(groups), first+parallelGroups)]
		if i := slices.IndexFunc(some, c.copiesState); i >= 0 {
			some = some[:i+1]
		}
		moments, errs := make([]*applier.Moment, len(some)), make([]error, len(some))
		_ = c.Exec.Each(len(some), len(some), func(i int) error {
			moments[i], errs[i] = c.moment(ctx, &some[i])
			return nil
		})
		c.resumed = c.Exec.Monotonic()
		for i, g := range some {
			for _, part := range g.Parts {
				switch p := (piece{Group: first + i, Part: part}); {
				case errs[i] != nil || moments[i] == nil:
				case c.edit != nil:
					errs[i] = c.compare(ctx, moments[i], &g, p)
				case c.question != nil:
					errs[i] = c.answer(ctx, moments[i].History, &g, p)
				default:
					errs[i] = c.readPart(ctx, moments[i], p)
				}
			}
			end, work := piece{Group: first + i, End: rpc.AnswerBody(nil)}, groupWork
			if moments[i] != nil {
				work += time.Duration(moments[i].Copied) * byteWork
			}
			if moments[i] = nil; errs[i] != nil {
				end.End = rpc.AnswerFor(errs[i])
			}
			if c.add(ctx, end, work) != nil {
				return
			}
		}
	}
	_ = c.endPage(ctx, true) // it fails only if nobody waits for it
}

// copiesState reports whether the moment of a group may be a copy of its whole state. A cursor holds only one of those at a time.
func (c *cursor) copiesState(g target) bool {
	object := false
	if d := typedef.Of(c.Types[g.Type]); d != nil {
		object, _ = d.Object()
	}
	return !object && slices.ContainsFunc(g.Parts, func(i int) bool { return uint(i) < uint(len(c.parts)) && !countsStates(&c.parts[i]) })
}

// moment returns nil for an object that did not exist at the time of the scan.
func (c *cursor) moment(ctx context.Context, g *target) (*applier.Moment, error) {
	want := applier.Wanted{AsOf: c.asOf, History: c.question != nil}
	if c.edit != nil {
		want.State, want.EditKey = c.edit.Table.Source == "", c.edit.Key
	}
	for _, part := range g.Parts {
		if uint(part) >= uint(len(c.readers)) {
			return nil, rpc.ErrMalformedRequest
		}
		switch r := &c.readers[part]; {
		case r.err != nil:
			return nil, r.err
		case r.table == nil:
			want.State = want.State || !countsStates(&c.parts[part])
		case r.keyed:
			want.Keyed = append(want.Keyed, r.table.Name)
		}
	}
	ctx, cancel := c.Exec.WithTimeout(ctx, momentTimeout)
	defer cancel()
	m, err := c.Calls.Moment(ctx, g.ID, want)
	for errors.Is(err, history.ErrUnsettled) {
		if err = c.Router.Settle(ctx, g.Name, g.ID, c.asOf); err == nil {
			m, err = c.Calls.Moment(ctx, g.ID, want)
		}
	}
	if errors.Is(err, history.ErrAbsent) {
		return nil, nil
	} else if err != nil {
		m = nil
	}
	if err != nil && ctx.Err() != nil {
		why := "it is busy, waits for a transaction, or lacks a quorum"
		if c.asOf != 0 {
			why += ", or that time has not come for its leader"
		}
		err = fmt.Errorf("%s: %w", why, group.ErrOverloaded)
	}
	return m, err
}

func countsStates(p *relation.Part) bool {
	return p.Table.Kind == relation.States && len(p.Table.Columns) == 0
}

// readPart adds the rows of one part, in steps.
func (c *cursor) readPart(ctx context.Context, m *applier.Moment, p piece) (err error) {
	r, part := &c.readers[p.Part], &c.parts[p.Part]
	begin, read := len(c.cells), 0
	defer func() { c.cells = c.cells[:begin] }() // after an error, some cells may belong to no piece
	endStep := func() error {
		if err := m.Err(); err != nil {
			return err
		}
		p.Bytes = len(c.cells) - begin
		err := c.add(ctx, p, 0)
		begin, read, p.Rows = len(c.cells), 0, 0
		return err
	}
	addRow := func(stored int, cells []byte, err error) error {
		if err != nil {
			return err
		}
		if len(cells)-len(c.cells) > maxRowBytes {
			return fmt.Errorf("a row of %s has more than %d MiB: select fewer columns", part.Table.Name, maxRowBytes>>20)
		}
		c.cells, read, p.Rows = cells, read+stored, p.Rows+1
		if p.Rows < stepRows && read < stepBytes {
			return nil
		}
		return endStep()
	}
	switch kind := part.Table.Kind; {
	case countsStates(part):
		p.Rows = 1
	case kind == relation.States:
		var state []byte
		if state, err = m.State(); err == nil {
			cells, unread := r.State(c.cells, state)
			err = addRow(len(state), cells, unread)
		}
	case kind == relation.Entries:
		state := pull(m.WriteState)
		defer state.stop()
		err = r.Entries(state, func(cells []byte) error { return addRow(len(cells), append(c.cells, cells...), nil) })
	default:
		if err := r.table.Readable(m.Rows); err != nil {
			return err
		}
		found := m.Rows.Scan(r.table.Name, rows.Range{})
		if slices.Contains(m.Keyed, r.table.Name) {
			found = narrowed(m.Rows, r.table.Name, r.table.KeyRange(part.Key))
		}
		passed := 0
		for key, value := range found {
			if value == nil {
				if passed++; passed%stepRows == 0 {
					err = endStep()
				}
				if err != nil {
					return err
				}
				continue
			}
			cells, err := r.Row(c.cells, tables.StoredRow{Key: key, Value: value})
			if err := addRow(len(value), cells, err); err != nil {
				return err
			}
		}
	}
	if err != nil {
		return err
	}
	return endStep()
}

// narrowed yields at least the rows whose key fields belong in a range of keys, in key order. The key fields are proven only for the present rows,
// so for the past it also yields each row that has changed since. It yields a nil value for a key that it only passes over.
func narrowed(from rows.Reader, table string, keys rows.Range) iter.Seq2[[]byte, []byte] {
	past, isPast := from.(*history.Past)
	if !isPast {
		return from.Scan(table, keys)
	}
	if keys.Empty() {
		keys.High = keys.Low
	}
	return func(yield func(key, value []byte) bool) {
		changed := func(r rows.Range) bool {
			for w := range past.Written(table, r) {
				if !yield(w.Key, w.Old) {
					return false
				}
			}
			return true
		}
		if len(keys.Low) > 0 && !changed(rows.Range{High: keys.Low}) {
			return
		}
		for key, value := range past.Scan(table, keys) {
			if !yield(key, value) {
				return
			}
		}
		if keys.High != nil {
			changed(rows.Range{Low: keys.High})
		}
	}
}

// pulled reads what a function writes. Unlike an io.Pipe, it blocks no goroutine that the simulator would have to know.
type pulled struct {
	next func() ([]byte, error, bool)
	stop func()
	rest []byte
}

type yieldWriter func([]byte, error) bool

func (yield yieldWriter) Write(b []byte) (int, error) {
	if !yield(b, nil) {
		return 0, errors.New("the scan has ended")
	}
	return len(b), nil
}

func pull(write func(io.Writer) error) *pulled {
	p := new(pulled)
	p.next, p.stop = iter.Pull2(func(yield func([]byte, error) bool) { yield(nil, write(yieldWriter(yield))) })
	return p
}

func (p *pulled) Read(b []byte) (n int, err error) {
	for more := true; len(p.rest) == 0; {
		if p.rest, err, more = p.next(); err != nil {
			return 0, err
		} else if !more {
			return 0, io.EOF
		}
	}
	n = copy(b, p.rest)
	p.rest = p.rest[n:]
	return n, nil
}
