package queue

import (
	"context"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/routing/longpoll"
)

// ReceiveWait is [Receive], but waits for up to the given time while no message is visible. If the time is over, or the deadline of ctx is
// near, the result has no messages. Waiting writes nothing to the log, and does not create the queue. Over HTTP, the time is the field
// wait_ms of the argument.
//
// It does not wait with [group.WithCommandID]. With [group.WithKey], the key keeps the result with which the wait ends.
func ReceiveWait(ctx context.Context, c group.Caller, queue string, a ReceiveArgument, wait time.Duration, opts ...group.CallOption) (ReceiveResult, error) {
	return Receive.Call(ctx, receiving.Caller(c, wait, nil), queue, a, opts...)
}

var receiving = longpoll.Register(Type, "receive", longpoll.Rule[Queue, ReceiveArgument, ReceiveResult, StatsResult]{
	Query: Stats,
	Blocked: func(a ReceiveArgument, s StatsResult) (ReceiveResult, bool) {
		_, err := duration(a.VisibilityMillis)
		return ReceiveResult{Messages: []Message{}}, s.Ready == 0 && err == nil
	},
	Missed: func(_ ReceiveArgument, r ReceiveResult) bool { return len(r.Messages) == 0 },
})
