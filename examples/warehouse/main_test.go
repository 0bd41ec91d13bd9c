package main

import (
	"errors"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"reflect"
	"strings"
	"sync"
	"testing"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/group/grouptest"
)

var dump = group.Query0WithMeta(warehouses, "dump", func(m group.Meta, w *Warehouse) (c contents, err error) {
	c.Warehouse = w
	err = errors.Join(
		readAll(m, stocks, &c.Stocks), readAll(m, districts, &c.Districts), readAll(m, customers, &c.Customers),
		readAll(m, history, &c.History), readAll(m, orders, &c.Orders), readAll(m, undelivered, &c.Undelivered),
		readAll(m, orderLines, &c.Lines),
	)
	return c, err
})

func readAll[K, R any](m group.Meta, table *group.TableOf[K, R], into *[]R) error {
	for row, err := range table.In(m).All() {
		if err != nil {
			return err
		}
		*into = append(*into, row)
	}
	return nil
}

func loaded(t *testing.T, s size) group.Caller {
	fleet := grouptest.NewFleet(t, warehouses)
	if err := load(t.Context(), fleet, s); err != nil {
		t.Fatal(err)
	}
	return fleet
}

// dumpAll returns the contents of the warehouses by their IDs.
func dumpAll(t *testing.T, c group.Caller, s size) map[int]contents {
	all := make(map[int]contents)
	for id := 1; id <= s.warehouses; id++ {
		var err error
		if all[id], err = dump.Call(t.Context(), c, warehouseName(id)); err != nil {
			t.Fatal(err)
		}
	}
	return all
}

func TestAConcurrentMixKeepsTheConsistencyConditions(t *testing.T) {
	grouptest.RequireTx(t)
	s := scaled(3, 0)
	fleet := loaded(t, s)
	terminals := make([]terminal, 6)
	var running sync.WaitGroup
	for i := range terminals {
		terminals[i] = terminal{size: s, caller: fleet, home: i%s.warehouses + 1, district: i + 1, remote: remoteShares{10, 50}}
		running.Go(func() {
			for range 100 {
				if _, err := terminals[i].next(t.Context()); err != nil {
					t.Error(err)
				}
			}
		})
	}
	running.Wait()

	all := dumpAll(t, fleet, s)
	b := make(balances)
	for _, terminal := range terminals {
		b.add("acknowledged orders", nil, -terminal.ordered)
		b.add("acknowledged payments", nil, -terminal.paid)
	}
	for id := range all {
		b.addWarehouse(s, all[id])
		b.addOrders(s, all, id)
	}
	for account, sum := range b {
		if sum != 0 {
			t.Errorf("condition %q is off by %d at %v", account.condition, sum, account.where)
		}
	}
}

// balances has the difference between the two sides of each condition. Those with numbers are from clause 3.3.2.
type balances map[account]int64

type account struct {
	condition string
	where     at
}

// at is a warehouse, and then a district and an order or a customer, or else an item.
type at [3]int

func (b balances) add(condition string, where []int, amount int64) {
	a := account{condition: condition}
	copy(a.where[:], where)
	b[a] += amount
}

func (b balances) require(condition string, where []int, holds bool) {
	if !holds {
		b.add(condition, where, 1)
	}
}

func (b balances) addWarehouse(s size, c contents) {
	w := c.Warehouse.ID
	b.add("1", []int{w}, c.Warehouse.YTD)
	b.add("8", []int{w}, c.Warehouse.YTD)
	b.add("acknowledged payments", nil, c.Warehouse.YTD-int64(len(c.Customers))*firstPayment)
	for _, d := range c.Districts {
		b.add("1", []int{w}, -d.YTD)
		b.add("9", []int{w, d.ID}, d.YTD)
		b.add("2", []int{w, d.ID}, int64(d.NextOrder-1))
		b.add("11", []int{w, d.ID}, int64(-s.deliveredOrders()))
		b.add("acknowledged orders", nil, int64(d.NextOrder-1-s.customers))
	}
	for _, e := range c.History {
		b.add("8", []int{w}, -e.Amount)
		b.add("9", []int{w, e.District}, -e.Amount)
		b.add("10", []int{e.CustomerWarehouse, e.Customer.District, e.Customer.ID}, e.Amount)
	}
	for _, customer := range c.Customers {
		where := []int{w, customer.District, customer.ID}
		b.add("10", where, customer.Balance)
		b.add("12", where, customer.Balance+customer.YTDPayment)
		b.add("11", where[:2], int64(-customer.Deliveries)) // the specification's form holds only until the first delivery
	}
	for _, stock := range c.Stocks {
		b.add("pieces sold", []int{w, stock.Item}, int64(stock.YTD))
		b.add("remote lines", []int{w, stock.Item}, int64(stock.RemoteOrders))
	}
}

func (b balances) addOrders(s size, all map[int]contents, w int) {
	byKey := make(map[OrderKey]Order)
	for _, o := range all[w].Orders {
		byKey[o.OrderKey] = o
		where := []int{w, o.District, o.ID}
		b.add("2", where[:2], -1)
		b.require("2", where, o.ID < all[w].Districts[o.District-1].NextOrder)
		b.add("4 and 6", where, int64(o.Lines))
		b.add("11", where[:2], 1)
		if o.Carrier == 0 {
			b.add("5", where, 1)
		}
	}
	for _, key := range all[w].Undelivered {
		where := []int{w, key.District, key.ID}
		b.add("5", where, -1)
		b.add("11", where[:2], -1)
		b.require("2 and 3", where, byKey[OrderKey{key.District, key.ID + 1}].Carrier == 0) // no later order is delivered
	}
	for _, l := range all[w].Lines {
		order, where := byKey[OrderKey{l.District, l.Order}], []int{w, l.District, l.Order}
		b.add("4 and 6", where, -1)
		b.require("7", where, l.Delivered.IsZero() == (order.Carrier == 0))
		if !l.Delivered.IsZero() {
			b.add("10", []int{w, l.District, order.Customer}, -l.Amount)
			b.add("12", []int{w, l.District, order.Customer}, -l.Amount)
		}
		if l.Order <= s.customers {
			continue // it was loaded
		}
		b.add("pieces sold", []int{l.Supplier, l.Item}, int64(-l.Quantity))
		b.require("the supplier's district info", where, l.DistrictInfo == all[l.Supplier].Stocks[l.Item-1].DistrictInfo[l.District-1])
		if l.Supplier != w {
			b.add("remote lines", []int{l.Supplier, l.Item}, -1)
		}
	}
}

func TestAnUnknownItemUndoesAnOrderInAllWarehouses(t *testing.T) {
	s := scaled(2, 0)
	fleet := loaded(t, s)
	before := dumpAll(t, fleet, s)
	for supplier := 1; supplier <= 2; supplier++ {
		lines := []CartLine{{Item: 1, Supplier: 1, Quantity: 1}, {Item: 1, Supplier: 2, Quantity: 1}, {s.items + 1, supplier, 1}}
		_, err := NewOrder(t.Context(), fleet, Cart{Warehouse: 1, Customer: CustomerKey{1, 1}, Lines: lines})
		if !errors.Is(err, errNotFound) {
			t.Fatalf("the error is %v", err)
		}
	}
	if !reflect.DeepEqual(before, dumpAll(t, fleet, s)) {
		t.Error("the warehouses have changed")
	}
}

func TestTheQueriesSeeARemoteOrder(t *testing.T) {
	s, ctx := scaled(2, 0), t.Context()
	fleet := loaded(t, s)
	customer := CustomerKey{District: 3, ID: 7}
	lines := []CartLine{{Item: 1, Supplier: 1, Quantity: 2}, {Item: 2, Supplier: 2, Quantity: 3}}
	invoice, err := NewOrder(ctx, fleet, Cart{Warehouse: 1, Customer: customer, Lines: lines})
	if err != nil {
		t.Fatal(err)
	}
	all := dumpAll(t, fleet, s)
	if got, want := invoice.Lines[1].InStock, all[2].Stocks[1].Quantity; got != want {
		t.Errorf("the invoice shows %d pieces in the supplier's stock, want %d", got, want)
	}
	status, err := orderStatus.Call(ctx, fleet, warehouseName(1), CustomerRef{CustomerKey: customer})
	if err != nil || status.Order.ID != invoice.Order || status.Order.AllLocal || len(status.Lines) != 2 {
		t.Errorf("the status of order %d is %+v, %v", invoice.Order, status, err)
	}
	low := make(map[int]bool)
	for _, l := range all[1].Lines {
		if l.District == customer.District && l.Order > invoice.Order-20 && all[1].Stocks[l.Item-1].Quantity < 50 {
			low[l.Item] = true
		}
	}
	if got, err := stockLevel.Call(ctx, fleet, warehouseName(1), StockCheck{customer.District, 50}); err != nil || got != len(low) {
		t.Errorf("%d items are low (%v), want %d", got, err, len(low))
	}
}

// The count leaves out blank lines, comments, type declarations, the loader and the driver.
func TestTheApplicationIsShort(t *testing.T) {
	count := 0
	for _, name := range []string{"schema.go", "order.go", "payment.go", "delivery.go", "queries.go"} {
		source, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		files := token.NewFileSet()
		file, err := parser.ParseFile(files, name, source, 0)
		if err != nil {
			t.Fatal(err)
		}
		lines := strings.Split(string(source), "\n")
		for _, d := range file.Decls {
			if d, ok := d.(*ast.GenDecl); ok && d.Tok == token.TYPE {
				clear(lines[files.Position(d.Pos()).Line-1 : files.Position(d.End()).Line])
			}
		}
		for _, line := range lines {
			if line = strings.TrimSpace(line); line != "" && !strings.HasPrefix(line, "//") {
				count++
			}
		}
	}
	if t.Log(count, "lines"); count > 320 {
		t.Errorf("it has %d lines of code", count)
	}
}
