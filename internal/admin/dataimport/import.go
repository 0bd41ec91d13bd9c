package dataimport

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/internal/admin/sqlview"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/data/relation"
)

// An Import writes the rows of a file into a table.
type Import struct {
	Sink  relation.Sink
	Table *relation.Table
	Mode  relation.Mode
	Rows  Rows // each loop reads the file from its beginning
	// Retriable reports whether an error of the Sink may pass.
	Retriable func(error) bool
	// Patience is for how long a batch is repeated while none of its changes succeeds.
	Patience time.Duration
	// Watch may be nil.
	Watch *Watch
}

// A Summary is what Check has found.
type Summary struct {
	Rows int
	// Object is that of the first row.
	Object string
	// Zeroed counts for each column the rows in which it gets its zero value, because the file has NULL or nothing there.
	Zeroed []int
}

// Check reads the whole file, and reports each problem. It changes nothing. With ask, the sink also checks that each value fits its field.
func (im *Import) Check(ctx context.Context, ask bool, report func(*Problem), progress func(rows int)) (s Summary, err error) {
	s.Zeroed = make([]int, len(im.Table.Columns))
	valid := func(yield func(*Row, error) bool) {
		for row, err := range im.Rows {
			if p, is := errors.AsType[*Problem](err); is && ctx.Err() == nil {
				report(p)
			} else if !yield(row, errors.Join(ctx.Err(), err)) {
				return
			} else {
				im.count(&s, row)
			}
		}
	}
	for b, err := range batches(valid) {
		if err == nil && ask {
			var problems []*Problem
			_, problems, err = im.send(ctx, b, relation.Edit{DryRun: true})
			for _, p := range problems {
				report(p)
			}
		}
		if err != nil {
			return s, err
		}
		progress(s.Rows)
	}
	return s, nil
}

func (im *Import) count(s *Summary, row *Row) {
	s.Rows, s.Object = s.Rows+1, cmp.Or(s.Object, row.Object)
	for i, v := range row.Cells {
		if v.Class == relation.NullClass && !im.Table.Columns[i].Null || im.Mode != relation.Update && sqlview.Lacks(im.Table, row.Cells, i) {
			s.Zeroed[i]++
		}
	}
}

// Progress says how far an import has come. The same file always gives the same batches.
type Progress struct {
	// ID is in the idempotency key of the batches. So one that was in flight when an import was interrupted is not applied twice.
	ID        string `json:"id"`
	Batches   int    `json:"batches"`
	Rows      int    `json:"rows"`
	Unchanged int    `json:"unchanged"` // of Rows
	Line      int    `json:"line"`      // of the last of Rows
	Tried     int    `json:"tried"`     // the last line that was sent. Some of the rows after Line may be applied
	// Partial is how many rows after Line are known to be applied when Run has failed. A rerun sends their batch again, so it is not saved.
	Partial int `json:"-"`
	// Shared replaces ID in the key, so that an object sees all tables of an export as one edit. Offset is added to the numbers of the batches, and puts
	// them after those of the earlier tables. Release 5 has neither.
	Shared string `json:"shared,omitempty"`
	Offset uint64 `json:"offset,omitempty"`
}

// NewProgress returns a Progress for each table of an import. The tables must be sent in that order.
func NewProgress(tables int) (all []Progress) {
	shared := rand.Text()
	for i := range uint64(tables) {
		all = append(all, Progress{ID: rand.Text(), Shared: shared, Offset: i << 40})
	}
	return all
}

// edit returns what identifies a batch to its objects.
func (p *Progress) edit(batch int) relation.Edit {
	return relation.Edit{Key: "import/" + cmp.Or(p.Shared, p.ID), Batch: p.Offset + uint64(batch)*relation.MaxChangeRows}
}

// ErrOtherBatches means that another release, or other options, have read the file differently.
var ErrOtherBatches = errors.New("the interrupted import has read other rows from the file")

// Problems are those of the batch at which an import has stopped.
type Problems []*Problem

func (p Problems) Error() string { return p[0].Error() }

// Final reports whether the fleet has refused a row. Otherwise it has only not taken them yet.
func (p Problems) Final() bool {
	return slices.ContainsFunc(p, func(one *Problem) bool { return !one.Unknown })
}

// Certain reports whether the outcome of each row in the batch is known.
func (p Problems) Certain() bool {
	return len(p) > 0 && !slices.ContainsFunc(p, func(one *Problem) bool { return one.Unknown })
}

// Run sends the batches that follow those of p, one after another. After each, it updates p and calls save.
func (im *Import) Run(ctx context.Context, p *Progress, save func() error) error {
	n := 0
	for b, err := range batches(im.Rows) {
		if n++; err != nil {
			return err
		} else if n == p.Batches && b.lastLine != p.Line {
			return ErrOtherBatches
		} else if n <= p.Batches {
			im.Watch.skipped(b, p.edit(n))
			continue
		}
		p.Tried, b.continuity = b.lastLine, make(map[string]relation.Continuity)
		unchanged, problems, err := im.send(ctx, b, p.edit(n))
		p.Partial = b.applied
		if err != nil {
			return err
		} else if len(problems) > 0 {
			return problems
		}
		if err := im.Watch.sent(b, p.edit(n)); err != nil { // before the progress is saved, so that a rerun notices the same
			return err
		}
		p.Batches, p.Rows, p.Unchanged, p.Line = n, p.Rows+b.rows, p.Unchanged+unchanged, b.lastLine
		p.Partial = 0
		if err := save(); err != nil {
			return err
		}
	}
	return nil
}

// send repeats the changes of a batch that may still succeed.
func (im *Import) send(ctx context.Context, b *batch, e relation.Edit) (unchanged int, problems Problems, err error) {
	e.Table, e.Mode = *im.Table, im.Mode
	lines, giveUp := b.lines, time.Now().Add(im.Patience)
	e.Changes = b.changes
	for pause := 50 * time.Millisecond; ; pause = min(2*pause, 2*time.Second) {
		outcomes, err := im.Sink.Edit(ctx, e)
		patient := time.Now().Before(giveUp)
		if err != nil && (!patient || ctx.Err() != nil || !im.Retriable(err)) {
			return 0, nil, err
		}
		if err == nil && len(outcomes) != len(e.Changes) {
			return 0, nil, fmt.Errorf("the node has answered %d of %d changes", len(outcomes), len(e.Changes))
		}
		if err == nil {
			sent, sentLines := e.Changes, lines
			e.Changes, lines = nil, nil
			for i, o := range outcomes {
				if len(o.Problems) > 0 && o.Problems[0].Retry && patient {
					e.Changes, lines = append(e.Changes, sent[i]), append(lines, sentLines[i])
					continue
				}
				if len(o.Problems) == 0 {
					b.applied += sent[i].Rows
				} else if o.Problems[0].Split && sent[i].Rows > 1 {
					same, refused, err := im.sendHalves(ctx, sent[i], sentLines[i], e, b)
					if err != nil {
						return 0, nil, err
					}
					o, problems = relation.Outcome{Unchanged: same}, append(problems, refused...)
				}
				if o.Continuity != nil && b.continuity != nil {
					b.continuity[sent[i].Object] = *o.Continuity
				}
				unchanged, giveUp = unchanged+o.Unchanged, time.Now().Add(im.Patience)
				for _, p := range o.Problems {
					problems = append(problems, &Problem{sentLines[i][min(max(p.Row, 0), len(sentLines[i])-1)], p.Column, p.Message, p.Retry})
				}
			}
		}
		if len(e.Changes) == 0 {
			slices.SortStableFunc(problems, func(a, b *Problem) int { return a.Line - b.Line })
			return unchanged, problems, nil
		}
		if err := scheduler.Sleep(ctx, scheduler.System, pause); err != nil {
			return 0, nil, err
		}
	}
}

// sendHalves sends a change as two. The first half keeps the key and the batch number, so once it is applied, the object refuses the whole change, and a
// rerun splits that in the same way. The second half must not replace that record, so it has another key, under which its position orders it.
func (im *Import) sendHalves(ctx context.Context, c relation.Change, lines []int, e relation.Edit, whole *batch) (int, Problems, error) {
	n := c.Rows / 2
	head, rest := im.cut(c, n)
	sendHalf := func(c relation.Change, lines []int, continuity map[string]relation.Continuity, e relation.Edit) (int, Problems, error) {
		half := &batch{changes: []relation.Change{c}, lines: [][]int{lines}, continuity: continuity}
		defer func() { whole.applied += half.applied }()
		return im.send(ctx, half, e)
	}
	first, problems, err := sendHalf(head, lines[:n], whole.continuity, e)
	if err != nil || len(problems) > 0 {
		return 0, problems, err
	}
	second, problems, err := sendHalf(rest, lines[n:], nil, relation.Edit{Key: e.Key + relation.SplitSuffix, Batch: e.Batch + uint64(n)})
	return first + second, problems, err
}

// cut returns the first n rows of a change, and the others.
func (im *Import) cut(c relation.Change, n int) (head, rest relation.Change) {
	row := make([]relation.Value, len(im.Table.Columns))
	head, rest = c, c
	for range n {
		rest.Cells, _ = relation.ReadRow(row, rest.Cells) // batches has written these cells
	}
	head.Rows, head.Cells, rest.Rows = n, c.Cells[:len(c.Cells)-len(rest.Cells)], c.Rows-n
	return head, rest
}

// maxBatchBytes keeps a batch within relation.MaxEditBytes, also with a last row of the largest size.
const maxBatchBytes = 2 << 20

// A batch has consecutive rows of a file, with one change for each of their objects.
type batch struct {
	changes               []relation.Change
	lines                 [][]int // of the rows of each change
	byObject              map[string]int
	continuity            map[string]relation.Continuity // if it is not nil, send notes relation.Outcome.Continuity for each object
	rows, bytes, lastLine int
	applied               int // the rows for which send has got a confirmation
}

// batches ends with the first error.
func batches(rows Rows) iter.Seq2[*batch, error] {
	return func(yield func(*batch, error) bool) {
		b := new(batch)
		var cells []byte
		for row, err := range rows {
			if err != nil {
				yield(nil, err)
				return
			}
			cells = cells[:0]
			for _, v := range row.Cells {
				cells = v.Append(cells)
			}
			if !b.fits(row, len(cells)) {
				if !yield(b, nil) {
					return
				}
				b = new(batch)
			}
			b.add(row, cells)
		}
		if b.rows > 0 {
			yield(b, nil)
		}
	}
}

func (b *batch) fits(row *Row, size int) bool {
	i, has := b.byObject[row.Object]
	if !has {
		return len(b.changes) < relation.MaxChanges && b.bytes < maxBatchBytes
	}
	c := &b.changes[i]
	return b.bytes < maxBatchBytes && c.Rows < relation.MaxChangeRows && len(c.Cells)+size <= relation.MaxChangeBytes && c.Version == "" && row.Version == ""
}

func (b *batch) add(row *Row, cells []byte) {
	i, has := b.byObject[row.Object]
	if !has {
		if i = len(b.changes); i == 0 {
			b.byObject = make(map[string]int)
		}
		b.byObject[row.Object] = i
		b.changes, b.lines = append(b.changes, relation.Change{Object: row.Object, Version: row.Version}), append(b.lines, nil)
	}
	c := &b.changes[i]
	c.Rows, c.Cells, b.lines[i] = c.Rows+1, append(c.Cells, cells...), append(b.lines[i], row.Line)
	b.rows, b.bytes, b.lastLine = b.rows+1, b.bytes+len(cells), row.Line
}
