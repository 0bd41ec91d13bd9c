package calls_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/group"
)

func TestALockClaimsOnlyTheKeysThatItAdds(t *testing.T) {
	onBothFleets(t, func(r clubRig) {
		for _, c := range []struct{ former, next, email string }{{"a", "b", "ann"}, {"d", "c", "bob"}} {
			r.Joins(c.former, clubMember{ID: 1, Email: c.email, Age: 0}, nil)
			_, err := r.Leave.Call(r.Ctx, r.Via, c.former, 1) // its entry stays for a moment
			r.Must(err)
			r.Must(group.Transact(r.Ctx, r.Via, r.Put.On(c.former, clubMember{ID: 1, Email: "jo" + c.email, Age: 0}),
				r.Put.On(c.next, clubMember{ID: 1, Email: c.email, Age: 0})))
			r.Owns(c.email, c.next)
		}
	})
}

func TestATimerThatWaitsForAnIndexKeepsItsPlace(t *testing.T) {
	fleettest.Synctest(t, func(t *testing.T) {
		c := newClubs().Indexed()
		n := fleettest.Start(t, 3, c).Node(0)
		r := clubRig{T: t, Clubs: c, Ctx: patiently(t), Via: n}
		r.Joins("a", clubMember{ID: 1, Email: "bob", Age: 1}, nil)
		r.Must(c.ByEmail.CatchUp(r.Ctx, n))
		// The second one takes no key if it runs first.
		for _, m := range []clubMember{{ID: 1, Email: "ann", Age: 2}, {ID: 1, Email: "bob", Age: 3}} {
			_, err := c.Later.Call(r.Ctx, n, "a", m)
			r.Must(err)
		}
		time.Sleep(999 * time.Millisecond)
		for _, name := range shardsOf(r, n) {
			if strings.Contains(name, "/email/") {
				go func() { _ = n.RemoveConsensusGroup(r.Ctx, name) }() // the keeper may be faster
			}
		}
		time.Sleep(10 * time.Second)
		r.Lists(c.ByAge.Including("a"), "a1:3")
	})
}

func TestAFunctionFindsNoKeyInAnIndexWithDuplicates(t *testing.T) {
	fleettest.Synctest(t, func(t *testing.T) {
		old, next := newClubs(), newClubs().Indexed()
		f := fleettest.Start(t, 1, old)
		for _, object := range []string{"a", "b"} {
			clubRig{T: t, Clubs: old, Ctx: t.Context(), Via: f.Node(0)}.Joins(object,
				clubMember{ID: 1, Email: "ann", Age: 1}, nil)
		}
		f.Deploy(0, next)
		r := clubRig{T: t, Clubs: next, Ctx: patiently(t), Via: f.Node(0)}
		eventually(r.T, "the duplicate is found", func() bool {
			_, _, err := next.ByEmail.Get(r.Ctx, r.Via, "ann")
			return err != nil && strings.Contains(err.Error(), "duplicate")
		})
		hit, err := group.Atomically(r.Ctx, r.Via, func(tx group.Caller) (group.Hit[clubMember], error) {
			if _, err := next.Leave.Call(r.Ctx, tx, "a", 2); err != nil {
				return group.Hit[clubMember]{}, err
			}
			hit, _, err := next.ByEmail.Get(r.Ctx, tx, "ann")
			return hit, err
		})
		if !errors.Is(err, group.ErrIndexNotReady) {
			t.Fatalf("it finds %+v, %v", hit, err)
		}
	})
}

// The time of the bubble passes only while everything waits, so any delay here is a timeout or a pause.
func TestAFunctionTakesAFreeKeyWithoutWaiting(t *testing.T) {
	fleettest.Synctest(t, func(t *testing.T) {
		c := newClubs().Indexed()
		r := clubRig{T: t, Clubs: c, Ctx: patiently(t), Via: fleettest.Start(t, 3, c).Node(0)}
		r.Joins("a", clubMember{ID: 1, Email: "ann", Age: 1}, nil)
		eventually(r.T, "the index is ready", func() bool {
			_, found, _ := c.ByEmail.Get(r.Ctx, r.Via, "ann")
			return found
		})
		for i := range 5 {
			began, m := time.Now(), clubMember{ID: 2 + i, Email: fmt.Sprint("new", i), Age: 1}
			_, err := group.Atomically(r.Ctx, r.Via, func(tx group.Caller) (group.None, error) {
				if _, found, err := c.ByEmail.Get(r.Ctx, tx, m.Email); found || err != nil {
					return group.None{}, err
				}
				return c.Put.Call(r.Ctx, tx, "a", m)
			})
			if took := time.Since(began); err != nil || took > 200*time.Millisecond {
				t.Fatalf("insert %d has waited for %v: %v", i, took, err)
			}
			r.Owns(m.Email, "a")
		}
	})
}
