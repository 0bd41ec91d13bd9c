package lock

import (
	"context"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/routing/longpoll"
)

// AcquireWait is [Acquire], but waits for up to the given time while another owner has the lock. If the time is over, or the deadline of ctx
// is near, the result says that the lock was not acquired. Waiting writes nothing to the log. The lease begins when the lock is acquired.
// Over HTTP, the time is the field wait_ms of the argument.
//
// It does not wait if the argument has a token, or with [group.WithCommandID]. With [group.WithKey], the key keeps the result with which
// the wait ends.
func AcquireWait(ctx context.Context, c group.Caller, lock string, a AcquireArgument, wait time.Duration, opts ...group.CallOption) (AcquireResult, error) {
	return Acquire.Call(ctx, acquiring.Caller(c, wait, nil), lock, a, opts...)
}

var acquiring = longpoll.Register(Type, "acquire", longpoll.Rule[Lock, AcquireArgument, AcquireResult, Lease]{
	Query: Holder,
	Blocked: func(a AcquireArgument, l Lease) (AcquireResult, bool) {
		return l.refusal(), l.Held && l.Owner != a.Owner && a.Token == "" && a.check() == nil
	},
	Missed: func(a AcquireArgument, r AcquireResult) bool { return !r.Acquired && a.Token == "" },
})
