package reads

import (
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/replica/engine/applier"
	"github.com/raftfleet/raftfleet/internal/replica/watchdog"
)

// leader is a Member and its Core. It has committed and applied the first five entries.
type leader struct {
	rounds                Rounds
	ledger                applier.Ledger
	last, commit, applied uint64
	catalog               bool
	askedAll, told        int
	lease                 int64
	asked                 []uint64 // rounds that wait for a majority
}

func newLeader() *leader { return &leader{last: 5, commit: 5, applied: 5} }

func (l *leader) Grantor() any                   { return l }
func (l *leader) Name() string                   { return "g" }
func (l *leader) Core() Core                     { return l }
func (l *leader) Now() int64                     { return 1 }
func (l *leader) ElectionTimeout() time.Duration { return time.Second }
func (l *leader) Applied() uint64                { return l.applied }
func (l *leader) Ledger() *applier.Ledger        { return &l.ledger }
func (l *leader) Busy() error                    { return nil }
func (l *leader) Stuck() *watchdog.Call          { return nil }
func (l *leader) Refusal(err error) error        { return err }
func (l *leader) Role() consensus.Role           { return consensus.Leader }
func (l *leader) Term() uint64                   { return 1 }
func (l *leader) Commit() uint64                 { return l.commit }
func (l *leader) LastIndex() uint64              { return l.last }
func (l *leader) MinMatch() uint64               { return l.commit }
func (l *leader) IsCatalog() bool                { return l.catalog }
func (l *leader) AskAll()                        { l.askedAll++ }
func (l *leader) SendCommit()                    { l.told++ }
func (l *leader) LeaseUntil() int64              { return l.lease }
func (l *leader) LeaseIndex() uint64             { return l.commit }
func (l *leader) RenewLease()                    {}

func (l *leader) Read(id uint64) error {
	l.asked = append(l.asked, id)
	return nil
}

// answer is what a read has received so far.
type answer struct {
	calls int
	index uint64
	err   error
}

var waiting answer

func granted(index uint64) answer { return answer{calls: 1, index: index} }

func (a *answer) expect(t *testing.T, want answer) {
	t.Helper()
	if *a != want {
		t.Fatalf("the read has %+v, want %+v", *a, want)
	}
}

func (l *leader) read(kind Kind) *answer {
	a := new(answer)
	l.rounds.Add(l, kind, func(g Grant, err error) { *a = answer{a.calls + 1, g.Index, err} })
	return a
}

// confirm lets a majority answer all rounds.
func (l *leader) confirm(index uint64) {
	for _, id := range l.asked {
		l.rounds.Ready(l, consensus.ReadReady{ID: id, Index: index})
	}
	l.asked = nil
}

func (l *leader) apply(index uint64) {
	l.last, l.commit, l.applied = index, index, index
	l.rounds.Answer(l)
}

// applyLock applies an entry that locks or releases the object.
func (l *leader) applyLock(index uint64, locked bool) {
	l.ledger.ReadsWait, l.ledger.Since = locked, index
	l.apply(index)
}

// A transaction asks this way whether an object is absent, while it holds locks that the object's own may wait for.
func TestAConfirmationDoesNotWaitForALockThatOvertakesIt(t *testing.T) {
	l := newLeader()
	query, confirmation, writer := l.read(Query), l.read(Confirm), l.read(ForWriter)
	l.rounds.StartArrived(l)
	l.applyLock(6, true)
	confirmation.expect(t, waiting)
	l.confirm(5)
	confirmation.expect(t, granted(6))
	writer.expect(t, granted(6))
	query.expect(t, waiting)
	l.applyLock(7, false)
	query.expect(t, granted(7))
}

func TestAQueryWaitsForOnlyOneTransaction(t *testing.T) {
	l := newLeader()
	l.applyLock(6, true)
	query := l.read(Query)
	l.rounds.StartArrived(l)
	l.confirm(6)
	query.expect(t, waiting)
	l.applyLock(7, true)
	query.expect(t, granted(7))
}

func TestOnlyAProbeIsGrantedBeforeItsIndexIsApplied(t *testing.T) {
	l := newLeader()
	confirmation, probe := l.read(Confirm), l.read(Probe)
	l.confirm(6)
	probe.expect(t, granted(6))
	confirmation.expect(t, waiting)
	l.apply(6)
	confirmation.expect(t, granted(6))
}

func TestABarrierHoldsQueriesUntilItsEntryIsApplied(t *testing.T) {
	for _, lease := range []int64{0, int64(time.Second)} {
		l, evaluation := newLeader(), new(int)
		l.lease = lease
		l.rounds.RaiseBarrier(l, evaluation, evaluation)
		query := l.read(Query)
		l.rounds.StartArrived(l)
		l.confirm(5)
		l.rounds.CheckBarrier(l, evaluation)
		l.last = 6
		l.rounds.CheckBarrier(l, nil)
		query.expect(t, waiting)
		l.apply(6)
		query.expect(t, granted(6))
	}
}

func TestAStandingGrantIsWithdrawn(t *testing.T) {
	for name, event := range map[string]func(*leader){
		"a commit":             func(l *leader) { l.commit++ },
		"the end of the lease": func(l *leader) { l.lease = 0 },
		"a barrier":            func(l *leader) { l.rounds.RaiseBarrier(l, new(int), nil) },
		"a failure":            func(l *leader) { l.rounds.Fail(consensus.ErrNotLeader) },
	} {
		l := newLeader()
		l.lease = int64(time.Second)
		query := l.read(Query)
		l.rounds.StartArrived(l)
		query.expect(t, granted(5))
		l.rounds.CheckStanding(l)
		if l.rounds.Standing(Query) == nil {
			t.Fatal("no grant stands")
		}
		event(l)
		l.rounds.CheckStanding(l)
		if l.rounds.Standing(Query) != nil {
			t.Errorf("the grant stands after %s", name)
		}
	}
}

func TestAFailureEndsEachReadOnce(t *testing.T) {
	l := newLeader()
	arrived, started := l.read(Query), l.read(Confirm)
	l.rounds.Fail(consensus.ErrNotLeader)
	l.rounds.StartArrived(l)
	l.confirm(5)
	arrived.expect(t, answer{calls: 1, err: consensus.ErrNotLeader})
	started.expect(t, answer{calls: 1, err: consensus.ErrNotLeader})
}

func TestReadsOfTheCatalogDoNotAskEveryNode(t *testing.T) {
	l := newLeader()
	l.catalog = true
	for range 3 {
		read := l.read(ForPeer)
		l.rounds.StartArrived(l)
		read.expect(t, waiting)
		l.confirm(5)
		read.expect(t, granted(5))
	}
	if l.askedAll != 1 || l.told != 3 {
		t.Errorf("of 3 reads, %d have asked all followers and %d have sent the commit index", l.askedAll, l.told)
	}
}
