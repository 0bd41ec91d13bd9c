// Package watch keeps the queries that are watched through the leader of a group.
//
// Nodes watch queries by long polls. A poll ends when the query has another answer than the one that the node knows. Each watched query is
// computed once after some entries were applied, whoever watches it, and not by the goroutine that applies them. A poll neither needs the
// group to be awake nor wakes it.
//
// The member tells its [Table] when it has applied entries, and when it no longer leads. The package starts goroutines and waits only through
// its [Config], so it is deterministic in the simulator.
package watch

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/quota"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
)

const (
	// PollTime is how long a poll waits for another answer. Then it ends without one, so that nothing is left over from
	// watchers that have gone.
	PollTime = 20 * time.Second
	// sweepInterval is how often the time of polls is checked.
	sweepInterval = PollTime / 4
	// maxWatched is how many different queries of one group can be watched.
	maxWatched = 10_000
	// MaxBytes limits the watched queries of all groups that a node leads, with their newest answers.
	MaxBytes = 256 << 20
	// queryOverhead is the other memory of a query, with its share of a table that outlasts its member.
	queryOverhead = 512
	// freshTime is how long new watchers get an answer that was computed for others. It may depend on the time.
	freshTime = time.Second
	// longQuery is how long a watched query may take before the group's commands get as much time for themselves.
	longQuery = time.Millisecond
)

// Known is the answer that a watcher has. The zero value means that it has none.
type Known struct {
	Index uint64   // of a state with this answer
	Sum   [16]byte // SumOf the answer
}

// Answer is the answer to a watched query.
type Answer struct {
	Index uint64 // of the state that it comes from
	// Body is for protocol.DecodeResult. It is nil if the watcher knows the answer.
	Body []byte
}

// SumOf stands for an answer in Known.
func SumOf(body []byte) [16]byte {
	sum := sha256.Sum256(body)
	return [16]byte(sum[:])
}

// A Result is what a query gives in one state of the group.
type Result struct {
	Index  uint64 // of the state; 0 if the query was not run
	Closed error  // why the group is closed, if it is
	Body   []byte
	Took   time.Duration // for which commands had to wait
}

// Config is what a Table needs of its member.
type Config struct {
	Name   string // of the group
	Exec   scheduler.Exec
	Now    func() time.Time            // the fleet's clock
	Memory *quota.Bound                // of the node, see MaxBytes
	Go     func(func(context.Context)) // starts a goroutine, whose context ends when the node closes
	// Query runs a query. It returns the zero Result if the state is still that of index, or is between two commands of an entry. It is never
	// called concurrently. ctx.Err reports that all watchers of the query have left, and the result is ignored then.
	Query func(ctx context.Context, query string, index uint64) (Result, error)
}

// New returns an empty table.
func New(c Config) *Table { return &Table{config: c} }

// A Table has the watched queries of a group. It is safe for concurrent use. All methods but Poll accept a nil table, which is empty.
type Table struct {
	config Config

	mu      sync.Mutex
	byQuery map[string]*watchedQuery
	all     []*watchedQuery
	due     []*watchedQuery // to be computed now
	applied bool            // entries were applied since due was filled last
	running bool            // compute runs
	sweeps  bool            // sweep is scheduled
}

type watchedQuery struct {
	query  string
	polls  []*poll // the oldest first
	used   bool    // since the last sweep
	newest watchedAnswer
	stale  bool        // newest is too old for new watchers, and is due to be computed even from the same state
	memory quota.Claim // of the query and that answer
}

// makeRoom counts a query with an answer. After an error, the query must be forgotten.
func (t *Table) makeRoom(w *watchedQuery, answer []byte) error {
	size := int64(queryOverhead + len(w.query) + len(answer))
	if w.memory.Held() == size {
		return nil
	}
	if w.memory.Release(); w.memory.Take(size) {
		return nil
	}
	return fmt.Errorf("group %q: its leader's node has no room for more watched queries and their answers: %w", t.config.Name, group.ErrOverloaded)
}

// watchedAnswer is an answer, and the state that it comes from. The zero value means that there is none yet.
type watchedAnswer struct {
	index  uint64
	closed error // why the group is closed, if it is
	body   []byte
	sum    [16]byte
	began  int64 // the fleet's time of its computation
}

type poll struct {
	known Known
	until int64 // monotonic time
	left  func() error
	done  func(Answer, error)
}

// end ends a poll if the newest answer has something to tell it. The last answer of a group that has ended still reaches those
// who watched it before.
func (w *watchedQuery) end(p *poll) bool {
	now, first := &w.newest, p.known.Sum == [16]byte{}
	switch {
	case now.index == 0 || now.index < p.known.Index || first && w.stale:
		return false
	case now.sum != p.known.Sum && !(now.closed != nil && first):
		p.done(Answer{Index: now.index, Body: now.body}, nil)
	case now.closed != nil:
		p.done(Answer{}, now.closed)
	default:
		return false
	}
	return true
}

// Poll calls done when the answer to a query differs from the known one, or after PollTime. Answers never come from a state before
// known.Index. done is called exactly once, from any goroutine, and must not block or call the table.
//
// left returns an error once the watcher has left, and is never called concurrently. If all watchers of a query leave while it runs, it is stopped, and
// their polls end with these errors.
func (t *Table) Poll(query []byte, known Known, left func() error, done func(Answer, error)) {
	p := &poll{known: known, left: left, done: done}
	t.mu.Lock()
	defer t.mu.Unlock()
	w := t.byQuery[string(query)]
	if w == nil {
		if len(t.all) >= maxWatched {
			p.done(Answer{}, fmt.Errorf("group %q: %d different queries are watched: %w", t.config.Name, len(t.all), group.ErrOverloaded))
			return
		}
		w = &watchedQuery{query: strings.Clone(string(query)), memory: t.config.Memory.For(quota.User{Group: t.config.Name})}
		if err := t.makeRoom(w, nil); err != nil {
			p.done(Answer{}, err)
			return
		}
		if t.byQuery == nil {
			t.byQuery = make(map[string]*watchedQuery)
		}
		t.byQuery[w.query] = w
		t.all, t.due = append(t.all, w), append(t.due, w)
	}
	t.add(w, p)
}

// add lets a poll wait, unless it can be answered now. The caller holds t.mu.
func (t *Table) add(w *watchedQuery, p *poll) {
	w.used = true
	if p.known.Sum == [16]byte{} && w.newest.index != 0 && !w.stale && t.isOld(&w.newest) {
		if w.stale = true; !t.applied { // otherwise it is a part of the next round, which must not be put off
			t.due = append(t.due, w)
		}
	}
	if !t.applied && w.end(p) {
		return
	}
	p.until = t.config.Exec.Monotonic() + int64(PollTime)
	w.polls = append(w.polls, p)
	t.computeSoon()
	if !t.sweeps {
		t.sweeps = true
		t.config.Exec.AfterFunc(sweepInterval, t.sweep)
	}
}

func (t *Table) isOld(a *watchedAnswer) bool {
	return time.Duration(t.config.Now().UnixNano()-a.began).Abs() > freshTime
}

// InUse reports whether any query is watched.
func (t *Table) InUse() bool {
	if t == nil {
		return false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.all) > 0
}

// Applied has the queries computed again. Call it after entries were applied.
func (t *Table) Applied() {
	if t == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.all) > 0 {
		t.applied = true
		t.computeSoon()
	}
}

// computeSoon makes sure that compute runs if there is something to do. The caller holds t.mu.
func (t *Table) computeSoon() {
	if !t.running && (t.applied || len(t.due) > 0) {
		t.running = true
		t.config.Go(t.compute)
	}
}

// Waiting returns how many polls wait, and whether queries are still to be computed.
func (t *Table) Waiting() (polls int, computing bool) {
	if t == nil {
		return 0, false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, w := range t.all {
		polls += len(w.polls)
	}
	return polls, t.running || t.applied
}

// next returns the next query to compute, or nil. When all are done, it begins again if entries were applied meanwhile.
func (t *Table) next() *watchedQuery {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.due) == 0 && t.applied {
		t.applied = false
		t.keep(func(w *watchedQuery) bool { return len(w.polls) > 0 })
		t.due = slices.Clone(t.all)
	}
	if len(t.due) == 0 {
		t.due, t.running = nil, false
		return nil
	}
	w := t.due[0]
	t.due[0] = nil
	t.due = t.due[1:]
	return w
}

// keep forgets the queries for which wanted returns false. The caller holds t.mu.
func (t *Table) keep(wanted func(*watchedQuery) bool) {
	t.all = slices.DeleteFunc(t.all, func(w *watchedQuery) bool {
		if wanted(w) {
			return false
		}
		delete(t.byQuery, w.query)
		w.memory.Release()
		return true
	})
	if len(t.all) == 0 {
		t.all, t.byQuery = nil, nil
	}
}

// compute computes the queries that are due, and ends the polls for which it has another answer.
func (t *Table) compute(ctx context.Context) {
	for w := t.next(); w != nil; w = t.next() {
		run := &queryRun{Context: context.Background(), table: t, watched: w}
		t.mu.Lock()
		stale := w.stale
		t.mu.Unlock()
		now, took, err := t.answer(run, w.query, w.newest, stale) // only this goroutine changes w.newest
		t.mu.Lock()
		if run.stopped != nil {
			t.afterStop(w)
			t.mu.Unlock()
			continue
		}
		if err == nil && t.byQuery[w.query] == w { // it was not forgotten meanwhile
			err = t.makeRoom(w, now.body)
		}
		if err != nil || now.began != w.newest.began {
			w.stale = false
		}
		if err == nil {
			w.newest = now
		}
		w.polls = slices.DeleteFunc(w.polls, func(p *poll) bool {
			if err != nil {
				p.done(Answer{}, err)
				return true
			}
			return w.end(p)
		})
		if errors.Is(err, group.ErrOverloaded) { // so the next poll has it computed again
			t.keep(func(other *watchedQuery) bool { return other != w })
		}
		t.mu.Unlock()
		if took > longQuery && scheduler.Sleep(ctx, t.config.Exec, took) != nil {
			return // the host is closed, and its event loops have ended the polls
		}
	}
}

// answer computes the next answer of a query, and returns how long commands had to wait for it.
func (t *Table) answer(
	ctx context.Context, query string, last watchedAnswer, stale bool,
) (watchedAnswer, time.Duration, error) {
	known := last.index
	if stale {
		known = 0
	}
	began := t.config.Now().UnixNano()
	r, err := t.config.Query(ctx, query, known)
	now := watchedAnswer{index: r.Index, closed: r.Closed, body: r.Body, began: began}
	switch {
	case err != nil:
	case r.Index == 0:
		now = last
	case bytes.Equal(now.body, last.body): // this takes a small part of the time of a sum
		now.body, now.sum = last.body, last.sum
	default:
		now.sum = SumOf(now.body)
	}
	return now, r.Took, err
}

// sweep ends the polls that have waited for PollTime, and forgets the queries that nobody watches any more.
func (t *Table) sweep() {
	now := t.config.Exec.Monotonic()
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, w := range t.all {
		for len(w.polls) > 0 && w.polls[0].until <= now {
			w.polls[0].done(Answer{Index: w.polls[0].known.Index}, nil)
			w.polls, w.used = slices.Delete(w.polls, 0, 1), true // its watcher will probably ask again
		}
	}
	t.keep(func(w *watchedQuery) bool {
		used := w.used
		w.used = false
		return used || len(w.polls) > 0
	})
	if t.sweeps = len(t.all) > 0; t.sweeps {
		t.config.Exec.AfterFunc(sweepInterval, t.sweep)
	}
}

// Fail ends all polls with an error, and forgets their queries.
func (t *Table) Fail(err error) {
	if t == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, w := range t.all {
		for _, p := range w.polls {
			p.done(Answer{}, err)
		}
		w.polls = nil
		w.memory.Release()
	}
	t.all, t.byQuery, t.due, t.applied = nil, nil, nil, false
}
