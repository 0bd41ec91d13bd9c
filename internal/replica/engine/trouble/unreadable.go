package trouble

import (
	"errors"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/quote"
	"github.com/raftfleet/raftfleet/internal/data/tables"
	"github.com/raftfleet/raftfleet/internal/replica/engine/durable"
)

// UnreadableLasts is how long RowsUnreadable is remembered. Nothing notices when the last such row is deleted.
const UnreadableLasts = time.Hour

// NoteUnreadable is called with the error of an object's command, or of a query of its present.
func (t *Table) NoteUnreadable(spec *durable.Spec, err error, now int64) {
	unreadable, is := errors.AsType[*tables.Unreadable](err)
	if !is {
		return
	}
	t.set(spec, RowsUnreadable, entry{detail: quote.Shorten(unreadable.Error(), 500), until: now + int64(UnreadableLasts)})
}
