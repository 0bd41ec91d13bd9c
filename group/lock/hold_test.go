package lock_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/group/grouptest"
	"github.com/raftfleet/raftfleet/group/lock"
)

// pass lets time pass in the bubble and in the group.
func pass(g *grouptest.Group, d time.Duration) {
	for ; d > 0; d -= time.Second {
		time.Sleep(time.Second)
		synctest.Wait()
		g.Advance(time.Second)
	}
}

func TestHoldRenewsAndGivesBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, g := t.Context(), grouptest.New(t, lock.Type)
		failed := errors.New("failed")
		err := lock.Hold(ctx, g, "l", 9*time.Second, func(ctx context.Context, token lock.Token) error {
			pass(g, time.Minute)
			if now, err := lock.Holder.Call(ctx, g, "l"); err != nil || !now.Held || now.Token != token {
				t.Errorf("after a minute: %+v, %v; want token %s", now, err, token)
			}
			return failed
		})
		if !errors.Is(err, failed) || errors.Is(err, lock.ErrLost) {
			t.Errorf("%v", err)
		}
		if now, err := lock.Holder.Call(ctx, g, "l"); err != nil || now.Held {
			t.Errorf("afterwards: %+v, %v", now, err)
		}
	})
}

func TestHoldWaitsForTheLock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, g := t.Context(), grouptest.New(t, lock.Type)
		var inside, runs atomic.Int32
		for range 10 {
			go func() {
				err := lock.Hold(ctx, g, "l", 9*time.Second, func(context.Context, lock.Token) error {
					if inside.Add(1) != 1 {
						t.Error("two hold the lock")
					}
					time.Sleep(20 * time.Second)
					inside.Add(-1)
					runs.Add(1)
					return nil
				})
				if err != nil {
					t.Error(err)
				}
			}()
		}
		synctest.Wait()
		pass(g, 300*time.Second)
		if runs.Load() != 10 {
			t.Errorf("%d have held the lock", runs.Load())
		}
		waiting, cancel := context.WithCancel(ctx)
		err := lock.Hold(ctx, g, "l", 9*time.Second, func(context.Context, lock.Token) error {
			time.AfterFunc(time.Second, cancel)
			if err := lock.Hold(waiting, g, "l", 9*time.Second, nil); !errors.Is(err, context.Canceled) {
				t.Errorf("who waits no longer: %v", err)
			}
			return nil
		})
		if err != nil {
			t.Error(err)
		}
	})
}

// unreachable fails all calls once it is set.
type unreachable struct {
	group.Caller
	now atomic.Bool
}

func (u *unreachable) Command(ctx context.Context, name string, command []byte, opts ...group.CallOption) ([]byte, error) {
	if u.now.Load() {
		return nil, group.ErrOverloaded
	}
	return u.Caller.Command(ctx, name, command, opts...)
}

func TestHoldSaysThatTheLockIsLost(t *testing.T) {
	for name, lose := range map[string]func(*grouptest.Group, *unreachable){
		"the group does not answer":    func(_ *grouptest.Group, u *unreachable) { u.now.Store(true) },
		"the group's time jumps ahead": func(g *grouptest.Group, _ *unreachable) { g.Advance(time.Hour) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := grouptest.New(t, lock.Type)
				u := &unreachable{Caller: g}
				err := lock.Hold(t.Context(), u, "l", 10*time.Second, func(ctx context.Context, token lock.Token) error {
					began := time.Now()
					lose(g, u)
					<-ctx.Done()
					if took := time.Since(began); took >= 10*time.Second {
						t.Errorf("it took %s to notice", took)
					}
					return context.Cause(ctx)
				})
				if !errors.Is(err, lock.ErrLost) {
					t.Errorf("%v", err)
				}
			})
		})
	}
}

func TestHoldGivesBackAfterAPanic(t *testing.T) {
	g := grouptest.New(t, lock.Type)
	func() {
		defer func() { _ = recover() }()
		_ = lock.Hold(t.Context(), g, "l", time.Minute, func(context.Context, lock.Token) error { panic("as planned") })
	}()
	if now, err := lock.Holder.Call(t.Context(), g, "l"); err != nil || now.Held {
		t.Errorf("%+v, %v", now, err)
	}
}

// lateAnswers delays the answers to the first commands.
type lateAnswers struct {
	*grouptest.Group
	by   time.Duration
	left atomic.Int32
}

func (l *lateAnswers) Command(ctx context.Context, name string, b []byte, opts ...group.CallOption) ([]byte, error) {
	result, err := l.Group.Command(ctx, name, b, opts...)
	if l.left.Add(-1) >= 0 {
		pass(l.Group, l.by)
	}
	return result, err
}

func TestHoldRunsNothingOnALeaseThatArrivesTooLate(t *testing.T) {
	for _, c := range []struct {
		by      time.Duration
		answers int32
		want    error
	}{{6 * time.Second, 1, nil}, {12 * time.Second, 1, nil}, {12 * time.Second, 100, lock.ErrLost}} {
		synctest.Test(t, func(t *testing.T) {
			g := &lateAnswers{Group: grouptest.New(t, lock.Type), by: c.by}
			g.left.Store(c.answers)
			err := lock.Hold(t.Context(), g, "l", 10*time.Second, func(_ context.Context, token lock.Token) error {
				if now, err := lock.Holder.Call(t.Context(), g, "l"); err != nil || !now.Held || now.Token != token {
					t.Errorf("%+v: the function runs without the lock: %+v, %v", c, now, err)
				}
				pass(g.Group, 20*time.Second)
				return nil
			})
			if !errors.Is(err, c.want) {
				t.Errorf("%+v: %v", c, err)
			}
		})
	}
}
