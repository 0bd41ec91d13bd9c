package rsm

import (
	"bytes"
	"io"
	"time"

	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/state/rsm/schedule"
	"github.com/raftfleet/raftfleet/internal/state/rsm/snaphead"
	"github.com/raftfleet/raftfleet/internal/state/timers"
)

// DueWork is what a group does at once when it begins with a snapshot.
type DueWork struct{ Timers, Effects int }

// ReadDueWork counts the pending effects in the snapshot of any group, and the timers that are due by now. It also
// returns a reader of the whole snapshot.
func ReadDueWork(snapshot io.Reader, now time.Time) (DueWork, io.Reader, error) {
	var head bytes.Buffer
	_, sections, err := snaphead.ReadHead(io.TeeReader(snapshot, &head),
		snaphead.SectionConfig, snaphead.SectionSessions, snaphead.SectionLedger, snaphead.SectionCut)
	if err != nil {
		return DueWork{}, nil, err
	}
	pending, effects, err := schedule.ReadPending(sections[snaphead.SectionPending])
	if err != nil {
		return DueWork{}, nil, err
	}
	var work DueWork
	for _, e := range effects.Ordered() {
		if e.Action != globalindex.Reserved { // the fleet's own effect, which only updates global indexes
			work.Effects++
		}
	}
	for timer := range pending.All() {
		if timer.At <= timers.Time(now) {
			work.Timers++
		}
	}
	return work, io.MultiReader(&head, snapshot), nil
}
