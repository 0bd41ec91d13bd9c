package model

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/group/grouptest"
)

// Grouptest runs cases on a grouptest.Fleet.
var Grouptest = Target{
	Name: "grouptest", Features: All&^(Builds|Restores|Faults|Moves|Alone) | Functions | Creation | Finishes,
	Start: func(app *App, _ uint64, use func(System)) error {
		inBubble(func(ctx context.Context, background *sync.WaitGroup) {
			s := &inTest{ctx: ctx, background: background}
			s.fleet = grouptest.NewFleet(&s.test, app.Types(true)...)
			s.now = s.fleet.Now()
			use(s)
		})
		return nil
	},
}

// inBubble runs f with a clock that moves only when all goroutines wait. Then it ends the context, and waits for the background.
func inBubble(f func(ctx context.Context, background *sync.WaitGroup)) {
	synctest.Test(new(testing.T), func(*testing.T) {
		defer time.Sleep(time.Second) // http.Server may linger for 500 ms before it closes a connection
		var background sync.WaitGroup
		defer background.Wait()
		ctx, cancel := context.WithCancel(context.Background())
		defer cancel()
		f(ctx, &background)
	})
}

type inTest struct {
	ctx        context.Context
	background *sync.WaitGroup
	fleet      *grouptest.Fleet
	test       verdict

	mu  sync.Mutex
	now time.Time
}

func (s *inTest) Now() time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.now
}

func (s *inTest) port() Port {
	p := Port{Caller: s.fleet, RetryTimers: func(context.Context) error { s.fleet.RetryTimers(); return nil }}
	p.Add = func(_ context.Context, name string, _ int, t group.Type) (free bool, err error) {
		defer func() {
			if p := recover(); p != nil && p != any(errFatal) {
				panic(p)
			}
		}()
		s.fleet.Add(name, t)
		return true, nil
	}
	return p
}

// Do runs the jobs in turn: a call of a grouptest.Fleet is one step.
func (s *inTest) Do(jobs ...Job) {
	for _, job := range jobs {
		job(s.ctx, s.port())
		synctest.Wait()
	}
}

func (s *inTest) Go(job func(context.Context, Port) bool) {
	s.background.Go(func() { job(s.ctx, s.port()) })
	synctest.Wait()
}

// Wait does in ever longer steps what a fleet does by itself. What fails waits, and the model says whether it may.
func (s *inTest) Wait(d time.Duration) {
	for step := time.Duration(0); ; step = min(d, 2*step+time.Second/2, 30*time.Second) {
		s.mu.Lock()
		s.now = s.now.Add(step)
		s.mu.Unlock()
		s.fleet.Advance(step)
		_ = s.fleet.Deliver()
		s.fleet.Advance(0)
		_ = s.fleet.RunEffects(s.ctx)
		synctest.Wait()
		if d -= step; d == 0 {
			return
		}
	}
}

func (s *inTest) Err() error {
	s.test.mu.Lock()
	defer s.test.mu.Unlock()
	if !s.test.failed {
		return nil
	}
	return fmt.Errorf("grouptest fails the test: %s", s.test.said)
}

// verdict is the test that package grouptest gets.
type verdict struct {
	testing.TB // for the methods that it does not call

	mu     sync.Mutex
	said   string // last
	failed bool
}

var errFatal = errors.New("the test ends")

func (v *verdict) Helper()               {}
func (v *verdict) Output() io.Writer     { return v }
func (v *verdict) Fatalf(string, ...any) { panic(errFatal) }

func (v *verdict) Errorf(format string, args ...any) {
	fmt.Fprintf(v, format, args...)
	v.Fail()
}

func (v *verdict) Write(b []byte) (int, error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if !v.failed {
		v.said = strings.TrimSpace(string(b))
	}
	return len(b), nil
}

func (v *verdict) Fail() {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.failed = true
}
