package rsm

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/data/history"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm/messages"
	"github.com/raftfleet/raftfleet/internal/state/rsm/program"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/transaction"
	"github.com/raftfleet/raftfleet/internal/state/rsm/trial"
)

const diaryKeys = 3

var (
	diaries    = group.DefineObject("diary", func() *int { return new(int) }).KeepHistory(time.Hour).KeepKeys(0, diaryKeys)
	diaryPages = group.Table(diaries, "pages", func(n int) int { return n })
	diaryNews  = group.Stream[int](diaries, "news")
	tearDiary  = group.Command0(diaries, "tear", func(*int) (int, error) { return 0, errors.New("torn") })
	endDiary   = group.Command0WithMeta(diaries, "end", func(m group.Meta, _ *int) (int, error) { group.End(m); return 0, nil })
	// writeDiary adds a row, an item and a message. It fails unless the rows and the items agree with the state.
	writeDiary = group.Command0WithMeta(diaries, "write", func(m group.Meta, pages *int) (int, error) {
		hadPage, err := diaryPages.In(m).Delete(*pages)
		if hadPage {
			err = diaryPages.In(m).Put(*pages)
		}
		*pages++
		at, notAppended := diaryNews.In(m).Append(*pages)
		if hadPage != (*pages > 1) || at.Number != uint64(*pages) {
			return 0, errors.New("a page or an item is missing")
		}
		return *pages, errors.Join(err, notAppended, diaryPages.In(m).Put(*pages), tearDiary.Send(m, "reader"))
	})
)

// A diary is a leader with a follower. It has one page at first.
type diary struct {
	*album
	last *trial.Evaluation
}

func newDiary(t *testing.T, name string) *diary {
	replica := func() *album {
		a := &album{t: t, leader: trial.Leader{Rules: feature.Newest}, now: int64(time.Hour)}
		a.Init(program.Identity{Group: 9, Name: name, Type: diaries, KnownRules: feature.Newest, InFleet: true}, group.Config{}, 1, a.now)
		a.Begin()
		return a
	}
	d := &diary{album: replica()}
	d.follower = replica()
	d.run(protocol.Item{Body: commandOf(t, writeDiary)})
	return d
}

// entry makes one entry, and returns the answers to the requests that it has taken.
func (d *diary) entry(requests ...protocol.Request) (answers []protocol.Answer) {
	d.t.Helper()
	var items []protocol.Item
	for _, r := range requests {
		items = append(items, protocol.Item{Kind: protocol.ItemRequest, Body: protocol.TermsOf(typedef.Of(d.Type), 0, 0).Item(r.Encode())})
	}
	d.now += int64(time.Second)
	e, err := d.EvaluateAs(d.leader, d.now, items, true)
	if d.last = e; err == nil && e.Entry != nil {
		err = errors.Join(d.Apply(d.Index+1, e.Entry, d), d.follower.Apply(d.Index, e.Entry, d.follower))
	}
	if err != nil {
		d.t.Fatal(err)
	}
	for _, result := range d.answers[len(d.answers)-e.Items:] {
		body, err := protocol.DecodeResult(result)
		if err != nil {
			d.t.Fatal(err)
		}
		a, _ := protocol.DecodeAnswer(body)
		answers = append(answers, a)
	}
	return answers
}

// expect checks the state, the rows and the messages of both replicas, and the number of their locks.
func (d *diary) expect(pages, locks int) {
	d.t.Helper()
	for _, s := range []*State{&d.State, &d.follower.State} {
		got := []int{
			*s.View().(interface{ State() any }).State().(*int), int(s.Object.Rows().Size("pages").Rows),
			len(slices.Collect(messages.Messages(&s.Ledger, "reader", 0))), len(slices.Collect(transaction.AllPrepared(&s.Ledger))),
		}
		if want := []int{pages, pages, pages, locks}; !slices.Equal(got, want) {
			d.t.Fatalf("%s has the state, rows, messages and locks %v, want %v", s.Name, got, want)
		}
	}
}

// restart replaces the leader's state by that of its snapshot.
func (d *diary) restart() {
	write, _, err := d.Capture(feature.Newest)
	image := bytes.NewBuffer(d.Head())
	if err = errors.Join(err, write(image), d.Restore(image, d.Index)); err != nil {
		d.t.Fatal(err)
	}
}

// twoDiaries are the participant a and the coordinator b.
type twoDiaries struct {
	t     *testing.T
	a, b  *diary
	count uint64
}

func newDiaries(t *testing.T) *twoDiaries {
	return &twoDiaries{t: t, a: newDiary(t, "a"), b: newDiary(t, "b")}
}

// A pending is a direct transaction, and what its groups have answered so far.
type pending struct {
	transaction.Direct
	votes  []transaction.Vote
	answer protocol.Answer
}

type diaryCommand interface {
	Call(context.Context, group.Caller, string, ...group.CallOption) (int, error)
}

func (w *twoDiaries) begin(key string, inA, inB diaryCommand) *pending {
	steps := typedef.Steps{{Group: "a", Type: "diary", Body: commandOf(w.t, inA)}, {Group: "b", Type: "diary", Body: commandOf(w.t, inB)}}
	p := new(pending)
	k, _ := protocol.TransactionKey(key)
	begin := protocol.DirectBegin{Key: k, Steps: typedef.StepsFormat.Append(nil, steps)}
	w.count++
	p.Direct, _ = transaction.NewDirect(&begin, protocol.DirectID(w.count), "b")
	return p
}

// writes returns transactions that write a page in both diaries, one for each key.
func (w *twoDiaries) writes(keys ...string) (all []*pending) {
	for _, key := range keys {
		all = append(all, w.begin(key, writeDiary, writeDiary))
	}
	return all
}

// prepare offers all prepares for one entry, which must take so many of them.
func (w *twoDiaries) prepare(taken int, all ...*pending) {
	w.t.Helper()
	var requests []protocol.Request
	for _, p := range all {
		requests = append(requests, p.Prepare("a", true, false))
	}
	votes := w.a.entry(requests...)
	if len(votes) != taken {
		w.t.Fatalf("the entry has %d prepares, want %d", len(votes), taken)
	}
	for i, v := range votes {
		all[i].votes, all[i].answer = []transaction.Vote{{Name: "a", Token: v.Number, Outcome: v.Body}}, v
	}
}

// decide makes one entry of the coordinator, which must give all transactions the same status.
func (w *twoDiaries) decide(want protocol.Status, all ...*pending) {
	w.t.Helper()
	var requests []protocol.Request
	for _, p := range all {
		requests = append(requests, p.Voted(p.votes, nil))
	}
	answers := w.b.entry(requests...)
	for i, p := range all {
		if p.answer = answers[i]; p.answer.Status != want {
			w.t.Fatalf("transaction %d has the status %d, want %d", i, p.answer.Status, want)
		}
	}
}

// resolve offers all verdicts for one entry, which must take so many of them.
func (w *twoDiaries) resolve(taken int, all ...*pending) {
	w.t.Helper()
	var requests []protocol.Request
	for _, p := range all {
		requests = append(requests, p.Verdicts(p.votes, p.answer)[0].Resolve(p.ID))
	}
	if got := len(w.a.entry(requests...)); got != taken {
		w.t.Fatalf("the entry has %d verdicts, want %d", got, taken)
	}
}

// finish decides and resolves a series.
func (w *twoDiaries) finish(all ...*pending) {
	w.t.Helper()
	w.decide(protocol.StatusDone, all...)
	w.resolve(len(all), all...)
}

func (w *twoDiaries) expect(pages int) {
	w.t.Helper()
	w.a.expect(pages, 0)
	w.b.expect(pages, 0)
}

func (p *pending) outcome() typedef.Outcome {
	o, _ := typedef.OutcomeFormat.Decode(p.answer.Body)
	return o
}

func TestEachLockOfASeriesSeesItsPredecessors(t *testing.T) {
	w := newDiaries(t)
	all := w.writes(make([]string, transaction.MaxSeries+1)...)
	w.prepare(transaction.MaxSeries, all...)
	w.a.expect(1, transaction.MaxSeries)
	w.prepare(0, all[transaction.MaxSeries]) // a series never grows
	w.finish(all[:transaction.MaxSeries]...)
	w.expect(1 + transaction.MaxSeries)
	for i, p := range all[:transaction.MaxSeries] {
		if o := p.outcome(); o.Failed || !bytes.Equal(o.Results[0], o.Results[1]) || o.After != nil {
			t.Errorf("transaction %d has the outcome %+v", i, o)
		}
	}
}

func TestASeriesHasOnlyTheTransactionsThatMayShareALock(t *testing.T) {
	for name, change := range map[string]func(first, second *pending){
		"another coordinator":  func(_, second *pending) { second.Coordinator = "c" },
		"the same transaction": func(first, second *pending) { second.ID = first.ID },
		"the first is alone":   func(first, _ *pending) { first.Begin.Alone = true },
		"the second is alone":  func(_, second *pending) { second.Begin.Alone = true },
		"three groups":         func(_, second *pending) { second.Names = append(second.Names, "c") },
	} {
		t.Run(name, func(t *testing.T) {
			w := newDiaries(t)
			all := w.writes("", "")
			change(all[0], all[1])
			w.a.entry(all[0].Prepare("a", true, false), all[1].Prepare("a", true, false))
			w.a.expect(1, 1)
		})
	}
}

func TestAnAbortDropsTheRestOfItsSeries(t *testing.T) {
	w := newDiaries(t)
	all := slices.Concat(w.writes(""), []*pending{w.begin("", writeDiary, tearDiary)}, w.writes("key", ""))
	w.prepare(4, all...)
	w.decide(protocol.StatusDone, all[:2]...)
	w.decide(protocol.StatusBusy, all[2:]...)
	w.resolve(2, all[:2]...)
	w.expect(2)

	again := w.writes("key")
	w.prepare(1, again...)
	w.resolve(2, all[2:]...)
	w.finish(again...)
	w.expect(3)
}

func TestAVerdictWaitsForThoseOfItsPredecessors(t *testing.T) {
	w := newDiaries(t)
	all := w.writes("", "", "")
	w.prepare(3, all...)
	w.decide(protocol.StatusDone, all...)
	w.resolve(0, all[1])
	w.resolve(1, all[0], all[2])
	w.a.expect(2, 2)
	w.resolve(3, all...)
	w.expect(4)
}

func TestAVoteCountsOnlyAfterTheVeryLockOfItsPredecessor(t *testing.T) {
	for name, before := range map[string]func(*twoDiaries, []*pending){
		"undecided": func(w *twoDiaries, all []*pending) { w.prepare(2, all...) },
		"forgotten": func(w *twoDiaries, all []*pending) {
			w.prepare(2, all...)
			w.finish(all[0])
			w.b.entry(protocol.Chores([]protocol.Request{protocol.Forget{Transaction: all[0].ID}.Request()}))
		},
		"locked again by a late copy": func(w *twoDiaries, all []*pending) {
			w.prepare(1, all[0])
			w.finish(all[0])
			w.prepare(2, all...)
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newDiaries(t)
			all := w.writes("", "")
			before(w, all)
			w.decide(protocol.StatusBusy, all[1])
			if decided := transaction.Participants(&w.b.Ledger, all[1].ID); len(decided) > 0 {
				t.Errorf("the coordinator has decided %+v", decided)
			}
		})
	}
}

func TestAFailureEndsItsSeries(t *testing.T) {
	w := newDiaries(t)
	all := slices.Concat(w.writes(""), []*pending{w.begin("key", tearDiary, writeDiary)}, w.writes(""))
	w.prepare(2, all...)
	w.decide(protocol.StatusBusy, all[1]) // the failure also relies on its predecessor
	w.finish(all[:2]...)
	if w.expect(2); !all[1].outcome().Failed || w.a.Ledger.Counts().Keys != 1 {
		t.Errorf("the outcome is %+v, and the participant has %+v", all[1].outcome(), w.a.Ledger.Counts())
	}
}

func TestTheEndOfTheObjectEndsItsSeries(t *testing.T) {
	w := newDiaries(t)
	all := slices.Concat(w.writes(""), []*pending{w.begin("", endDiary, writeDiary)}, w.writes(""))
	w.prepare(2, all...)
	w.finish(all[:2]...)
	if w.b.expect(3, 0); w.a.Gone(feature.Newest) == nil || w.a.Ledger.Locked() {
		t.Errorf("the participant is %s, locked: %t", w.a.Phase(), w.a.Ledger.Locked())
	}
}

func TestASeriesHasNoKeyTwice(t *testing.T) {
	var slot typedef.KeySlot
	earlier, later := slot.Next(), slot.Next()
	for _, keys := range [][]string{{"key", "", "key"}, {"", typedef.BriefKey + "k", typedef.BriefKey + "k"}, {later, "", later}, {later, "", earlier}} {
		w := newDiaries(t)
		all := w.writes(keys...)
		w.prepare(2, all...)
		w.finish(all[:2]...)
		if w.prepare(1, all[2]); all[2].answer.Status != protocol.StatusDeclined {
			t.Errorf("%q: the last one has the answer %+v", keys, all[2].answer)
		}
		w.expect(3)
	}
}

func TestASeriesKeepsToMaxKeys(t *testing.T) {
	w := newDiaries(t)
	all := w.writes("1", "2", "3", "4")
	w.prepare(1, all[0])
	w.finish(all[0])
	w.prepare(2, all[1:]...)
	w.finish(all[1:3]...)
	if w.prepare(1, all[3]); all[3].answer.Status != protocol.StatusDeclined || w.a.Ledger.Counts().Keys != diaryKeys {
		t.Errorf("the answer is %+v, and the participant has %+v", all[3].answer, w.a.Ledger.Counts())
	}
}

func TestASeriesOutlastsSnapshots(t *testing.T) {
	w := newDiaries(t)
	all := w.writes("1", "", "3")
	w.prepare(3, all...)
	for i, p := range all {
		w.a.restart()
		w.b.restart()
		w.a.expect(1+i, 3-i)
		w.finish(p)
	}
	if w.expect(4); !bytes.Equal(w.a.ChecksumHead(), w.a.follower.ChecksumHead()) {
		t.Error("the replicas differ")
	}
}

func TestHistoryShowsEachCommitOfASeriesInBothGroupsAtOnce(t *testing.T) {
	for _, skew := range []time.Duration{-time.Minute, 0, time.Minute} {
		w := newDiaries(t)
		w.b.now += int64(max(skew, 0))
		w.a.now -= int64(min(skew, 0))
		all := w.writes("", "", "")
		w.prepare(3, all...)
		w.decide(protocol.StatusDone, all[:2]...)
		w.resolve(1, all[0])
		w.decide(protocol.StatusDone, all[2])
		if _, _, err := w.a.Past().AsOf(w.a.Object.Rows(), all[1].outcome().Time); err != history.ErrUnsettled {
			t.Errorf("skew %v: a read at the time of an unresolved commit has the error %v", skew, err)
		}
		w.resolve(2, all[1:]...)
		w.a.now, w.b.now = int64(70*time.Minute), int64(70*time.Minute)
		for _, p := range all {
			for _, at := range []int64{p.outcome().Time - 1, p.outcome().Time} {
				want := int64(1)
				for _, other := range all {
					if other.outcome().Time <= at {
						want++
					}
				}
				for _, d := range []*diary{w.a, w.b} {
					d.entry(protocol.HistoryRequest(protocol.HistorySettle, history.Rewind{To: at}))
					if past, _, err := d.Past().AsOf(d.Object.Rows(), at); err != nil || past.Size("pages").Rows != want {
						t.Errorf("skew %v: %s did not have %d pages at %d: %v", skew, d.Name, want, at, err)
					}
				}
			}
		}
	}
}

// The hook OnCommand gets these runs.
func TestEachCommitOfASeriesReportsItsOwnSteps(t *testing.T) {
	w := newDiaries(t)
	all := append(w.writes("", "", ""), w.begin("", writeDiary, tearDiary))
	w.prepare(4, all...)
	w.decide(protocol.StatusDone, all...)
	for i, p := range all {
		w.resolve(1, p)
		steps := w.a.last.Runs[w.a.last.Timers].Steps
		if o := p.outcome(); o.Failed && len(steps) > 0 || !o.Failed && (len(steps) != 1 || !bytes.Equal(steps[0].Result, o.Results[0])) {
			t.Errorf("transaction %d has the outcome %+v, and reports %+v", i, o, steps)
		}
	}
}

// Release 5 sends its direct requests only below cluster version 6.
func TestDirectRequestsAreDeclinedBeforeVersion6(t *testing.T) {
	a := subject{album: newAlbum(t, feature.Release5)}
	a.add(1)
	id, steps := protocol.ID{1}, a.steps("a", "b")
	key := string(append(bytes.Repeat([]byte{2}, len(id)), 0))
	vote := typedef.OutcomeFormat.Append(nil, typedef.Outcome{Results: [][]byte{{1}}})
	// These values give the bytes of release 5, which used the slots differently.
	for _, r := range []protocol.Request{
		protocol.Prepare{
			Transaction: id, Coordinator: "b", Attempt: protocol.Direct, Replaces: protocol.HoldRef(key), Steps: steps,
		}.Request(),
		protocol.Voted{
			Transaction: id, Votes: string(vote), Begin: protocol.DirectBegin{Patience: 1, Steps: steps},
		}.Request(),
	} {
		if answer := a.request(r, 0); answer.Status != protocol.StatusDeclined || a.Ledger.HasErrands() {
			t.Errorf("a request of kind %d has the answer %+v", r.Kind, answer)
		}
	}
}
