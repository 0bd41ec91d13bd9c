package durable

import (
	"time"

	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/storage/store"
)

// EndsUnusedAt returns when a group ends whose last entry has a time, both in ns since 1970.
func EndsUnusedAt(last int64, removeAfter time.Duration) int64 {
	return last + int64(removeAfter+removeAfter/4)
}

// DueOfMark returns when a record is due in a build with the given RemoveAfter, 0 for never. Another build may have
// made the mark. If that had no RemoveAfter, the mark lacks the time of the group, and only a loaded member knows.
func DueOfMark(d store.Due, removeAfter time.Duration) (due int64, known bool) {
	if d.Timers > 0 || removeAfter == 0 {
		return d.Timer, true
	}
	return rsm.Earliest(d.Timer, EndsUnusedAt(d.Time, removeAfter)), d.Time != 0
}
