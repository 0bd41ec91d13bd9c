package fleet_test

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
			r.joins(c.former, clubMember{1, c.email, 0}, nil)
			_, err := r.leave.Call(r.ctx, r.via, c.former, 1) // its entry stays for a moment
			r.must(err)
			r.must(group.Transact(r.ctx, r.via, r.put.On(c.former, clubMember{1, "jo" + c.email, 0}), r.put.On(c.next, clubMember{1, c.email, 0})))
			r.owns(c.email, c.next)
		}
	})
}

func TestATimerThatWaitsForAnIndexKeepsItsPlace(t *testing.T) {
	fleettest.Synctest(t, func(t *testing.T) {
		c := newClubs().indexed()
		n := fleettest.Start(t, 3, c).Node(0)
		r := clubRig{t, c, patiently(t), n}
		r.joins("a", clubMember{1, "bob", 1}, nil)
		r.must(c.byEmail.CatchUp(r.ctx, n))
		for _, m := range []clubMember{{1, "ann", 2}, {1, "bob", 3}} { // the second one takes no key if it runs first
			_, err := c.later.Call(r.ctx, n, "a", m)
			r.must(err)
		}
		time.Sleep(999 * time.Millisecond)
		for _, name := range shardsOf(r, n) {
			if strings.Contains(name, "/email/") {
				go func() { _ = n.RemoveConsensusGroup(r.ctx, name) }() // the keeper may be faster
			}
		}
		time.Sleep(10 * time.Second)
		r.lists(c.byAge.Including("a"), "a1:3")
	})
}

func TestAFunctionFindsNoKeyInAnIndexWithDuplicates(t *testing.T) {
	fleettest.Synctest(t, func(t *testing.T) {
		old, next := newClubs(), newClubs().indexed()
		f := fleettest.Start(t, 1, old)
		for _, object := range []string{"a", "b"} {
			clubRig{t, old, t.Context(), f.Node(0)}.joins(object, clubMember{1, "ann", 1}, nil)
		}
		f.Deploy(0, next)
		r := clubRig{t, next, patiently(t), f.Node(0)}
		r.eventually("the duplicate is found", func() bool {
			_, _, err := next.byEmail.Get(r.ctx, r.via, "ann")
			return err != nil && strings.Contains(err.Error(), "duplicate")
		})
		hit, err := group.Atomically(r.ctx, r.via, func(tx group.Caller) (group.Hit[clubMember], error) {
			if _, err := next.leave.Call(r.ctx, tx, "a", 2); err != nil {
				return group.Hit[clubMember]{}, err
			}
			hit, _, err := next.byEmail.Get(r.ctx, tx, "ann")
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
		c := newClubs().indexed()
		r := clubRig{t, c, patiently(t), fleettest.Start(t, 3, c).Node(0)}
		r.joins("a", clubMember{1, "ann", 1}, nil)
		r.eventually("the index is ready", func() bool {
			_, found, _ := c.byEmail.Get(r.ctx, r.via, "ann")
			return found
		})
		for i := range 5 {
			began, m := time.Now(), clubMember{2 + i, fmt.Sprint("new", i), 1}
			_, err := group.Atomically(r.ctx, r.via, func(tx group.Caller) (group.None, error) {
				if _, found, err := c.byEmail.Get(r.ctx, tx, m.Email); found || err != nil {
					return group.None{}, err
				}
				return c.put.Call(r.ctx, tx, "a", m)
			})
			if took := time.Since(began); err != nil || took > 200*time.Millisecond {
				t.Fatalf("insert %d has waited for %v: %v", i, took, err)
			}
			r.owns(m.Email, "a")
		}
	})
}
