package applier

import (
	"bytes"
	"errors"
	"io"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/replica/engine/durable"
	"github.com/raftfleet/raftfleet/internal/replica/engine/inflight"
	"github.com/raftfleet/raftfleet/internal/replica/engine/trouble"
	"github.com/raftfleet/raftfleet/internal/replica/engine/workers"
	"github.com/raftfleet/raftfleet/internal/replica/watchdog"
	"github.com/raftfleet/raftfleet/internal/state/rsm/logentry"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/storage/store"
)

// byHand is an applier without an event loop, whose workers the test runs.
type byHand struct {
	Applier
	t    *testing.T
	last uint64
	news news
}

// news records the Events that the tests expect. Others panic.
type news struct {
	Events
	applied, saved uint64
	failed         error
}

func (n *news) Applied(index uint64)              { n.applied = index }
func (n *news) Failed(reason error)               { n.failed = reason }
func (n *news) Failure() error                    { return n.failed }
func (n *news) Saved(meta consensus.SnapshotMeta) { n.saved = meta.Index }
func (*news) Encoded(error)                       {}
func (*news) SettingsChanged()                    {}
func (*news) Resting(uint64) durable.IdleMark     { return durable.IdleMark{} }

// text is a machine that appends its commands, and panics after "!".
type text struct{ bytes.Buffer }

func (m *text) Apply(_ group.Meta, command []byte) ([]byte, error) {
	if m.Write(command); string(command) == "!" {
		panic("planned")
	}
	return nil, nil
}

func (m *text) Query([]byte) ([]byte, error) { return m.Bytes(), nil }
func (m *text) Snapshot() (func(io.Writer) error, error) {
	return copying(strings.NewReader(m.String())), nil
}
func (m *text) Restore(r io.Reader) error { _, err := m.ReadFrom(r); return err }

func newByHand(t *testing.T, kept store.Store) *byHand {
	pool, log := workers.NewPool(), slog.New(slog.DiscardHandler)
	n := &Node{
		Exec: scheduler.System, Manual: true, Ctx: t.Context(), Log: log, Workers: pool, SnapshotWorkers: pool, Troubles: new(trouble.Table),
		Rules: feature.First, Calls: watchdog.New(watchdog.Limits{}, nil), Disk: &durable.Disk{Store: kept, Exec: scheduler.System, Manual: true},
	}
	r := &durable.Record{Spec: durable.Spec{Group: 7, Member: 1, InitialVoters: []durable.Peer{{Member: 1, Node: 1}}}}
	if err := n.Disk.Save(r); err != nil {
		t.Fatal(err)
	}
	a, disk := &byHand{t: t, last: 1}, new(durable.Member)
	disk.Init(n.Disk, &r.Spec, r)
	a.Init(n, &a.news, &r.Spec, disk, group.RawType("text", func() group.Machine { return new(text) }), nil)
	a.Begin(group.Config{}, r.InitialMeta())
	a.Restore()
	a.work()
	return a
}

func (a *byHand) work() {
	for a.node.Workers.Step() {
	}
}

// commit returns where the command's error will be.
func (a *byHand) commit(command string) *error {
	a.last++
	result, proposed := errors.New("no answer"), new(inflight.Queue)
	proposed.Push(&inflight.Batch{Index: a.last, Term: 1, Waiters: []inflight.Waiter{{Done: func(_ []byte, err error) { result = err }}}})
	data := logentry.AppendItem(logentry.AppendHeader(nil, 1), &protocol.Item{Kind: protocol.ItemCommand, Body: []byte(command)})
	entries := []consensus.Entry{{Index: a.last, Term: 1, Kind: consensus.EntryCommand, Data: data}}
	if run := a.Commit(entries, proposed, false, false); run != nil {
		a.node.Workers.Push(run)
	}
	return &result
}

func (a *byHand) expect(want string, wantErr error) {
	a.t.Helper()
	if got, err := a.Queries.Query(a.t.Context(), typedef.Query{}); string(got) != want || !errors.Is(err, wantErr) {
		a.t.Errorf("the state is %q, %v; want %q, %v", got, err, want, wantErr)
	}
}

func TestWorkRunsInTheOrderOfTheLog(t *testing.T) {
	a, seen := newByHand(t, store.OpenMemory("")), uint64(0)
	first := a.commit("a")
	a.Do(func(w *Worker) { seen = w.State().Index })
	second := a.commit("b")
	if a.work(); *first != nil || *second != nil || seen != 2 || a.news.applied != 3 {
		t.Errorf("%v, %v; the task ran at %d, and %d is reported", *first, *second, seen, a.news.applied)
	}
	a.expect("ab", nil)
}

func TestAPanicAnswersAllCallersAndHidesTheState(t *testing.T) {
	a := newByHand(t, store.OpenMemory(""))
	panics, later := a.commit("!"), a.commit("b")
	if a.work(); !errors.Is(*panics, ErrEntryPanicked) || !errors.Is(*later, ErrLeadershipLost) {
		t.Errorf("%v; %v", *panics, *later)
	}
	a.expect("", group.ErrPanicked)
}

func TestHazard487_AFailureAnswersEachTaskOnce(t *testing.T) {
	a := newByHand(t, store.OpenMemory(""))
	var answers []string
	add := func(name string) {
		a.DoOrDrop(
			func(*Worker) { answers = append(answers, name+" ran") },
			func() { answers = append(answers, name+" was dropped") })
	}
	add("before")
	a.Snapshots.WantSnapshot(func(error) { answers = append(answers, "no snapshot") })
	a.commit("!")
	add("after")
	a.work()
	if got, want := strings.Join(answers, ", "), "before ran, no snapshot, after was dropped"; got != want {
		t.Errorf("the answers are %q, want %q", got, want)
	}
}

func TestAnotherApplierContinuesFromTheSnapshot(t *testing.T) {
	kept := store.OpenMemory("")
	a := newByHand(t, kept)
	a.commit("a")
	a.Snapshots.WantSnapshot(func(error) {})
	if stopsIdle(a) {
		t.Fatal("it stops with work to do")
	}
	a.work()
	if a.news.saved != 2 || !stopsIdle(a) {
		t.Fatalf("it does not stop after the snapshot at %d", a.news.saved)
	}
	a.expect("", ErrUnloaded)
	newByHand(t, kept).expect("a", nil)
}

func stopsIdle(a *byHand) bool {
	_, ok := a.StopIdle(time.Second)
	return ok
}
