package scheduler

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

// Scope owns the goroutines of something that works in the background, such as a node. Its context ends with it, and Wait
// returns when all its goroutines have returned. A Scope is also an Exec.
type Scope struct {
	Exec
	ctx    context.Context
	cancel context.CancelCauseFunc
	cause  atomic.Pointer[error] // nil until End
	group  waitGroup
}

// NewScope returns a scope on x.
func NewScope(x Exec) *Scope {
	s := &Scope{Exec: x}
	s.ctx, s.cancel = context.WithCancelCause(context.Background())
	return s
}

// End ends the scope's context. Only the first cause counts.
func (s *Scope) End(cause error) {
	s.cause.CompareAndSwap(nil, &cause)
	s.cancel(cause)
}

// Err returns the cause given to End, nil before that. It is cheap enough for every call: it needs no lock, as the context
// would.
func (s *Scope) Err() error {
	if cause := s.cause.Load(); cause != nil {
		return *cause
	}
	return nil
}

// Context returns a context that ends with the scope.
func (s *Scope) Context() context.Context { return s.ctx }

// Background runs f in a goroutine with the context of the scope. After Wait has returned, it returns false and does not
// run f.
func (s *Scope) Background(f func(ctx context.Context)) bool {
	return s.group.start(s.Exec, func() { f(s.ctx) })
}

// Wait returns when all goroutines of the scope have returned.
func (s *Scope) Wait() { s.group.wait(s.Exec) }

// WithTimeout is the function WithTimeout with the clock of the scope.
func (s *Scope) WithTimeout(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	return WithTimeout(ctx, s.Exec, d)
}

// Event is something to wait for: a channel that gets a value or is closed.
type Event = <-chan struct{}

// Await waits until one of at most three events has happened or, unless d is zero, until d is over. Then it returns
// nil. If ctx or the scope ends first, it returns the reason.
func (s *Scope) Await(ctx context.Context, d time.Duration, events ...Event) error {
	w := &waiter{scope: s, ctx: ctx, hasOwnContext: ctx != s.ctx}
	copy(w.events[:], events)
	var over chan struct{}
	if d > 0 {
		over = make(chan struct{})
		defer s.AfterFunc(d, func() {
			w.timedOut.Store(true)
			close(over)
		})()
	}
	if s.Park(w.isOver) {
		return w.err
	}
	select {
	case <-w.events[0]:
	case <-w.events[1]:
	case <-w.events[2]:
	case <-over:
	case <-ctx.Done():
		return ctx.Err()
	case <-s.ctx.Done():
		return s.Err()
	}
	return nil
}

// A waiter is a call of Await. The simulator polls every waiter after every event, so isOver touches little memory.
type waiter struct {
	events        [3]Event
	timedOut      atomic.Bool
	hasOwnContext bool // ctx is not that of the scope
	scope         *Scope
	ctx           context.Context
	err           error
}

func (w *waiter) isOver() bool {
	for _, e := range &w.events {
		if e == nil {
			continue
		}
		select {
		case <-e:
			return true
		default:
		}
	}
	if w.timedOut.Load() {
		return true
	}
	if !w.hasOwnContext && w.scope.Err() == nil {
		return false
	}
	if w.err = w.ctx.Err(); w.err == nil {
		w.err = w.scope.Err()
	}
	return w.err != nil
}

// Sleep waits for d, which may be zero or negative. It returns false when ctx or the scope ended first.
func (s *Scope) Sleep(ctx context.Context, d time.Duration) bool {
	return s.Await(ctx, max(d, time.Nanosecond)) == nil
}

// Outcome waits for the result of an asynchronous call.
func (s *Scope) Outcome(ctx context.Context, begin func(done func(error))) error {
	ended := make(chan error, 1)
	begin(func(err error) { ended <- err })
	err, waiting := Await(ctx, s.Exec, ended)
	if waiting != nil {
		return waiting
	}
	return err
}

// Each calls f for 0 to count-1, at most limit at a time. It returns the first error once all have returned.
func (s *Scope) Each(count, limit int, f func(i int) error) error {
	var mu sync.Mutex
	var first error
	next := 0
	work := func() {
		for {
			mu.Lock()
			i := next
			next++
			mu.Unlock()
			if i >= count {
				return
			}
			if err := f(i); err != nil {
				mu.Lock()
				if first == nil {
					first = err
				}
				mu.Unlock()
			}
		}
	}
	if count == 1 {
		work()
		return first
	}
	var all waitGroup
	for range min(count, limit) {
		all.start(s.Exec, work)
	}
	all.wait(s.Exec)
	return first
}

// waitGroup is like sync.WaitGroup, but can also wait in the simulator. The zero value is ready for use.
type waitGroup struct {
	mu      sync.Mutex
	running int
	idle    chan struct{} // closed when the last goroutine has returned; nil while nothing waits
	ended   bool
}

// start runs f in a goroutine. After wait has returned, it returns false and does not run f.
func (g *waitGroup) start(x Exec, f func()) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.ended {
		return false
	}
	g.running++
	x.Go(func() {
		defer g.returned()
		f()
	})
	return true
}

func (g *waitGroup) returned() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.running--
	if g.running == 0 && g.idle != nil {
		close(g.idle)
		g.idle = nil
	}
}

func (g *waitGroup) wait(x Exec) {
	for {
		g.mu.Lock()
		if g.running == 0 {
			g.ended = true
			g.mu.Unlock()
			return
		}
		if g.idle == nil {
			g.idle = make(chan struct{})
		}
		idle := g.idle
		g.mu.Unlock()
		Await(context.Background(), x, idle)
	}
}

// Signal wakes all goroutines that wait for something to happen. The zero value is ready for use.
type Signal struct {
	sync.Mutex // while it is held, Raise waits
	ch         chan struct{}
}

// Wait returns a channel that the next Raise closes. Call it before you check the condition.
func (s *Signal) Wait() Event {
	s.Lock()
	defer s.Unlock()
	if s.ch == nil {
		s.ch = make(chan struct{})
	}
	return s.ch
}

// Raise wakes all waiting goroutines.
func (s *Signal) Raise() {
	s.Lock()
	defer s.Unlock()
	if s.ch != nil {
		close(s.ch)
		s.ch = nil
	}
}

// Lock is a mutex whose holder may wait for other things, also in the simulator. The channel has a token while the lock
// is free.
type Lock chan struct{}

// NewLock returns a free lock.
func NewLock() Lock {
	l := make(Lock, 1)
	l.Unlock()
	return l
}

// Lock waits for the lock, or returns the error of ctx.
func (l Lock) Lock(ctx context.Context, x Exec) error {
	_, err := Await(ctx, x, l)
	return err
}

// TryLock takes the lock if it is free.
func (l Lock) TryLock() bool {
	select {
	case <-l:
		return true
	default:
		return false
	}
}

// Unlock releases the lock.
func (l Lock) Unlock() { l <- struct{}{} }
