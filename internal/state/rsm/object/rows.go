package object

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/history"
	"github.com/raftfleet/raftfleet/internal/data/rows"
	"github.com/raftfleet/raftfleet/internal/data/tables"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
)

// Rows returns the rows of the group's tables.
func (o *Object) Rows() rows.Reader {
	if o == nil || o.rows == nil {
		return rows.None
	}
	return o.rows
}

// Each member decides by itself when its rows go to the disk. That changes only the snapshots that it stores, see rsm.State.CaptureStored.

// ErrUnreadRows marks the error of rows on disk that could not be read.
var ErrUnreadRows = errors.New("the member cannot read its tables")

// Store returns the rows for changing them, nil if the object has never had any.
func (o *Object) Store() *rows.Memory {
	if o == nil {
		return nil
	}
	return o.rows
}

// RowsOnDisk returns nil if all rows are in memory.
func (o *Object) RowsOnDisk() rows.Disk { return o.Store().Disk() }

// BufferedRows is rows.Memory.Buffered.
func (o *Object) BufferedRows() (top, frozen int64) { return o.Store().Buffered() }

// RowsErr must be asked after rows were read. Unless it returns nil, some may have seemed to be missing.
func (o *Object) RowsErr() error {
	if err := o.Store().Err(); err != nil {
		return fmt.Errorf("%w: %w", ErrUnreadRows, err)
	}
	return nil
}

// FrozenRows returns the rows as they are now, nil if there are none.
func (o *Object) FrozenRows() *rows.Memory {
	if o.Rows().Total().Rows == 0 {
		return nil
	}
	return o.rows.Pinned()
}

// History returns the record of the object's history, or nil.
func (o *Object) History() *history.Record { return history.Read(o.Rows()) }

// KeepsHistory reports whether History has a record.
func (o *Object) KeepsHistory() bool { return history.Kept(o.Rows()) }

// OpenStore is Store, but never returns nil.
func (o *Object) OpenStore() *rows.Memory {
	if o.rows == nil {
		o.rows = new(rows.Memory)
	}
	return o.rows
}

// PinnedRows returns the rows as they are now. Neither later commands nor later snapshots change them. Ask Err after reading.
func (o *Object) PinnedRows() *rows.Memory { return cmp.Or(o.FrozenRows(), new(rows.Memory)) }

// FreezeChanges returns the changes that go to the disk with the next snapshot, or nil if the snapshot has all rows itself. If create is not nil,
// rows that are in memory move to the disk that it returns.
func (o *Object) FreezeChanges(create func() rows.Disk) *rows.Frozen {
	onDisk := o.RowsOnDisk() != nil
	if onDisk && o.Rows().Total().Rows == 0 {
		o.rows = new(rows.Memory)
		o.Forget()
	} else if onDisk || create != nil {
		return o.rows.Freeze(create)
	}
	return nil
}

// QueryMeta lets a query read rows, which are the object's or a version of them. It adds them to used, unless that is nil. clock is that of the
// group's Identity.
func (o *Object) QueryMeta(meta group.Meta, schema *tables.Schema, from rows.Reader, used *tables.Usage, clock func() int64) group.Meta {
	if schema == nil {
		return meta
	}
	var tx *tables.Tx
	if past, is := from.(*history.Past); is {
		if tx = tables.ReadingPast(past, o.KeyChecks(schema)); used != nil {
			past.Skip = used.Skipper()
		}
	} else {
		tx = tables.Reading(from, o.KeyChecks(schema))
	}
	typedef.Attach(&meta, typedef.Command{Tables: o.Metered(tx, used, clock)})
	return meta
}

// Metered lets the operations that begin with tx add to a Usage, unless that is nil.
func (o *Object) Metered(tx *tables.Tx, u *tables.Usage, clock func() int64) *tables.Tx {
	switch {
	case u == nil:
		return tx
	case o.RowsOnDisk() == nil:
		return tx.Metered(u, nil)
	}
	return tx.Metered(u, clock)
}
