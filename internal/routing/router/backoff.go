package router

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/raftfleet/raftfleet/cache"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/transport/wire"
)

// AttemptTimeout is for work that must end within the first attempt of a call.
const AttemptTimeout = attemptTimeout

// attemptTimeout limits the first attempt of a call. The node may be frozen or cut off, and another one may lead by
// now, so the call then makes another attempt. The timeout doubles with each attempt that got no answer, up to 32 s, so
// that a slow fleet does not get more and more requests.
const attemptTimeout = 2 * time.Second

// maxEarly is how often a call asks a preferred leader again that has no member of the group.
const maxEarly = 3

// unanswered turns the timeout of an attempt into an error that can be retried, unless the time of the whole call is
// over.
func unanswered(ctx context.Context, asked ident.NodeID, err error) error {
	if errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil {
		return fmt.Errorf("node %s: %w", asked, rpc.ErrNoAnswer)
	}
	return err
}

// backoff remembers the last node that did not answer a call, so that the call asks others for a while.
type backoff struct {
	exec   scheduler.Exec
	end    time.Time // of the call, see limit; zero if only its context limits it
	began  time.Time // the call, until it has waited for anything. It spares the first attempt a look at the clock
	asked  cache.Route
	again  time.Time // when that node may be asked again
	times  int       // how many attempts had no answer
	failed bool      // some attempt has
	early  int8      // attempts that do not count as failed, see note
	// unreachable says that no member was reached on that node, see also Relay. To try costs little, so it is still asked where it is known to lead.
	unreachable bool
	probe       *probe // of that node, since it has not answered; may be nil
	past        int    // the rounds that went to earlier lives of the group
	// refuser is the node of the last attempt that has failed, and refusals how many in a row have failed there.
	refuser  ident.NodeID
	refusals int
}

// limit returns a context that ends with the call. Lookups and pauses have timeouts of their own, which could otherwise
// extend it. Such a context is costly, so a first attempt on a known route does without. b may be nil.
func (b *backoff) limit(ctx context.Context) (context.Context, context.CancelFunc) {
	if _, own := ctx.Deadline(); own || b == nil || b.end.IsZero() {
		return ctx, func() {}
	}
	return scheduler.WithDeadline(ctx, b.exec, b.end)
}

// level returns how long to pause after a round, as the tries of Router.Backoff. The pauses start over with each life
// of a group: that it has ended is an answer, and no sign of trouble.
func (b *backoff) level(rounds int, err error) int {
	if errors.Is(err, protocol.ErrEnded) {
		b.past = rounds
	}
	return rounds - b.past
}

// revived starts the pauses over if this call has woken the group. Otherwise another call may have, or the catalog may
// be behind, so they grow to about 40 ms.
func (b *backoff) revived(rounds int, woken bool) {
	b.past = max(b.past, rounds-2)
	if woken {
		b.past = rounds
	}
}

// first reports whether no attempt of the call has failed yet.
func (b *backoff) first() bool { return b != nil && !b.failed }

// waits is called before the call waits for anything. b may be nil.
func (b *backoff) waits() {
	if b != nil {
		b.began = time.Time{}
	}
}

// now returns the time, and reads the clock only if the call has waited.
func (b *backoff) now() time.Time {
	if b.began.IsZero() {
		return b.exec.Now()
	}
	return b.began
}

// attemptDeadline returns when the next attempt ends, which is not after the deadline of the call.
func (b *backoff) attemptDeadline(deadline time.Time) time.Time {
	now := b.now()
	b.waits()
	if t := now.Add(attemptTimeout << min(b.times, 4)); t.Before(deadline) {
		return t
	}
	return deadline
}

// note remembers the node if it did not answer.
func (b *backoff) note(asked cache.Route, err error) {
	if errors.Is(err, group.ErrNoMember) && asked.Term == 0 && b.early < maxEarly {
		b.early++ // the preferred leader of a new group may just not have started yet
		return
	}
	if asked.Leader != b.refuser {
		b.refuser, b.refusals = asked.Leader, 0
	}
	b.refusals++
	switch b.failed = true; {
	case errors.Is(err, rpc.ErrNoAnswer):
		b.asked, b.again, b.unreachable = asked, b.exec.Now().Add(attemptTimeout), false
		b.probe = nil
		b.times++
	case (errors.Is(err, wire.ErrNotSent) || errors.Is(err, group.ErrNoMember)) && (b.unreachable || !b.exec.Now().Before(b.again)):
		b.asked, b.again, b.unreachable = asked, b.exec.Now().Add(attemptTimeout), true
	}
}

// stillAsk lets the next attempt go to the node that has not answered, if it is still known to lead. A request may have waited there for a
// transaction, and may hold the lock itself by now. If its sender came for the answer only seconds later, all behind it would wait too long in turn.
func (b *backoff) stillAsk() { b.unreachable = true }

// probeWith starts to find out whether the node that has not answered is only slow, unless that has been done.
func (b *backoff) probeWith(r *Router) {
	if b.times > 0 && !b.unreachable && b.probe == nil {
		b.probe = r.probe(b.asked)
	}
}

// avoids reports whether a route leads to the node that did not answer, and it is too early to ask that node again. A
// route with a newer term is not avoided: the node has won an election since. Nor is a node that a probe has found to lead.
func (b *backoff) avoids(route cache.Route) bool {
	return b != nil && b.times > 0 && !b.unreachable && !b.probe.confirmed() && route.Leader == b.asked.Leader &&
		(b.asked.Term == 0 || route.Term <= b.asked.Term) && b.exec.Now().Before(b.again)
}

// keepsFailingAt reports whether a call that knows no leader should ask another node. One that has just started may
// not know for a while who leads.
func (b *backoff) keepsFailingAt(node ident.NodeID) bool {
	return b != nil && b.refuser == node && b.refusals >= 2
}

// others returns the members without the node that did not answer, or could not be reached: gossip notices that seconds later. It returns all members if no other is left, or if
// that node may be asked again.
func (b *backoff) others(members []ident.NodeID) []ident.NodeID {
	if b == nil || b.again.IsZero() || b.probe.confirmed() || !b.exec.Now().Before(b.again) {
		return members
	}
	var others []ident.NodeID
	for _, m := range members {
		if m != b.asked.Leader {
			others = append(others, m)
		}
	}
	if len(others) == 0 {
		return members
	}
	return others
}
