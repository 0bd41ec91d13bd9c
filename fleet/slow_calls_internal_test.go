package fleet

import (
	"context"
	"io"
	"slices"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/admin/api"
	"github.com/raftfleet/raftfleet/internal/replica/engine/traffic"
)

// dawdler is a raw machine that calls a function for each command.
type dawdler func()

func (dawdler) TypeName() string                           { return "raw" }
func (d dawdler) NewMachine() group.Machine                { return d }
func (d dawdler) Apply(group.Meta, []byte) ([]byte, error) { d(); return nil, nil }
func (dawdler) Query([]byte) ([]byte, error)               { return nil, nil }
func (dawdler) Restore(io.Reader) error                    { return nil }
func (dawdler) Snapshot() (func(io.Writer) error, error) {
	return func(io.Writer) error { return nil }, nil
}

func TestTopShowsSlowOperationsWithoutATracer(t *testing.T) {
	var h *hurried
	const delay = 300 * time.Millisecond
	dawdle := func() { h.ahead.Add(int64(delay)) }
	cart := group.DefineObject("cart", func() *int { return new(int) }).OnDemand(group.OnDemand{})
	lines := group.Table(cart, "lines", func(n int) int { return n })
	put := group.CommandWithMeta(cart, "put", func(m group.Meta, _ *int, n int) (int, error) {
		dawdle()
		return 0, lines.In(m).Put(n)
	})
	get := group.QueryWithMeta(cart, "get", func(m group.Meta, _ *int, n int) (int, error) {
		dawdle()
		n, _, err := lines.In(m).Get(n)
		return n, err
	})
	later := group.CommandWithMeta(cart, "later", func(m group.Meta, _ *int, n int) (int, error) { return 0, put.Schedule(m, "key", m.Time, n) })
	raw := dawdler(dawdle)
	h = startHurried(t, Config{}, cart, raw)
	ctx := t.Context()
	_, err := put.Call(ctx, h, "a", 1)
	h.must(err)
	_, err = get.Call(ctx, h, "a", 1)
	h.must(err)
	h.must(group.Transact(ctx, h, later.On("a", 2), put.On("b", 3)))
	_, err = group.Atomically(ctx, h, func(tx group.Caller) (int, error) { return get.Call(ctx, tx, "a", 1) })
	h.must(err)
	h.must(h.AddConsensusGroup(ctx, "r", 1, raw))
	_, err = h.Command(ctx, "r", []byte("\x06secret argument"))
	h.must(err)

	for _, want := range []view.SlowOperation{
		{Type: "cart", Operation: "put", Kind: "command", Slowest: view.SlowCall{Group: "a", RowsWritten: 1}},
		{Type: "cart", Operation: "get", Kind: "query", Slowest: view.SlowCall{Group: "a", RowsRead: 1}},
		{Type: "cart", Operation: "get", Kind: "trial", Slowest: view.SlowCall{Group: "a", RowsRead: 1}},
		{Type: "cart", Operation: "put", Kind: "transaction", Slowest: view.SlowCall{Group: "b", RowsWritten: 1}},
		{Type: "cart", Operation: "put", Kind: "timer", Slowest: view.SlowCall{Group: "a", RowsWritten: 1}},
		{Type: "raw", Kind: "command", Slowest: view.SlowCall{Group: "r"}},
	} {
		got := h.awaitSlow(ctx, want).Slowest
		if w := want.Slowest; got.Code < delay.Seconds() || got.Group != w.Group || got.Node != "n" || got.RowsRead != w.RowsRead || got.RowsWritten != w.RowsWritten {
			t.Errorf("%+v, want %+v", got, want)
		}
	}
}

// awaitSlow returns what top shows of an operation, as its leader has measured it.
func (h *hurried) awaitSlow(ctx context.Context, want view.SlowOperation) view.SlowOperation {
	for {
		top, err := api.Ask(ctx, h.questions, api.Top, api.About{})
		h.must(err)
		if i := slices.IndexFunc(top.Slow, func(o view.SlowOperation) bool {
			return o.Type == want.Type && o.Operation == want.Operation && o.Kind == want.Kind && o.Slowest.Attempts == 0
		}); i >= 0 {
			return top.Slow[i]
		}
		time.Sleep(time.Millisecond)
	}
}

func TestAGroupThatTopLeavesOutTakesNoRowOfIt(t *testing.T) {
	d := defineNumber("number")
	touch := group.Command0(d, "touch", func(*int) (int, error) { return 0, nil })
	h := startHurried(t, Config{}, d)
	for _, name := range []string{"a", "b"} {
		_, err := touch.Call(t.Context(), h, name)
		h.must(err)
	}
	first := h.host.Reports.Busiest(traffic.BySize, 1, func(GroupID) bool { return true }).Groups[0].Group
	if rest := h.host.Reports.Busiest(traffic.BySize, 1, func(g GroupID) bool { return g != first }).Groups; len(rest) != 1 || rest[0].Group == first {
		t.Errorf("without group %s: %+v", first, rest)
	}
}

func TestTopShowsSlowQueriesThatPanicOrHaveNoGroup(t *testing.T) {
	var h *hurried
	const delay = 300 * time.Millisecond
	cart := group.DefineObject("cart", func() *int { return new(int) }).OnDemand(group.OnDemand{})
	get := group.Query0(cart, "get", func(*int) (int, error) {
		h.ahead.Add(int64(delay))
		return 0, nil
	})
	machine := group.Define("machine", func() *int { return new(int) })
	begin := group.Command0(machine, "begin", func(*int) (int, error) { return 0, nil })
	fail := group.Query0(machine, "fail", func(*int) (int, error) {
		h.ahead.Add(int64(delay))
		panic("a bug")
	})
	h = startHurried(t, Config{}, cart, machine)
	ctx := t.Context()
	_, err := get.Call(ctx, h, "absent")
	h.must(err)
	h.must(h.AddConsensusGroup(ctx, "g", 1, machine))
	_, err = begin.Call(ctx, h, "g")
	h.must(err)
	if _, err = fail.Call(ctx, h, "g"); err == nil {
		t.Fatal("the query has not failed")
	}
	for _, want := range []view.SlowOperation{{Type: "cart", Operation: "get", Kind: "query"}, {Type: "machine", Operation: "fail", Kind: "query"}} {
		if got := h.awaitSlow(ctx, want).Slowest; got.Code < delay.Seconds() {
			t.Errorf("%s: %+v", want.Operation, got)
		}
	}
}
