package diagnostics

import (
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/replica/engine/applier"
)

// ViewTimer returns a timer as operators see it.
func ViewTimer(t applier.PendingTimer) view.Timer {
	v := view.Timer{At: t.At.UTC(), Operation: t.Operation, Key: t.Key, Waits: t.Waits}
	if t.Every != 0 {
		v.Every = t.Every.String()
	}
	if t.Failure != nil {
		v.Failure = new(viewFailure(*t.Failure))
	}
	return v
}
