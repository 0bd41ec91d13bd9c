package calls_test

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/client"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/group/grouptest"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/base/errortable"
	"github.com/raftfleet/raftfleet/internal/testing/testbed"
)

// everyWay has all ways to call the same types. The node and the client share a fleet.
type everyWay struct {
	node   *fleet.Node
	client *client.Client
	http   *httpapi.Client
	fake   *grouptest.Fleet
}

func startEveryWay(t *testing.T, types ...group.Type) everyWay {
	cfg := testConfig(t, "n1")
	cfg.Types = append(cfg.Types, types...)
	node := activate(t, "z", cfg)
	c, err := client.New(client.Config{Addresses: []string{node.AdminAddr()}, CallTimeout: cfg.CallTimeout})
	noErrors(t, err)
	t.Cleanup(func() { c.Close() })
	return everyWay{node, c, testbed.ClientOf(t, node), grouptest.NewFleet(t, types...)}
}

// seenIn returns all that a program can learn about an error without reading its text.
func seenIn(err error) string {
	var matches []string
	for _, row := range errortable.Rows() {
		if row.Name != "" && errors.Is(err, row.Err) {
			matches = append(matches, row.Name)
		}
	}
	_, answered := errors.AsType[*group.MachineError](err)
	status, known := group.HTTPStatus(err)
	return fmt.Sprintf("%v, answered %t, %v, temporary %t, status %d %t",
		matches, answered, group.OutcomeOf(err), group.IsTemporary(err), status, known)
}

// agree makes a call through the node, the client and grouptest, and returns the node's error.
func (w everyWay) agree(t *testing.T, what string, call func(group.Caller) error) error {
	t.Helper()
	onNode := call(w.node)
	for way, c := range map[string]group.Caller{"the client": w.client, "grouptest": w.fake} {
		if err := call(c); seenIn(err) != seenIn(onNode) {
			t.Errorf("%s: %s gives %s (%v), and the node %s (%v)", what, way, seenIn(err), err, seenIn(onNode), onNode)
		}
	}
	return onNode
}

// agreesWithHTTP compares the error of a call over HTTP with that of the same call on a node.
func agreesWithHTTP(t *testing.T, what string, overHTTP, onNode error) {
	t.Helper()
	status, _ := group.HTTPStatus(onNode)
	if _, answered := errors.AsType[*group.MachineError](onNode); answered && status >= 500 {
		status = 422 // see HTTPStatus
	}
	outcome := httpapi.OutcomeFinal
	if group.OutcomeOf(onNode) == group.Unknown {
		outcome = httpapi.OutcomeUnknown
	} else if group.IsTemporary(onNode) {
		outcome = httpapi.OutcomeNotDone
	}
	if e, _ := errors.AsType[*httpapi.Error](overHTTP); e == nil || e.Status != status || e.Outcome != outcome {
		t.Errorf("%s: HTTP gives %#v, want %d and %s", what, e, status, outcome)
	}
}

func errorIn[R any](_ R, err error) error { return err }

// endsAtFirst reports whether a watch ends with its first error, and returns that error.
func endsAtFirst[R any](ctx context.Context, watch func(context.Context) iter.Seq2[R, error]) (ends bool, first error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for _, err := range watch(ctx) {
		if first != nil {
			return false, first
		}
		first = err
		cancel()
	}
	return true, first
}

func TestAnOperationThatReturnsAnErrorOfTheTableBehavesAsItsRowSays(t *testing.T) {
	t.Parallel()
	var runs atomic.Int32
	fail := func(_ *int, row int) (int, error) { return 0, fmt.Errorf("mine: %w", errortable.Rows()[row].Err) }
	s := newSavings()
	query := group.Query(s.Definition, "ask", fail)
	command := group.Command(s.Definition, "fail", func(_ *int, row int) (int, error) {
		runs.Add(1)
		return fail(nil, row)
	})
	w, ctx := startEveryWay(t, s), t.Context()
	gives(t, 1)(s.open.Call(ctx, w.node, "ann", 1))
	gives(t, 1)(s.open.Call(ctx, w.fake, "ann", 1))

	for i, row := range errortable.Rows() {
		if !strings.HasPrefix(row.Name, "group.") {
			continue
		}
		call := httpapi.Operation{Group: "ann", Type: "saving", Argument: fmt.Append(nil, i)}
		runs.Store(0)
		err := w.agree(t, row.Name+" from a command", func(c group.Caller) error {
			return errorIn(command.Call(ctx, c, "ann", i))
		})
		call.Name = "fail"
		agreesWithHTTP(t, row.Name+" from a command", errorIn(w.http.Call(ctx, call, "")), err)
		if n := runs.Load(); n != 4 {
			t.Errorf("%s: four commands have run %d times", row.Name, n)
		}
		if matches := row.Own != errortable.AsText || row.Err == group.ErrResultLost; errors.Is(err, row.Err) != matches {
			t.Errorf("%s: errors.Is is not %t for %v", row.Name, matches, err)
		}

		runs.Store(0)
		w.agree(t, row.Name+" with a key", func(c group.Caller) error {
			return errorIn(command.Call(ctx, c, "ann", i, group.WithKey(row.Name)))
		})
		if stored := runs.Load() == 2; stored != (row.Key == errortable.Stored) { // the client repeats the node's key
			t.Errorf("%s: three commands with a key have run %d times", row.Name, runs.Load())
		}
		w.agree(t, row.Name+" from a step", func(c group.Caller) error {
			return group.Transact(ctx, c, command.On("ann", i))
		})
		w.agree(t, row.Name+" in a function", func(c group.Caller) error {
			return errorIn(group.Atomically(ctx, c, func(tx group.Caller) (int, error) {
				return command.Call(ctx, tx, "ann", i)
			}))
		})

		err = w.agree(t, row.Name+" from a query", func(c group.Caller) error {
			return errorIn(query.Call(ctx, c, "ann", i))
		})
		call.Name = "ask"
		agreesWithHTTP(t, row.Name+" from a query", errorIn(w.http.Query(ctx, call, false, 0)), err)
		w.agree(t, row.Name+" in a watch", func(c group.Caller) error {
			ends, err := endsAtFirst(ctx,
				func(ctx context.Context) iter.Seq2[int, error] { return query.Watch(ctx, c, "ann", i) })
			if ends != (row.Own == errortable.RejectsCall) {
				t.Errorf("%s: the watch of %T ends: %t", row.Name, c, ends)
			}
			return err
		})
	}
}

func TestTheFleetRejectsACallAlikeInEveryWay(t *testing.T) {
	t.Parallel()
	s := newSavings()
	s.KeepKeys(0, 1)
	plain := group.DefineObject("plain", func() *string { return new(string) })
	write := group.Command(plain, "write", func(*string, string) (int, error) { return 0, nil })
	scarce := group.DefineObject("scarce", func() *int { return new(int) }).OnDemand(group.OnDemand{MaxGroups: 1})
	touch := group.Command0(scarce, "touch", func(n *int) (int, error) { *n++; return 1, nil })
	w, ctx := startEveryWay(t, s, plain, scarce), t.Context()
	for _, c := range []group.Caller{w.node, w.fake} {
		gives(t, 1)(s.open.Call(ctx, c, "ann", 1, group.WithKey("first")))
		gives(t, 1)(touch.Call(ctx, c, "one"))
	}
	noErrors(t, w.node.AddConsensusGroup(ctx, "note", 1, plain))
	w.fake.Add("note", plain)

	huge := fmt.Sprintf("%q", strings.Repeat("x", group.Config{}.WithDefaults().MaxCommandBytes+1))
	half := strings.Repeat("x", len(huge)/2)
	err := w.agree(t, "a large transaction", func(c group.Caller) error {
		return group.Transact(ctx, c, write.On("note", half), write.On("note", half))
	})
	if !errors.Is(err, group.ErrCommandTooLarge) {
		t.Errorf("a large transaction gets %v", err)
	}
	types := map[string]group.Type{"saving": s, "plain": plain, "scarce": scarce}
	for want, o := range map[error]httpapi.Operation{
		group.ErrNoGroup:          {Type: "plain", Group: "nobody", Name: "write", Argument: []byte(`""`)},
		group.ErrWrongType:        {Type: "plain", Group: "ann", Name: "write", Argument: []byte(`""`)},
		group.ErrCommandTooLarge:  {Type: "plain", Group: "note", Name: "write", Argument: []byte(huge)},
		group.ErrInvalidArgument:  {Type: "plain", Group: "note", Name: "write", Argument: []byte("1")},
		group.ErrUnknownOperation: {Type: "plain", Group: "note", Name: "erase"},
		group.ErrTooManyGroups:    {Type: "scarce", Group: "two", Name: "touch"},
		group.ErrNotFound:         {Type: "saving", Group: "bob", Name: "credit", Argument: []byte("1")},
		group.ErrExists:           {Type: "saving", Group: "ann", Name: "open", Argument: []byte("1")},
		group.ErrKeyReused:        {Type: "saving", Group: "ann", Name: "credit", Argument: []byte("1"), Key: "first"},
		group.ErrTooManyKeys:      {Type: "saving", Group: "ann", Name: "credit", Argument: []byte("1"), Key: "second"},
	} {
		var key group.CallOption
		if o.Key != "" {
			key = group.WithKey(o.Key)
		}
		err := w.agree(t, want.Error(), func(c group.Caller) error {
			return errorIn(group.CallJSON(ctx, c, types[o.Type], o.Group, o.Name, o.Argument, false, key))
		})
		if !errors.Is(err, want) {
			t.Errorf("got %v, want %v", err, want)
		}
		if want != group.ErrCommandTooLarge { // the API has a lower limit of its own
			agreesWithHTTP(t, want.Error(), errorIn(w.http.Call(ctx, o, "")), err)
		}
	}
}

func TestARetryByIDLearnsThatItsObjectHasEnded(t *testing.T) {
	t.Parallel()
	s := newSavings()
	entered, proceed := make(chan struct{}), make(chan struct{})
	endSlowly := group.Command0WithMeta(s.Definition, "end_slowly", func(m group.Meta, _ *int) (int, error) {
		entered <- struct{}{}
		<-proceed
		group.End(m)
		return 0, nil
	})
	w, ctx := startEveryWay(t, s), t.Context()
	for name, key := range map[string]group.CallOption{"gone": nil, "lingering": group.WithKey("k")} {
		gives(t, 1)(s.open.Call(ctx, w.node, name, 1, key))
		ended := make(chan error)
		go func() { ended <- errorIn(endSlowly.Call(ctx, w.node, name)) }()
		<-entered
		var id group.CommandID
		for id.IsZero() { // on a busy machine, the time may be over before the command is sent
			short, cancel := context.WithTimeout(ctx, 50*time.Millisecond)
			lost, _ := errors.AsType[*group.CallError](errorIn(s.credit.Call(short, w.node, name, 5)))
			cancel()
			id = lost.CommandID
		}
		proceed <- struct{}{}
		noErrors(t, <-ended)

		for _, c := range []group.Caller{w.client, w.node, w.client} {
			_, err := s.credit.Call(ctx, c, name, 5, group.WithCommandID(id))
			if group.OutcomeOf(err) != group.NotProposed || group.IsTemporary(err) {
				t.Errorf("%s, through %T: %s: %v", name, c, seenIn(err), err)
			}
			call := httpapi.Operation{Group: name, Type: "saving", Name: "credit", Argument: []byte("5")}
			agreesWithHTTP(t, name, errorIn(w.http.Call(ctx, call, id.String())), err)
		}
	}
}
