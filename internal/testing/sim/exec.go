package sim

import (
	"errors"
	"iter"
	"time"
)

// process is the scheduler.Exec of a node's process. Its work runs as coroutines, one at a time,
// between the events of the simulation.
type process struct {
	n       *node
	ended   bool
	new     []func()
	parked  []*coroutine
	idle    []*coroutine // they are used again, since most of the cost of a short function is its new stack
	current *coroutine
}

type coroutine struct {
	body  func() // nil while it is idle
	yield func(struct{}) bool
	next  func() (struct{}, bool)
	stop  func()
	ready func() bool
}

// errEnded unwinds the coroutines of a process that ended.
var errEnded = errors.New("sim: the process ended")

// Go starts f after the current event, because its caller may hold locks.
func (p *process) Go(f func()) {
	if p.ended {
		return
	}
	p.new = append(p.new, f)
	p.n.busy()
}

func (p *process) start(body func()) {
	var c *coroutine
	if last := len(p.idle) - 1; last >= 0 {
		c, p.idle = p.idle[last], p.idle[:last]
	} else {
		c = newCoroutine()
	}
	c.body = body
	p.resume(c)
}

func newCoroutine() *coroutine {
	c := new(coroutine)
	c.next, c.stop = iter.Pull(func(yield func(struct{}) bool) {
		defer func() {
			if r := recover(); r != nil && r != any(errEnded) {
				panic(r)
			}
		}()
		c.yield = yield
		for more := true; more; more = yield(struct{}{}) {
			c.body()
			c.body, c.ready = nil, nil
		}
	})
	return c
}

func (p *process) resume(c *coroutine) {
	before := p.current
	p.current = c
	_, waits := c.next()
	p.current = before
	switch {
	case !waits:
		c.stop()
	case p.ended:
		c.stop()
	case c.body == nil:
		p.idle = append(p.idle, c)
	default:
		p.parked = append(p.parked, c)
	}
}

// poll runs every coroutine that can continue, until none can.
func (p *process) poll() {
	for again := true; again && !p.ended; {
		again = false
		for len(p.new) > 0 && !p.ended {
			body := p.new[0]
			p.new = p.new[1:]
			p.start(body)
			again = true
		}
		for i := 0; i < len(p.parked) && !p.ended; i++ {
			if c := p.parked[i]; c.ready() {
				p.parked = append(p.parked[:i], p.parked[i+1:]...)
				i--
				p.resume(c)
				again = true
			}
		}
	}
}

// end stops all coroutines, as the end of a process does.
func (p *process) end() {
	p.ended = true
	p.new, p.parked, p.idle = nil, append(p.parked, p.idle...), nil
	for len(p.parked) > 0 {
		c := p.parked[0]
		p.parked = p.parked[1:]
		c.stop()
	}
}

// Park implements scheduler.Exec.
func (p *process) Park(ready func() bool) bool {
	if p.ended {
		panic(errEnded) // deferred functions must not wait either
	}
	c := p.current
	if c == nil && p.ended {
		panic(errEnded) // a deferred function waits while the process ends
	}
	if c == nil {
		panic("sim: something waits outside of any work")
	}
	if ready() {
		return true
	}
	c.ready = ready
	// poll resumes the coroutine once ready returns true.
	if !c.yield(struct{}{}) {
		panic(errEnded)
	}
	return true
}

// wait is Park for the simulator's own parts. It returns false if the process ended.
func (p *process) wait(ready func() bool) bool {
	c := p.current
	c.ready = ready
	return ready() || c.yield(struct{}{})
}

// Now implements scheduler.Exec.
func (p *process) Now() time.Time { return p.n.clock.time(p.n.w.now) }

// Monotonic implements scheduler.Exec.
func (p *process) Monotonic() int64 { return p.n.clock.monotonic(p.n.w.now) }

// AfterFunc implements scheduler.Exec.
func (p *process) AfterFunc(d time.Duration, f func()) func() bool {
	w, pending := p.n.w, true
	w.at(w.now+p.n.clock.duration(d), p.n, func() {
		if pending {
			pending = false
			p.Go(f)
		}
	})
	return func() bool {
		was := pending
		pending = false
		return was
	}
}
