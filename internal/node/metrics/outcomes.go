package metrics

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/cache"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/errorid"
	"github.com/raftfleet/raftfleet/internal/base/errortable"
	"github.com/raftfleet/raftfleet/internal/base/quota"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/replica/coordinator"
	"github.com/raftfleet/raftfleet/internal/routing/failurerate"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// Outcomes decides which calls count as failed, and for which group and cause.
type Outcomes struct {
	failurerate.Tally
	Exec    *scheduler.Scope
	Catalog *catalog.Local
	Routes  *cache.Table
	Metrics *Metrics
}

// gaveUpAfter is how long a caller must have waited for its canceled call to count as failed. The timeout of an HTTP client arrives as a cancellation.
const gaveUpAfter = time.Second

// Count notes the outcome of a call of the program or the admin API, for the problem calls_failing.
func (o *Outcomes) Count(name string, began time.Time, err error) {
	if err == nil {
		o.Succeeded(name)
		return
	}
	_, own := errors.AsType[*group.MachineError](err)
	switch {
	case own && !errortable.IsRefusal(err):
		o.Succeeded(name)
	case !own && IsMistake(err), len(name) > catalog.MaxName, errors.Is(err, rpc.ErrClosed):
	case errors.Is(err, context.Canceled) && scheduler.Since(o.Exec, began) < gaveUpAfter:
	default:
		o.countFailure(name, 1, CauseOf(err), err)
	}
}

// CountTransaction counts a failed transaction for the group that has failed, and one that has succeeded for all its groups. The error of a step is in
// the result.
func (o *Outcomes) CountTransaction(name string, began time.Time, body, result []byte, err error) {
	if errors.Is(err, coordinator.ErrLeftUndecided) {
		// The coordinator has answered. Which of the other groups has not is known only if there is just one.
		if steps, _ := typedef.StepsFormat.Borrow(body); len(steps.Groups()) == 2 {
			o.Count(steps.Groups()[1], began, err)
		}
		return
	}
	if err != nil {
		if call, ok := errors.AsType[*group.CallError](err); ok && call.Group != "" {
			name = call.Group
		}
		o.Count(name, began, err)
		return
	}
	const longestFailure = 16 << 10
	var outcome typedef.Outcome
	if len(result) <= longestFailure {
		outcome, _ = typedef.OutcomeFormat.Borrow(result) // coordinator.Transact has checked the outcome and the steps
	}
	if !outcome.Failed && o.Empty() {
		return
	}
	steps, _ := typedef.StepsFormat.Borrow(body)
	if outcome.Failed {
		o.Count(steps[outcome.Step].Group, began, errorid.Attach(&group.MachineError{Text: string(outcome.Failure)}, outcome.Identity()))
		return
	}
	for _, name := range steps.Groups() {
		o.Succeeded(name)
	}
}

// CountRefusal counts a call that the node had no room for. Such a call may name anything, so only groups that exist count. A token that
// exceeds its rate is no problem of a group: the limit does what the operator has set it for.
func (o *Outcomes) CountRefusal(r quota.Refused) {
	if r.Reason == quota.Rate {
		o.Metrics.causes.WithLabelValues(string(failurerate.Rate)).Add(float64(r.Count))
		return
	}
	if !o.exists(r.Group) {
		return
	}
	cause := failurerate.Share
	if r.Reason == quota.Overload {
		cause = failurerate.Overload
	}
	o.countFailure(r.Group, r.Count, cause, refusedError(r.Refusal))
}

func (o *Outcomes) countFailure(name string, times int64, cause failurerate.Cause, err error) {
	if cause == failurerate.Groups {
		name = "" // each call may name another group
	}
	o.Metrics.causes.WithLabelValues(string(cause)).Add(float64(times))
	o.FailedTimes(name, times, cause, err)
}

type refusedError quota.Refusal

func (r refusedError) Error() string {
	if r.Reason == quota.Overload {
		return "the fleet answers more slowly than the node is called"
	}
	return fmt.Sprintf("the group or token has used up its share of the node's %s", r.Reason)
}

// IsMistake reports whether a healthy fleet would give the same error. A call that is right, but too new for some nodes, is no mistake.
func IsMistake(err error) bool {
	return isAnswer(err) && CauseOf(err) != failurerate.Build
}

// CauseOf returns why a call has failed. If it ran out of time, the error of its last attempt counts first.
func CauseOf(err error) failurerate.Cause { return failurerate.Cause(errortable.CauseOf(err)) }

// isAnswer reports whether an error comes from the group's own code or from a mistake of the caller. A call that ran out of time has no answer,
// whatever its last attempt was told.
func isAnswer(err error) bool {
	if _, own := errors.AsType[*group.MachineError](err); own {
		return true
	}
	wrong := errortable.Any(err, func(r *errortable.Row) bool { return r.Cause == errortable.Mistake })
	return (wrong || isArchived(err)) && !errors.Is(err, context.DeadlineExceeded)
}

// isArchived reports whether a call has named an archive. Of catalog.ErrArchived, only ErrRefused and the text arrive from other nodes.
func isArchived(err error) bool {
	return errors.Is(err, catalog.ErrRefused) && strings.Contains(err.Error(), "is archived: ")
}

// exists reports whether this node knows that a name has a group.
func (o *Outcomes) exists(name string) (exists bool) {
	if c := o.Catalog.Load(); c != nil {
		_, exists = c.Find(name)
	} else if v := o.Catalog.View(); v != nil {
		_, own := v.Group(name)
		_, called := o.Routes.Get(name)
		exists = own || called
	}
	return exists
}
