package deploys

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"

	"github.com/raftfleet/raftfleet/group"
)

// A row is a row or an item, whatever its stage. A field that the stage lacks is zero. In an item, B is the name of its stream.
type row struct {
	A, B                string
	Price, Coupon, Note int
}

type key struct{ First, Second string }

// The consumer cannot take an item with one of these in A. Only the first item of a step has that.
const skippedByCode, skippedByOperator = "code", "operator"

type (
	firstRow struct {
		A, B          string
		Price, Coupon int
	}
	renamedRow struct {
		A, B                string
		Cents, Coupon, Note int
	}
	droppedRow struct {
		A, B        string
		Cents, Note int
	}
	migratedRow struct {
		A, B, Amount string
		Note         int
	}
)

func migrate(r droppedRow) (migratedRow, error) {
	return migratedRow{r.A, r.B, strconv.Itoa(r.Cents), r.Note}, nil
}

// A call is the argument of a command or query.
type call struct {
	Do            verb
	Row           row
	Stream, Count int
	Cursor        string
}

// An answer shows the object as the call has found it, and what the call has read or appended.
type answer struct {
	Build   int
	Lacks   bool // the build lacks the table or stream, so the call has done nothing
	Rows    int  // in the table, if the call is about that
	Streams [2]extent

	Found  []row
	Last   group.Position // of the last item that was appended or read
	Time   int64
	Cursor string
}

// An extent has the numbers of a stream's oldest and newest item. First is 0 if the build cannot read the oldest one.
type extent struct{ First, Last uint64 }

// A receipt is an item that the consumer has taken.
type receipt struct {
	group    string
	build    int
	stream   int
	position group.Position
	value    row
}

// An app has what all builds of a case share.
type app struct {
	mu       sync.Mutex
	outage   bool
	receipts []receipt
}

// A program is a build as a type.
type program struct {
	group.Type
	command, query *group.Operation[int, call, answer]
	inbox          *group.Operation0[int, int]
}

// inboxName is the object that gets all messages.
const inboxName = "inbox"

type letter struct {
	Number int
	Text   string
}

// newProgram returns the program of a build. number is its position in the case.
func (a *app) newProgram(number int, b build) *program {
	d := group.DefineObject("shop", func() *int { return new(int) }).OnDemand(group.OnDemand{})
	if b.MaxBytes != 0 {
		d.MaxTableBytes(b.MaxBytes)
	}
	letters := group.Table(d, "letters", func(l letter) int { return l.Number })
	group.Index(letters, "text", func(l letter) string { return l.Text })
	file := group.CommandWithMeta(d, "file", func(m group.Meta, _ *int, l letter) (group.None, error) { return group.None{}, letters.In(m).Put(l) })

	serve := a.declareStage(d, number, b)
	do := func(m group.Meta, _ *int, c call) (answer, error) {
		out, err := serve(m, c)
		switch {
		case err != nil || out.Lacks:
		case c.Do == send:
			err = file.Send(m, inboxName, letter{c.Row.Price, strings.Repeat("x", c.Count)})
		case c.Do == end, c.Do == flood:
			group.End(m)
		}
		out.Build, out.Time = number, m.Time.UnixNano()
		return out, err
	}
	inbox := group.Query0WithMeta(d, "inbox", func(m group.Meta, _ *int) (int, error) { return letters.In(m).Count() })
	return &program{d, group.CommandWithMeta(d, "do", do), group.QueryWithMeta(d, "look", do), inbox}
}

type server func(group.Meta, call) (answer, error)

func (a *app) declareStage(d *group.Definition[int], number int, b build) server {
	switch b.Stage {
	case first:
		return declare(a, d, number, b, func(r row) firstRow { return firstRow{r.A, r.B, r.Price, r.Coupon} },
			func(r firstRow) row { return row{r.A, r.B, r.Price, r.Coupon, 0} }, nil)
	case addsNote:
		return declare(a, d, number, b, func(r row) row { return r }, func(r row) row { return r }, nil)
	case renames:
		return declare(a, d, number, b, func(r row) renamedRow { return renamedRow{r.A, r.B, r.Price, r.Coupon, r.Note} },
			func(r renamedRow) row { return row{r.A, r.B, r.Cents, r.Coupon, r.Note} }, nil)
	case dropsCoupon:
		return declare(a, d, number, b, func(r row) droppedRow { return droppedRow{r.A, r.B, r.Price, r.Note} },
			func(r droppedRow) row { return row{r.A, r.B, r.Cents, 0, r.Note} }, nil)
	}
	return declare(a, d, number, b, func(r row) migratedRow { return migratedRow{r.A, r.B, strconv.Itoa(r.Price), r.Note} },
		func(r migratedRow) row {
			price, _ := strconv.Atoi(r.Amount) // 0 is no price, so the check sees a failure
			return row{r.A, r.B, price, 0, r.Note}
		}, migrate)
}

// A staged is the table and the streams of a build whose rows are of type R. Those that it lacks are nil.
type staged[R any] struct {
	to      func(row) R
	from    func(R) row
	build   build
	table   *group.TableOf[key, R]
	index   *group.IndexOf[int, R]
	streams [2]*group.StreamOf[R]
}

func declare[R any](a *app, d *group.Definition[int], number int, b build, to func(row) R, from func(R) row, migrate func(droppedRow) (R, error)) server {
	p := &staged[R]{to: to, from: from, build: b}
	if b.Table == dropped {
		d.DroppedTables("items")
	} else if b.Table == declared {
		p.declareTable(d, migrate)
	}
	for i, s := range b.Streams {
		if s.Is == dropped {
			d.DroppedTables(streamNames[i])
		} else if s.Is == declared {
			p.declareStream(d, i, migrate)
		}
		if s.Is == declared && s.Consumer == declared {
			group.Consume(p.streams[i], "export", func(_ context.Context, _ group.Caller, name string, items []group.Item[R]) error {
				receipts := make([]receipt, len(items))
				for n, item := range items {
					receipts[n] = receipt{name, number, i, item.Position, from(item.Value)}
				}
				return a.consume(receipts)
			})
		}
	}
	return p.serve
}

func (p *staged[R]) declareTable(d *group.Definition[int], migrate func(droppedRow) (R, error)) {
	b := p.build
	p.table = group.Table(d, "items", func(r R) key { return b.Key.of(p.from(r)) })
	if b.Stage >= dropsCoupon { // before the migration, and the rename after it
		p.table.Dropped("Coupon")
	}
	if migrate != nil {
		group.MigrateRows(p.table, 1, migrate)
	}
	if b.Stage >= renames {
		p.table.Renamed("Price", "Cents")
	}
	if b.Index == dropped {
		p.table.DroppedIndexes("price")
	} else if b.Index == declared {
		p.index = group.Index(p.table, "price", func(r R) int { return p.from(r).Price % b.Modulus }).Version(b.Version)
	}
}

func (p *staged[R]) declareStream(d *group.Definition[int], i int, migrate func(droppedRow) (R, error)) {
	b, s := p.build, group.Stream[R](d, streamNames[i])
	if p.streams[i] = s; migrate != nil {
		group.MigrateItems(s, 1, migrate)
	}
	if b.Stage >= renames {
		s.Renamed("Price", "Cents")
	}
	if b.Stage >= dropsCoupon {
		s.Dropped("Coupon")
	}
	if n := b.Streams[i].KeepLast; n > 0 {
		s.KeepLast(n)
	}
	if d := b.Streams[i].KeepFor; d > 0 {
		s.KeepFor(d)
	}
	if b.Streams[i].Consumer == dropped {
		s.DroppedConsumers("export")
	}
}

// consume takes all items or none, like a bulk upload.
func (a *app) consume(batch []receipt) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.outage {
		return errors.New("the warehouse is down")
	}
	for _, r := range batch {
		switch r.value.A {
		case skippedByCode:
			return fmt.Errorf("rejected: %w", group.SkipItem(r.position))
		case skippedByOperator:
			return errors.New("the warehouse rejects the batch")
		}
	}
	a.receipts = append(a.receipts, batch...)
	return nil
}

func (p *staged[R]) serve(m group.Meta, c call) (out answer, err error) {
	for i, s := range p.streams {
		if s == nil {
			continue
		}
		last, err := s.In(m).Last()
		if err != nil {
			return out, err
		}
		out.Streams[i].Last = last.Number
		if oldest, err := s.In(m).Read(group.Position{}, 1); err == nil && len(oldest.Items) == 0 {
			out.Streams[i].First = last.Number + 1
		} else if err == nil {
			out.Streams[i].First = oldest.Items[0].Position.Number
		}
	}
	switch c.Do {
	case send, end:
	case add, read, flood:
		if out.Lacks = p.streams[c.Stream] == nil; !out.Lacks {
			err = p.serveStream(p.streams[c.Stream].In(m), c, &out)
		}
	default:
		if out.Lacks = p.table == nil || c.Do == byIndex && p.index == nil; !out.Lacks {
			err = p.serveTable(m, c, &out)
		}
	}
	return out, err
}

// item returns the nth item that a call appends.
func (c call) item(n int) row {
	r := c.Row
	if r.B, r.Price = streamNames[c.Stream], r.Price+10*n; n > 0 {
		r.A = ""
	}
	return r
}

// filler returns the nth row of a fill. Only one in the middle changes in lower case, and no sample has that one.
func (c call) filler(n int) row {
	r := c.Row
	if r.A, r.B = "f", fmt.Sprintf("%04d", n); n == c.Count/2+41 {
		r.B += "X"
	}
	return r
}

func (p *staged[R]) serveStream(s group.StreamItems[R], c call, out *answer) (err error) {
	if c.Do == read {
		page, err := s.Read(group.Position{}, 50)
		for _, item := range page.Items {
			out.Found, out.Last = append(out.Found, p.from(item.Value)), item.Position
		}
		return err
	}
	for n := 0; n < c.Count && err == nil; n++ {
		out.Last, err = s.Append(p.to(c.item(n)))
	}
	return err
}

func (p *staged[R]) serveTable(m group.Meta, c call, out *answer) (err error) {
	rows := p.table.In(m)
	if c.Do == rekey {
		out.Cursor, err = rows.Rekey(c.Cursor, func(kept, moved R) (R, error) {
			if p.from(moved).Price > p.from(kept).Price {
				return moved, nil
			}
			return kept, nil
		})
		return err
	}
	if out.Rows, err = rows.Count(); err != nil {
		return err
	}
	switch k := p.build.Key.of(c.Row); c.Do {
	case put:
		return rows.Put(p.to(c.Row))
	case remove:
		_, err = rows.Delete(k)
	case fill:
		for n := 0; n < c.Count && err == nil; n++ {
			err = rows.Put(p.to(c.filler(n)))
		}
	case get:
		r, found, err := rows.Get(k)
		if found {
			out.Found = []row{p.from(r)}
		}
		return err
	case byIndex:
		for r, err := range p.index.In(m).Equal(c.Row.Price % p.build.Modulus) {
			if err != nil {
				return err
			}
			out.Found = append(out.Found, p.from(r))
		}
	}
	return err
}
