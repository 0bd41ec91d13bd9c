package backup

import (
	"context"
	"io"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
)

// A LinkWriter writes one file of a continuous backup, with the given ID: an increment on a parent, or a base if that
// is nil. A base and an increment may be written at the same time.
type LinkWriter func(ctx context.Context, w io.Writer, id string, on *Parent) (Link, error)

// A Link describes one file of a continuous backup. Any link can be the parent of the next one.
type Link struct {
	view.Backup
	Parent *Parent // for its children
}

// Start returns the time before which a backup has everything that was acknowledged.
func (h *Head) Start() time.Time {
	if h.Started.IsZero() {
		return h.Created
	}
	return h.Started
}

// IsPoint reports whether a fleet can be restored to the link.
func (l *Link) IsPoint() bool { return l.Base != "" && len(l.Missing)+len(l.Unconfirmed) == 0 }
