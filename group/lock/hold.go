package lock

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"time"

	"github.com/raftfleet/raftfleet/group"
)

// ErrLost is returned by Hold, and is the cause of its function's context, if the lease may have ended too early. Somebody
// else may have held the lock at the same time.
var ErrLost = errors.New("the lock was lost: its lease could not be renewed in time")

// Hold waits for a lock, calls fn, and gives the lock back. While fn runs, it renews the lease. ttl is the length of the lease:
// if this process dies, the lock is free again after that time. A leader that fails is replaced within seconds, so 10 s is a good
// value.
//
// The context of fn ends when ctx does or when the lease may have ended, with the cause [ErrLost]. fn must return soon after
// that. Hold returns the error of fn, joined with ErrLost if the lease may have ended before fn returned. If ttl is so
// short that leases keep ending before they arrive, Hold returns ErrLost without calling fn.
//
// Callers get the lock in no particular order. If ctx ends while Hold waits, the lock may stay taken for up to ttl.
func Hold(ctx context.Context, c group.Caller, lock string, ttl time.Duration, fn func(ctx context.Context, token Token) error) (err error) {
	h := &holding{caller: c, lock: lock, ttl: ttl, owner: rand.Text()}
	if err := h.acquire(ctx); err != nil {
		return fmt.Errorf("hold lock %q: %w", lock, err)
	}
	held, end := context.WithCancelCause(ctx)
	over := time.AfterFunc(time.Until(h.safe), func() { end(ErrLost) })
	renewed := make(chan struct{})
	go func() {
		defer close(renewed)
		h.renew(held, over, end)
	}()
	defer func() { // also if fn panics
		end(nil)
		<-renewed
		over.Stop()
		if released := h.release(ctx); !released || context.Cause(held) == ErrLost {
			err = errors.Join(err, fmt.Errorf("hold lock %q: %w", lock, ErrLost))
		}
	}()
	return fn(held, h.token)
}

// holding is one call of Hold.
type holding struct {
	caller group.Caller
	lock   string
	ttl    time.Duration
	owner  string
	token  Token     // empty until it has the lock
	asked  time.Time // when it asked for the present lease
	safe   time.Time // until then nobody else gets the lock
}

// try asks for the lock once, and renews a lease that it has.
func (h *holding) try(ctx context.Context) (AcquireResult, error) {
	// The lease begins when the group gets the command, so later than now. A tenth is for clocks that run differently.
	asked := time.Now()
	r, err := Acquire.Call(ctx, h.caller, h.lock, AcquireArgument{Owner: h.owner, TTLMillis: h.ttl.Milliseconds(), Token: h.token})
	if err == nil && r.Acquired {
		h.safe, h.asked = asked.Add(h.ttl-h.ttl/10), asked
	}
	return r, err
}

// maxLateGrants is how often Hold asks again for a lease that is half over when it arrives.
const maxLateGrants = 3

// acquire returns when this call has the lock, and its lease is not over.
func (h *holding) acquire(ctx context.Context) error {
	for late := 0; ; {
		r, err := h.try(ctx)
		if err == nil && r.Acquired {
			switch left := time.Until(h.safe); {
			case left < h.ttl/2 && late < maxLateGrants:
				late++
				continue // this renews the lease, unless another owner has the lock by now
			case left <= 0:
				return ErrLost
			}
			h.token = r.Token
			return nil
		}
		if err != nil && (group.OutcomeOf(err) == group.Final || ctx.Err() != nil) {
			return err
		}
		if err := h.awaitFree(ctx); err != nil {
			return err
		}
	}
}

// awaitFree returns when the lock is free, or ctx ends.
func (h *holding) awaitFree(ctx context.Context) error {
	for lease, err := range Holder.Watch(ctx, h.caller, h.lock) {
		if err != nil || !lease.Held {
			break // acquire handles errors
		}
	}
	return ctx.Err()
}

func (h *holding) untilRenewal() time.Duration { return h.ttl/3 - time.Since(h.asked) }

// renew renews the lease until ctx ends. over ends ctx when the lease may be over.
func (h *holding) renew(ctx context.Context, over *time.Timer, end context.CancelCauseFunc) {
	wait := h.untilRenewal()
	for {
		select {
		case <-time.After(wait):
		case <-ctx.Done():
			return
		}
		switch r, err := h.try(ctx); {
		case err != nil:
			wait = h.ttl / 30
		case !r.Acquired:
			end(ErrLost)
			return
		default:
			over.Reset(time.Until(h.safe))
			wait = h.untilRenewal()
		}
	}
}

// release gives the lock back. It returns false if this call did not have it any more.
func (h *holding) release(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), h.ttl) // then the lease is over anyway
	defer cancel()
	r, err := Release.Call(ctx, h.caller, h.lock, ReleaseArgument{Token: h.token})
	return err != nil || r.Released
}
