package calls_test

import (
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/group"
)

func unloadingSoon(t *testing.T, typ group.Type) *fleet.Node {
	c := fleet.Config{Types: []group.Type{typ}, Defaults: group.Config{SleepAfter: 200 * time.Millisecond, UnloadAfter: 200 * time.Millisecond}}
	return fleettest.StartWith(t, c, c, c).Node(0)
}

// The marshal methods of an embedded type hide no field: not in the first command of a group, its result, its timer, or its snapshot.
func TestHazard141_AnEmbeddedTimeHidesNoField(t *testing.T) {
	t.Parallel()
	type Payment struct {
		time.Time
		Cents int
	}
	type Book struct{ Paid, Later Payment }
	books := group.Define("book", func() *Book { return &Book{} }).OnDemand(group.OnDemand{})
	later := group.Command(books, "later", func(b *Book, p Payment) (group.None, error) { b.Later = p; return group.None{}, nil })
	pay := group.CommandWithMeta(books, "pay", func(m group.Meta, b *Book, p Payment) (Payment, error) {
		b.Paid = p
		return p, later.Schedule(m, "", m.Time, p)
	})
	show := group.Query0(books, "show", func(b *Book) (Book, error) { return *b, nil })
	n, p := unloadingSoon(t, books), Payment{time.Unix(7, 0).UTC(), 500}
	if got, err := pay.Call(t.Context(), n, "b", p); got != p || err != nil {
		t.Fatalf("the result has %d cents, %v", got.Cents, err)
	}
	eventually(t, "the group is unloaded", func() bool { s, _ := n.GroupStatus(t.Context(), "b"); return s.Unloaded })
	if got, err := show.Call(t.Context(), n, "b"); got != (Book{p, p}) || err != nil {
		t.Errorf("the state has %d and %d cents, %v", got.Paid.Cents, got.Later.Cents, err)
	}
}

func TestAStateThatCannotBeSavedIsAProblem(t *testing.T) {
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		type Ring struct{ Next *Ring }
		rings := group.Define("ring", func() *Ring { return &Ring{} }).OnDemand(group.OnDemand{})
		closed := group.Command(rings, "closed", func(r *Ring, closed bool) (group.None, error) {
			if r.Next = nil; closed {
				r.Next = r
			}
			return group.None{}, nil
		})
		n := unloadingSoon(t, rings)
		if _, err := closed.Call(t.Context(), n, "r", true); err != nil {
			t.Fatal(err)
		}
		if p := awaitProblem(t, n, "state_not_saved"); p.Thing != "r" || !strings.Contains(p.Reason, "Next.Next") {
			t.Errorf("%+v", p)
		}
		if _, err := closed.Call(t.Context(), n, "r", false); err != nil {
			t.Fatal(err)
		}
		eventually(t, "the problem ends", func() bool {
			s, err := n.Status(t.Context())
			_, shown := problemOf(s, "state_not_saved")
			return err == nil && !shown
		})
	})
}
