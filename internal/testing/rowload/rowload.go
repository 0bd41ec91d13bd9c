// Package rowload is a table whose rows follow from the number of steps that its object has made. So a test that knows which steps were acknowledged
// can check every row.
package rowload

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math/rand/v2"

	"github.com/raftfleet/raftfleet/group"
)

// A Table has a ring of keys. Each step stores or deletes the next one.
type Table struct {
	keys, rowBytes int
	rows           *group.TableOf[int, row]
	newestFirst    func(group.Meta) group.Range[int, row]
}

type row struct {
	Step int
	Data []byte
}

// New adds a table and an index to a type.
func New[S any](d *group.Definition[S], keys, rowBytes int) *Table {
	rows := group.Table(d, "ring", func(r row) int { return r.Step % keys })
	byStep := group.Index(rows, "step", func(r row) int { return r.Step })
	return &Table{keys, rowBytes, rows, func(m group.Meta) group.Range[int, row] { return byStep.In(m).Reverse() }}
}

// stores reports whether a step leaves a row. Every fifth round empties the table.
func (t *Table) stores(step int) bool { return step >= 0 && step%7 != 6 && step/t.keys%5 != 4 }

func (t *Table) rowOf(step int) row {
	r, random := row{Step: step}, rand.NewPCG(uint64(step), 0)
	for len(r.Data) < t.rowBytes {
		r.Data = binary.LittleEndian.AppendUint64(r.Data, random.Uint64())
	}
	return r
}

func (t *Table) isOf(step int, r row) bool {
	return r.Step == step && bytes.Equal(r.Data, t.rowOf(step).Data)
}

// Step checks the row that it replaces, and counts itself in the object's state.
func (t *Table) Step(m group.Meta, steps *int) error {
	rows, step := t.rows.In(m), *steps
	old, found, err := rows.Get(step % t.keys)
	switch former := step - t.keys; {
	case err != nil:
	case found != t.stores(former) || found && !t.isOf(former, old):
		err = fmt.Errorf("step %d does not find what step %d left: found=%v, of step %d", step, former, found, old.Step)
	case t.stores(step):
		err = rows.Put(t.rowOf(step))
	default:
		_, err = rows.Delete(step % t.keys)
	}
	if err == nil {
		*steps++
	}
	return err
}

// Check returns an error unless the table and its index have just the rows of so many steps.
func (t *Table) Check(m group.Meta, steps int) error {
	var want []int
	for step := steps - 1; step >= steps-t.keys; step-- {
		if t.stores(step) {
			want = append(want, step)
		}
	}
	stored, indexed := 0, 0
	for _, err := range t.rows.In(m).All() {
		if stored++; err != nil {
			return err
		}
	}
	for r, err := range t.newestFirst(m).All() {
		if err != nil {
			return err
		}
		if indexed >= len(want) || !t.isOf(want[indexed], r) {
			return fmt.Errorf("after %d steps, row %d of the index is wrong: it is of step %d", steps, indexed, r.Step)
		}
		indexed++
	}
	if stored != len(want) || indexed != len(want) {
		return fmt.Errorf("after %d steps, the table has %d rows and its index %d, instead of %d", steps, stored, indexed, len(want))
	}
	return nil
}
