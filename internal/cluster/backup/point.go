package backup

import (
	"context"
	"io"
	"maps"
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
	// Empty says that the link knows no more than its parent, so the next one costs the same on either.
	Empty bool
}

// SameProcesses reports whether two marks have positions in the same journals.
func (m *Marks) SameProcesses(o *Marks) bool {
	return maps.EqualFunc(m.Journals, o.Journals, func(a, b Position) bool { return a.Boot == b.Boot })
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
