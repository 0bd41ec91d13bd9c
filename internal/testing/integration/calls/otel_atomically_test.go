package calls_test

import (
	"slices"
	"testing"

	"go.opentelemetry.io/otel/attribute"
	sdk "go.opentelemetry.io/otel/sdk/trace"

	"github.com/raftfleet/raftfleet/group"
)

var tallyCart = group.Command0(carts, "tally", func(n *int) (int, error) { *n++; return *n, nil })

func TestTraceOfATransactionFunction(t *testing.T) {
	t.Parallel()
	f, spans, provider, _, _ := traced(t, sdk.AlwaysSample())
	for i, n := range f.Nodes() { // one of them leads
		if _, err := tallyCart.Call(t.Context(), n, "cart"); err != nil {
			t.Fatal(err)
		}
		ctx, request := provider.Tracer("shop").Start(t.Context(), "POST /cart")
		runs := 0
		_, err := group.AtomicallyWithKey(ctx, n, carts.KeyIn("cart", n.Name()), func(tx group.Caller) (int, error) {
			count, err := tallyCart.Call(ctx, tx, "cart")
			if runs++; err == nil && (runs == 2 || runs == 3) { // the first run is a rehearsal
				_, err = tallyCart.Call(t.Context(), n, "cart")
			}
			return count, err
		})
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, s := range spans[i].Ended() {
			if s.Parent().SpanID() != request.SpanContext().SpanID() {
				continue
			}
			text := s.Name()
			for _, a := range s.Attributes() {
				text += " " + a.Value.String()
			}
			got = append(got, text)
		}
		const key, call, commit = "raftfleet.trial cart (key)", "raftfleet.trial cart tally", "raftfleet.transaction cart"
		want := []string{
			key, call, key, call, commit, "raftfleet.conflict cart 1",
			key, call, commit, "raftfleet.conflict cart 2",
			key, "raftfleet.hold cart", call, commit,
		}
		if !slices.Equal(got, want) {
			t.Errorf("the spans are %q, want %q", got, want)
		}

		traced, request := provider.Tracer("shop").Start(t.Context(), "PUT /cart")
		if _, err := group.Atomically(t.Context(), n, func(tx group.Caller) (int, error) { return putLine.Call(traced, tx, "cart", i) }); err != nil {
			t.Fatal(err)
		}
		code := awaitTrace(t, spans[f.Leader("cart")], request.SpanContext().TraceID(), "apply")["raftfleet.apply"]
		for _, want := range []attribute.KeyValue{attribute.String("raftfleet.operation", "put"), attribute.Int("raftfleet.rows.written", 1)} {
			if !slices.Contains(code.Attributes(), want) {
				t.Errorf("the leader's span has %v, without %v", code.Attributes(), want)
			}
		}
	}
}
