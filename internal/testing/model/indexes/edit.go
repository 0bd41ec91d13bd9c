package indexes

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/relation"
	"github.com/raftfleet/raftfleet/internal/testing/model/editing"
)

// An edit runs no code of the program, so it cannot note a version. It leaves a receipt instead, from which the next command or query makes the version. The
// receipt of an import is a row behind the slots, and that of an edit of the state is the slug itself. The edits of an object never overlap, so they are
// applied in the order of their IDs.

// versionOf returns the number of the version that an object has, with the edits since its last command.
func (p *program) versionOf(m group.Meta, s *state) (number int, err error) {
	if number = s.Version; !p.Edits {
		return number, nil
	}
	var receipts []int
	if c := p.changes[s.Slug.Made]; c != nil && c.byOperator {
		receipts = append(receipts, c.id)
	}
	for w, err := range p.table.In(m).From(slots).All() {
		if err != nil {
			return 0, err
		}
		receipts = append(receipts, w.Made)
	}
	slices.Sort(receipts)
	for _, id := range receipts {
		if v := p.versions[number].next(p.changes[id]); id > v.edited {
			for _, e := range v.change.edits {
				v.rows[e.row.ID] = e.row
			}
			v.edited = id
			number = p.numberOf(v)
		}
	}
	return number, nil
}

// editObjects has an operator for each object, who makes a few edits. Half of the time a fault begins meanwhile.
func (r *runner) editObjects() {
	var jobs []Job
	for object, v := range r.present {
		if r.used[object] < r.editable[object] {
			continue
		}
		c := caller{runner: r, Rand: rand.New(rand.NewPCG(r.random.Uint64(), 0))}
		ofState := v != nil && !v.change.byOperator && c.chance(40) // it would overwrite a receipt that no command has seen
		jobs = append(jobs, func(ctx context.Context, n Node) {
			for i := 0; i < 3 && r.Passing() && ctx.Err() == nil; i++ {
				edit := &call{changes: []*change{c.anyEdit(object, ofState && i == 0)}}
				r.editable[object] = r.now() + int64(2*calmAfter) // the job may take half of that
				if err := r.write(ctx, n, pick(c.Rand, r.programs...), edit); err != nil && !edit.refused {
					return
				}
				r.editable[object] = 0
			}
		})
	}
	wait := r.Start(jobs...)
	if r.tossUp() {
		r.interrupt()
	}
	wait()
}

// anyEdit returns an edit of the slug, or an import that replaces some rows.
func (c caller) anyEdit(object int, ofState bool) *change {
	ch := c.newChange(object)
	if ch.byOperator = true; ofState {
		ch.edits = []edit{{row: row{Code: c.keyOrNone(80), Made: ch.id}}}
		return ch
	}
	for _, i := range c.Perm(slots - 1)[:pick(c.Rand, 1, 1, 2, 3)] {
		ch.edits = append(ch.edits, edit{row: row{ID: 1 + i, Code: c.keyOrNone(60), Alias1: c.keyOrNone(15), Rank: c.keyOrNone(90), Made: ch.id}})
	}
	return ch
}

func (r *runner) sendEdit(ctx context.Context, n Node, p *program, c *call) error {
	ch := c.changes[0]
	for _, b := range slices.Concat(r.published[:]...) { // any of them may lead the object
		for _, x := range b.unique() {
			for _, e := range ch.edits {
				if a := (attempt{x, ch.object, e.row}); !slices.Contains(ch.tried, a) {
					ch.tried = append(ch.tried, a)
				}
			}
		}
	}
	e := p.editOf(ch)
	if r.Keyed {
		e.Key = c.name()
	}
	outcome, err := editing.Send(ctx, n.Node, p.Definition, e)
	switch {
	case len(outcome.Problems) == 0:
		c.applied = r.now()
		return nil
	case e.Mode == relation.Update && errors.Is(err, group.ErrNoGroup): // the object has ended
		return errFails
	case err == nil:
		return fmt.Errorf("%s: %w", outcome.Problems[0].Message, ctx.Err())
	case errors.Is(err, group.ErrDuplicate) && outcome.Problems[0].Retry, group.IsTemporary(err) && !outcome.Problems[0].Retry:
		r.Fail("an operator is told the wrong thing about a retry", "%+v for %v", outcome.Problems[0], err)
	}
	return err
}

func (p *program) editOf(ch *change) relation.Edit {
	e := relation.Edit{Table: relation.Table{Type: typeName, Kind: relation.States}, Mode: relation.Update}
	change := relation.Change{Object: objectNames[ch.object], Rows: 1}
	if first := ch.edits[0].row; first.ID == 0 {
		e.Table.Columns, change.Cells = editing.CellsOf(state{Slug: first}, "Slug")
	} else {
		e.Table.Kind, e.Table.Source, e.Mode = relation.Rows, "rows", relation.Replace
		e.Table.Columns, change.Cells = editing.CellsOf(p.stored(row{ID: slots + ch.id, Made: ch.id}))
		for _, one := range ch.edits {
			_, cells := editing.CellsOf(p.stored(one.row))
			change.Rows, change.Cells = change.Rows+1, append(change.Cells, cells...)
		}
	}
	e.Changes = []relation.Change{change}
	return e
}
