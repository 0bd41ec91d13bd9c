package longpoll_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/group/grouptest"
	"github.com/raftfleet/raftfleet/group/lock"
	"github.com/raftfleet/raftfleet/group/queue"
	"github.com/raftfleet/raftfleet/internal/base/calloption"
	"github.com/raftfleet/raftfleet/internal/routing/longpoll"
)

// counted counts the commands that reach a group. It calls before ahead of each, and drops the command id that a test has made up.
type counted struct {
	group.Caller
	commands atomic.Int32
	before   func()
}

func (c *counted) Command(ctx context.Context, name string, command []byte, opts ...group.CallOption) ([]byte, error) {
	if c.commands.Add(1); c.before != nil {
		c.before()
	}
	return c.Caller.Command(ctx, name, command, append(opts, func(o calloption.Options) calloption.Options {
		o.CommandID = group.CommandID{}
		return o
	})...)
}

func push(t *testing.T, c group.Caller, m queue.PushArgument) {
	t.Helper()
	if _, err := queue.Push.Call(t.Context(), c, "q", m); err != nil {
		t.Fatal(err)
	}
}

// receive begins to wait for an hour, and returns when the call is blocked or done. The channel gets the first body, or "nothing".
func receive(ctx context.Context, c group.Caller, opts ...group.CallOption) <-chan string {
	got := make(chan string, 1)
	go func() {
		switch r, err := queue.ReceiveWait(ctx, c, "q", queue.ReceiveArgument{}, time.Hour, opts...); {
		case err != nil:
			got <- group.OutcomeOf(err).String()
		case len(r.Messages) == 0:
			got <- "nothing"
		default:
			got <- r.Messages[0].Body
		}
	}()
	synctest.Wait()
	return got
}

func TestEachMessageCostsOneCommandHoweverManyWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := grouptest.New(t, queue.Type)
		c := &counted{Caller: g}
		var consumers []<-chan string
		for range 20 {
			consumers = append(consumers, receive(t.Context(), c))
		}
		for i := range 5 {
			push(t, g, queue.PushArgument{Body: fmt.Sprint(i), DelayMillis: 1})
			g.Advance(time.Millisecond)
		}
		for i, got := range consumers {
			want := "nothing"
			if i < 5 {
				want = fmt.Sprint(i)
			}
			if body := <-got; body != want {
				t.Errorf("consumer %d got %s, want %s", i, body, want)
			}
		}
		if n := c.commands.Load(); n != 5 {
			t.Errorf("%d commands for 5 messages", n)
		}
	})
}

func TestWhenAWaitEnds(t *testing.T) {
	key := group.WithKey("k")
	for name, c := range map[string]struct {
		deadline, cancel time.Duration
		option           group.CallOption
		stolen           bool // a message arrives at once, and another process is faster
		want             string
		after            time.Duration
		commands         int32
	}{
		"its time is over":               {want: "nothing", after: time.Hour},
		"before the deadline":            {deadline: time.Minute, want: "nothing", after: 59 * time.Second},
		"canceled":                       {cancel: time.Minute, want: "not proposed", after: time.Minute},
		"it goes on after a lost race":   {stolen: true, want: "nothing", after: time.Hour, commands: 1},
		"a key is sent in the end":       {option: key, want: "nothing", after: time.Hour, commands: 1},
		"a key outlasts a lost race":     {option: key, stolen: true, want: "nothing", after: time.Hour, commands: 2},
		"canceled after a lost race":     {option: key, stolen: true, cancel: time.Minute, want: group.Unknown.String(), after: time.Minute, commands: 1},
		"a repeated command has no wait": {option: group.WithCommandID(group.CommandID{Session: 1, Sequence: 1}), want: "nothing", commands: 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := grouptest.New(t, queue.Type)
				caller, began := &counted{Caller: g}, time.Now()
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				if c.cancel > 0 {
					time.AfterFunc(c.cancel, cancel)
				}
				if c.deadline > 0 {
					var stop context.CancelFunc
					ctx, stop = context.WithTimeout(ctx, c.deadline)
					defer stop()
				}
				if c.stolen {
					caller.before = func() { queue.Receive.Call(ctx, g, "q", queue.ReceiveArgument{}) }
				}
				got := receive(ctx, caller, c.option)
				if c.stolen {
					push(t, g, queue.PushArgument{Body: "x"})
				}
				if body := <-got; body != c.want || time.Since(began) != c.after || caller.commands.Load() != c.commands {
					t.Errorf("%s after %s and %d commands", body, time.Since(began), caller.commands.Load())
				}
			})
		})
	}
}

func TestAKeyKeepsTheResultWithWhichItsWaitEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, key := grouptest.New(t, queue.Type), group.WithKey("k")
		c := &counted{Caller: g}
		c.before = func() {
			c.before = nil
			queue.Receive.Call(t.Context(), g, "q", queue.ReceiveArgument{})
		}
		got := receive(t.Context(), c, key)
		for _, body := range []string{"stolen", "mine", "left"} {
			push(t, g, queue.PushArgument{Body: body})
			synctest.Wait()
		}
		if first, retry := <-got, <-receive(t.Context(), g, key); first != "mine" || retry != first {
			t.Errorf("it got %s, and its retry %s", first, retry)
		}
		if r, err := queue.Receive.Call(t.Context(), g, "q", queue.ReceiveArgument{}, key); len(r.Messages) != 1 || r.Messages[0].Body != "mine" {
			t.Errorf("a retry that does not wait: %+v, %v", r, err)
		}
		if body := <-receive(t.Context(), g); body != "left" {
			t.Errorf("the retries have left %s", body)
		}

		late := group.WithKey("late")
		first := <-receive(t.Context(), g, late)
		push(t, g, queue.PushArgument{Body: "too late"})
		if retry := <-receive(t.Context(), g, late); first != "nothing" || retry != first {
			t.Errorf("a wait in vain got %s, and its retry %s", first, retry)
		}
	})
}

func TestAcquireWithAKeyWaitsAgainAfterALostRace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := grouptest.New(t, lock.Type)
		c := &counted{Caller: g}
		c.before = func() {
			c.before = nil
			lock.Acquire.Call(t.Context(), g, "l", lock.AcquireArgument{Owner: "ana", TTLMillis: 1000})
			time.AfterFunc(time.Second, func() { g.Advance(time.Second) })
		}
		r, err := lock.AcquireWait(t.Context(), c, "l", lock.AcquireArgument{Owner: "ben", TTLMillis: 1000}, time.Minute, group.WithKey("k"))
		if !r.Acquired || c.commands.Load() != 2 {
			t.Errorf("%+v after %d commands, %v", r, c.commands.Load(), err)
		}
	})
}

func TestAcquireWaitsForTheLock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := grouptest.New(t, lock.Type)
		c := &counted{Caller: g}
		acquire := func(a lock.AcquireArgument) (lock.AcquireResult, time.Duration, error) {
			began := time.Now()
			r, err := lock.AcquireWait(t.Context(), c, "l", a, time.Minute)
			return r, time.Since(began), err
		}
		ana, ben := lock.AcquireArgument{Owner: "ana", TTLMillis: 1000}, lock.AcquireArgument{Owner: "ben", TTLMillis: 1000}
		for range 2 { // the second call renews
			if r, took, err := acquire(ana); !r.Acquired || took != 0 {
				t.Fatalf("ana: %+v after %s, %v", r, took, err)
			}
		}
		if r, took, err := acquire(ben); r != (lock.AcquireResult{Owner: "ana", Expires: g.Now().Add(time.Second)}) || took != time.Minute || c.commands.Load() != 2 {
			t.Errorf("in vain: %+v after %s and %d commands, %v", r, took, c.commands.Load(), err)
		}
		if _, took, err := acquire(lock.AcquireArgument{Owner: "ben"}); !errors.Is(err, lock.ErrTTL) || took != 0 {
			t.Errorf("a bad argument: %v after %s", err, took)
		}
		if r, took, err := acquire(lock.AcquireArgument{Owner: "ben", TTLMillis: 1, Token: "old"}); r.Acquired || took != 0 || err != nil {
			t.Errorf("a renewal: %+v after %s, %v", r, took, err)
		}
		time.AfterFunc(time.Second, func() { g.Advance(time.Second) })
		if r, took, err := acquire(ben); !r.Acquired || took != time.Second {
			t.Errorf("after the lease: %+v after %s, %v", r, took, err)
		}
	})
}

func TestOnlyTheRegisteredCommandsWait(t *testing.T) {
	own := group.Define("queue", func() *int { return new(int) })
	group.Command0(own, "receive", func(n *int) (int, error) { return *n, nil })
	if longpoll.Of(own, "receive") != nil || longpoll.Of(queue.Type, "push") != nil || longpoll.Of(group.WithHooks(queue.Type, group.Hooks{}), "receive") == nil {
		t.Error("want only receive of queue.Type")
	}
}

func TestSplit(t *testing.T) {
	for body, want := range map[string]string{
		``:                        ` 0s`,
		`[1`:                      `[1 0s`,
		`{ "max": 2 }`:            `{ "max": 2 } 0s`,
		`{"wait_ms":2e3,"max":2}`: `{"max":2} 2s`,
		`{"wait_ms":null}`:        `{} 0s`,
		`{"wait_ms":-1}`:          "invalid",
		`{"wait_ms":0.5}`:         "invalid",
		`{"wait_ms":"5"}`:         "invalid",
		`{"wait_ms":3600001}`:     "invalid",
	} {
		rest, wait, err := longpoll.Split([]byte(body))
		got := fmt.Sprintf("%s %s", rest, wait)
		if errors.Is(err, group.ErrInvalidArgument) {
			got = "invalid"
		}
		if got != want {
			t.Errorf("%s: %s, %v; want %s", body, got, err, want)
		}
	}
}

func FuzzSplit(f *testing.F) {
	f.Add([]byte(`{"wait_ms":2e3,"owner":"<a>"}`))
	f.Fuzz(func(t *testing.T, body []byte) {
		rest, wait, err := longpoll.Split(body)
		if err != nil {
			return
		}
		_, again, err := longpoll.Split(rest)
		if wait < 0 || wait > time.Hour || again != 0 || err != nil || json.Valid(rest) != json.Valid(body) {
			t.Errorf("%q and %s; then %s, %v", rest, wait, again, err)
		}
	})
}
