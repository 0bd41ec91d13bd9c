// Package schedule has the timers and effects of a group: when the timers of an object fire and are tried again, which of them wait for another
// build, what operators and failed effects ask for, and their section of the snapshot. Package timers keeps them in order and within their limits.
package schedule

import (
	"time"

	"github.com/raftfleet/raftfleet/internal/base/errortable"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/quote"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/state/rsm/lifecycle"
	"github.com/raftfleet/raftfleet/internal/state/rsm/logentry"
	"github.com/raftfleet/raftfleet/internal/state/rsm/program"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/stage"
	"github.com/raftfleet/raftfleet/internal/state/rsm/trial"
	"github.com/raftfleet/raftfleet/internal/state/timers"
)

const (
	// TimerRetries is how often a timer of an object runs again after it has failed. The first pause is a second, and each is twice the last.
	TimerRetries = 10
	// mostRefusals limits the pause of a timer that is refused, which grows in the same way, to about a minute. It runs again until it is not.
	mostRefusals = 6
	// A timer that needs a global index waits for half as long as it is overdue, within these limits.
	leastIndexPause, mostIndexPause = 100 * time.Millisecond, 30 * time.Second
)

// Stage fires the timers of an object that are due, before the items of an entry. It is the last stage.
type Stage struct {
	stage.Idle
	Draft      *trial.Draft
	Unreadable *Unreadable

	itemsWait bool
}

// Begin implements stage.Stage. If the timers crowd the entry, the items wait. The next entry then fires no timer, so that neither starves.
func (s *Stage) Begin(items []protocol.Item) {
	d := s.Draft
	d.BeginCommands()
	if o := d.State.Object; o != nil {
		if d.Leader.Verdicts == nil { // else the same entry is evaluated again, as after a key was refused
			o.ItemsFirst = o.ItemsWaited
		}
		if o.ItemsFirst && len(items) > 0 {
			return
		}
	}
	s.fireTimers()
	if s.itemsWait = d.Crowded() && len(items) > 0; s.itemsWait {
		d.PutOffItems()
	}
}

// Finish implements stage.Stage.
func (s *Stage) Finish() error {
	if o := s.Draft.State.Object; o != nil {
		o.ItemsWaited = s.itemsWait
	}
	return nil
}

func (s *Stage) fireTimers() {
	d := s.Draft
	if o := d.State.Object; d.State.Ledger.Locked() || d.TimersWait || o != nil && d.Now < o.TimersResume {
		return
	}
	for t := range d.State.Timers.Firing(d.Now) {
		if d.Phase().Does(lifecycle.Timer) == lifecycle.Skip || d.Full() {
			return
		}
		before := d.Mark()
		next := Advance(&d.Trial, t, d.Now)
		run := d.Run(stage.Command{Body: t.Command}, before)
		d.Leader.Observer.Fired(t, d.TakeUsage())
		switch run.Timer = t; {
		case run.Err == nil:
		case program.IsUnreadable(run.Err):
			s.Unreadable.add(t.Operation)
			continue // it waits for another build
		case d.Unfit: // all timers wait
			return
		case globalindex.IsUnavailable(run.Err): // likewise, or it would lose its place because of what other objects do
			d.State.Object.TimersResume = d.Now + min(max((d.Now-t.At)/2, int64(leastIndexPause)), int64(mostIndexPause))
			return
		default:
			s.retry(t, next, run.Err)
		}
		d.AppendUnasked(&run)
	}
}

// retry decides when a timer that has failed runs again. next is nil unless it recurs.
func (s *Stage) retry(t, next *timers.Timer, failure error) {
	d, again := s.Draft, *t
	afterPause := d.Now + int64(time.Second)<<t.Failures
	keeps := d.Has(feature.FailedTimers)
	if keeps && !errortable.IsRefusal(failure) {
		again.Failure = nextFailure(t.Failure, failure, d.Now)
	}
	switch {
	case errortable.IsRefusal(failure):
		again.At = d.Now + int64(time.Second)<<t.Refusals
		if d.Has(feature.RetryableErrors) { // release 3 would count them as failures
			again.Refusals = min(t.Refusals+1, mostRefusals)
		}
		_ = d.SetTimer(&again) // it replaces one of the same size
	case next != nil && (t.Failures >= TimerRetries || next.At <= afterPause):
		following := *next
		following.Failure = again.Failure
		_ = d.SetTimer(&following)
	case t.Failures < TimerRetries:
		again.At, again.Failures, again.Refusals = afterPause, t.Failures+1, 0
		_ = d.SetTimer(&again)
	case keeps && d.State.Timers.CanKeep(t):
		again.Failure.Final, again.Refusals = true, 0
		_ = d.SetTimer(&again)
	case keeps:
		d.CancelTimer(t.Operation, t.Key)
		d.NoteLoss(t.Operation, t.Key, again.Failure.Error)
	default: // an entry for release 7 cannot note the loss, so only this leader can report it
		d.CancelTimer(t.Operation, t.Key)
	}
}

// nextFailure returns the record of a timer after another error. last is nil for the first one.
func nextFailure(last *timers.Failure, err error, now int64) *timers.Failure {
	f := &timers.Failure{Count: 1, Since: now, Error: quote.Shorten(err.Error(), timers.MaxErrorBytes)}
	if last != nil {
		f.Count, f.Since = last.Count+1, last.Since
	}
	return f
}

// Advance removes a timer that fires, in a state machine or an object. A recurring timer is set for its next time before its command runs. So the
// command can cancel or replace it like any other, and cannot take its room. next is nil unless the timer recurs.
func Advance(to logentry.Target, t *timers.Timer, now int64) (next *timers.Timer) {
	to.CancelTimer(t.Operation, t.Key)
	if next = t.Following(now); next != nil {
		_ = to.SetTimer(next) // it takes the room of t
	}
	return next
}
