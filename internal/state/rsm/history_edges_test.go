package rsm

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/data/history"
	"github.com/raftfleet/raftfleet/internal/data/tables"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/trial"
)

// pastCaller runs queries as of a time.
type pastCaller struct {
	*album
	at int64
}

func (c pastCaller) Query(_ context.Context, _ string, query []byte, _ ...group.CallOption) ([]byte, error) {
	return c.State.Query(typedef.AsOf(query, c.at), feature.Newest)
}

func call[S, A, R any](a *album, op *group.Operation[S, A, R], arg A) {
	a.t.Helper()
	if _, err := op.Call(a.t.Context(), a, "a", arg); err != nil {
		a.t.Fatal(err)
	}
}

func TestHazard340_AChangedKeyFunctionHidesNoOldRow(t *testing.T) {
	type user struct{ Name, Tag string }
	var byName, byTag func(string) string
	d := group.DefineObject("users", func() *int { return new(int) }).KeepHistory(time.Hour)
	users := group.Table(d, "users", func(u user) string { return byName(u.Name) })
	tags := group.Index(users, "tag", func(u user) string { return byTag(u.Tag) })
	do := group.CommandWithMeta(d, "do", func(m group.Meta, _ *int, what string) (_ int, err error) {
		switch what {
		case "delete":
			_, err = users.In(m).Delete("Ann")
		case "rekey":
			_, err = users.In(m).Rekey("", func(kept, _ user) (user, error) { return kept, nil })
		case "many": // a sample of the past gives up before it has passed them
			for i := 0; i < 5000 && err == nil; i++ {
				err = users.In(m).Put(user{fmt.Sprint("b", i), "red"})
			}
		default:
			err = users.In(m).Put(user{what, "Red"})
		}
		return 0, err
	})
	find := group.QueryWithMeta(d, "find", func(m group.Meta, _ *int, _ group.None) (bool, error) {
		_, named, err := users.In(m).Get(byName("Ann"))
		_, tagged, other := tags.In(m).Get(byTag("Red"))
		return named && tagged, errors.Join(err, other)
	})
	for _, story := range []string{"names rekey", "delete names", "delete names bob", "delete names many", "delete tags", "delete tags bob", "delete bob"} {
		byName, byTag = strings.Clone, strings.Clone
		a := newAlbumOf(t, d, feature.Newest)
		call(a, do, "Ann")
		then, changed := pastCaller{a, a.now}, false
		for _, step := range strings.Fields(story) {
			switch step {
			case "names":
				byName, changed = strings.ToLower, true
			case "tags":
				byTag, changed = strings.ToLower, true
			default:
				call(a, do, step)
			}
		}
		if found, err := find.Call(t.Context(), then, "a", group.None{}); found == changed || errors.Is(err, group.ErrNoHistory) != changed {
			t.Errorf("%s: found is %t: %v", story, found, err)
		}
	}
}

// The present rows do not show such a change, so only the old rows themselves can.
func TestAKeyFunctionThatChangedOnlyForDeletedRows(t *testing.T) {
	key := strings.Clone
	d := group.DefineObject("users", func() *int { return new(int) }).KeepHistory(time.Hour)
	users := group.Table(d, "users", func(name string) string { return key(name) })
	put := group.CommandWithMeta(d, "put", func(m group.Meta, _ *int, name string) (int, error) { return 0, users.In(m).Put(name) })
	remove := group.CommandWithMeta(d, "remove", func(m group.Meta, _ *int, name string) (bool, error) { return users.In(m).Delete(name) })
	has := group.QueryWithMeta(d, "has", func(m group.Meta, _ *int, name string) (bool, error) {
		_, found, err := users.In(m).Get(name)
		return found, err
	})
	list := group.QueryWithMeta(d, "list", func(m group.Meta, _ *int, _ group.None) (names []string, _ error) {
		for name, err := range users.In(m).All() {
			if err != nil {
				return nil, err
			}
			names = append(names, name)
		}
		return names, nil
	})
	a := newAlbumOf(t, d, feature.Newest)
	call(a, put, "Ann")
	call(a, put, "bob")
	then := pastCaller{a, a.now}
	call(a, remove, "Ann")
	key = strings.ToLower

	if names, err := list.Call(t.Context(), then, "a", group.None{}); !errors.Is(err, group.ErrNoHistory) {
		t.Errorf("a scan gives %q: %v", names, err)
	}
	if found, err := has.Call(t.Context(), then, "a", "Ann"); !errors.Is(err, group.ErrNoHistory) {
		t.Errorf("the old key gives %t: %v", found, err)
	}
	for name, want := range map[string]bool{"ann": false, "bob": true} {
		if found, err := has.Call(t.Context(), then, "a", name); found != want || err != nil {
			t.Errorf("%s gives %t: %v", name, found, err)
		}
	}
}

func TestATimeOutsideTheWindowIsRefusedBeforeItIsTrimmed(t *testing.T) {
	a := newAlbum(t, feature.Newest)
	first := a.add(1)
	for _, pause := range []time.Duration{10 * time.Minute, 51 * time.Minute} {
		a.now += int64(pause)
		a.add(1)
	}
	a.expectPhotos(first+int64(5*time.Minute), 1)
	if _, _, err := a.Past().AsOf(a.Object.Rows(), first); !errors.Is(err, group.ErrNoHistory) || a.Object.History().Since != 0 {
		t.Errorf("the history begins at %d, and the read has the error %v", a.Object.History().Since, err)
	}
}

func TestATransactionThatOnlySendsNamesItsReceiver(t *testing.T) {
	d := group.DefineObject("relay", func() *int { return new(int) }).KeepHistory(time.Hour)
	count := group.Command(d, "count", func(n *int, by int) (int, error) { *n += by; return *n, nil })
	tell := group.CommandWithMeta(d, "tell", func(m group.Meta, _ *int, to string) (int, error) { return 0, count.Send(m, to, 1) })
	a := newAlbumOf(t, d, feature.Newest)
	call(a, count, 1)
	var sent recordedCommand
	_, _ = tell.Call(t.Context(), &sent, "a", "receiver")
	a.request(protocol.Begin{Steps: typedef.StepsFormat.Append(nil,
		typedef.Steps{{Group: "a", Type: "relay", Body: sent.body}})}.Request(), 0)
	changes := slices.Collect(a.Object.History().Changes(a.Object.Rows(), 0, history.Position{}))
	if len(changes) != 2 || !slices.Equal(changes[0].Peers, []string{"receiver"}) {
		t.Errorf("%d changes, and the last is %+v", len(changes), changes[0].Label)
	}
}

func TestALargeTimerAndALargeCommandEachKeepTheirHistory(t *testing.T) {
	type blob struct {
		N    int
		Data []byte
	}
	d := group.DefineObject("blobs", func() *int { return new(int) }).KeepHistory(time.Hour)
	blobs := group.Table(d, "blobs", func(b blob) int { return b.N })
	put := group.CommandWithMeta(d, "put", func(m group.Meta, next *int, n int) (_ int, err error) {
		for ; n > 0 && err == nil; n-- {
			*next++
			b := blob{*next, make([]byte, 1_000_000)}
			_, _ = rand.NewChaCha8([32]byte{byte(b.N)}).Read(b.Data)
			err = blobs.In(m).Put(b)
		}
		return 0, err
	})
	purge := group.CommandWithMeta(d, "purge", func(m group.Meta, _ *int, n int) (_ int, err error) {
		for ; n > 0 && err == nil; n-- {
			_, err = blobs.In(m).Delete(n)
		}
		return 0, err
	})
	plan := group.CommandWithMeta(d, "plan", func(m group.Meta, _ *int, n int) (int, error) {
		return 0, purge.Schedule(m, "", m.Time.Add(time.Second), n)
	})
	a := newAlbumOf(t, d, feature.Newest)
	for range 3 {
		call(a, put, 4)
	}
	call(a, plan, 12)
	call(a, put, 5)
	if r := a.Object.History(); r.Since != 0 || a.Object.Rows().Size("blobs").Rows != 5 {
		t.Errorf("the history begins at %d, because %v", r.Since, r.Cause)
	}
}

func TestLargeTimersDoNotStarveCommands(t *testing.T) {
	d := group.DefineObject("churn", func() *int { return new(int) }).KeepHistory(time.Hour)
	blobs := group.Table(d, "blobs", func(b []byte) byte { return b[0] })
	var churn *group.Operation[int, group.None, int]
	churn = group.CommandWithMeta(d, "churn", func(m group.Meta, round *int, _ group.None) (_ int, err error) {
		*round++
		for i := byte(0); i < 3 && err == nil; i++ {
			b := make([]byte, 1_000_000)
			_, _ = rand.NewChaCha8([32]byte{byte(*round)}).Read(b[1:])
			b[0] = i
			err = blobs.In(m).Put(b)
		}
		if *round < 8 {
			err = errors.Join(err, churn.Schedule(m, "", m.Time, group.None{}))
		}
		return 0, err
	})
	var seen int
	look := group.Command(d, "look", func(round *int, _ group.None) (int, error) { seen = *round; return 0, nil })
	a := newAlbumOf(t, d, feature.Newest)
	call(a, churn, group.None{})
	if call(a, look, group.None{}); seen != 2 {
		t.Errorf("the command has waited for %d rounds", seen)
	}
}

func TestAnAbandonedRevivalIsFinished(t *testing.T) {
	for _, by := range []string{"a later rewind", "a restore"} {
		a := newAlbum(t, feature.Newest)
		r := history.Rewind{Number: 1, To: a.add(3)}
		if _, err := endAlbum.Call(t.Context(), a, "a"); err != nil {
			t.Fatal(err)
		}
		a.request(protocol.HistoryRequest(protocol.RewindFreeze, r), 0)
		a.request(protocol.Wake{Life: a.request(protocol.HistoryRequest(protocol.RewindApply, r), 0).Number + 1}.Request(), 0)
		if r.Number++; by == "a restore" {
			a.Group++
			a.run(protocol.Item{Kind: protocol.ItemTime})
		} else {
			for a.request(protocol.HistoryRequest(protocol.RewindFreeze, r), 0).Status == protocol.StatusPending {
			}
		}
		if rows := a.Object.Rows().Size("photos").Rows; rows != 3 || a.Object.Blank() {
			t.Errorf("after %s there are %d rows", by, rows)
		}
	}
}

func TestAReleaseAndALaterRewindSayThatTheyWaitForAFullDisk(t *testing.T) {
	a := newAlbum(t, feature.Newest)
	r := history.Rewind{Number: 1, To: a.add(1)}
	a.add(5000)
	a.request(protocol.HistoryRequest(protocol.RewindFreeze, r), 0)
	a.request(protocol.HistoryRequest(protocol.RewindApply, r), 0)
	a.leader.DiskFull = true
	for _, request := range []protocol.Request{protocol.HistoryRequest(protocol.RewindRelease, r), protocol.HistoryRequest(protocol.RewindFreeze, history.Rewind{Number: 2, To: r.To})} {
		if answer := a.request(request, 0); answer.Status != protocol.StatusPending || !strings.Contains(string(answer.Body), "full") {
			t.Errorf("request %d: %+v", request.Verb(), answer)
		}
	}
}

func TestAStepOfARewindReadsOnlyAPartOfATableThatTheBuildLacks(t *testing.T) {
	for _, changed := range []bool{false, true} {
		a := newAlbum(t, feature.Newest)
		to := a.add(5000)
		if changed {
			a.add(1)
		}
		r := a.Object.History()
		r.Segments[0].Last = a.now + 1 // as after a later change in another table
		past := r.Before(a.Object.Rows(), history.After(to))
		all, err := new(tables.Schema).Rewound(past, tables.Alone{})
		if err != nil || len(all) != 1 {
			t.Fatalf("the tables are %v: %v", all, err)
		}
		e := trial.Trial{State: a.parts()}
		tx, steps := e.Writing().Begin(new(tables.Schema)), 1
		cursor, err := tx.PutBack(all[0], past, nil)
		for ; cursor != nil; steps++ {
			cursor, err = tx.PutBack(all[0], past, cursor)
		}
		var refused error
		for _, refused = range all[0].Check(past, tables.Alone{}) {
		}
		if steps < 5 || errors.Is(err, tables.ErrMismatch) != changed || errors.Is(refused, tables.ErrMismatch) != changed {
			t.Errorf("changed is %t: %d steps end with %v, and the check with %v", changed, steps, err, refused)
		}
	}
}

func TestANewLeaderFiresOverdueTimersBeforeCommands(t *testing.T) {
	d := group.DefineObject("lease", func() *bool { return new(bool) }).KeepHistory(time.Hour)
	blobs := group.Table(d, "blobs", func(b []byte) byte { return b[0] })
	fill := group.CommandWithMeta(d, "fill", func(m group.Meta, _ *bool, _ group.None) (_ int, err error) {
		for i := byte(0); i < 5 && err == nil; i++ {
			b := make([]byte, 1_000_000)
			_, _ = rand.NewChaCha8([32]byte{i}).Read(b)
			b[0] = i
			err = blobs.In(m).Put(b)
		}
		return 0, err
	})
	expire := group.Command(d, "expire", func(expired *bool, _ group.None) (int, error) { *expired = true; return 0, nil })
	set := group.CommandWithMeta(d, "set", func(m group.Meta, _ *bool, _ group.None) (int, error) {
		return 0, errors.Join(fill.Schedule(m, "", m.Time, group.None{}), expire.Schedule(m, "", m.Time.Add(time.Minute), group.None{}))
	})
	look := group.Command(d, "look", func(expired *bool, _ group.None) (bool, error) { return *expired, nil })
	a := newAlbumOf(t, d, feature.Newest)
	call(a, set, group.None{})
	e, err := a.EvaluateAs(a.leader, a.now+1, []protocol.Item{{Kind: protocol.ItemTime}}, false)
	if err != nil || e.Items != 0 {
		t.Fatalf("the item has not waited for the large timer: %v", err)
	}
	if err := a.Apply(a.Index+1, e.Entry, a); err != nil {
		t.Fatal(err)
	}
	a.Pass(a.Index + 1) // the first entry of a leader
	a.now += int64(10 * time.Minute)
	if expired, err := look.Call(t.Context(), a, "a", group.None{}); !expired {
		t.Errorf("the command has run before a timer that was due 9 minutes earlier: %v", err)
	}
}

// Duplicates come and go between the steps, so each of them changes the table's record, whose old values are deltas from the present one.
func TestARewindWhoseStepsChangeTheRecordOfTheTable(t *testing.T) {
	const rows = 1500
	d := group.DefineObject("seats", func() *int { return new(int) }).KeepHistory(time.Hour)
	seats := group.Table(d, "seats", func(s [2]int) int { return s[0] })
	byGuest := group.Index(seats, "the_guest_who_has_the_seat", func(s [2]int) int { return s[1] }).Unique()
	assign := group.CommandWithMeta(d, "assign", func(m group.Meta, _ *int, shift int) (_ int, err error) {
		for i := 0; i < rows && err == nil; i++ {
			_, err = seats.In(m).Delete(i)
		}
		for i := 0; i < rows && err == nil; i++ {
			err = seats.In(m).Put([2]int{i, (i + shift) % rows})
		}
		return 0, err
	})
	check := group.CommandWithMeta(d, "check", func(m group.Meta, _ *int, _ group.None) (int, error) {
		for i := range rows {
			seat, _, err := seats.In(m).Get(i)
			indexed, _, other := byGuest.In(m).Get(i)
			if err = errors.Join(err, other); err != nil || seat != [2]int{i, i} || indexed != seat {
				return 0, fmt.Errorf("seat %d is %v, and the index has %v: %v", i, seat, indexed, err)
			}
		}
		return 0, nil
	})
	a := newAlbumOf(t, d, feature.Newest)
	call(a, assign, 0)
	to := a.now
	for number := range int64(4) {
		call(a, assign, rows/2)
		r := history.Rewind{Number: number + 1, To: to}
		for _, verb := range []protocol.HistoryVerb{protocol.RewindFreeze, protocol.RewindApply, protocol.RewindRelease} {
			for answer := (protocol.Answer{Status: protocol.StatusPending}); answer.Status == protocol.StatusPending; {
				if answer = a.request(protocol.HistoryRequest(verb, r), 0); len(answer.Body) > 0 {
					t.Fatalf("rewind %d: %s", r.Number, answer.Body)
				}
			}
		}
		call(a, check, group.None{})
	}
}
