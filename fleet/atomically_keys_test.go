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

func TestATransactionMovesAndSwapsKeys(t *testing.T) {
	onBothFleets(t, func(r clubRig) {
		r.Must(r.Adds("m", 1, "ann"))
		from := "m"
		for _, to := range []string{"a", "z", "m"} { // new and old objects, in both orders of names
			r.Must(r.Atomically(func(tx clubRig) error {
				tx.Joins(to, clubMember{ID: 1, Email: "ann"}, group.ErrDuplicate)
				tx.Must(tx.Removes(from, 1))
				tx.Owns("ann", "")
				tx.Must(tx.Adds(to, 1, "ann"))
				tx.Owns("ann", to)
				tx.Joins(from, clubMember{ID: 1, Email: "ann"}, group.ErrDuplicate)
				return nil
			}))
			r.Owns("ann", to)
			r.Joins("other", clubMember{ID: 1, Email: "ann"}, group.ErrDuplicate)
			from = to
		}

		r.Must(r.Adds("a", 1, "bob"))
		for range 2 { // the second call gets the stored results
			left := r.Leave.On("m", 1)
			r.Must(group.TransactWithKey(r.Ctx, r.Via, "swap", left, r.Leave.On("a", 1),
				r.Put.On("a", clubMember{ID: 2, Email: "ann"}), r.Put.On("m", clubMember{ID: 2, Email: "bob"})))
			if !left.Result() {
				r.Fatal("the swap has lost its results, or has run twice")
			}
			r.Owns("ann", "a")
			r.Owns("bob", "m")
		}

		r.Must(r.Atomically(func(tx clubRig) error {
			_, err := tx.End.Call(tx.Ctx, tx.Via, "a")
			tx.Owns("ann", "")
			tx.Owns("bob", "m")
			return errors.Join(err, tx.Adds("z", 1, "ann"))
		}))
		r.Owns("ann", "z")
	})
}

func TestListedStepsUseKeysInTheOrderOfTheList(t *testing.T) {
	onBothFleets(t, func(r clubRig) {
		for id, order := range []string{"abc", "acb", "bac", "bca", "cab", "cba"} {
			from, to, third, m := order[:1], order[1:2], order[2:], clubMember{ID: id, Email: order}
			if err := group.Transact(r.Ctx, r.Via, r.Put.On(from, m), r.Put.On(to, m),
				r.Leave.On(from, id)); !r.ByEmail.Taken(err) {
				r.Fatalf("%s: a key that is taken for a while: %v", order, err)
			}
			r.Joins(from, m, nil)
			r.Must(group.Transact(r.Ctx, r.Via, r.Leave.On(from, id), r.Put.On(to, m), r.Leave.On(third, -1)))
			r.Owns(order, to)
		}
	})
}

func TestAKeyStoresTheDuplicateOfListedSteps(t *testing.T) {
	onBothFleets(t, func(r clubRig) {
		r.Must(r.Adds("a", 1, "ann"))
		for range 2 {
			err := group.TransactWithKey(r.Ctx, r.Via, "move", r.Leave.On("a", 2),
				r.Put.On("b", clubMember{ID: 1, Email: "ann"}))
			if step, is := errors.AsType[*group.StepError](err); !is || step.Step != 1 || !r.ByEmail.Taken(err) {
				r.Fatalf("got %v, want a duplicate in the second step", err)
			}
			r.Must(r.Removes("a", 1))
		}
	})
}

// The last step would succeed if the one that frees its key had run, so it is not to blame.
func TestAFailedMoveReportsTheStepThatHasStoppedIt(t *testing.T) {
	onBothFleets(t, func(r clubRig) {
		r.Must(r.Adds("m", 1, "ann"))
		r.Must(r.Adds("z", 1, "bob"))
		for _, failing := range []string{"c", "m"} {
			err := group.Transact(r.Ctx, r.Via, r.Put.On(failing, clubMember{ID: 2, Email: "bob"}), r.Leave.On("m", 1),
				r.Put.On("a", clubMember{ID: 1, Email: "ann"}))
			if step, is := errors.AsType[*group.StepError](err); !is || step.Step != 0 {
				r.Fatalf("got %v, want the failure of the first step, in %q", err, failing)
			}
		}
	})
}

// Each function observes a key, which changes before the function returns. It must run again, whether it commits or
// not.
func TestAFunctionRunsAgainIfAKeyHasChanged(t *testing.T) {
	errGivesUp := errors.New("gives up")
	onBothFleets(t, func(r clubRig) {
		r.Must(r.Adds("old", -1, "founder"))
		for id := range 8 {
			email, object := fmt.Sprint("key", id), []string{"old", fmt.Sprint("new", id)}[id%2]
			takenFirst, fails := id&2 != 0, id&4 != 0
			if takenFirst {
				r.Must(r.Adds("owner", id, email))
			}
			runs, sawTaken := 0, false
			err := r.Atomically(func(tx clubRig) error {
				sawTaken = tx.ByEmail.Taken(tx.Adds(object, id, email))
				if runs++; runs == 2 && takenFirst { // the first run is a rehearsal
					r.Must(r.Removes("owner", id))
				} else if runs == 2 {
					r.Must(r.Adds("owner", id, email))
				}
				if fails {
					return errGivesUp
				}
				return errors.Join(tx.Removes(object, id), tx.Adds("log", id, "log "+email))
			})
			if errors.Is(err, errGivesUp) != fails || !fails && err != nil || sawTaken == takenFirst {
				r.Fatalf("case %d: after %d runs, the key was taken: %t; %v", id, runs, sawTaken, err)
			}
		}
	})
}

func TestADuplicateStaysTrueWhileItsKeyMoves(t *testing.T) {
	onBothFleets(t, func(r clubRig) {
		r.Must(r.Adds("owner0", 1, "ann"))
		runs := 0
		err := r.Atomically(func(tx clubRig) error {
			err := tx.Adds("taker", 1, "ann")
			if runs++; runs <= 2 {
				r.Must(group.Transact(r.Ctx, r.Via, r.Leave.On(fmt.Sprint("owner", runs-1), 1),
					r.Put.On(fmt.Sprint("owner", runs), clubMember{ID: 1, Email: "ann"})))
			}
			return err
		})
		if !r.ByEmail.Taken(err) || runs != 2 {
			r.Fatalf("after %d runs: %v", runs, err)
		}
	})
}

func TestANewObjectRefusesItsOwnDuplicates(t *testing.T) {
	onBothFleets(t, func(r clubRig) {
		r.Must(r.Atomically(func(tx clubRig) error {
			tx.Must(tx.Adds("new", 1, "ann"))
			tx.Joins("new", clubMember{ID: 2, Email: "ann"}, group.ErrDuplicate)
			return nil
		}))
		r.Owns("ann", "new")
	})
}

func TestALookupCountsAsOneCall(t *testing.T) {
	c := newClubs().Indexed()
	r := clubRig{T: t, Clubs: c, Ctx: t.Context(), Via: grouptest.NewFleet(t, c)}
	r.Must(r.Atomically(func(tx clubRig) error {
		for i := range typedef.MaxGroups {
			tx.Owns(fmt.Sprint(i), "")
			tx.Must(tx.Adds(fmt.Sprint("club", i), 1, fmt.Sprint(i)))
		}
		for range typedef.MaxSteps - 2*typedef.MaxGroups {
			tx.Owns("nobody", "")
		}
		if _, _, err := c.ByEmail.Get(tx.Ctx, tx.Via, "nobody"); !errors.Is(err, group.ErrInvalidArgument) {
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
		c := newClubs().Indexed()
		r := clubRig{T: t, Clubs: c, Ctx: patiently(t), Via: fleettest.Start(t, 1, c).Node(0)}
		r.Must(r.Adds("owner", 1, "ann"))
		ctx, stop := context.WithCancel(r.Ctx)
		defer stop()
		commits := 0
		err := clubRig{T: t, Clubs: c, Ctx: ctx, Via: forgedMove{r.Via, &commits, stop}}.Atomically(func(tx clubRig) error {
			return errors.Join(tx.Removes("owner", 1), tx.Adds("a", 1, "ann"))
		})
		if err == nil || commits != 1 {
			t.Fatalf("after %d commits: %v", commits, err)
		}
		r.Owns("ann", "owner")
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
			r := startClubs(t, newClubs().Indexed(), fleet.Config{})
			r.Node.LoseErrands(func(request protocol.Request) bool { return request.Kind == c.lost })
			r.Has(c.from, 1, "ann")
			mover := r.ClubRig
			ctx, cancel := context.WithTimeout(r.Ctx, 500*time.Millisecond)
			defer cancel()
			mover.Ctx = ctx
			err := mover.Atomically(func(tx clubRig) error {
				return errors.Join(tx.Removes(c.from, 1), tx.Adds(c.to, 1, "ann"))
			})
			if (err == nil) != (c.want == c.to) {
				t.Fatalf("the move: %v", err)
			}
			empty := startClubs(t, r.Clubs, fleet.Config{})
			restored(t, empty.Node, view.RestoreOptions{Selection: view.Selection{Prefix: "t/"}}, r.BacksUp())
			empty.Owns("ann", c.want)
		})
	}
}
