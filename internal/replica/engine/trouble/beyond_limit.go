package trouble

import (
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/errortable"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/replica/engine/durable"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// BeyondLimitLasts is how long a BeyondLimit is remembered.
const BeyondLimitLasts = time.Hour

// BeyondLimit stands for the messages or timers of one operation whose commands have exceeded a fixed limit of tables. No caller gets their errors.
type BeyondLimit struct {
	Type, Operation string
	Timer           bool
	Count           int
	// Of the last one.
	Group string
	Err   error // names the limit, and quotes no data
	At    int64 // monotonic
}

// NoteBeyondLimit is called for the commands that have run in an object.
func (t *Table) NoteBeyondLimit(spec *durable.Spec, run *protocol.Run, now int64) {
	if run.Err == nil || !run.Unheard && run.Timer == nil || errortable.IsRefusal(run.Err) {
		return
	}
	if !errors.Is(run.Err, group.ErrTableLimit) && !strings.Contains(run.Err.Error(), group.ErrTableLimit.Error()) { // a command may pass on only the text
		return
	}
	next := BeyondLimit{Type: spec.Type, Operation: typedef.Operation(run.Command), Timer: run.Timer != nil, Count: 1, Group: spec.Name, Err: limitIn(run.Err), At: now}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.expireBeyondLimit(now)
	i := slices.IndexFunc(t.beyondLimit, func(b BeyondLimit) bool {
		return b.Type == next.Type && b.Operation == next.Operation && b.Timer == next.Timer
	})
	if i >= 0 {
		next.Count += t.beyondLimit[i].Count
		t.beyondLimit = slices.Delete(t.beyondLimit, i, i+1)
	}
	t.beyondLimit = append(t.beyondLimit, next)
}

// limitIn returns the error that package tables has made, without what the command has added.
func limitIn(err error) error {
	for ; err != nil; err = errors.Unwrap(err) {
		if errors.Unwrap(err) == group.ErrTableLimit {
			return err
		}
	}
	return group.ErrTableLimit
}

func (t *Table) expireBeyondLimit(now int64) {
	t.beyondLimit = slices.DeleteFunc(t.beyondLimit, func(b BeyondLimit) bool { return now-b.At > int64(BeyondLimitLasts) })
}

// BeyondLimits returns at most two for each operation of the program.
func (t *Table) BeyondLimits(now int64) []BeyondLimit {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.expireBeyondLimit(now)
	return slices.Clone(t.beyondLimit)
}
