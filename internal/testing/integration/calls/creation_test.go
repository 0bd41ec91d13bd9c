package calls_test

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/client"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/group/grouptest"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/data/relation"
	"github.com/raftfleet/raftfleet/internal/node/adminapi"
	"github.com/raftfleet/raftfleet/internal/testing/model/editing"
	"github.com/raftfleet/raftfleet/internal/testing/testbed"
)

// savings is a type whose objects must be created.
type savings struct {
	*group.Definition[int]
	open, topUp, credit *group.Operation[int, int, int]
	balance, end        *group.Operation0[int, int]
}

func newSavings() savings {
	d := group.DefineObject("saving", func() *int { return new(int) }).OnDemand(group.OnDemand{})
	add := func(cents *int, by int) (int, error) {
		if *cents += by; *cents < 0 {
			return 0, errors.New("overdrawn")
		}
		return *cents, nil
	}
	return savings{
		Definition: d,
		credit:     group.Command(d, "credit", add),
		open:       group.Command(d, "open", add).CreatesNew(),
		topUp:      group.Command(d, "top_up", add).Creates(),
		balance:    group.Query0(d, "balance", func(cents *int) (int, error) { return *cents, nil }),
		end: group.Command0WithMeta(d, "end", func(m group.Meta, cents *int) (int, error) {
			group.End(m)
			return *cents, nil
		}),
	}
}

// gives returns a function that checks the result of a call.
func gives(t *testing.T, want int) func(int, error) {
	return func(got int, err error) {
		t.Helper()
		if err != nil || got != want {
			t.Errorf("got %d and %v, want %d", got, err, want)
		}
	}
}

// failsWith returns a function that checks that a call has failed for good.
func failsWith(t *testing.T, want error) func(int, error) {
	return func(got int, err error) {
		t.Helper()
		if !errors.Is(err, want) || group.OutcomeOf(err) != group.Final || group.IsTemporary(err) {
			t.Errorf("got %d and %v, want the final error %v", got, err, want)
		}
	}
}

// onEveryCaller runs a test against package grouptest, a node and a client. node is nil for the first.
func onEveryCaller(t *testing.T, typ group.Type, test func(t *testing.T, c group.Caller, node *fleet.Node)) {
	t.Run("grouptest", func(t *testing.T) { test(t, grouptest.NewFleet(t, typ), nil) })
	t.Run("node", func(t *testing.T) {
		fleettest.Synctest(t, func(t *testing.T) {
			node := fleettest.Start(t, 3, typ).Node(1)
			test(t, node, node)
		})
	})
	t.Run("client", func(t *testing.T) {
		cfg := testConfig(t, "n1")
		cfg.Types = append(cfg.Types, typ)
		node := activate(t, "z", cfg)
		c, err := client.New(client.Config{Addresses: []string{node.AdminAddr()}, CallTimeout: cfg.CallTimeout})
		noErrors(t, err)
		defer c.Close()
		test(t, c, node)
	})
}

func TestHazard460_OnlyACreatingCommandCreates(t *testing.T) {
	t.Parallel()
	s := newSavings()
	onEveryCaller(t, s, func(t *testing.T, c group.Caller, node *fleet.Node) {
		ctx, notFound := t.Context(), failsWith(t, group.ErrNotFound)
		notFound(s.balance.Call(ctx, c, "ann"))
		notFound(s.credit.Call(ctx, c, "ann", 5, group.WithKey("early")))
		all := s.credit.CallAll(ctx, c, "ann", []int{1, 2})
		notFound(all[1].Value, all[1].Err)
		_, err := group.CallJSON(ctx, c, s, "ann", "credit", []byte("1"), false, group.WithKey("json"))
		notFound(0, err)
		if node != nil {
			awaitListed(ctx, t, node, 0)
		}

		if _, err := s.open.Call(ctx, c, "ann", -1); err == nil {
			t.Error("an overdrawn account is opened")
		}
		notFound(s.balance.Call(ctx, c, "ann"))
		gives(t, 0)(s.open.Call(ctx, c, "ann", 0, group.WithKey("open"))) // it exists, although its state is zero
		gives(t, 0)(s.open.Call(ctx, c, "ann", 0, group.WithKey("open")))
		failsWith(t, group.ErrExists)(s.open.Call(ctx, c, "ann", 7))
		gives(t, 5)(s.credit.Call(ctx, c, "ann", 5, group.WithKey("early")))
		gives(t, 6)(s.topUp.Call(ctx, c, "ann", 1))

		gives(t, 6)(s.end.Call(ctx, c, "ann"))
		notFound(s.balance.Call(ctx, c, "ann"))
		notFound(s.credit.Call(ctx, c, "ann", 1))
		notFound(s.credit.Call(ctx, c, "ann", 1, group.WithKey("late")))
		gives(t, 5)(s.credit.Call(ctx, c, "ann", 5, group.WithKey("early")))
		gives(t, 2)(s.open.Call(ctx, c, "ann", 2))
		gives(t, 3)(s.credit.Call(ctx, c, "ann", 1, group.WithKey("late")))
	})
}

func TestHazard460_TransactionsCreateOnlyWithACreatingCommand(t *testing.T) {
	t.Parallel()
	s := newSavings()
	onEveryCaller(t, s, func(t *testing.T, c group.Caller, node *fleet.Node) {
		ctx := t.Context()
		gives(t, 10)(s.open.Call(ctx, c, "m", 10))
		for _, typo := range []string{"a", "z"} { // before and after the other name
			err := group.TransactWithKey(ctx, c, "to-"+typo, s.credit.On("m", -1), s.credit.On(typo, 1))
			failsWith(t, group.ErrNotFound)(0, err)
			if step, _ := errors.AsType[*group.StepError](err); step == nil || step.Step != 1 {
				t.Errorf("the error does not name the step: %#v", err)
			}
			credit := func(tx group.Caller) (int, error) { return s.credit.Call(ctx, tx, typo, 1) }
			failsWith(t, group.ErrNotFound)(group.AtomicallyWithKey(ctx, c, s.KeyIn(typo, "k"), credit))
		}
		if node != nil {
			awaitListed(ctx, t, node, 0, "m")
		}
		noErrors(t, group.Transact(ctx, c, s.credit.On("m", -3), s.open.On("a", 1), s.credit.On("a", 2)))
		gives(t, 3)(s.balance.Call(ctx, c, "a"))
		failsWith(t, group.ErrExists)(0, group.Transact(ctx, c, s.open.On("b", 1), s.open.On("b", 1)))
		gives(t, 4)(group.Atomically(ctx, c, func(tx group.Caller) (int, error) {
			if _, err := s.credit.Call(ctx, tx, "z", 1); !errors.Is(err, group.ErrNotFound) {
				return 0, fmt.Errorf("before its creation: %v", err)
			}
			_, opened := s.open.Call(ctx, tx, "z", 1)
			_, credited := s.credit.Call(ctx, tx, "z", 3)
			cents, err := s.balance.Call(ctx, tx, "z")
			return cents, errors.Join(opened, credited, err)
		}))
		gives(t, 7)(s.balance.Call(ctx, c, "m"))
	})
}

func TestHazard460_OnlyAnEditThatInsertsCreates(t *testing.T) {
	t.Parallel()
	type profile struct{ Name string }
	d := group.DefineObject("profile", func() *profile { return new(profile) })
	group.Command0(d, "open", func(*profile) (int, error) { return 0, nil }).Creates()
	length := group.Query0(d, "length", func(p *profile) (int, error) { return len(p.Name), nil })
	ctx, f := t.Context(), grouptest.NewFleet(t, d)
	f.Add("ann", d)
	edit := func(mode relation.Mode) (problems int) {
		columns, cells := editing.CellsOf(profile{"Ann"})
		outcome, _ := editing.Send(ctx, f, d, relation.Edit{
			Table: relation.Table{Type: "profile", Kind: relation.States, Columns: columns},
			Mode:  mode, Changes: []relation.Change{{Object: "ann", Rows: 1, Cells: cells}},
		})
		return len(outcome.Problems)
	}
	gives(t, 0)(edit(relation.Delete), nil)
	gives(t, 1)(edit(relation.Update), nil)
	failsWith(t, group.ErrNotFound)(length.Call(ctx, f, "ann"))
	gives(t, 0)(edit(relation.Insert), nil)
	gives(t, 3)(length.Call(ctx, f, "ann"))
}

// The key makes the group linger after its end.
func TestHazard460_AnAddedObjectThatHasEndedIsNotFound(t *testing.T) {
	t.Parallel()
	d := group.DefineObject("visit", func() *int { return new(int) })
	once := group.Command0WithMeta(d, "once", func(m group.Meta, _ *int) (int, error) {
		group.End(m)
		return 1, nil
	}).Creates()
	read := func(n *int) (int, error) { return *n, nil }
	query, command := group.Query0(d, "query", read), group.Command0(d, "command", read)
	fleettest.Synctest(t, func(t *testing.T) {
		ctx, node := t.Context(), fleettest.Start(t, 1, d).Node(0)
		gives(t, 0)(0, node.AddConsensusGroup(ctx, "ann", 1, d))
		gives(t, 1)(once.Call(ctx, node, "ann", group.WithKey("k")))
		for range 2 {
			failsWith(t, group.ErrNotFound)(query.Call(ctx, node, "ann"))
			failsWith(t, group.ErrNotFound)(command.Call(ctx, node, "ann"))
			failsWith(t, group.ErrNotFound)(command.Call(ctx, node, "ann", group.WithKey("other")))
			failsWith(t, group.ErrNotFound)(0, group.Transact(ctx, node, command.On("ann")))
			time.Sleep(2 * time.Minute)
		}
	})
}

func TestOneOfManyCallersCreatesANewObject(t *testing.T) {
	t.Parallel()
	s := newSavings()
	fleettest.Synctest(t, func(t *testing.T) {
		f := fleettest.Start(t, 3, s)
		next, stop := iter.Pull2(s.balance.Watch(t.Context(), f.Node(0), "ann"))
		defer stop()
		cents, err, _ := next()
		failsWith(t, group.ErrNotFound)(cents, err)
		var callers sync.WaitGroup
		var opened atomic.Int32
		for i := range 12 {
			callers.Go(func() {
				_, err := s.open.Call(t.Context(), f.Node(i%3), "ann", 5)
				if err == nil {
					opened.Add(1)
				} else {
					failsWith(t, group.ErrExists)(0, err)
				}
			})
		}
		callers.Wait()
		cents, err, _ = next()
		gives(t, 5)(cents, err)
		gives(t, 1)(int(opened.Load()), nil)
	})
}

func TestHazard460_AGroupThatWasOnlyAddedHoldsNoObject(t *testing.T) {
	t.Parallel()
	s := newSavings()
	lacksRow := group.Query0(s.Definition, "row", func(*int) (int, error) { return 0, group.ErrNotFound })
	check := func(t *testing.T, node *fleet.Node) {
		t.Helper()
		ctx := t.Context()
		var each, scanned []string
		for a, err := range lacksRow.Each(ctx, node, group.Filter{}) {
			failsWith(t, group.ErrNotFound)(0, err)
			each = append(each, a.Group)
		}
		schema, err := testbed.Scanner(node).Schema(ctx)
		noErrors(t, err)
		states := relation.Scan{Parts: []relation.Part{{Table: *relation.Find(schema.Tables, "saving")}}}
		noErrors(t, testbed.Scanner(node).Scan(ctx, states, func(b relation.Batch) error {
			scanned = append(scanned, b.Object)
			return nil
		}))
		if want := []string{"real"}; !slices.Equal(each, want) || !slices.Equal(scanned, want) {
			t.Errorf("Each finds %v, and a scan %v", each, scanned)
		}
		for _, name := range []string{"added", "tried", "unused"} {
			failsWith(t, group.ErrNotFound)(s.balance.Call(ctx, node, name))
		}
	}
	fleettest.Synctest(t, func(t *testing.T) {
		ctx, node := t.Context(), fleettest.Start(t, 3, s).Node(0)
		_, err := node.AddConsensusGroups(ctx, slices.Values([]string{"unused"}), 3, s)
		noErrors(t, err, node.AddConsensusGroup(ctx, "added", 3, s), node.AddConsensusGroup(ctx, "tried", 3, s))
		failsWith(t, group.ErrNotFound)(s.credit.Call(ctx, node, "tried", 1, group.WithKey("k")))
		transfer := func() error {
			return group.TransactWithKey(ctx, node, "t", s.credit.On("real", 0), s.credit.On("tried", 0))
		}
		gives(t, 0)(s.open.Call(ctx, node, "real", 0))
		failsWith(t, group.ErrNotFound)(0, transfer())
		check(t, node)

		file, _ := backUp(t, node, view.BackupOptions{})
		node = fleettest.Start(t, 3, s).Node(0)
		restored(t, node, view.RestoreOptions{}, file)
		check(t, node)
		gives(t, 1)(s.open.Call(ctx, node, "added", 1))
		gives(t, 1)(s.open.Call(ctx, node, "tried", 1))
		gives(t, 2)(s.credit.Call(ctx, node, "tried", 1, group.WithKey("k")))
		noErrors(t, transfer())
	})
}

func TestAnArchivedObjectIsNotReportedAsMissing(t *testing.T) {
	t.Parallel()
	s := newSavings()
	onEveryCaller(t, s, func(t *testing.T, c group.Caller, node *fleet.Node) {
		if node == nil {
			return // package grouptest has no archives
		}
		gives(t, 1)(s.open.Call(t.Context(), node, "ann", 1))
		noErrors(t, node.RemoveConsensusGroup(t.Context(), "ann", fleet.Keep()))
		if _, err := s.credit.Call(t.Context(), c, "ann", 1); !strings.Contains(fmt.Sprint(err), "is archived") {
			t.Errorf("the error is %v", err)
		}
	})
}

func TestTheStreamOfAnEndedObjectIsBroken(t *testing.T) {
	t.Parallel()
	s, cfg := newSavings(), testConfig(t, "n1")
	events := group.Stream[int](s.Definition, "events")
	cfg.Types = append(cfg.Types, s)
	ctx, node, after := t.Context(), activate(t, "z", cfg), group.Position{Incarnation: 1, Number: 1}
	gives(t, 1)(s.open.Call(ctx, node, "ann", 1))
	gives(t, 1)(s.end.Call(ctx, node, "ann"))
	_, err := events.Read(ctx, node, "ann", after, 1)
	failsWith(t, group.ErrStreamBroken)(0, err)
	for _, err := range events.Follow(ctx, node, "ann", after) {
		failsWith(t, group.ErrStreamBroken)(0, err)
	}
	web := http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	answer, err := web.Get("http://" + node.AdminAddr() + "/v1/types/saving/groups/ann/follow/events?after=1-1")
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	gives(t, http.StatusGone)(answer.StatusCode, nil)
}

func TestHazard460_ARewindUndoesACreation(t *testing.T) {
	t.Parallel()
	s := newSavings()
	s.KeepHistory(time.Hour)
	fleettest.Synctest(t, func(t *testing.T) {
		f, ctx := fleettest.Start(t, 3, s), t.Context()
		node := f.Node(0)
		gives(t, 1)(s.open.Call(ctx, node, "old", 1))
		time.Sleep(5 * time.Second)
		before := f.Now()
		time.Sleep(5 * time.Second)
		gives(t, 2)(s.open.Call(ctx, node, "new", 2))
		failsWith(t, group.ErrNotFound)(s.balance.Call(ctx, node, "new", group.AsOf(before)))
		rewind(t, node, view.RewindOptions{Type: "saving", To: before})
		gives(t, 1)(s.balance.Call(ctx, node, "old"))
		failsWith(t, group.ErrNotFound)(s.balance.Call(ctx, node, "new"))
		failsWith(t, group.ErrNotFound)(s.credit.Call(ctx, node, "new", 1))
		gives(t, 3)(s.open.Call(ctx, node, "new", 3))
	})
}

func TestDoctorWarnsBeforeATypeReachesMaxLingering(t *testing.T) {
	t.Parallel()
	d := group.DefineObject("picky", func() *int { return new(int) }).OnDemand(group.OnDemand{MaxLingering: 10})
	reject := group.Command0(d, "reject", func(*int) (int, error) { return 0, errors.New("no") })
	fleettest.Synctest(t, func(t *testing.T) {
		ctx, node := t.Context(), fleettest.Start(t, 1, d).Node(0)
		time.Sleep(15 * time.Second) // the cluster version rises
		for count := 1; count <= 9; count++ {
			_, _ = reject.Call(ctx, node, fmt.Sprint("typo/", count), group.WithKey("k"))
			awaitListed(ctx, t, node, count)
			status, err := node.Status(ctx)
			if _, warns := problemOf(status, "lingering_limit"); err != nil || warns != (count == 9) {
				t.Errorf("with %d of 10 groups: %v, %v", count, status.Problems, err)
			}
		}
		time.Sleep(5 * time.Minute)
		status, err := node.Status(ctx)
		if _, warns := problemOf(status, "lingering_limit"); err != nil || warns {
			t.Errorf("with rejections that can be forgotten: %v, %v", status.Problems, err)
		}
	})
}

func TestTheAPIAnswersAsHTTPStatusSays(t *testing.T) {
	t.Parallel()
	s, cfg := newSavings(), testConfig(t, "n1")
	crash := group.Command0(s.Definition, "crash", func(*int) (int, error) { panic("a bug") })
	full := group.Command0(s.Definition, "full", func(*int) (int, error) { return 0, group.ErrTooManyPending })
	cfg.Types = append(cfg.Types, s)
	node := activate(t, "z", cfg)
	statusOf := func(err error) int {
		e, _ := errors.AsType[*httpapi.Error](adminapi.APIError(err))
		if e == nil {
			return 500
		}
		return e.Status
	}
	ctx := t.Context()
	_, missing := s.credit.Call(ctx, node, "ann", 1)
	gives(t, 1)(s.open.Call(ctx, node, "ann", 1))
	_, exists := s.open.Call(ctx, node, "ann", 1)
	_, own := s.credit.Call(ctx, node, "ann", -5)
	for want, o := range map[int]*group.Operation0[int, int]{500: crash, 503: full} {
		_, err := o.Call(ctx, node, "ann")
		if got, _ := group.HTTPStatus(err); got != want || statusOf(err) != 422 {
			t.Errorf("%v: the status is %d, want %d; the API answers %d", err, got, want, statusOf(err))
		}
	}
	all := []error{missing, exists, own}
	for i, want := range []int{404, 409, 422} {
		gives(t, want)(statusOf(all[i]), nil)
	}
	for _, cause := range []error{
		group.ErrNoGroup, group.ErrNoMember, group.ErrMemberFailed, group.ErrOverloaded, group.ErrCommandTooLarge,
		group.ErrTooManySessions, group.ErrSessionExpired, group.ErrTooManyGroups, group.ErrKeyReused, group.ErrTooManyKeys,
		group.ErrAborted, group.ErrResultLost, group.ErrUnknownType, group.ErrWrongType, group.ErrUnknownOperation,
		group.ErrInvalidArgument, group.ErrNoJSON, group.ErrIndexNotReady, group.ErrNoHistory, group.ErrStateMismatch,
		context.DeadlineExceeded,
	} {
		for _, outcome := range []group.Outcome{group.Unknown, group.NotProposed, group.Final} {
			all = append(all, &group.CallError{Op: "command", Outcome: outcome, Err: cause})
		}
	}
	for _, err := range all {
		if got, known := group.HTTPStatus(fmt.Errorf("wrapped: %w", err)); !known || got != statusOf(err) {
			t.Errorf("%v: the status is %d (known: %v), and the API answers %d", err, got, known, statusOf(err))
		}
	}
	_, err := group.Atomically(ctx, node, func(group.Caller) (int, error) { return 0, errors.New("sold out") })
	if got, known := group.HTTPStatus(err); known || got != 500 {
		t.Errorf("the function's own error has the status %d (known: %v)", got, known)
	}
}
