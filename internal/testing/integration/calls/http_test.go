package calls_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/group/queue"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
)

func TestANodeThatOnlyCallsIsReadyWhileItHearsItsFleet(t *testing.T) {
	t.Parallel()
	store := activate(t, "z", testConfig(t, "store"))
	front, err := fleet.Open(t.Context(), testConfig(t, "front", store.GossipAddr()))
	if err != nil {
		t.Fatal(err)
	}
	defer front.Close()
	for front.Ready() != nil {
		time.Sleep(10 * time.Millisecond)
	}
	store.Close()
	for front.Ready() == nil {
		time.Sleep(10 * time.Millisecond)
	}
}

// A command that waits counts as a watch. There is room for one, so the second caller is refused, which shows that the first one waits.
func TestReceiveWaitsOverHTTP(t *testing.T) {
	t.Parallel()
	cfg := testConfig(t, "n1")
	cfg.Types, cfg.AdminMaxWatches = append(cfg.Types, queue.Type), 1
	c := clientOf(t, activate(t, "z", cfg))
	ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
	defer cancel()
	call := func(op, argument string) string {
		b, err := c.Call(ctx, httpapi.Operation{Group: "q", Type: "queue", Name: op, Argument: []byte(argument)}, "")
		return string(b) + httpapi.KindOf(err)
	}
	if got := call("receive", `{"wait_ms":-1}`); got != httpapi.KindInvalid {
		t.Errorf("a negative wait: %s", got)
	}
	got := make(chan string, 2)
	for range 2 {
		go func() { got <- call("receive", `{"wait_ms":3600000}`) }()
	}
	if first := <-got; first != httpapi.KindOverloaded {
		t.Fatalf("the second caller: %s", first)
	}
	if pushed := call("push", `{"body":"hello"}`); !strings.Contains(pushed, `"added":true`) {
		t.Fatal(pushed)
	}
	if second := <-got; !strings.Contains(second, `"body":"hello"`) {
		t.Errorf("the first caller: %s", second)
	}
}
