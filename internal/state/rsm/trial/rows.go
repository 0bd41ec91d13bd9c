package trial

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/binfmt"
	"github.com/raftfleet/raftfleet/internal/base/errortable"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/data/rows"
	"github.com/raftfleet/raftfleet/internal/data/tables"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// Journal returns the rows that the trial changes. It changes the real ones, and takes that back at its end.
func (t *Trial) Journal() *rows.Journal {
	if t.rows == nil {
		t.rows = rows.OpenJournal(t.State.Object.Store())
		if t.rows.Memory == nil {
			t.rows.Memory = new(rows.Memory)
		}
	}
	return t.rows
}

// RowBytes returns the size of the encoded changes of rows.
func (t *Trial) RowBytes() int {
	if t.rows == nil {
		return 0
	}
	return t.rows.Len()
}

// ChangedRows returns the encoded changes since a mark.
func (t *Trial) ChangedRows(since Mark) []byte {
	if t.rows == nil {
		return nil
	}
	return t.rows.Since(since.rows)
}

// CommitRows carries out the changes that a lock has held back.
func (t *Trial) CommitRows(changes []byte) error { return rows.Apply(changes, t.Journal()) }

// TakeUsage returns what was used since the last call.
func (t *Trial) TakeUsage() (u tables.Usage) {
	u, t.usage = t.usage, tables.Usage{Reads: t.usage.Reads}
	u.Reads = nil
	return u
}

var olderRelease = tables.Refusing(fmt.Errorf("tables need a release after 3 on all nodes: finish the upgrade: %w", group.ErrStateMismatch))

// access returns what commands reach the tables with, nil if the build has none.
func (t *Trial) access() *tables.Tx {
	switch {
	case t.State.Build.Schema() == nil:
		return nil
	case !t.Has(feature.Tables):
		return olderRelease
	}
	shared := t.Writing()
	if !t.holding {
		t.tables.NewCommand()
	}
	return shared
}

// Writing returns what the changes of tables begin with.
func (t *Trial) Writing() *tables.Tx {
	s := &t.State
	if t.tables == nil {
		t.tables = &tables.Leader{Journal: t.Journal(), Members: t.Leader.Members, Effects: t, Observer: t.Indexer, Group: s.Name, Now: t.Now}
		t.tables.NamesStreams, t.tables.Keys = t.Has(feature.NamedStreams), s.Object.KeyChecks(s.Build.Schema())
		t.tables.KeepsHistory = t.Recorder != nil
		t.tables.CarriesHistory = t.Recorder != nil && !t.Has(feature.DerivedHistory)
		t.shared = s.Object.Metered(tables.Writing(t.tables), &t.usage, s.Clock)
		// A command may run just before it wakes its group. Any later life than the last one will do for it.
		id := protocol.HashOf(binfmt.AppendNumbers(nil, uint64(s.Group), uint64(t.Leader.Created), (s.Ledger.Life()+1)/2))
		t.tables.Incarnation = binary.LittleEndian.Uint64(id[:]) | 1<<63
	}
	t.tables.Refused, t.tables.Rejected, t.tables.EndsEffect = nil, nil, t.EndsEffect
	return t.shared
}

// RowChanges reports whether any command so far has enlarged the tables, and whether any has deleted rows.
func (t *Trial) RowChanges() (grew, deleted bool) {
	if t.tables == nil {
		return false, false
	}
	return t.tables.Grew, t.tables.Deleted
}

// flush is called after a command that ends the object. The last batches of its consumers may have so many bytes.
func (t *Trial) flush(room int) error {
	if t.rows == nil && t.State.Object.Rows() == rows.None {
		return nil
	}
	err := t.Writing().Begin(nil).Flush(room)
	switch {
	case !errors.Is(err, tables.ErrBehind):
		return err
	case !t.Has(feature.NamedStreams): // callers go by the text
		return fmt.Errorf("%v: %w", err, group.ErrTooManyPending)
	}
	return errortable.Errorf(group.ErrTooManyPending, "%w: try again later", err)
}
