package client_test

import (
	"errors"
	"testing"

	"github.com/raftfleet/raftfleet/fleet/client"
	"github.com/raftfleet/raftfleet/group"
)

func TestKeys(t *testing.T) {
	f, ctx := start(t, 3), t.Context()
	c, other := newLossy(t, f), connect(t, adminToken, addresses(f)...)
	is(t, 1)(add.Call(ctx, c, "ann", 1))
	pay := func() (int, error) { return add.Call(ctx, c, "ann", 10, group.WithKey("order-17")) }
	is(t, 11)(loseAnswer(c, pay, func() { awaitBalance(t, f.Node(2), "ann", 11) }))
	is(t, 11)(add.Call(ctx, other, "ann", 10, group.WithKey("order-17")))
	is(t, 11)(add.Call(ctx, f.Node(2), "ann", 10, group.WithKey("order-17")))
	is(t, 11)(balance.Call(ctx, c, "ann", group.WithKey("order-17")))

	fails(t, errorOf(add.Call(ctx, other, "ann", 20, group.WithKey("order-17"))), group.ErrKeyReused, group.Final)
	fails(t, errorOf(add.Call(ctx, other, "ann", 20, group.WithKey(""))), group.ErrInvalidArgument, group.Final)
	fails(t, add.CallAll(ctx, other, "ann", []int{1, 2}, group.WithKey("many"))[1].Err, group.ErrInvalidArgument, group.Final)
	is(t, 1)(deliver.Call(ctx, other, "nails", 1, group.WithKey("first")))
	if _, err := deliver.Call(ctx, other, "nails", 1, group.WithKey("second")); !errors.Is(err, group.ErrTooManyKeys) {
		t.Error(err)
	}
}

func TestTransactions(t *testing.T) {
	f, ctx := start(t, 3), t.Context()
	c := newLossy(t, f)
	is(t, 10)(add.Call(ctx, c, "ann", 10))
	transfer := func() ([2]int, error) {
		from, to := add.On("ann", -3), add.On("bob", 3)
		err := group.Transact(ctx, c, from, to)
		return [2]int{from.Result(), to.Result()}, err
	}
	is(t, [2]int{7, 3})(transfer())
	is(t, [2]int{4, 6})(loseAnswer(c, transfer, func() { awaitBalance(t, f.Node(2), "bob", 6) }))

	err := group.Transact(ctx, c, add.On("ann", 7), add.On("bob", -7))
	if step, ok := errors.AsType[*group.StepError](err); !ok || step.Group != "bob" || !errors.Is(err, errEmpty) {
		t.Errorf("a step that fails: %v", err)
	}
	for _, caller := range []group.Caller{c, f.Node(2), c} {
		if err := group.TransactWithKey(ctx, caller, "order-17", add.On("ann", -1), add.On("bob", 1)); err != nil {
			t.Fatal(err)
		}
	}

	// The token allows wallets only.
	err = group.Transact(ctx, c, add.On("ann", -1), deliver.On("nails", 1))
	if call := fails(t, err, client.ErrForbidden, group.Final); call.Op != "transaction" || call.Group != "nails" {
		t.Error(err)
	}
	is(t, 1)(deliver.Call(ctx, f.Node(2), "nails", 1))
	if err := group.Transact(ctx, c, add.On("ann", -1), add.On("nails", 1)); !errors.Is(err, group.ErrWrongType) {
		t.Errorf("a step that names another type than its group has: %v", err)
	}
	is(t, 3)(balance.Call(ctx, c, "ann"))
	is(t, 7)(balance.Call(ctx, c, "bob"))
}

func TestTransactionsOneAfterAnotherShareAKeySlot(t *testing.T) {
	f, ctx := start(t, 3), t.Context()
	c := newLossy(t, f)
	pay := func(n int) (int, error) {
		to := add.On("bob", n)
		err := group.Transact(ctx, c, add.On("ann", n), to)
		return to.Result(), err
	}
	for c.FreeKeySlots() == 0 { // until a node has said that the fleet knows slots
		is(t, 0)(pay(0))
	}
	is(t, 1)(pay(1))
	is(t, 2)(loseAnswer(c, func() (int, error) { return pay(1) }, func() { awaitBalance(t, f.Node(2), "bob", 2) }))
	is(t, 3)(pay(1))
	is(t, 1)(c.FreeKeySlots(), nil)
}
