package calls_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	sdk "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	"go.opentelemetry.io/otel/trace"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleetotel"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/group"
)

type tracedCounter struct{ Value int64 }

var (
	tracedCounters = group.Define("counter", func() *tracedCounter { return new(tracedCounter) })
	addTraced      = group.Command(tracedCounters, "add", func(c *tracedCounter, n int64) (int64, error) {
		if n < 0 {
			return 0, errors.New("only upward")
		}
		c.Value += n
		return c.Value, nil
	})
	countTraced = group.Query0(tracedCounters, "count", func(c *tracedCounter) (int64, error) { return c.Value, nil })
)

// traced starts a fleet of two nodes, each with a provider of its own as in two processes. It returns the spans of both, and the
// numbers of the node that leads the group "orders" and of the other one.
func traced(t *testing.T, sampler sdk.Sampler) (f *fleettest.Fleet, spans [2]*tracetest.SpanRecorder, provider trace.TracerProvider, leader, other int) {
	t.Helper()
	configs := make([]fleet.Config, 2)
	for i := range configs {
		spans[i] = tracetest.NewSpanRecorder()
		p := sdk.NewTracerProvider(sdk.WithSpanProcessor(spans[i]), sdk.WithSampler(sampler))
		configs[i] = fleet.Config{Types: []group.Type{tracedCounters, carts, gates}, Tracer: fleetotel.New(p)}
		provider = p
	}
	f = fleettest.StartWith(t, configs...)
	if err := f.Node(0).AddConsensusGroup(t.Context(), "orders", 2, tracedCounters); err != nil {
		t.Fatal(err)
	}
	leader = f.Leader("orders")
	return f, spans, provider, leader, 1 - leader
}

// awaitTrace returns the ended spans of one trace by name, once the wanted ones are among them.
func awaitTrace(t *testing.T, r *tracetest.SpanRecorder, id trace.TraceID, wanted ...string) map[string]sdk.ReadOnlySpan {
	t.Helper()
	for {
		found := make(map[string]sdk.ReadOnlySpan)
		for _, s := range r.Ended() {
			if s.SpanContext().TraceID() == id {
				found[s.Name()] = s
			}
		}
		if !slices.ContainsFunc(wanted, func(name string) bool { return found["raftfleet."+name] == nil }) {
			return found
		}
		time.Sleep(time.Millisecond) // a recorder has no event to wait for
	}
}

func wantBelow(t *testing.T, child, parent sdk.ReadOnlySpan) {
	t.Helper()
	if child.Parent().SpanID() != parent.SpanContext().SpanID() {
		t.Errorf("%s is not below %s", child.Name(), parent.Name())
	}
	if child.StartTime().Before(parent.StartTime()) || child.EndTime().Before(child.StartTime()) {
		t.Errorf("%s lasted from %s to %s, and %s began at %s", child.Name(), child.StartTime(), child.EndTime(), parent.Name(), parent.StartTime())
	}
}

// A trace goes on at the leader, which is another node.
func TestTraceOfACallToAnotherNode(t *testing.T) {
	t.Parallel()
	f, spans, provider, leader, other := traced(t, sdk.AlwaysSample())
	ctx, request := provider.Tracer("shop").Start(t.Context(), "GET /orders")
	id := request.SpanContext().TraceID()
	if n, err := addTraced.Call(ctx, f.Node(other), "orders", 1); err != nil || n != 1 {
		t.Fatal(n, err)
	}
	call, there := awaitTrace(t, spans[other], id, "command")["raftfleet.command"], awaitTrace(t, spans[leader], id, "leader", "commit", "apply")
	if call == nil || call.Parent().SpanID() != request.SpanContext().SpanID() {
		t.Fatalf("the call is not in the trace of its context: %v", call)
	}
	wantBelow(t, there["raftfleet.leader"], call)
	wantBelow(t, there["raftfleet.commit"], there["raftfleet.leader"])
	wantBelow(t, there["raftfleet.apply"], there["raftfleet.leader"])
	if there["raftfleet.apply"].StartTime().Before(there["raftfleet.commit"].EndTime()) {
		t.Error("the command was applied before it was committed")
	}

	ctx, request = provider.Tracer("shop").Start(t.Context(), "GET /orders/count")
	id = request.SpanContext().TraceID()
	if _, err := countTraced.Call(ctx, f.Node(other), "orders"); err != nil {
		t.Fatal(err)
	}
	wantBelow(t, awaitTrace(t, spans[leader], id, "apply")["raftfleet.leader"], awaitTrace(t, spans[other], id, "query")["raftfleet.query"])
}

// A call to the own node has the same spans.
func TestTraceOfACallToTheLeader(t *testing.T) {
	t.Parallel()
	f, spans, provider, leader, _ := traced(t, sdk.AlwaysSample())
	ctx, request := provider.Tracer("shop").Start(t.Context(), "GET /orders")
	if _, err := addTraced.Call(ctx, f.Node(leader), "orders", -1); err == nil {
		t.Fatal("the command was not refused")
	}
	all := awaitTrace(t, spans[leader], request.SpanContext().TraceID(), "command", "leader", "apply")
	wantBelow(t, all["raftfleet.leader"], all["raftfleet.command"])
	wantBelow(t, all["raftfleet.apply"], all["raftfleet.leader"])
	if s := all["raftfleet.command"].Status(); s.Description != "only upward" {
		t.Errorf("the span of a refused command says %+v", s)
	}
}

// What is not sampled leaves nothing on any node.
func TestCallsThatAreNotSampled(t *testing.T) {
	t.Parallel()
	f, spans, _, leader, other := traced(t, sdk.NeverSample())
	for _, n := range []int{leader, other} {
		if _, err := addTraced.Call(t.Context(), f.Node(n), "orders", 1); err != nil {
			t.Fatal(err)
		}
	}
	if got := len(spans[0].Ended()) + len(spans[1].Ended()); got != 0 {
		t.Errorf("%d spans", got)
	}
}

// awaitSpan returns the first span of a trace that has a name, a group, an operation and some more attributes. It also returns its attributes.
func awaitSpan(spans [2]*tracetest.SpanRecorder, id trace.TraceID, name, group, operation string, more ...string) (sdk.ReadOnlySpan, map[string]string) {
	for {
		for _, s := range append(spans[0].Ended(), spans[1].Ended()...) {
			has := make(map[string]string)
			for _, a := range s.Attributes() {
				has[strings.TrimPrefix(string(a.Key), "raftfleet.")] = fmt.Sprint(a.Value.AsInterface())
			}
			lacks := slices.ContainsFunc(more, func(key string) bool { return has[key] == "" })
			if s.SpanContext().TraceID() == id && s.Name() == "raftfleet."+name && has["group"] == group && has["operation"] == operation && !lacks {
				return s, has
			}
		}
		time.Sleep(time.Millisecond)
	}
}

const nap = 10 * time.Millisecond

var (
	carts   = group.DefineObject("cart", func() *int { return new(int) }).OnDemand(group.OnDemand{Replicas: 2})
	lines   = group.Table(carts, "lines", func(n int) int { return n })
	putLine = group.CommandWithMeta(carts, "put", func(m group.Meta, _ *int, n int) (int, error) {
		time.Sleep(nap)
		return 0, lines.In(m).Put(n)
	})
	getLine = group.QueryWithMeta(carts, "get", func(m group.Meta, _ *int, n int) (int, error) {
		time.Sleep(nap)
		n, _, err := lines.In(m).Get(n)
		return n, err
	})
)

func TestSpansShowTheCodeAndTheRowsOfObjects(t *testing.T) {
	t.Parallel()
	f, spans, provider, _, _ := traced(t, sdk.AlwaysSample())
	for _, node := range f.Nodes() { // each call is once at its leader, and once at the other node
		ctx, request := provider.Tracer("shop").Start(t.Context(), "request")
		_, err := putLine.Call(ctx, node, "alone", 1)
		_, asked := getLine.Call(ctx, node, "alone", 1)
		if err := errors.Join(err, asked, group.Transact(ctx, node, putLine.On("a", 1), putLine.On("b", 1), getLine.On("b", 1), getLine.On("c", 1))); err != nil {
			t.Fatal(err)
		}
		id := request.SpanContext().TraceID()
		for _, want := range []struct{ call, group, operation, read, written string }{
			{"command", "alone", "put", "0", "1"}, {"query", "alone", "get", "1", "0"},
			{"command", "a", "put", "0", "1"}, {"command", "b", "get,put", "1", "1"}, {"command", "c", "get", "1", "0"},
		} {
			awaitSpan(spans, id, want.call, want.group, want.operation)
			s, has := awaitSpan(spans, id, "apply", want.group, want.operation, "rows.read")
			if took := s.EndTime().Sub(s.StartTime()); took < nap || has["rows.read"] != want.read || has["rows.written"] != want.written {
				t.Errorf("%+v: the span took %s and has %v", want, took, has)
			}
		}
		awaitSpan(spans, id, "quorum", "alone", "get")
		awaitSpan(spans, id, "commit", "b", "get,put")
	}
}

var (
	gates       = group.DefineObject("gate", func() *int { return new(int) }).OnDemand(group.OnDemand{Replicas: 2})
	gateEntered = make(chan struct{}, 1)
	holdGate    = group.Command0(gates, "hold", func(*int) (int, error) {
		select {
		case gateEntered <- struct{}{}:
		default:
		}
		time.Sleep(5 * nap)
		return 0, nil
	})
)

func TestASpanShowsTheWaitForATransaction(t *testing.T) {
	t.Parallel()
	f, spans, provider, _, _ := traced(t, sdk.AlwaysSample())
	for { // until the command arrives before the transaction goes on
		ended := make(chan error, 1)
		go func() { ended <- group.Transact(t.Context(), f.Node(0), putLine.On("a", 1), holdGate.On("b")) }()
		<-gateEntered
		ctx, request := provider.Tracer("shop").Start(t.Context(), "request")
		if _, err := putLine.Call(ctx, f.Node(0), "a", 2); errors.Join(err, <-ended) != nil {
			t.Fatal("the command or the transaction failed:", err)
		}
		id := request.SpanContext().TraceID()
		awaitSpan(spans, id, "apply", "a", "put")
		if awaitTrace(t, spans[0], id)["raftfleet.lock"] != nil || awaitTrace(t, spans[1], id)["raftfleet.lock"] != nil {
			return
		}
	}
}
