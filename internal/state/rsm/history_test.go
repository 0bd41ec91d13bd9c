package rsm

import (
	"context"
	"encoding/binary"
	"errors"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/data/history"
	"github.com/raftfleet/raftfleet/internal/data/tables"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm/program"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/timeline"
	"github.com/raftfleet/raftfleet/internal/state/rsm/transaction"
	"github.com/raftfleet/raftfleet/internal/state/rsm/trial"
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
	leader  trial.Leader
	now     int64
	answers [][]byte
	// follower may be nil. It applies the same entries, and can lead afterwards.
	follower *album
}

func newAlbum(t *testing.T, rules uint8) *album { return newAlbumOf(t, albums, rules) }

func newAlbumOf(t *testing.T, of group.Type, rules uint8) *album {
	a := &album{t: t, leader: trial.Leader{Rules: rules}, now: int64(time.Hour)}
	a.Init(program.Identity{Group: 9, Name: "a", Type: of, KnownRules: feature.Newest, InFleet: true}, group.Config{}, 1, a.now)
	a.Begin()
	return a
}

func (a *album) Release(out *Output) { a.answers = append(a.answers, out.Answer) }

// run returns the answer to an item, however many entries that takes.
func (a *album) run(it protocol.Item) []byte {
	a.t.Helper()
	a.runAll([]protocol.Item{it})
	return a.answers[len(a.answers)-1]
}

// runAll puts as many items into each entry as it takes.
func (a *album) runAll(items []protocol.Item) {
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
	return protocol.DecodeResult(a.run(protocol.Item{Body: command}))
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

func (a *album) request(r protocol.Request, cut uint64) protocol.Answer {
	a.t.Helper()
	body, err := protocol.DecodeResult(a.run(protocol.Item{Kind: protocol.ItemRequest, Body: protocol.TermsOf(typedef.Of(a.Type), cut, 0).Item(r.Encode())}))
	if err != nil {
		a.t.Fatal(err)
	}
	answer, _ := protocol.DecodeAnswer(body)
	return answer
}

func (a *album) expectPhotos(at, want int64) {
	a.t.Helper()
	a.request(protocol.HistoryRequest(protocol.HistorySettle, history.Rewind{To: at}), 0)
	if past, _, err := a.Past().AsOf(a.Object.Rows(), at); err != nil || past.Size("photos").Rows != want {
		a.t.Fatalf("at that time there were not %d photos: %v", want, err)
	}
}

func TestAnObjectOfRelease4LeavesItsHistoryWhenItExpires(t *testing.T) {
	a := newAlbum(t, feature.Release4)
	used := a.add(2)
	a.leader.Rules = feature.Newest
	for !a.Ledger.Dormant() && a.Sealed == 0 {
		a.run(protocol.Item{Kind: protocol.ItemEndUnused, Body: binary.LittleEndian.AppendUint64(nil, a.Index)})
	}
	a.expectPhotos(used+int64(time.Second), 2)
}

// The time may have passed for the reader, since a leader that hears only one other clock follows the earlier one.
func TestATimeSettlesOnceItHasComeForTheLeader(t *testing.T) {
	a := newAlbum(t, feature.Newest)
	at := a.add(1) + int64(time.Minute)
	settle := protocol.HistoryRequest(protocol.HistorySettle, history.Rewind{To: at})
	if answer := a.request(settle, 0); answer.Status != protocol.StatusPending {
		t.Fatalf("a minute before that time, the answer is %+v", answer)
	}
	a.add(1)
	a.now = at
	a.expectPhotos(at, 2)
}

func TestAnOlderPolicyDoesNotReplaceANewerOne(t *testing.T) {
	a := newAlbum(t, feature.Newest)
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
	a := newAlbum(t, feature.Newest)
	before := a.add(1)
	var sent recordedCommand
	if _, err := addPhoto.Call(t.Context(), &sent, "a", 2); err != nil {
		t.Fatal(err)
	}
	steps := typedef.StepsFormat.Append(nil, typedef.Steps{{Group: "a", Type: "album", Body: sent.body}})
	prepare := protocol.Prepare{Transaction: protocol.ID{1}, Coordinator: "coordinator", Steps: steps}.Request()
	vote := a.request(prepare, 0)
	outcome, err := typedef.OutcomeFormat.Decode(vote.Body)
	if err != nil || outcome.Failed {
		t.Fatalf("the vote is %+v: %v", outcome, err)
	}
	voted := outcome.Time
	a.request(prepare, 0) // a retry moves the time on
	if _, _, err := a.Past().AsOf(a.Object.Rows(), voted); err != history.ErrUnsettled || a.Time <= voted {
		t.Fatalf("the transaction may still commit at that time, and the read has the error %v", err)
	}
	if _, _, err := a.Past().AsOf(a.Object.Rows(), before); err != nil {
		t.Errorf("the lock holds up a read of an earlier time: %v", err)
	}
	a.request(transaction.Participant{Token: vote.Number, Outcome: typedef.OutcomeFormat.Append(nil, typedef.Outcome{Time: voted})}.Resolve(protocol.ID{1}), 0)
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
	a := newAlbum(t, feature.Newest)
	r := history.Rewind{Number: 1, To: a.add(1)}
	bad := a.add(3)
	a.leader.Members = shortOfSpace{}
	for _, verb := range []protocol.HistoryVerb{protocol.RewindFreeze, protocol.RewindApply, protocol.RewindRelease} {
		if answer := a.request(protocol.HistoryRequest(verb, r), 0); answer.Status != protocol.StatusDone {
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
	a := newAlbum(t, feature.Newest)
	r := history.Rewind{Number: 1, To: a.add(30_000)}
	if _, err := endAlbum.Call(t.Context(), a, "a"); err != nil {
		t.Fatal(err)
	}
	for a.request(protocol.HistoryRequest(protocol.RewindFreeze, r), 0).Status == protocol.StatusPending {
	}
	a.request(protocol.Wake{Life: a.request(protocol.HistoryRequest(protocol.RewindApply, r), 0).Number + 1}.Request(), 0)
	steps := 0
	for done := false; !done; steps++ {
		if a.Gone(feature.Newest) == nil || timeline.Shown(a.Object.Rows()).Size("photos").Rows != 0 {
			t.Fatalf("callers find the object after %d steps", steps)
		}
		done = a.request(protocol.HistoryRequest(protocol.RewindApply, r), 0).Status == protocol.StatusDone
	}
	if rows := timeline.Shown(a.Object.Rows()).Size("photos").Rows; a.Gone(feature.Newest) != nil || rows != 30_000 || steps < 2 {
		t.Errorf("%d rows after %d steps", rows, steps)
	}
}

func TestHazard342_AnEmptiedObjectIsThereDuringTheNextRewind(t *testing.T) {
	a := newAlbum(t, feature.Newest)
	a.add(1)
	if _, err := endAlbum.Call(t.Context(), a, "a"); err != nil {
		t.Fatal(err)
	}
	r := history.Rewind{Number: 1, To: a.now}
	a.request(protocol.Wake{Life: a.Ledger.Life() + 1}.Request(), 0)
	a.add(1)
	for _, verb := range []protocol.HistoryVerb{protocol.RewindFreeze, protocol.RewindApply, protocol.RewindRelease} {
		a.request(protocol.HistoryRequest(verb, r), 0)
	}
	r.Number++
	a.request(protocol.HistoryRequest(protocol.RewindFreeze, r), 0)
	if err := a.Gone(feature.Newest); err != nil || !a.Object.Blank() {
		t.Errorf("blank: %t, error: %v", a.Object.Blank(), err)
	}
}

func TestHazard342_ACancelLeavesNoEndedObjectAwakeAndEmpty(t *testing.T) {
	a := newAlbum(t, feature.Newest)
	r := history.Rewind{Number: 1, To: a.add(3)}
	if _, err := endAlbum.Call(t.Context(), a, "a"); err != nil {
		t.Fatal(err)
	}
	a.request(protocol.HistoryRequest(protocol.RewindFreeze, r), 0)
	life := a.request(protocol.HistoryRequest(protocol.RewindApply, r), 0).Number
	if answer := a.request(protocol.HistoryRequest(protocol.RewindRelease, r), 0); answer.Status != protocol.StatusDeclined || answer.Number != life {
		t.Fatalf("the object does not wait for its wake: %+v", answer)
	}
	a.request(protocol.Wake{Life: life + 1}.Request(), 0)
	for a.request(protocol.HistoryRequest(protocol.RewindRelease, r), 0).Status == protocol.StatusPending {
	}
	if rows := a.Object.Rows().Size("photos").Rows; rows != 3 || a.Object.Blank() || a.Ledger.Frozen() {
		t.Errorf("%d rows, blank: %t, frozen: %t", rows, a.Object.Blank(), a.Ledger.Frozen())
	}
}

func TestHazard342_ACancelWaitsForAnObjectThatIsHalfway(t *testing.T) {
	a := newAlbum(t, feature.Newest)
	r := history.Rewind{Number: 1, To: a.add(1)}
	a.add(5000)
	a.request(protocol.HistoryRequest(protocol.RewindFreeze, r), 0)
	if a.request(protocol.HistoryRequest(protocol.RewindApply, r), 0).Status != protocol.StatusPending {
		t.Fatal("the rewind has only one step")
	}
	for a.request(protocol.HistoryRequest(protocol.RewindRelease, r), 0).Status == protocol.StatusPending {
	}
	if rows := a.Object.Rows().Size("photos").Rows; rows != 1 || a.Ledger.Frozen() {
		t.Errorf("%d rows, frozen: %t", rows, a.Ledger.Frozen())
	}
}

func TestTheNextLifeWaitsForTheBurialAlsoDuringABackup(t *testing.T) {
	a := newAlbum(t, feature.Newest)
	full := a.add(3 * buriedRows)
	if _, err := endAlbum.Call(t.Context(), a, "a"); err != nil {
		t.Fatal(err)
	}
	a.request(protocol.Wake{Life: 2}.Request(), 1)
	a.expectPhotos(a.add(1), 1)
	a.expectPhotos(full, 3*buriedRows)
}

func TestADryRunWaitsForTheBurial(t *testing.T) {
	a := newAlbum(t, feature.Newest)
	full := a.add(3 * buriedRows)
	if _, err := endAlbum.Call(t.Context(), a, "a"); err != nil {
		t.Fatal(err)
	}
	if _, err := a.Past().Pinned(full, nil); !errors.Is(err, group.ErrOverloaded) {
		t.Errorf("while the rows are still in place: %v", err)
	}
}
