package applier

import (
	"context"
	"fmt"
	"log/slog"
	"runtime/debug"
	"sync/atomic"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/atomics"
	"github.com/raftfleet/raftfleet/internal/base/cancellation"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/base/timing"
	"github.com/raftfleet/raftfleet/internal/data/history"
	"github.com/raftfleet/raftfleet/internal/data/tables"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/replica/watch"
	"github.com/raftfleet/raftfleet/internal/replica/watchdog"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/state/rsm/program"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// Queries answers the queries and watches of a member, and lists what is pending. Callers run them on their own goroutines.
type Queries struct {
	a            *Applier
	slowQueries  slowCount                      // see stuck.go
	largeResults atomics.Pointer[largeResults]  // nil in most groups
	watched      atomics.Pointer[watch.Table]   // nil until a query is watched
	former       atomics.Pointer[[]*formerLife] // nil until the group has lingered
}

// Read calls f, which must not wait, change the state or keep it. If a command runs for more than a moment, it returns ErrBusy instead.
func (a *Applier) Read(f func(*rsm.State) error) error {
	if err := a.lockForReading(context.Background(), a.node.StuckAfter/20); err != nil {
		return err
	}
	defer a.machineMu.RUnlock()
	return f(&a.state)
}

// TryRead is like Read, but does nothing if a command runs.
func (a *Applier) TryRead(f func(*rsm.State)) {
	if a.machineMu.TryRLock() {
		defer a.machineMu.RUnlock()
		f(&a.state)
	}
}

// Query answers from the local state, and calls the hook.
func (qs *Queries) Query(ctx context.Context, q typedef.Query) ([]byte, error) {
	if err := qs.a.events.Failure(); err != nil {
		return nil, err
	}
	result, answered, err := qs.queryInTurn(ctx, q)
	if h := qs.a.hooks; answered && h != nil && h.OnQuery != nil && !history.IsInterim(err) &&
		q.Kind != typedef.InquiryQuery {
		qs.a.node.Calls.Run(qs.a.spec.Group, qs.a.spec.Name, &qs.slowQueries, func(slot *watchdog.Slot) {
			slot.Set(watchdog.Hook, []byte("OnQuery"), 0)
			defer qs.a.catchPanic("OnQuery") // the answer still counts
			h.OnQuery(qs.a.spec.Name, q.Timeless(), result, err)
		})
	}
	return result, err
}

func (qs *Queries) queryMachine(ctx context.Context, q typedef.Query) (result []byte, answered bool, err error) {
	if slow := qs.slowQueries.Load(); slow >= MaxSlowQueries {
		return nil, false, fmt.Errorf("group %q: %d queries have not returned: %w", qs.a.spec.Name, slow, ErrBusy)
	}
	if !qs.a.machineMu.TryRLock() {
		began := qs.a.node.now()
		if err := qs.a.lockForReading(ctx, qs.a.node.StuckAfter); err != nil {
			return nil, false, err
		}
		ctx = qs.waited(ctx, timing.Lock, began)
	}
	defer qs.a.machineMu.RUnlock()
	if qs.a.state.Ready() && qs.a.sealed.Load() != 0 {
		return nil, false, fmt.Errorf("group %q: %w", qs.a.spec.Name, qs.a.state.SealedError())
	}
	if qs.a.AwaitsRestore() {
		return nil, false, qs.a.RestoreError()
	}
	if err := qs.a.state.Gone(qs.a.ReadableRules()); err != nil {
		if q.Kind != typedef.PastQuery && q.Kind != typedef.InquiryQuery {
			return nil, false, fmt.Errorf("group %q: %w", qs.a.spec.Name, err)
		}
	}
	result, answered, err = qs.queryLocked(ctx, q)
	if qs.a.state.Build.Schema() != nil {
		if left := cancellation.Check(ctx)(); left != nil { // the query may have ignored the error of a read
			return nil, false, left
		}
	}
	return result, answered, err
}

// queryLocked returns what callers get from the machine for a query. The caller holds machineMu.
func (qs *Queries) queryLocked(ctx context.Context, q typedef.Query) (result []byte, answered bool, err error) {
	if !qs.a.state.Ready() {
		return nil, false, qs.a.Ended()
	}
	var cause error
	qs.a.node.Calls.Run(qs.a.spec.Group, qs.a.spec.Name, &qs.slowQueries, func(slot *watchdog.Slot) {
		slot.Set(watchdog.Query, qs.a.state.Build.Operation(q.Encoded), 0)
		result, err = qs.a.node.AnswerQuery(qs.a.spec.Name, qs.a.ReadableRules(), func([]byte) (result []byte, _ error) {
			result, cause = qs.answer(ctx, q)
			return result, cause
		}, q.Encoded)
	})
	if err := qs.a.Unread(&qs.a.state); err != nil {
		return nil, false, err
	}
	if qs.a.Leadership.tellUsed(); err != nil {
		err = qs.a.events.ExplainQuery(&qs.a.state, q.Encoded, err, cause)
	}
	return result, true, err
}

// AnswerQuery makes a panic the answer of the query: it would repeat on every member. All nodes that may get the answer know the rules.
func (n *Node) AnswerQuery(name string, rules int, query func([]byte) ([]byte, error), q []byte) (result []byte, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = &program.Panic{Value: fmt.Sprint(p)}
			n.Limited.Log(slog.LevelError, "query panic "+name, "a query panicked; only its call fails", "group", name, "panic", p, "stack", string(debug.Stack()))
		}
		err = protocol.QueryError(err, rules)
	}()
	return query(q)
}

// answer asks the state. The caller holds machineMu.
func (qs *Queries) answer(ctx context.Context, q typedef.Query) ([]byte, error) {
	var used *tables.Usage
	if qs.a.state.Build.Schema() != nil {
		used = &tables.Usage{Left: cancellation.Check(ctx)}
	}
	defer qs.timeQuery(ctx, q.Encoded, qs.a.node.now(), used) // a state machine may panic
	result, err := qs.a.state.QueryMetered(q, qs.a.ReadableRules(), used)
	if qs.a.state.IsObject() {
		qs.a.reportDrift()
		qs.a.LogPanic(err)
		if err != nil && q.Kind != typedef.PastQuery {
			qs.a.node.Troubles.NoteUnreadable(qs.a.spec, err, qs.a.node.Exec.Monotonic())
		}
	}
	return result, err
}

// The memory of a result can be counted only once it is there. So after a large one, the queries of a member run one at a time. Otherwise
// thousands could be half done, each with megabytes.

const (
	// LargeResult is in bytes.
	LargeResult = 256 << 10
	// largeResultsFor is how long queries take turns after a large result. So one that hangs holds up only those of this time.
	largeResultsFor = time.Second
	// largeResultWait is how long a query waits for its turn.
	largeResultWait = 5 * time.Second
)

// largeResults is what a member has that has given one.
type largeResults struct {
	turn  scheduler.Lock
	until atomic.Int64 // monotonic
}

// queryInTurn is queryMachine, which it lets wait if results are large.
func (qs *Queries) queryInTurn(ctx context.Context, q typedef.Query) (result []byte, answered bool, err error) {
	x, large := qs.a.node.Exec, &qs.largeResults
	if l := atomics.Load(large); l != nil && x.Monotonic() < l.until.Load() {
		began := qs.a.node.now()
		limited, cancel := scheduler.WithTimeout(ctx, x, largeResultWait)
		err := l.turn.Lock(limited, x)
		if cancel(); err != nil && ctx.Err() != nil {
			return nil, false, ctx.Err()
		} else if err != nil {
			return nil, false, fmt.Errorf("group %q: too many queries with large results wait: %w", qs.a.spec.Name, group.ErrOverloaded)
		}
		defer l.turn.Unlock()
		ctx = qs.waited(ctx, timing.Queue, began)
	}
	if result, answered, err = qs.queryMachine(ctx, q); len(result) > LargeResult {
		if atomics.Load(large) == nil {
			atomics.CompareAndSwap(large, nil, &largeResults{turn: scheduler.NewLock()})
		}
		atomics.Load(large).until.Store(x.Monotonic() + int64(largeResultsFor))
	}
	return result, answered, err
}

// ReadTables is like TryRead, and calls f only for an object. If that declares tables, it waits for a command as long as patience.
func (a *Applier) ReadTables(patience time.Duration, f func(*rsm.State)) {
	if !a.machineMu.TryRLock() && (patience <= 0 || !a.DeclaresTables() || a.lockForReading(context.Background(), patience) != nil) {
		return
	}
	defer a.machineMu.RUnlock()
	if a.state.IsObject() {
		f(&a.state)
	}
}
