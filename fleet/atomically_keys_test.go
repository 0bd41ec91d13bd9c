package fleet_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/group/grouptest"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// atomically runs a function whose calls go through a rig.
func (r clubRig) atomically(fn func(tx clubRig) error) error {
	_, err := group.Atomically(r.ctx, r.via, func(tx group.Caller) (group.None, error) {
		return group.None{}, fn(clubRig{r.T, r.clubs, r.ctx, tx})
	})
	return err
}

func (r clubRig) adds(object string, id int, email string) error {
	_, err := r.put.Call(r.ctx, r.via, object, clubMember{ID: id, Email: email})
	return err
}

func (r clubRig) removes(object string, id int) error {
	_, err := r.leave.Call(r.ctx, r.via, object, id)
	return err
}

func TestATransactionMovesAndSwapsKeys(t *testing.T) {
	onBothFleets(t, func(r clubRig) {
		r.must(r.adds("m", 1, "ann"))
		from := "m"
		for _, to := range []string{"a", "z", "m"} { // new and old objects, in both orders of names
			r.must(r.atomically(func(tx clubRig) error {
				tx.joins(to, clubMember{ID: 1, Email: "ann"}, group.ErrDuplicate)
				tx.must(tx.removes(from, 1))
				tx.owns("ann", "")
				tx.must(tx.adds(to, 1, "ann"))
				tx.owns("ann", to)
				tx.joins(from, clubMember{ID: 1, Email: "ann"}, group.ErrDuplicate)
				return nil
			}))
			r.owns("ann", to)
			r.joins("other", clubMember{ID: 1, Email: "ann"}, group.ErrDuplicate)
			from = to
		}

		r.must(r.adds("a", 1, "bob"))
		for range 2 { // the second call gets the stored results
			left := r.leave.On("m", 1)
			r.must(group.TransactWithKey(r.ctx, r.via, "swap", left, r.leave.On("a", 1),
				r.put.On("a", clubMember{ID: 2, Email: "ann"}), r.put.On("m", clubMember{ID: 2, Email: "bob"})))
			if !left.Result() {
				r.Fatal("the swap has lost its results, or has run twice")
			}
			r.owns("ann", "a")
			r.owns("bob", "m")
		}

		r.must(r.atomically(func(tx clubRig) error {
			_, err := tx.end.Call(tx.ctx, tx.via, "a")
			tx.owns("ann", "")
			tx.owns("bob", "m")
			return errors.Join(err, tx.adds("z", 1, "ann"))
		}))
		r.owns("ann", "z")
	})
}

func TestListedStepsUseKeysInTheOrderOfTheList(t *testing.T) {
	onBothFleets(t, func(r clubRig) {
		for id, order := range []string{"abc", "acb", "bac", "bca", "cab", "cba"} {
			from, to, third, m := order[:1], order[1:2], order[2:], clubMember{ID: id, Email: order}
			if err := group.Transact(r.ctx, r.via, r.put.On(from, m), r.put.On(to, m),
				r.leave.On(from, id)); !r.byEmail.Taken(err) {
				r.Fatalf("%s: a key that is taken for a while: %v", order, err)
			}
			r.joins(from, m, nil)
			r.must(group.Transact(r.ctx, r.via, r.leave.On(from, id), r.put.On(to, m), r.leave.On(third, -1)))
			r.owns(order, to)
		}
	})
}

func TestAKeyStoresTheDuplicateOfListedSteps(t *testing.T) {
	onBothFleets(t, func(r clubRig) {
		r.must(r.adds("a", 1, "ann"))
		for range 2 {
			err := group.TransactWithKey(r.ctx, r.via, "move", r.leave.On("a", 2),
				r.put.On("b", clubMember{ID: 1, Email: "ann"}))
			if step, is := errors.AsType[*group.StepError](err); !is || step.Step != 1 || !r.byEmail.Taken(err) {
				r.Fatalf("got %v, want a duplicate in the second step", err)
			}
			r.must(r.removes("a", 1))
		}
	})
}

// Each function observes a key, which changes before the function returns. It must run again, whether it commits or
// not.
func TestAFunctionRunsAgainIfAKeyHasChanged(t *testing.T) {
	errGivesUp := errors.New("gives up")
	onBothFleets(t, func(r clubRig) {
		r.must(r.adds("old", -1, "founder"))
		for id := range 8 {
			email, object := fmt.Sprint("key", id), []string{"old", fmt.Sprint("new", id)}[id%2]
			takenFirst, fails := id&2 != 0, id&4 != 0
			if takenFirst {
				r.must(r.adds("owner", id, email))
			}
			runs, sawTaken := 0, false
			err := r.atomically(func(tx clubRig) error {
				sawTaken = tx.byEmail.Taken(tx.adds(object, id, email))
				if runs++; runs == 2 && takenFirst { // the first run is a rehearsal
					r.must(r.removes("owner", id))
				} else if runs == 2 {
					r.must(r.adds("owner", id, email))
				}
				if fails {
					return errGivesUp
				}
				return errors.Join(tx.removes(object, id), tx.adds("log", id, "log "+email))
			})
			if errors.Is(err, errGivesUp) != fails || !fails && err != nil || sawTaken == takenFirst {
				r.Fatalf("case %d: after %d runs, the key was taken: %t; %v", id, runs, sawTaken, err)
			}
		}
	})
}

func TestADuplicateStaysTrueWhileItsKeyMoves(t *testing.T) {
	onBothFleets(t, func(r clubRig) {
		r.must(r.adds("owner0", 1, "ann"))
		runs := 0
		err := r.atomically(func(tx clubRig) error {
			err := tx.adds("taker", 1, "ann")
			if runs++; runs <= 2 {
				r.must(group.Transact(r.ctx, r.via, r.leave.On(fmt.Sprint("owner", runs-1), 1),
					r.put.On(fmt.Sprint("owner", runs), clubMember{ID: 1, Email: "ann"})))
			}
			return err
		})
		if !r.byEmail.Taken(err) || runs != 2 {
			r.Fatalf("after %d runs: %v", runs, err)
		}
	})
}

func TestANewObjectRefusesItsOwnDuplicates(t *testing.T) {
	onBothFleets(t, func(r clubRig) {
		r.must(r.atomically(func(tx clubRig) error {
			tx.must(tx.adds("new", 1, "ann"))
			tx.joins("new", clubMember{ID: 2, Email: "ann"}, group.ErrDuplicate)
			return nil
		}))
		r.owns("ann", "new")
	})
}

func TestALookupCountsAsOneCall(t *testing.T) {
	c := newClubs().indexed()
	r := clubRig{t, c, t.Context(), grouptest.NewFleet(t, c)}
	r.must(r.atomically(func(tx clubRig) error {
		for i := range typedef.MaxGroups {
			tx.owns(fmt.Sprint(i), "")
			tx.must(tx.adds(fmt.Sprint("club", i), 1, fmt.Sprint(i)))
		}
		for range typedef.MaxSteps - 2*typedef.MaxGroups {
			tx.owns("nobody", "")
		}
		if _, _, err := c.byEmail.Get(tx.ctx, tx.via, "nobody"); !errors.Is(err, group.ErrInvalidArgument) {
			t.Errorf("a lookup past the limit: %v", err)
		}
		return nil
	}))
}

// forgedMove is a caller that leaves the deletion out of the commit of a move.
type forgedMove struct {
	group.Caller
	commits *int
	stop    func()
}

func (f forgedMove) Command(
	ctx context.Context, name string, command []byte, opts ...group.CallOption,
) ([]byte, error) {
	steps, _ := typedef.StepsFormat.Decode(command)
	*f.commits++
	defer f.stop()
	return f.Caller.Command(ctx, name, typedef.StepsFormat.Append(nil, steps[1:]), opts...)
}

func TestTheCoordinatorConfirmsThatAMovedKeyIsFreed(t *testing.T) {
	fleettest.Synctest(t, func(t *testing.T) {
		c := newClubs().indexed()
		r := clubRig{t, c, patiently(t), fleettest.Start(t, 1, c).Node(0)}
		r.must(r.adds("owner", 1, "ann"))
		ctx, stop := context.WithCancel(r.ctx)
		defer stop()
		commits := 0
		err := clubRig{t, c, ctx, forgedMove{r.via, &commits, stop}}.atomically(func(tx clubRig) error {
			return errors.Join(tx.removes("owner", 1), tx.adds("a", 1, "ann"))
		})
		if err == nil || commits != 1 {
			t.Fatalf("after %d commits: %v", commits, err)
		}
		r.owns("ann", "owner")
	})
}

// A backup can catch a move at any stage, so that both objects seem to have the key.
func TestATenantIsRestoredInTheMiddleOfAMove(t *testing.T) {
	for _, c := range []struct {
		from, to, want string
		lost           protocol.RequestKind
	}{
		{"t/b", "t/a", "t/b", protocol.RequestDecide},
		{"t/b", "t/a", "t/a", protocol.RequestResolve},
	} {
		fleettest.Synctest(t, func(t *testing.T) {
			r := startClubs(t, newClubs().indexed(), fleet.Config{})
			r.node.LoseErrands(func(request protocol.Request) bool { return request.Kind == c.lost })
			r.has(c.from, 1, "ann")
			mover := r.clubRig
			ctx, cancel := context.WithTimeout(r.ctx, 500*time.Millisecond)
			defer cancel()
			mover.ctx = ctx
			err := mover.atomically(func(tx clubRig) error {
				return errors.Join(tx.removes(c.from, 1), tx.adds(c.to, 1, "ann"))
			})
			if (err == nil) != (c.want == c.to) {
				t.Fatalf("the move: %v", err)
			}
			empty := startClubs(t, r.clubs, fleet.Config{})
			restored(t, empty.node, view.RestoreOptions{Selection: view.Selection{Prefix: "t/"}}, r.backsUp())
			empty.owns("ann", c.want)
		})
	}
}
