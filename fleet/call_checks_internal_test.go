package fleet

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/cache"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/cluster/backup"
	"github.com/raftfleet/raftfleet/internal/cluster/control"
	"github.com/raftfleet/raftfleet/internal/node/adminapi"
	"github.com/raftfleet/raftfleet/internal/node/serve"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/replica/engine/applier"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

type label struct{ Text string }

var (
	labelType = group.Define("label", func() *label { return &label{} })
	// It has the same name and argument as an operation of tally, which would accept it.
	labelAdd = group.Command(labelType, "add", func(l *label, by int) (int, error) { l.Text += fmt.Sprint(by); return len(l.Text), nil })
	labelLen = group.Query0(labelType, "len", func(l *label) (int, error) { return len(l.Text), nil })
)

func sessions(n *Node) int { return n.router.Sessions() }

func TestAnOperationOfAnotherTypeIsRefused(t *testing.T) {
	n := alone(t)
	_, err := labelAdd.Call(t.Context(), n, "g", 5)
	if !errors.Is(err, group.ErrWrongType) || OutcomeOf(err) != Final {
		t.Errorf("a command of another type: %v, outcome %s", err, OutcomeOf(err))
	}
	if _, err := labelLen.Call(t.Context(), n, "g", group.Local()); !errors.Is(err, group.ErrWrongType) {
		t.Errorf("a query of another type: %v", err)
	}
	if _, err := labelAdd.Call(t.Context(), n, catalog.GroupName, 5); !errors.Is(err, group.ErrWrongType) {
		t.Errorf("a command for the catalog: %v", err)
	}
	if sum, err := tallyAdd.Call(t.Context(), n, "g", 1); err != nil || sum != 1 {
		t.Errorf("then one of its own: %d, %v", sum, err)
	}

	// A route to an earlier group of the name is no reason to refuse the call.
	if err := n.RemoveConsensusGroup(t.Context(), "g"); err != nil {
		t.Fatal(err)
	}
	if err := n.AddConsensusGroup(t.Context(), "g", 1, labelType); err != nil {
		t.Fatal(err)
	}
	now, _ := n.catalog.Load().Group("g")
	route, _ := n.router.Table.Get("g")
	n.router.Table.Drop("g", route)
	n.router.Table.Put("g", cache.Route{Group: now.ID - 1, Type: "tally", Leader: n.id, Term: 9})
	if length, err := labelAdd.Call(t.Context(), n, "g", 5); err != nil || length != 1 {
		t.Errorf("a new group of another type: %d, %v", length, err)
	}
	if _, err := tallyAdd.Call(t.Context(), n, "g", 1); !errors.Is(err, group.ErrWrongType) {
		t.Errorf("a command of the type that it had before: %v", err)
	}
}

func TestACallWhoseContextHasEndedMakesNoAttempt(t *testing.T) {
	n := alone(t)
	if _, err := tallyAdd.Call(t.Context(), n, "g", 1); err != nil {
		t.Fatal(err)
	}
	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	over, cancel := context.WithDeadline(t.Context(), time.Now().Add(-time.Second))
	defer cancel()
	for _, ctx := range []context.Context{canceled, over} {
		_, err := tallyAdd.Call(ctx, n, "g", 1)
		var call *group.CallError
		if !errors.As(err, &call) || call.Outcome != NotProposed || call.Attempts != 0 || !errors.Is(err, ctx.Err()) {
			t.Errorf("a command: %v", err)
		}
		if _, err := n.Query(ctx, "g", nil); !errors.As(err, &call) || call.Attempts != 0 || !errors.Is(err, ctx.Err()) {
			t.Errorf("a query: %v", err)
		}
	}
	if sum, err := tallyAdd.Call(t.Context(), n, "g", 1); err != nil || sum != 2 {
		t.Errorf("the sum is %d, %v", sum, err)
	}
}

// When a group is removed, a node drops what it keeps for calls to that group.
func TestNoSessionIsKeptWithAGroupThatIsGone(t *testing.T) {
	n := alone(t)
	for i := range 20 {
		name := fmt.Sprint("short-", i)
		if err := n.AddConsensusGroup(t.Context(), name, 1, tallyType); err != nil {
			t.Fatal(err)
		}
		if _, err := tallyAdd.Call(t.Context(), n, name, 1); err != nil {
			t.Fatal(err)
		}
		// Remove it as another node would: this node learns of it only from the catalog.
		if err := n.control.Do(t.Context(), control.Request{Remove: &control.RemoveRequest{Name: name}}); err != nil {
			t.Fatal(err)
		}
	}
	for sessions(n) > 1 { // that with the catalog
		if t.Context().Err() != nil {
			t.Fatal(sessions(n))
		}
		time.Sleep(time.Millisecond)
	}
}

// A command with an unknown outcome is reported as such, even if its group was removed meanwhile, and a refused
// transfer is no internal error. The kind decides what the admin API and fleetctl report.
func TestKindsOfCallsAndTransfersThatFail(t *testing.T) {
	id := group.CommandID{Session: 1, Sequence: 2}
	removed := adminapi.APIError(&group.CallError{Op: "command", Group: "g", Attempts: 2, Outcome: Unknown, CommandID: id, Err: fmt.Errorf("group %q: %w", "g", ErrNoGroup)})
	if httpapi.KindOf(removed) != httpapi.KindUnknownOutcome || removed.(*httpapi.Error).CommandID != id.String() {
		t.Errorf("a command whose group was removed meanwhile is %s", httpapi.KindOf(removed))
	}
	never := adminapi.APIError(&group.CallError{Op: "command", Group: "g", Outcome: Final, Err: ErrNoGroup})
	if httpapi.KindOf(never) != httpapi.KindNotFound {
		t.Errorf("a command to a group that never was is %s", httpapi.KindOf(never))
	}
	if got := httpapi.KindOf(adminapi.APIError(fmt.Errorf("fleet: restore: %w", &backup.DamageError{Reason: "a test"}))); got != httpapi.KindInvalid {
		t.Errorf("a damaged backup is %s", got)
	}
	for refusal, want := range map[error]string{
		engine.ErrTransferAborted: httpapi.KindUnavailable, applier.ErrTransferring: httpapi.KindUnavailable, group.ErrInvalidArgument: httpapi.KindInvalid,
	} {
		_, err := rpc.ReadAnswer(1, "g", rpc.AnswerFor(fmt.Errorf("group %q: %w", "g", refusal)))
		if got := httpapi.KindOf(adminapi.APIError(fmt.Errorf("fleet: transfer: %w", err))); got != want {
			t.Errorf("%v is %s, want %s", refusal, got, want)
		}
	}
}

func TestTooManyGroupsHasTheSameOutcomeOverHTTP(t *testing.T) {
	for outcome, want := range map[group.Outcome]string{
		group.NotProposed: httpapi.OutcomeNotDone, group.Unknown: httpapi.OutcomeUnknown, group.Final: httpapi.OutcomeFinal,
	} {
		if e := adminapi.Classify(&group.CallError{Op: "command", Outcome: outcome, Err: group.ErrTooManyGroups}); e.Outcome != want {
			t.Errorf("%v becomes %s, want %s", outcome, e.Outcome, want)
		}
	}
}

// Other nodes ask the leader for a read index for each query that they answer. That is frequent, so it takes no
// goroutine here.
func TestAReadIndexTakesNoGoroutine(t *testing.T) {
	n := alone(t)
	g, _ := n.catalog.Load().Group("g")
	if _, err := tallyAdd.Call(t.Context(), n, "g", 1); err != nil {
		t.Fatal(err)
	}
	over := scheduler.NewScope(scheduler.System)
	over.Wait() // no request that needs a goroutine is served any more
	answered := make(chan []byte, 1)
	(&serve.Server{Exec: over, Ready: n.ready, Parts: n.server.Parts}).Request(2, rpc.AppendGroup(nil, rpc.OpReadIndex, g.ID, nil), func(b []byte) { answered <- b })
	index, err := rpc.ReadAnswer(n.id, "g", <-answered)
	if applied, _, _ := n.host.Calls.Applied(g.ID); err != nil || len(index) != 8 || binary.LittleEndian.Uint64(index) == 0 || binary.LittleEndian.Uint64(index) > applied {
		t.Fatalf("index %x of %d, %v", index, applied, err)
	}
}
