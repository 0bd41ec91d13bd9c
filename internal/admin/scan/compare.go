package scan

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/edit"
	"github.com/raftfleet/raftfleet/internal/data/history"
	"github.com/raftfleet/raftfleet/internal/data/relation"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/replica/engine/applier"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/rsm/program"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// A scan can also compare the rows of an edit with those of its objects. It then asks for states without columns.

// maxComparedBytes is how much of the stored rows one cursor reads before it leaves the other rows to the next request.
const maxComparedBytes = 16 << 20

// Compare returns a comparison for each change of an edit, which the caller has checked.
func (s *Scanner) Compare(ctx context.Context, e *relation.Edit) ([]relation.Comparison, error) {
	var names []string
	for _, c := range e.Changes {
		names = append(names, c.Object)
	}
	if names == nil {
		return nil, nil
	}
	answers := make(map[string]*relation.Comparison)
	q := relation.Scan{Parts: []relation.Part{statesOf(e.Table.Type, relation.Objects{Names: names})}}
	err := s.scan(ctx, q, &question{edit: e}, func(b relation.Batch) error {
		if b.Rows == 0 {
			return nil
		}
		answers[b.Object] = new(relation.Comparison)
		return rpc.DecodeBody(slices.Clone(b.Cells), answers[b.Object])
	})
	all := make([]relation.Comparison, len(e.Changes))
	for i := 0; i < len(all) && err == nil; i++ {
		if found := answers[names[i]]; found != nil {
			all[i] = *found
		} else {
			err = s.compareRows(&all[i], e, &e.Changes[i], nil, func(int) error { return nil })
		}
	}
	return all, err
}

// addEdit makes a request ask for the comparison of a scan, if it has one, with only the changes of the request's groups.
func (r *request) addEdit() {
	if r.Question == nil || r.Question.edit == nil {
		return
	}
	e, wanted := *r.Question.edit, make(map[string]bool)
	for _, g := range r.Groups {
		wanted[g.Name] = true
	}
	e.Changes = slices.DeleteFunc(slices.Clone(e.Changes), func(c relation.Change) bool { return !wanted[c.Object] })
	r.Question, r.Edit = nil, &e
}

var errEnough = errors.New("the cursor has read enough")

// compare adds the comparison for one object.
func (c *cursor) compare(ctx context.Context, m *applier.Moment, g *target, p piece) error {
	i := slices.IndexFunc(c.edit.Changes, func(change relation.Change) bool { return change.Object == g.Name })
	if i < 0 {
		return rpc.ErrMalformedRequest
	}
	answer := relation.Comparison{HistoryBytes: history.Bytes(m.Pinned()), LastEdit: m.LastEdit != 0 && m.LastEdit >= c.edit.Batch}
	if r := history.Read(m.Pinned()); r != nil && r.Rewind != nil {
		answer.Rewind = time.Unix(0, r.Rewind.Number).UTC()
	}
	rows, read := 0, 0
	step := func(stored int) error {
		if c.compared += stored; c.compared >= maxComparedBytes {
			return errEnough
		}
		if rows, read = rows+1, read+stored; rows < stepRows && read < stepBytes {
			return nil
		}
		rows, read = 0, 0
		return c.add(ctx, piece{}, 0)
	}
	if c.compared < maxComparedBytes {
		if err := c.compareRows(&answer, c.edit, &c.edit.Changes[i], m, step); err != nil && !errors.Is(err, errEnough) {
			return err
		}
	}
	if err := m.Err(); err != nil {
		return err
	}
	encoded := rpc.EncodeRequest(0, &answer)[1:]
	c.cells, p.Rows, p.Bytes = append(c.cells, encoded...), 1, len(encoded)
	return c.add(ctx, p, 0)
}

// compareRows adds the rows of a change to a comparison, and calls step with the stored size of each. m is nil if there is no object.
func (s *Scanner) compareRows(to *relation.Comparison, e *relation.Edit, change *relation.Change, m *applier.Moment, step func(int) error) (err error) {
	defer func() {
		if p := recover(); p != nil { // key functions and migrations are code of the program
			err = fmt.Errorf("%v: %w", p, group.ErrPanicked)
		}
	}()
	command := &edit.Command{Source: e.Table.Source, Columns: e.Table.Columns, Mode: e.Mode, Rows: change.Rows, Cells: change.Cells}
	differ, err := comparer(s.Types[e.Table.Type], command, m)
	if err != nil {
		return err
	}
	to.KeysChecked = e.CheckKeys
	return command.Each(func(cells []relation.Value) error {
		d := differ(cells)
		to.Verdicts, to.Keys = append(to.Verdicts, d.Verdict), relation.AppendKeyHash(to.Keys, d.Key)
		to.Growth += d.HistoryBytes()
		if e.CheckKeys && d.Result != nil && (m == nil || !m.IsCopy) {
			return step(d.Stored + addUniqueKeys(to, s.Types[e.Table.Type], e.Table.Source, d.Result))
		}
		return step(d.Stored)
	})
}

func comparer(t group.Type, c *edit.Command, m *applier.Moment) (func([]relation.Value) edit.Difference, error) {
	d := typedef.Of(t)
	if d == nil {
		return nil, protocol.ErrEditOfMachine
	}
	form, err := d.EditForm(c)
	if err != nil {
		return nil, err
	}
	if c.Source == "" {
		difference, err := compareState(t, *c, m)
		return func([]relation.Value) edit.Difference { return difference }, err
	}
	table := d.Tables().Table(c.Source)
	if m == nil {
		return table.Compare(form, func([]byte) []byte { return nil }), nil
	}
	return table.Compare(form, func(key []byte) []byte { return m.Rows.Get(table.Name, key) }), table.Readable(m.Rows)
}

// compareState carries out the edit on a copy of the state.
func compareState(t group.Type, c edit.Command, m *applier.Moment) (edit.Difference, error) {
	machine, _ := program.Find[typedef.Machine](t.NewMachine()) // the type has a definition
	d := edit.Difference{Verdict: relation.Missing}
	if m != nil {
		state, err := m.State()
		if err != nil {
			return edit.Difference{}, err
		}
		if drift := machine.LoadObject(state); drift != nil && drift.Queries != nil {
			return edit.Difference{}, drift.Queries
		}
		d = edit.Difference{Verdict: relation.Differs, Stored: len(state)}
	}
	command, err := c.Encode()
	if err != nil {
		return edit.Difference{}, err
	}
	result, refused := machine.Edit(nil, command, new(m == nil || m.StateUnset))
	if refused == nil {
		d.Result = func() ([]byte, error) { return machine.AppendObject(nil) }
	}
	if unchanged, _ := binary.Uvarint(result); refused == nil && unchanged > 0 && m != nil {
		d.Verdict = relation.Same
	}
	return d, nil
}
