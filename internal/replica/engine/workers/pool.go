// Package workers runs the tasks of many members on a few goroutines, and replaces a goroutine that one task keeps for long. Any goroutine may use it.
package workers

import (
	"slices"
	"sync"
)

// Pool runs tasks on a few goroutines, in the order in which they come.
type Pool struct {
	mu    sync.Mutex
	ready sync.Cond
	queue []func()
	head  int
	ended bool
	wg    sync.WaitGroup

	workers int // how many should take tasks, 0 before Start
	active  int // how many do. Those beyond workers and extra end before their next task
	extra   int // more that take tasks until the queue is empty
	absent  int // workers for which StandIn has started a substitute
	idle    int // active ones that wait for a task, and were not woken yet

	// Workers that are no longer needed rest here, since a new goroutine would have to grow its stack again.
	recall            sync.Cond
	resting, recalled int
}

// maxAbsent is how many workers may have a substitute by StandIn.
const maxAbsent = 16

// NewPool returns a pool without workers. Until Start, only Step runs its tasks.
func NewPool() *Pool {
	p := &Pool{}
	p.ready.L, p.recall.L = &p.mu, &p.mu
	return p
}

// Start starts the workers.
func (p *Pool) Start(workers int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.workers, p.active = workers, workers
	for range workers {
		p.wg.Go(p.work)
	}
}

// Push adds tasks. It never blocks.
func (p *Pool) Push(tasks ...func()) {
	p.mu.Lock()
	if 2*p.head >= len(p.queue) {
		p.queue, p.head = slices.Delete(p.queue, 0, p.head), 0
	}
	p.queue = append(p.queue, tasks...)
	woken := p.findWorkers(len(tasks))
	p.mu.Unlock()
	for range woken {
		p.ready.Signal()
	}
}

// findWorkers finds workers for so many tasks, and returns how many of the idle ones the caller must wake. The caller holds p.mu.
func (p *Pool) findWorkers(tasks int) (woken int) {
	woken = min(tasks, p.idle)
	p.idle -= woken
	for ; tasks > woken && p.active < p.workers && !p.ended; tasks-- { // see Leave
		p.active++
		p.startWorker()
	}
	return woken
}

// maxResting is how many goroutines are kept beyond the active workers.
const maxResting = 16

// startWorker is called with p.mu held.
func (p *Pool) startWorker() {
	if p.resting == 0 {
		p.wg.Go(p.work)
		return
	}
	p.resting, p.recalled = p.resting-1, p.recalled+1
	p.recall.Signal()
}

func (p *Pool) work() {
	for {
		p.mu.Lock()
		if !p.awaitTask() {
			p.mu.Unlock()
			return
		}
		p.runNext()
	}
}

// awaitTask returns false if the goroutine must end. The caller holds p.mu.
func (p *Pool) awaitTask() bool {
	for {
		empty := p.head == len(p.queue)
		if empty {
			p.extra = 0
		}
		switch {
		case p.active > p.workers+p.extra, empty && p.ended:
			// Another worker takes the task that this one may have been woken for, or rests too: one task can have had two substitutes.
			if p.active--; (!empty || p.active > p.workers) && p.findWorkers(1) > 0 {
				p.ready.Signal()
			}
			if !p.rest() {
				return false
			}
		case empty:
			p.idle++
			p.ready.Wait()
		default:
			return true
		}
	}
}

// rest waits until the worker is needed again, and returns false if it must end instead. The caller holds p.mu.
func (p *Pool) rest() bool {
	if p.resting == maxResting {
		return false
	}
	for p.resting++; p.recalled == 0; p.recall.Wait() {
		if p.ended {
			p.resting--
			return false
		}
	}
	p.recalled--
	return true
}

// runNext runs the first task of the queue. The caller has locked p.mu, and runNext unlocks it.
func (p *Pool) runNext() {
	task := p.queue[p.head]
	p.queue[p.head] = nil
	p.head++
	p.mu.Unlock()
	task()
}

// Step runs one task on the caller's goroutine. It returns false if there is none.
func (p *Pool) Step() bool {
	p.mu.Lock()
	if p.head == len(p.queue) {
		p.mu.Unlock()
		return false
	}
	p.runNext()
	return true
}

// StandIn starts a substitute for the calling worker, which will be busy with one task for long. The caller must call
// back when that task is done.
func (p *Pool) StandIn() (back func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.workers == 0 || p.ended || p.absent == maxAbsent {
		return func() {}
	}
	p.absent++
	p.startWorker()
	return func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.absent--
		p.active++
	}
}

// Replace is like StandIn for a worker that may never come back, so it has no limit. The tasks that wait may hang too. So it starts
// a second worker for them, and a thousand such tasks take ten rounds.
func (p *Pool) Replace() (back func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.startWorker()
	if p.head < len(p.queue) {
		p.active, p.extra = p.active+1, p.extra+1
		p.startWorker()
	}
	return func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.active, p.extra = p.active+1, max(p.extra-1, 0)
	}
}

// Leave is for a worker whose task may wait for a disk. It no longer counts until it calls Return, so that another one is started if a task
// would have to wait.
func (p *Pool) Leave() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.active--; p.head < len(p.queue) && p.findWorkers(1) > 0 {
		p.ready.Signal()
	}
}

// Return ends a Leave.
func (p *Pool) Return() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.active++
}

// Close runs the tasks that are left and waits for the workers.
func (p *Pool) Close() {
	p.mu.Lock()
	p.ended, p.idle = true, 0
	p.mu.Unlock()
	p.ready.Broadcast()
	p.recall.Broadcast()
	p.wg.Wait()
}

// Go runs f beside the workers. Only a task may call it, and Close waits for f.
func (p *Pool) Go(f func()) { p.wg.Go(f) }

// Hold makes Close wait for a call of Release. Only a task may call it.
func (p *Pool) Hold() { p.wg.Add(1) }

// Release ends a Hold.
func (p *Pool) Release() { p.wg.Done() }

// Surplus returns how many more workers take tasks than were started.
func (p *Pool) Surplus() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.active - p.workers
}
