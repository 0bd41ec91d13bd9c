package rsm

import (
	"context"
	"encoding/binary"
	"errors"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/history"
	"github.com/raftfleet/raftfleet/internal/data/tables"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
)

var (
	albums   = group.DefineObject("album", func() *int { return new(int) }).KeepHistory(time.Hour)
	photos   = group.Table(albums, "photos", func(n int) int { return n })
	addPhoto = group.CommandWithMeta(albums, "add", func(m group.Meta, count *int, n int) (_ int, err error) {
		for ; n > 0 && err == nil; n-- {
			*count++
			err = photos.In(m).Put(*count)
		}
		return *count, err
	})
	endAlbum = group.Command0WithMeta(albums, "end", func(m group.Meta, _ *int) (int, error) { group.End(m); return 0, nil })
)

// album is a leader. Each entry is a second after the last.
type album struct {
	group.Caller
	t *testing.T
	State
	leader  Leader
	now     int64
	answers [][]byte
	// follower may be nil. It applies the same entries, and can lead afterwards.
	follower *album
}

func newAlbum(t *testing.T, rules uint8) *album { return newAlbumOf(t, albums, rules) }

func newAlbumOf(t *testing.T, of group.Type, rules uint8) *album {
	a := &album{t: t, leader: Leader{Rules: rules}, now: int64(time.Hour)}
	a.Init(Identity{Group: 9, Name: "a", Type: of, KnownRules: NewestRules, InFleet: true}, group.Config{}, 1, a.now)
	a.Begin()
	return a
}

func (a *album) Release(out *Output) { a.answers = append(a.answers, out.Answer) }

// run returns the answer to an item, however many entries that takes.
func (a *album) run(it Item) []byte {
	a.t.Helper()
	a.runAll([]Item{it})
	return a.answers[len(a.answers)-1]
}

// runAll puts as many items into each entry as it takes.
func (a *album) runAll(items []Item) {
	a.t.Helper()
	for len(items) > 0 {
		a.now += int64(time.Second)
		e, err := a.EvaluateAs(a.leader, a.now, items, false)
		if err != nil || e.Entry == nil {
			a.t.Fatalf("there is no entry: %v", err)
		}
		if err := a.Apply(a.Index+1, e.Entry, a); err != nil {
			a.t.Fatal(err)
		}
		if f := a.follower; f != nil {
			f.now = a.now
			if err := f.Apply(a.Index, e.Entry, f); err != nil {
				a.t.Fatal(err)
			}
		}
		items = items[e.Items:]
	}
}

func (a *album) Command(_ context.Context, _ string, command []byte, _ ...group.CallOption) ([]byte, error) {
	return DecodeResult(a.run(Item{Body: command}))
}

// Query is only there because State has a method of that name.
func (a *album) Query(context.Context, string, []byte, ...group.CallOption) ([]byte, error) {
	return nil, errors.ErrUnsupported
}

// add returns the time of the change.
func (a *album) add(n int) int64 {
	a.t.Helper()
	if _, err := addPhoto.Call(a.t.Context(), a, "a", n); err != nil {
		a.t.Fatal(err)
	}
	return a.now
}

func (a *album) request(r Request, cut uint64) Answer {
	a.t.Helper()
	body, err := DecodeResult(a.run(Item{Kind: ItemRequest, Body: TermsOf(typedef.Of(a.Type), cut, 0).Item(r.Encode())}))
	if err != nil {
		a.t.Fatal(err)
	}
	answer, _ := DecodeAnswer(body)
	return answer
}

func (a *album) expectPhotos(at, want int64) {
	a.t.Helper()
	a.request(HistoryRequest(HistorySettle, history.Rewind{To: at}), 0)
	if past, _, err := a.AsOf(a.Object.Rows(), at); err != nil || past.Size("photos").Rows != want {
		a.t.Fatalf("at that time there were not %d photos: %v", want, err)
	}
}

func TestAnObjectOfRelease4LeavesItsHistoryWhenItExpires(t *testing.T) {
	a := newAlbum(t, AnswerRules)
	used := a.add(2)
	a.leader.Rules = NewestRules
	for !a.Ledger.Dormant() && a.Sealed == 0 {
		a.run(Item{Kind: ItemEndUnused, Body: binary.LittleEndian.AppendUint64(nil, a.Index)})
	}
	a.expectPhotos(used+int64(time.Second), 2)
}

// The time may have passed for the reader, since a leader that hears only one other clock follows the earlier one.
func TestATimeSettlesOnceItHasComeForTheLeader(t *testing.T) {
	a := newAlbum(t, NewestRules)
	at := a.add(1) + int64(time.Minute)
	settle := HistoryRequest(HistorySettle, history.Rewind{To: at})
	if answer := a.request(settle, 0); answer.Status != StatusPending {
		t.Fatalf("a minute before that time, the answer is %+v", answer)
	}
	a.add(1)
	a.now = at
	a.expectPhotos(at, 2)
}

func TestAnOlderPolicyDoesNotReplaceANewerOne(t *testing.T) {
	a := newAlbum(t, NewestRules)
	a.leader.History = &history.Policy{Keep: 24 * time.Hour, Epoch: 5}
	first := a.add(1)
	for _, a.leader.History = range []*history.Policy{nil, {Epoch: 4}} {
		a.add(1)
		a.now += int64(2 * time.Hour)
	}
	a.add(1)
	a.expectPhotos(first, 1)
}

func TestHazard341_ALockedParticipantDoesNotAnswerForTheTimeOfItsVote(t *testing.T) {
	a := newAlbum(t, NewestRules)
	before := a.add(1)
	var sent recordedCommand
	if _, err := addPhoto.Call(t.Context(), &sent, "a", 2); err != nil {
		t.Fatal(err)
	}
	steps := typedef.StepsFormat.Append(nil, typedef.Steps{{Group: "a", Type: "album", Body: sent.body}})
	prepare := Request{Kind: RequestPrepare, ID: ID{1}, Name: "coordinator", Body: steps}
	vote := a.request(prepare, 0)
	outcome, err := typedef.OutcomeFormat.Decode(vote.Body)
	if err != nil || outcome.Failed {
		t.Fatalf("the vote is %+v: %v", outcome, err)
	}
	voted := outcome.Time
	a.request(prepare, 0) // a retry moves the time on
	if _, _, err := a.AsOf(a.Object.Rows(), voted); err != history.ErrUnsettled || a.Time <= voted {
		t.Fatalf("the transaction may still commit at that time, and the read has the error %v", err)
	}
	if _, _, err := a.AsOf(a.Object.Rows(), before); err != nil {
		t.Errorf("the lock holds up a read of an earlier time: %v", err)
	}
	a.request(Participant{Token: vote.Number, Outcome: outcomeAnswer(typedef.Outcome{Time: voted}).Body}.Resolve(ID{1}), 0)
	a.expectPhotos(voted, 3)
}

// recordedCommand keeps a command in place of running it.
type recordedCommand struct {
	group.Caller
	body []byte
}

func (r *recordedCommand) Command(_ context.Context, _ string, command []byte, _ ...group.CallOption) ([]byte, error) {
	r.body = command
	return []byte{0}, nil
}

type shortOfSpace struct{ tables.Alone }

func (shortOfSpace) ShortOfSpace() bool { return true }

func TestHazard342_AShortDiskKeepsWhatARewindNeeds(t *testing.T) {
	a := newAlbum(t, NewestRules)
	r := history.Rewind{Number: 1, To: a.add(1)}
	bad := a.add(3)
	a.leader.Members = shortOfSpace{}
	for _, verb := range []HistoryVerb{RewindFreeze, RewindApply, RewindRelease} {
		if answer := a.request(HistoryRequest(verb, r), 0); answer.Status != StatusDone {
			t.Fatalf("verb %d: %+v", verb, answer)
		}
	}
	a.expectPhotos(a.now, 1)
	a.expectPhotos(bad, 4)
	a.add(0)
	if r := a.Object.History(); r.Cause != history.NoSpace || !r.Empty() {
		t.Errorf("a command has not freed the space: %+v", r)
	}
}

func TestHazard342_AnObjectComesBackWhole(t *testing.T) {
	a := newAlbum(t, NewestRules)
	r := history.Rewind{Number: 1, To: a.add(30_000)}
	if _, err := endAlbum.Call(t.Context(), a, "a"); err != nil {
		t.Fatal(err)
	}
	for a.request(HistoryRequest(RewindFreeze, r), 0).Status == StatusPending {
	}
	a.request(Request{Kind: RequestWake, Number: a.request(HistoryRequest(RewindApply, r), 0).Number + 1}, 0)
	steps := 0
	for done := false; !done; steps++ {
		if a.Gone(NewestRules) == nil || Shown(a.Object.Rows()).Size("photos").Rows != 0 {
			t.Fatalf("callers find the object after %d steps", steps)
		}
		done = a.request(HistoryRequest(RewindApply, r), 0).Status == StatusDone
	}
	if rows := Shown(a.Object.Rows()).Size("photos").Rows; a.Gone(NewestRules) != nil || rows != 30_000 || steps < 2 {
		t.Errorf("%d rows after %d steps", rows, steps)
	}
}

func TestHazard342_AnEmptiedObjectIsThereDuringTheNextRewind(t *testing.T) {
	a := newAlbum(t, NewestRules)
	a.add(1)
	if _, err := endAlbum.Call(t.Context(), a, "a"); err != nil {
		t.Fatal(err)
	}
	r := history.Rewind{Number: 1, To: a.now}
	a.request(Request{Kind: RequestWake, Number: a.Ledger.Life() + 1}, 0)
	a.add(1)
	for _, verb := range []HistoryVerb{RewindFreeze, RewindApply, RewindRelease} {
		a.request(HistoryRequest(verb, r), 0)
	}
	r.Number++
	a.request(HistoryRequest(RewindFreeze, r), 0)
	if err := a.Gone(NewestRules); err != nil || !a.Object.Blank() {
		t.Errorf("blank: %t, error: %v", a.Object.Blank(), err)
	}
}

func TestHazard342_ACancelLeavesNoEndedObjectAwakeAndEmpty(t *testing.T) {
	a := newAlbum(t, NewestRules)
	r := history.Rewind{Number: 1, To: a.add(3)}
	if _, err := endAlbum.Call(t.Context(), a, "a"); err != nil {
		t.Fatal(err)
	}
	a.request(HistoryRequest(RewindFreeze, r), 0)
	life := a.request(HistoryRequest(RewindApply, r), 0).Number
	if answer := a.request(HistoryRequest(RewindRelease, r), 0); answer.Status != StatusDeclined || answer.Number != life {
		t.Fatalf("the object does not wait for its wake: %+v", answer)
	}
	a.request(Request{Kind: RequestWake, Number: life + 1}, 0)
	for a.request(HistoryRequest(RewindRelease, r), 0).Status == StatusPending {
	}
	if rows := a.Object.Rows().Size("photos").Rows; rows != 3 || a.Object.Blank() || a.Ledger.Frozen() {
		t.Errorf("%d rows, blank: %t, frozen: %t", rows, a.Object.Blank(), a.Ledger.Frozen())
	}
}

func TestHazard342_ACancelWaitsForAnObjectThatIsHalfway(t *testing.T) {
	a := newAlbum(t, NewestRules)
	r := history.Rewind{Number: 1, To: a.add(1)}
	a.add(5000)
	a.request(HistoryRequest(RewindFreeze, r), 0)
	if a.request(HistoryRequest(RewindApply, r), 0).Status != StatusPending {
		t.Fatal("the rewind has only one step")
	}
	for a.request(HistoryRequest(RewindRelease, r), 0).Status == StatusPending {
	}
	if rows := a.Object.Rows().Size("photos").Rows; rows != 1 || a.Ledger.Frozen() {
		t.Errorf("%d rows, frozen: %t", rows, a.Ledger.Frozen())
	}
}

func TestTheNextLifeWaitsForTheBurialAlsoDuringABackup(t *testing.T) {
	a := newAlbum(t, NewestRules)
	full := a.add(3 * buriedRows)
	if _, err := endAlbum.Call(t.Context(), a, "a"); err != nil {
		t.Fatal(err)
	}
	a.request(Request{Kind: RequestWake, Number: 2}, 1)
	a.expectPhotos(a.add(1), 1)
	a.expectPhotos(full, 3*buriedRows)
}

func TestADryRunWaitsForTheBurial(t *testing.T) {
	a := newAlbum(t, NewestRules)
	full := a.add(3 * buriedRows)
	if _, err := endAlbum.Call(t.Context(), a, "a"); err != nil {
		t.Fatal(err)
	}
	if _, err := a.PinnedHistory(full, nil); !errors.Is(err, group.ErrOverloaded) {
		t.Errorf("while the rows are still in place: %v", err)
	}
}
