package rsm

import (
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/data/history"
	"github.com/raftfleet/raftfleet/internal/data/tables"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/transaction"
)

// The next leader commits what another build has prepared, and it can read the new state although it could not read the former one.
func TestTimersRunAfterACommitToAStateThatTheBuildCanRead(t *testing.T) {
	type (
		worded   struct{ Size *string }
		numbered struct{ Size *int }
	)
	first := group.DefineObject("shirt", func() *worded { return new(worded) })
	ring := group.Command(first, "ring", func(*worded, group.None) (int, error) { return 0, nil })
	set := group.CommandWithMeta(first, "set", func(m group.Meta, s *worded, size *string) (int, error) {
		s.Size = size
		return 0, ring.Schedule(m, "", m.Time.Add(time.Hour), group.None{})
	})
	second := group.DefineObject("shirt", func() *numbered { return new(numbered) })
	group.Command(second, "ring", func(*numbered, group.None) (int, error) { return 0, nil })

	a, next := newAlbumOf(t, first, feature.Newest), newAlbumOf(t, second, feature.Newest)
	a.follower = next
	call(a, set, new("large"))
	var sent recordedCommand
	_, _ = set.Call(t.Context(), &sent, "a", nil)
	steps := typedef.StepsFormat.Append(nil, typedef.Steps{{Group: "a", Type: "shirt", Body: sent.body}})
	vote := a.request(protocol.Prepare{Transaction: protocol.ID{1}, Coordinator: "coordinator", Steps: steps}.Request(), 0)

	next.View()
	if len(next.Unrunnable()) == 0 {
		t.Fatal("the second build can read a size in words")
	}
	next.request(transaction.Participant{Token: vote.Number, Outcome: typedef.OutcomeFormat.Append(nil, typedef.Outcome{})}.Resolve(protocol.ID{1}), 0)
	if waiting := next.Unrunnable(); len(waiting) > 0 {
		t.Errorf("the timers of %q still wait: %+v", waiting, next.Object.Drift())
	}
}

func TestARewindClearsTheFailureOfAnIndexOnARowThatItPutsBack(t *testing.T) {
	type note struct{ Text string }
	build := func(indexed bool) (*album, *group.Operation[int, string, int]) {
		d := group.DefineObject("notes", func() *int { return new(int) }).KeepHistory(time.Hour)
		notes := group.Table(d, "notes", func(note) int { return 0 })
		if indexed {
			group.Index(notes, "text", func(n note) string { return n.Text })
		}
		put := group.CommandWithMeta(d, "put", func(m group.Meta, _ *int, text string) (int, error) { return 0, notes.In(m).Put(note{text}) })
		return newAlbumOf(t, d, feature.Newest), put
	}
	a, put := build(false)
	next, _ := build(true)
	a.follower = next
	call(a, put, "short")
	r := history.Rewind{Number: 1, To: a.now}
	call(a, put, strings.Repeat("x", tables.MaxKeyBytes+1))

	failure := func() string {
		return next.Build.Schema().Describe(next.Object.Rows(), nil)[0].Failure
	}
	next.request(protocol.HistoryRequest(protocol.RewindFreeze, r), 0)
	if failure() == "" {
		t.Fatal("the index has taken a key that is too long")
	}
	past := next.Object.History().Before(next.Object.Rows(), history.After(r.To))
	for _, err := range (tables.RewoundTable{Name: "notes", Table: next.Build.Schema().Table("notes")}).Check(past, tables.Alone{}) {
		if err != nil {
			t.Fatalf("the dry run refuses the rewind: %v", err)
		}
	}
	if answer := next.request(protocol.HistoryRequest(protocol.RewindApply, r), 0); answer.Status != protocol.StatusDone || failure() != "" {
		t.Errorf("the answer is %+v, and the upkeep pauses because of %q", answer, failure())
	}
}
