package dataedit

import (
	"errors"
	"fmt"
	"slices"

	"github.com/raftfleet/raftfleet/internal/cluster/control"
	"github.com/raftfleet/raftfleet/internal/data/relation"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
)

func checkType(d typedef.Definition, name string) error {
	if d != nil {
		if object, _ := d.Object(); object {
			return nil
		}
	}
	return fmt.Errorf("only objects can be edited, and the groups of type %q are state machines", name)
}

func checkTable(t *relation.Table) error {
	if t.Kind != relation.States && t.Kind != relation.Rows || (t.Kind == relation.States) != (t.Source == "") {
		return errors.New("only states, which have no source, and the rows of a table can be edited")
	}
	seen := make(map[string]bool)
	for _, c := range t.Columns {
		if c.Builtin || seen[c.Field] {
			return fmt.Errorf("the column %.80q is built in, or its field occurs twice", c.Name)
		}
		seen[c.Field] = true
	}
	return nil
}

func checkChanges(e *relation.Edit) error {
	if !slices.Contains([]relation.Mode{relation.Insert, relation.Replace, relation.Update, relation.Delete}, e.Mode) {
		return fmt.Errorf("the mode is %.40q: give insert, replace, update or delete", e.Mode)
	}
	if e.Compare && !e.DryRun {
		return errors.New("only a dry run can compare: set dry_run too")
	}
	if e.CheckKeys && !e.Compare {
		return errors.New("only a comparison can check keys: set compare and dry_run too")
	}
	size, seen := 0, make(map[string]bool)
	for _, c := range e.Changes {
		size += len(c.Cells)
	}
	if len(e.Changes) > relation.MaxChanges || size > relation.MaxEditBytes {
		return fmt.Errorf("an edit has at most %d changes and %d MiB of cells", relation.MaxChanges, relation.MaxEditBytes>>20)
	}
	for i := range e.Changes {
		c := &e.Changes[i]
		err := control.CheckGroupName(c.Object)
		switch {
		case err != nil:
		case seen[c.Object]:
			err = errors.New("an earlier change has the same object")
		case c.Rows != 1 && (c.Version != "" || e.Table.Kind == relation.States):
			err = errors.New("it must have one row, since it is for a state or has a version")
		case c.Rows < 1 || c.Rows > relation.MaxChangeRows || c.Rows > 1 && len(c.Cells) > relation.MaxChangeBytes:
			err = fmt.Errorf("it must have one row, or up to %d with %d KiB of cells", relation.MaxChangeRows, relation.MaxChangeBytes>>10)
		default:
			err = commandOf(e, c).Each(func([]relation.Value) error { return nil })
		}
		if err != nil {
			return fmt.Errorf("change %d: %w", i, err)
		}
		seen[c.Object] = true
	}
	return nil
}
