package budget

import (
	"cmp"
	"sync"
	"time"
)

// Work is a kind of background work.
type Work uint8

// The kinds of work.
const (
	CatchUp     Work = iota // sends a node the entries that it has missed
	Points                  // reads states for a point of a continuous backup
	Backups                 // reads states for any other backup
	Erases                  // rewrites the snapshots that may have deleted data
	Visits                  // starts a new consumer in the objects of a type
	Transfers               // returns leaderships to their preferred nodes
	Scrubs                  // checks the disk for damage
	IndexSweeps             // removes the entries of ended objects from a global index
	kinds
)

// Kinds of work that run at the same time divide the budget by their weights.
var works = [kinds]struct {
	name   string
	weight float64
}{
	CatchUp:     {"catch_up", 8},
	Points:      {"points", 8},
	Backups:     {"backups", 4},
	Erases:      {"erases", 2},
	Visits:      {"visits", 2},
	Transfers:   {"transfers", 1},
	Scrubs:      {"scrubs", 1},
	IndexSweeps: {"index_sweeps", 1},
}

func (w Work) String() string { return works[w].name }

// The share is the number of pieces of work that may run at a time, on average.
const (
	leastShare = 0.1
	// fullShare is so large that it limits nothing.
	fullShare = 1024
	growth    = 1.15 // for each sample in which calls have not waited
)

const (
	// longestDelay guarantees progress to every kind of work, whatever its weight.
	longestDelay = 2 * time.Second
	// activeFor is how long a kind of work counts as running after it was due.
	activeFor = time.Second

	// Calls count as waiting if their mean wait for an event loop exceeds longWait, or if a sync of the log takes both
	// longSync and twice its usual time.
	longWait = 5 * time.Millisecond
	longSync = 20 * time.Millisecond
	// idleSamples is how many samples without calls make a node idle. Fewer may mean that its event loops are far behind.
	idleSamples = 5
	// syncMemory is over how many samples the usual time of a sync is averaged.
	syncMemory = 300
)

const sampleEvery = 200 * time.Millisecond

// A Sample describes the calls since the last one. Take about five a second.
type Sample struct {
	HadCalls bool
	Wait     time.Duration // mean wait of calls for their event loops
	Sync     time.Duration // mean time of a sync of the log, 0 if there was none
}

// A Policy has no clock. Callers pass the time, which is monotonic and in ns. Its zero value is ready for use by any
// goroutine, and sets no limit yet.
type Policy struct {
	mu           sync.Mutex
	share        float64 // 0 stands for fullShare
	usualSync    time.Duration
	withoutCalls int // samples in a row
	accounts     [kinds]account
	cpu, disk    strain
}

type account struct {
	streak streak
	due    int64 // when the next piece may begin
	spent  time.Duration
}

// Observe adapts the budget to a sample.
func (p *Policy) Observe(s Sample) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.usualSync = cmp.Or(p.usualSync, s.Sync)
	slowDisk := s.Sync > max(longSync, 2*p.usualSync)
	if s.Sync > 0 {
		p.usualSync += (s.Sync - p.usualSync) / syncMemory
	}
	if p.withoutCalls++; s.HadCalls {
		p.withoutCalls = 0
	}
	p.cpu.observe(s.Wait, overloadWait)
	if time.Duration(p.withoutCalls)*sampleEvery > s.Sync+activeFor { // no call has waited for this sync
		s.Sync = 0
	}
	p.disk.observe(s.Sync, overloadSync)
	switch share := p.shareLocked(); {
	case !s.HadCalls && p.withoutCalls < idleSamples:
	case !s.HadCalls:
		p.share = min(fullShare, max(1, 2*share))
	case s.Wait > longWait || slowDisk:
		p.share = max(leastShare, min(1, share/2))
	default:
		p.share = min(fullShare, share*growth)
	}
}

func (p *Policy) shareLocked() float64 {
	if p.share == 0 {
		return fullShare
	}
	return p.share
}

// Charge records a piece of work that has just ended.
func (p *Policy) Charge(w Work, now int64, took time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	var weights float64
	for other := range kinds {
		if other == w || p.accounts[other].isActive(now) {
			weights += works[other].weight
		}
	}
	share, a := p.shareLocked()*works[w].weight/weights, &p.accounts[w]
	a.due = min(max(a.due, now-int64(took))+int64(float64(took)/share), now+int64(longestDelay))
	a.spent += took
	a.streak.extend(now-int64(took), max(now, a.due))
}

// noteOpen records that a piece begins, by 1, or ends, by -1. Only a Report needs that.
func (p *Policy) noteOpen(w Work, now int64, by int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	s := &p.accounts[w].streak
	s.extend(now, now)
	s.open += by
}

func (a *account) isActive(now int64) bool { return a.spent > 0 && now < a.due+int64(activeFor) }

// Delay returns how long the next piece of some work must wait. It is at most 2 s.
func (p *Policy) Delay(w Work, now int64) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	if a := &p.accounts[w]; a.spent > 0 {
		return time.Duration(max(0, a.due-now))
	}
	return 0
}

// A Report is the state of a Policy, for operators.
type Report struct {
	Share    float64              // how many pieces of work may run at a time, from 0.1 to 1,024
	Spent    [kinds]time.Duration // by Work, since the start
	Running  []Work               // for 2 s or more, including their waits for the budget
	Overload Overload
}

// GivesWay reports whether calls have cut the budget so far that even a single loop of work has to pause.
func (r *Report) GivesWay() bool { return r.Share < 1 }

// Report returns the present state.
func (p *Policy) Report(now int64) Report {
	p.mu.Lock()
	defer p.mu.Unlock()
	r := Report{Share: p.shareLocked(), Overload: Overload{Wait: p.cpu.lasting(), Sync: p.disk.lasting()}}
	for w := range kinds {
		a := &p.accounts[w]
		r.Spent[w] = a.spent
		if a.streak.isListed(now) {
			r.Running = append(r.Running, w)
		}
	}
	return r
}
