package trouble

import (
	"maps"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/errortable"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/durable"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

const (
	// refusedOften is how often a timer was refused before its try after 31 s: the pauses double from one second on.
	refusedOften = 5
	// refusalLasts is more than the longest of these pauses.
	refusalLasts = 75 * time.Second
)

// A LateTimer stands for the timers of a group that are overdue, or whose commands are refused again and again.
type LateTimer struct {
	Group string
	By    time.Duration // 0 if it is refused
	// Of one that is refused.
	Operation, Key string
	Err            error
	at             int64 // monotonic
}

// NoteRefused is called when the command of an object's timer has failed.
func (t *Table) NoteRefused(spec *durable.Spec, run *protocol.Run, now int64) {
	if run.Timer.Refusals < refusedOften || !errortable.IsRefusal(run.Err) {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.refused == nil {
		t.refused = make(map[ident.GroupID]LateTimer)
	}
	if _, known := t.refused[spec.Group]; !known && len(t.refused) == maxTroubles {
		if t.expire(now); len(t.refused) == maxTroubles {
			return
		}
	}
	t.refused[spec.Group] = LateTimer{Group: spec.Name, Operation: run.Timer.Operation, Key: run.Timer.Key, Err: run.Err, at: now}
}

func (t *Table) expire(now int64) {
	maps.DeleteFunc(t.refused, func(_ ident.GroupID, l LateTimer) bool { return now-l.at > int64(refusalLasts) })
}

// Refused returns the timers that were refused lately, by group.
func (t *Table) Refused(now int64) map[ident.GroupID]LateTimer {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.expire(now)
	return maps.Clone(t.refused)
}

// TimerFailed counts a timer whose command has failed.
func (t *Table) TimerFailed() { t.failedTimers.Add(1) }

// FailedTimers returns that count.
func (t *Table) FailedTimers() int64 { return t.failedTimers.Load() }

// A LossCause says why failed timers are gone.
type LossCause uint8

const (
	LostToLimit       LossCause = iota // the object had no room for another failed timer
	LostToRemoveAfter                  // the object has ended for lack of use
	LostToUpgrade                      // the cluster version does not allow failed timers yet
	LossCauses                         // how many there are
)

// String returns the label of the cause in metrics.
func (c LossCause) String() string { return [...]string{"limit", "remove_after", "upgrade"}[c] }

// TimersLost counts failed timers that are gone.
func (t *Table) TimersLost(cause LossCause, timers int) { t.lostTimers[cause].Add(int64(timers)) }

// LostTimers returns that count.
func (t *Table) LostTimers(cause LossCause) int64 { return t.lostTimers[cause].Load() }
