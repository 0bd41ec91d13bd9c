package client_test

import (
	"errors"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/group"
)

func TestOnlyQueriesReadThePast(t *testing.T) {
	jars := group.DefineObject("jar", func() *int { return new(int) }).OnDemand(group.OnDemand{}).KeepHistory(time.Hour)
	fill := group.CommandWithMeta(jars, "fill", func(m group.Meta, n *int, _ group.None) (time.Time, error) { *n++; return m.Time, nil })
	count := group.Query0(jars, "count", func(n *int) (int, error) { return *n, nil })
	f, ctx := start(t, 1, func(c *fleet.Config) { c.Types = []group.Type{jars} }), t.Context()
	c := connect(t, adminToken, addresses(f)...)
	first, err := fill.Call(ctx, c, "a", group.None{})
	if err != nil {
		t.Fatal(err)
	}
	is(t, 1)(count.Call(ctx, c, "a", group.AsOf(first))) // so all later changes have a later time
	if _, err := fill.Call(ctx, c, "a", group.None{}, group.AsOf(first)); err != nil {
		t.Fatal(err)
	}
	for _, through := range []group.Caller{c, f.Node(0)} {
		is(t, 2)(count.Call(ctx, through, "a"))
		is(t, 1)(count.Call(ctx, through, "a", group.AsOf(first)))
		encoded := []byte("\x05count\x80") // the name of the query, and an empty argument
		if got, err := through.Query(ctx, "a", encoded, group.AsOf(first)); err != nil || string(got) != "\x01" {
			t.Errorf("a query of the past without a type through %T: %q, %v", through, got, err)
		}
		fails(t, errorOf(count.Call(ctx, through, "a", group.AsOf(first.Add(time.Hour)))), group.ErrNoHistory, group.Final)
		for got, err := range through.Watch(ctx, "a", []byte("\x05count"), group.AsOf(first)) {
			if !errors.Is(err, group.ErrInvalidArgument) {
				t.Errorf("a watch of the past through %T: %q, %v", through, got, err)
			}
			break
		}
	}
}
