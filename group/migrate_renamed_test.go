package group_test

import (
	"testing"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/group/grouptest"
)

type (
	firstOrder    struct{ Price, Coupon int }
	renamedOrder  struct{ Cents int }
	migratedOrder struct{ Euros float64 }
)

func TestRenamedAndDroppedOutlastAMigrationOfRows(t *testing.T) {
	old, next := script(t), script(t)
	old.do(nil, putting(group.Table(old.Definition, "orders", func(firstOrder) int { return 1 }), firstOrder{250, 7}))
	orders := group.Table(next.Definition, "orders", func(migratedOrder) int { return 1 }).Dropped("Coupon")
	group.MigrateRows(orders, 1, func(o renamedOrder) (migratedOrder, error) { return migratedOrder{float64(o.Cents) / 100}, nil }).Renamed("Price", "Cents")
	next.replace(old)
	next.ask(nil, having(orders, 1, migratedOrder{2.5}))
	next.do(nil, putting(orders, migratedOrder{3}))
}

func TestRenamedAndDroppedOutlastAMigrationOfTheState(t *testing.T) {
	old := group.DefineObject("order", func() *firstOrder { return new(firstOrder) })
	set := group.Command0(old, "set", func(o *firstOrder) (group.None, error) { *o = firstOrder{250, 7}; return group.None{}, nil })
	next := group.DefineObject("order", func() *migratedOrder { return new(migratedOrder) }).Dropped("Coupon")
	group.Migrate(next, 1, func(o *renamedOrder) (*migratedOrder, error) { return &migratedOrder{float64(o.Cents) / 100}, nil }).Renamed("Price", "Cents")
	double := group.Command0(next, "double", func(o *migratedOrder) (float64, error) { o.Euros *= 2; return o.Euros, nil })
	g := grouptest.New(t, old)
	if _, err := set.Call(t.Context(), g, "g"); err != nil {
		t.Fatal(err)
	}
	g.Deploy(next)
	if euros, err := double.Call(t.Context(), g, "g"); euros != 5 || err != nil {
		t.Errorf("%v, %v", euros, err)
	}
}
