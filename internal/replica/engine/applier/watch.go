package applier

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"
	"weak"

	"github.com/raftfleet/raftfleet/internal/base/atomics"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/replica/watch"
	"github.com/raftfleet/raftfleet/internal/replica/watchdog"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// Poll is watch.Table.Poll for the member's state. Only the event loop calls it.
func (qs *Queries) Poll(query []byte, known watch.Known, left func() error, done func(watch.Answer, error)) {
	t := atomics.Load(&qs.watched)
	if t == nil { // few groups are watched
		t = watch.New(watch.Config{
			Name: qs.a.spec.Name, Exec: qs.a.node.Exec, Now: qs.a.node.Now, Memory: qs.a.node.Watched, Go: qs.a.node.Go,
			Query: qs.queryWatched,
		})
		atomics.Store(&qs.watched, t)
	}
	t.Poll(query, known, left, done)
}

// ReleaseWatched takes the watched queries from a member that was unloaded. It returns nil if there are none.
func (qs *Queries) ReleaseWatched() *watch.Table {
	t := atomics.Swap(&qs.watched, nil)
	if !t.InUse() {
		return nil
	}
	t.SetQuery(nil)
	return t
}

// AdoptWatched gives them to the member that was loaded in its place, before that applies another entry.
func (qs *Queries) AdoptWatched(t *watch.Table) {
	t.SetQuery(qs.queryWatched)
	atomics.Store(&qs.watched, t)
}

// queryWatched is the watch.Config.Query of a member. While a hook runs between two commands of an entry, the state has no index. The query is
// computed again when the entry is applied.
func (qs *Queries) queryWatched(ctx context.Context, query string, index uint64) (r watch.Result, err error) {
	qs.a.machineMu.RLock()
	if qs.a.state.Ready() && (qs.a.state.Index == index || !qs.a.state.BetweenEntries()) {
		qs.a.machineMu.RUnlock()
		return r, nil
	}
	began := qs.a.node.Exec.Monotonic()
	result, _, err := qs.queryLocked(ctx, typedef.ReadQuery([]byte(query)))
	if err := qs.a.Unread(&qs.a.state); err != nil {
		qs.a.machineMu.RUnlock()
		return r, err
	}
	r.Index = qs.a.state.Index
	if qs.a.sealed.Load() != 0 {
		r.Closed = qs.a.state.SealedError()
	} else if qs.a.AwaitsRestore() {
		r.Closed = protocol.ErrRemoved
	} else if gone := qs.a.state.Gone(qs.a.ReadableRules()); gone != nil {
		if qs.a.machineMu.RUnlock(); gone == protocol.ErrDormant {
			gone = ErrLifeEnded
		}
		return r, gone
	}
	r.Took = time.Duration(qs.a.node.Exec.Monotonic() - began)
	qs.a.machineMu.RUnlock()
	r.Body, err = protocol.EncodeQueryResult(result, qs.a.node.HandOver(err))
	return r, err
}

// A group that lingers, see ledger.Ledger.Life, looks to hooks and watchers like any other that has ended.

// lastStateTime is how long watchers can get the last state of a group that lingers: as long as the members of other ended groups stay.
const lastStateTime = time.Minute

// maxFormerLives is of how many ends of one group watchers can get the last state.
const maxFormerLives = 16

// ErrLifeEnded makes the leader repeat a poll, see PollsEnded. If the watcher's node had to ask again, the name might lead to another group by then.
var ErrLifeEnded = errors.New("the group has just ended")

// formerLife is what watchers need of a life that has ended.
type formerLife struct {
	index uint64                     // of the entry that ended it
	last  atomics.Pointer[rsm.State] // nil after lastStateTime
}

// formerLives returns the lives that have ended last, the oldest first.
func (qs *Queries) formerLives() []*formerLife {
	return *cmp.Or(atomics.Load(&qs.former), new([]*formerLife))
}

// endLife runs on the apply worker. The polls that wait are repeated, and then answered by tellLast.
func (qs *Queries) endLife(last *rsm.State) {
	former := &formerLife{index: last.Index}
	atomics.Store(&former.last, last)
	lives := qs.formerLives()
	lives = append(slices.Clone(lives[max(0, len(lives)+1-maxFormerLives):]), former)
	atomics.Store(&qs.former, &lives)
	atomics.Load(&qs.watched).Fail(ErrLifeEnded)
	kept := weak.Make(former) // the member may be unloaded earlier
	qs.a.node.Exec.AfterFunc(lastStateTime, func() {
		if former := kept.Value(); former != nil {
			atomics.Store(&former.last, nil)
		}
	})
}

// PollsEnded answers a poll if it belongs to a life that has ended. It runs on the event loop.
func (qs *Queries) PollsEnded(query []byte, known watch.Known, done func(watch.Answer, error)) bool {
	if !qs.a.AllNodesKnow(feature.Lives) {
		return false // under these rules, no group begins again
	}
	dormant := qs.a.Ledger().Dormant // before the lives, which change first
	lives := qs.formerLives()
	own := slices.IndexFunc(lives, func(l *formerLife) bool { return known.Index <= l.index })
	watched := own >= 0 && known.Sum != [16]byte{}
	var last *rsm.State
	if watched {
		last = atomics.Load(&lives[own].last)
	}
	switch {
	case last != nil:
		qs.a.node.Go(func(context.Context) { done(qs.tellLast(last, query, known)) })
	case watched, dormant:
		done(watch.Answer{}, protocol.ErrDormant)
	default:
		return false
	}
	return true
}

// tellLast answers a poll from the last state of a life, unless the watcher has that answer.
func (qs *Queries) tellLast(last *rsm.State, query []byte, known watch.Known) (answer watch.Answer, err error) {
	var result []byte
	qs.a.node.Calls.Run(qs.a.spec.Group, qs.a.spec.Name, &qs.slowQueries, func(slot *watchdog.Slot) {
		slot.Set(watchdog.Query, last.Build.Operation(query), 0)
		result, err = qs.a.node.AnswerQuery(qs.a.spec.Name, qs.a.ReadableRules(), func(q []byte) ([]byte, error) { return last.Query(q, qs.a.ReadableRules()) }, query)
	})
	if answer.Body, err = protocol.EncodeQueryResult(result, err); last.Object.RowsErr() != nil || err == nil && watch.SumOf(answer.Body) == known.Sum {
		return watch.Answer{}, protocol.ErrDormant
	}
	answer.Index = last.Index
	return answer, err
}

// Watched returns nil until a query is watched.
func (qs *Queries) Watched() *watch.Table { return atomics.Load(&qs.watched) }
