package schedule

import (
	"github.com/raftfleet/raftfleet/internal/state/rsm/logentry"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/stage"
	"github.com/raftfleet/raftfleet/internal/state/rsm/trial"
	"github.com/raftfleet/raftfleet/internal/state/timers"
)

// mostRetriedTimers is how many timers one RequestRetryTimers changes.
const mostRetriedTimers = 1000

// Retrier serves a RequestRetryTimers.
type Retrier struct{ Draft *trial.Draft }

// Serve implements stage.Server.
func (s *Retrier) Serve(c *stage.Context, r *protocol.Request) (protocol.Answer, error) {
	if !c.IsObject {
		return protocol.Answer{}, protocol.ErrBadRequest
	}
	// As after a cancel, a rewind undoes an operator's decision only with another change of the timer.
	defer c.Timeline.Omit()
	d, which := s.Draft, r.RetryTimers()
	chosen, more := choose(d.State.Timers, which)
	var a protocol.Answer
	if more {
		a.Status = protocol.StatusPending
	}
	for _, t := range chosen {
		fresh := *t
		fresh.At, fresh.Failures, fresh.Refusals, fresh.Failure = min(t.At, d.Now), 0, 0, nil
		fresh.Held = false // an entry does not carry the mark, and the leader sets it again if necessary
		if which.Discard {
			d.CancelTimer(t.Operation, t.Key)
		} else if d.SetTimer(&fresh) != nil {
			a.Status = protocol.StatusBusy
			break
		}
		a.Number++
	}
	return a, nil
}

// choose returns as many of the selected timers as fit into an entry, and whether there are more.
func choose(all *timers.Timers, which protocol.RetryTimers) (chosen []*timers.Timer, more bool) {
	size := 0
	for t := range all.Troubled() {
		if (which.Operation != "" && which.Operation != t.Operation) || (which.Discard && !t.Failed()) {
			continue
		}
		if len(chosen) == mostRetriedTimers || size >= logentry.BatchBytes {
			return chosen, true
		}
		chosen, size = append(chosen, t), size+len(t.Command)
	}
	return chosen, false
}
