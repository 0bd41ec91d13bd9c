package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"sync/atomic"

	"github.com/raftfleet/raftfleet/group"
)

// A customer has about 200 bytes. Its e-mail address is in no order, and its serial number only grows, like a time.
type customer struct {
	ID, Serial, Cents int64
	Email             string
	Rest              []byte
}

func emailOf(id int64) string { return fmt.Sprintf("%016x@example.com", uint64(id)*0x9e3779b97f4a7c15) }

func newCustomer(id int64) customer {
	return customer{ID: id, Serial: id, Email: emailOf(id), Rest: newBankRow(0).Rest[:148]}
}

// A shop is a type of objects with a table of customers.
type shop struct {
	*group.Definition[bool]
	customers *group.TableOf[int64, customer]
	open      *group.Operation0[bool, group.None]
	insert    *group.Operation[bool, customer, group.None]
	pay       *group.Operation[bool, [2]int64, group.None] // an ID and cents
	read      *group.Operation[bool, int64, customer]
	catchUp   func(context.Context, group.Caller) error // nil without an index
	inserted  atomic.Int64                              // by the loads
}

func newShop(name string) *shop {
	s := &shop{Definition: group.DefineObject(name, func() *bool { return new(bool) }).OnDemand(group.OnDemand{})}
	s.customers = group.Table(s.Definition, "customers", func(c customer) int64 { return c.ID })
	read := func(m group.Meta, _ *bool, id int64) (customer, error) {
		c, found, err := s.customers.In(m).Get(id)
		if err == nil && !found {
			err = fmt.Errorf("customer %d is missing", id)
		}
		return c, err
	}
	s.read = group.QueryWithMeta(s.Definition, "read", read)
	s.open = group.Command0(s.Definition, "open", func(open *bool) (group.None, error) {
		*open = true
		return group.None{}, nil
	})
	s.insert = group.CommandWithMeta(s.Definition, "insert", func(m group.Meta, _ *bool, c customer) (group.None, error) {
		return group.None{}, s.customers.In(m).Insert(c)
	})
	s.pay = group.CommandWithMeta(s.Definition, "pay", func(m group.Meta, _ *bool, p [2]int64) (group.None, error) {
		c, err := read(m, nil, p[0])
		if err != nil {
			return group.None{}, err
		}
		c.Cents += p[1]
		return group.None{}, s.customers.In(m).Put(c)
	})
	return s
}

// shops are one build of three types that differ only in their indexes.
type shops struct {
	plain, unique, lagging *shop
	byEmail                *group.GlobalIndexOf[string, customer]
	bySerial               *group.GlobalIndexOf[int64, customer]
}

// A ShopBuild has the names of the types that have their index.
type ShopBuild struct{ Indexed []string }

func newShops(build ShopBuild) shops {
	s := shops{plain: newShop("plain"), unique: newShop("unique"), lagging: newShop("lagging")}
	if slices.Contains(build.Indexed, "unique") {
		s.byEmail = group.GlobalIndex(s.unique.customers, "email", func(c customer) string { return c.Email }).Unique()
		s.unique.catchUp = s.byEmail.CatchUp
	}
	if slices.Contains(build.Indexed, "lagging") {
		s.bySerial = group.GlobalIndex(s.lagging.customers, "serial", func(c customer) int64 { return c.Serial })
		s.lagging.catchUp = s.bySerial.CatchUp
	}
	return s
}

func (s shops) types() []group.Type { return []group.Type{s.plain, s.unique, s.lagging} }

// shopCalls are the calls of the loads. The first rows IDs are imported, and dealt out to the objects in turn.
type shopCalls struct {
	shops
	rows, objects int64
	remote        group.Caller
}

// A shopLoad is a call to repeat, and what waits for the index that it changes.
type shopLoad struct {
	name    string
	catchUp func(context.Context, group.Caller) error // may be nil
	call    func(context.Context) error
}

func (c *shopCalls) object(s *shop, id int64) string {
	return fmt.Sprintf("%s-%06d", s.TypeName(), id%c.objects)
}

func (c *shopCalls) writeCSV(file string, s *shop) error {
	f, err := os.Create(file)
	if err != nil {
		return err
	}
	out := bufio.NewWriterSize(f, 1<<20)
	fmt.Fprintln(out, "object,id,serial,cents,email,rest")
	for id := range c.rows {
		row := newCustomer(id)
		fmt.Fprintf(out, "%s,%d,%d,0,%s,\\x%x\n", c.object(s, id), id, row.Serial, row.Email, row.Rest)
	}
	return errors.Join(out.Flush(), f.Close())
}

func (c *shopCalls) updates(s *shop) shopLoad {
	return shopLoad{"update-" + s.TypeName(), s.catchUp, func(ctx context.Context) error {
		id := rand.N(c.rows)
		return onlyError(s.pay.Call(ctx, c.remote, c.object(s, id), [2]int64{id, 1}))
	}}
}

func (c *shopCalls) transfers() shopLoad {
	s := c.plain
	return shopLoad{"transfer", nil, func(ctx context.Context) error {
		from, to := rand.N(c.rows), rand.N(c.rows)
		for from%c.objects == to%c.objects {
			to = rand.N(c.rows)
		}
		return group.Transact(ctx, c.remote, s.pay.On(c.object(s, from), [2]int64{from, -1}), s.pay.On(c.object(s, to), [2]int64{to, 1}))
	}}
}

// insert adds the next customer to a random object.
func (c *shopCalls) insert(ctx context.Context, s *shop) (id int64, err error) {
	id = c.rows + s.inserted.Add(1)
	return id, onlyError(s.insert.Call(ctx, c.remote, c.object(s, rand.N(c.objects)), newCustomer(id)))
}

func (c *shopCalls) inserts(s *shop) shopLoad {
	return shopLoad{"insert-" + s.TypeName(), s.catchUp, func(ctx context.Context) error { return onlyError(c.insert(ctx, s)) }}
}

// queries read the same rows as lookups, but know their objects.
func (c *shopCalls) queries() shopLoad {
	return shopLoad{"query", nil, func(ctx context.Context) error {
		id := rand.N(c.rows)
		return onlyError(c.unique.read.Call(ctx, c.remote, c.object(c.unique, id), id))
	}}
}

func (c *shopCalls) lookups() shopLoad {
	return shopLoad{"lookup", nil, func(ctx context.Context) error {
		id := rand.N(c.rows)
		hit, found, err := c.byEmail.Get(ctx, c.remote, emailOf(id))
		if err == nil && (!found || hit.Row.ID != id || hit.Object != c.object(c.unique, id)) {
			err = fmt.Errorf("the lookup of customer %d has found customer %d in %q", id, hit.Row.ID, hit.Object)
		}
		return err
	}}
}

const pageRows = 50

// pages begin at random rows. Each row of a page is in another object, if there are enough objects.
func (c *shopCalls) pages() shopLoad {
	return shopLoad{"page", nil, func(ctx context.Context) error {
		first := rand.N(c.rows - pageRows)
		page, err := c.bySerial.From(first).Page(ctx, c.remote, "", pageRows)
		if err != nil {
			return err
		}
		for i := range int64(pageRows) {
			if len(page.Rows) != pageRows || page.Rows[i].Row.ID != first+i {
				return fmt.Errorf("the page from customer %d has %d rows, and row %d is missing or wrong", first, len(page.Rows), i)
			}
		}
		return nil
	}}
}
