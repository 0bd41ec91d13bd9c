package engine

import "sync"

// workerPool runs tasks on a few goroutines, in the order in which they come.
type workerPool struct {
	mu    sync.Mutex
	ready sync.Cond
	queue []func() (again bool) // a task that returns true goes to the end of the queue
	head  int
	ended bool
	wg    sync.WaitGroup

	workers int // how many should take tasks, 0 for a Manual host
	active  int // how many do. Those beyond workers and extra end before their next task
	extra   int // more that take tasks until the queue is empty
	absent  int // workers for which standIn has started a substitute
}

// maxAbsent is how many workers may have a substitute by standIn.
const maxAbsent = 16

func newWorkerPool() *workerPool {
	p := &workerPool{}
	p.ready.L = &p.mu
	return p
}

func (p *workerPool) start(workers int) {
	p.workers, p.active = workers, workers
	p.wg.Add(workers)
	for range workers {
		go p.work()
	}
}

func (p *workerPool) push(tasks ...func() (again bool)) {
	p.mu.Lock()
	if 2*p.head >= len(p.queue) {
		left := copy(p.queue, p.queue[p.head:])
		clear(p.queue[max(left, p.head):])
		p.queue, p.head = p.queue[:left], 0
	}
	p.queue = append(p.queue, tasks...)
	p.mu.Unlock()
	for range tasks {
		p.ready.Signal()
	}
}

func (p *workerPool) work() {
	defer p.wg.Done()
	for {
		p.mu.Lock()
		for p.head == len(p.queue) {
			if p.extra = 0; p.ended || p.active > p.workers {
				p.active--
				p.mu.Unlock()
				return
			}
			p.ready.Wait()
		}
		if p.active > p.workers+p.extra {
			p.active--
			p.mu.Unlock()
			p.ready.Signal() // another worker takes the task that this one was woken for
			return
		}
		p.runNext()
	}
}

// runNext runs the first task of the queue. The caller has locked p.mu, and runNext unlocks it.
func (p *workerPool) runNext() {
	task := p.queue[p.head]
	p.queue[p.head] = nil
	p.head++
	p.mu.Unlock()
	if task() {
		p.push(task)
	}
}

// step runs one task on the caller's goroutine. It returns false if there is none.
func (p *workerPool) step() bool {
	p.mu.Lock()
	if p.head == len(p.queue) {
		p.mu.Unlock()
		return false
	}
	p.runNext()
	return true
}

// standIn starts a substitute for the calling worker, which will be busy with one task for long. The caller must call
// back when that task is done.
func (p *workerPool) standIn() (back func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.workers == 0 || p.ended || p.absent == maxAbsent {
		return func() {}
	}
	p.absent++
	p.wg.Add(1)
	go p.work()
	return func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.absent--
		p.active++
	}
}

// replace is like standIn for a worker that may never come back, so it has no limit. The tasks that wait may hang too. So it starts
// a second worker for them, and a thousand such tasks take ten rounds.
func (p *workerPool) replace() (back func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.wg.Add(1)
	go p.work()
	if p.head < len(p.queue) {
		p.active, p.extra = p.active+1, p.extra+1
		p.wg.Add(1)
		go p.work()
	}
	return func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.active, p.extra = p.active+1, max(p.extra-1, 0)
	}
}

// close runs the tasks that are left and waits for the workers.
func (p *workerPool) close() {
	p.mu.Lock()
	p.ended = true
	p.mu.Unlock()
	p.ready.Broadcast()
	p.wg.Wait()
}
