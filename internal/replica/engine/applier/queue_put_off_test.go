package applier

import (
	"testing"
	"testing/synctest"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/atomics"
	"github.com/raftfleet/raftfleet/internal/replica/engine/inflight"
	"github.com/raftfleet/raftfleet/internal/replica/watch"
	"github.com/raftfleet/raftfleet/internal/storage/store"
)

// newFollower returns an applier that counts as that of an object, for as long as it gets only empty entries.
func newFollower(t *testing.T) *byHand {
	a := newByHand(t, store.OpenMemory(""))
	atomics.Store(&a.kind, &Kind{Object: true})
	return a
}

func (a *byHand) push(run func()) {
	if run != nil {
		a.node.Workers.Push(run)
	}
	a.work()
}

// follow commits an empty entry as a follower does, and returns how many entries are put off then.
func (a *byHand) follow(more bool) uint64 {
	a.last++
	entries := []consensus.Entry{{Index: a.last, Term: 1, Kind: consensus.EntryEmpty}}
	a.push(a.Commit(entries, new(inflight.Queue), false, more))
	return a.last - a.state.Index
}

func TestEntriesThatWerePutOffAreApplied(t *testing.T) {
	for name, next := range map[string]func(*byHand){
		"the last commit": func(a *byHand) { a.follow(false) },
		"a tick":          func(a *byHand) { a.push(a.Resume()) },
		"another task":    func(a *byHand) { a.Do(func(*Worker) {}); a.work() },
		"a full queue": func(a *byHand) {
			for range maxPutOff - 2 {
				a.follow(true)
			}
		},
	} {
		a := newFollower(t)
		if a.follow(true); a.follow(true) != 2 {
			t.Fatal("the entries are not put off")
		}
		a.Shrink()
		if stopsIdle(a) {
			t.Fatal("it stops with entries to apply")
		}
		if next(a); a.news.applied != a.last || a.Resume() != nil {
			t.Errorf("after %s, %d of %d entries are applied", name, a.news.applied, a.last)
		}
	}
}

func TestNothingIsPutOffThatSomebodyWaitsFor(t *testing.T) {
	if newByHand(t, store.OpenMemory("")).follow(true) != 0 {
		t.Error("a state machine puts off its entries")
	}
	watched := newFollower(t)
	atomics.Store(&watched.Queries.watched, watch.New(watch.Config{}))
	if watched.follow(true) != 0 {
		t.Error("a watched object puts off its entries")
	}
	synctest.Test(t, func(t *testing.T) {
		a, answer := newFollower(t), make(chan error, 1)
		go func() { answer <- a.AwaitApplied(t.Context(), 2) }()
		synctest.Wait()
		if a.work(); a.follow(true) != 0 {
			t.Fatal("an awaited entry is put off")
		}
		if err := <-answer; err != nil || a.follow(true) != 1 {
			t.Errorf("%v, and entries are not put off after the answer", err)
		}
	})
}
