package grouptest

import (
	"fmt"

	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/schedule"
	"github.com/raftfleet/raftfleet/internal/state/timers"
)

// A FailedTimer is a timer of an object that has used up its retries. See [group.Operation.Schedule].
type FailedTimer struct {
	Operation, Key string
	Error          string // of its last try, shortened to 256 bytes
}

// FailedTimers returns the group's failed timers, in the order in which they have failed. A timer that is lost to their
// limit or to RemoveAfter is reported in the test's log.
func (g *Group) FailedTimers() (all []FailedTimer) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for t := range g.live.Timers.Failed() {
		all = append(all, FailedTimer{t.Operation, t.Key, t.Failure.Error})
	}
	return all
}

// RetryTimers does what "fleetctl timer retry" does: it makes the failed and the failing timers due, and returns how
// many. The next call of [Group.Advance] fires them. The test fails if the pending timers have no room for them.
func (g *Group) RetryTimers() (retried int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	trouble := g.live.Timers.Trouble()
	for retried < trouble.Failing.Timers+trouble.Failed.Timers && !g.ended() {
		g.last = "the retry of timers"
		out := g.propose(g.requestItem(new(protocol.RetryTimers{}.Request())))[0]
		result, _ := protocol.DecodeResult(out.Answer) // there is none if a timer has ended the group
		answer, _ := protocol.DecodeAnswer(result)
		retried += int(answer.Number)
		if answer.Status == protocol.StatusBusy {
			g.fail("%s: the object has no room for more pending timers", g.last)
		}
		if answer.Status != protocol.StatusPending {
			break
		}
	}
	return retried
}

// RetryTimers is [Group.RetryTimers] for all groups.
func (f *Fleet) RetryTimers() (retried int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, name := range f.names() {
		retried += f.groups[name].RetryTimers()
	}
	return retried
}

// reportIfLost reports a timer whose last retry has failed, and which the object has not kept.
func (g *Group) reportIfLost(run protocol.Run) {
	t := run.Timer
	lastRetryFailed := t != nil && run.Err != nil && t.Failures == schedule.TimerRetries
	if lastRetryFailed && g.lives() && g.live.Timers.Get(t.Operation, t.Key) == nil {
		g.reportLost(t, "the object has no room for more failed timers", run.Err.Error())
	}
}

// reportLost stands in for the event timer_lost of a node.
func (g *Group) reportLost(t *timers.Timer, why, lastError string) {
	fmt.Fprintf(g.t.Output(), "grouptest: timer %s with the key %q is lost: %s; its last error was: %s\n",
		t.Operation, t.Key, why, lastError)
}
