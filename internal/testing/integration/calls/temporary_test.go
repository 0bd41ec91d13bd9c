package calls_test

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/client"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
)

// An object without room has applied nothing, so every kind of caller is told to retry. A state machine that returns the same error has kept
// its changes, also if its type asks it to become an object.
func TestOnlyAnObjectWithoutRoomIsTemporary(t *testing.T) {
	t.Parallel()
	type state struct{ Text string }
	full := func(d *group.Definition[state]) *group.Operation[state, int, int] {
		return group.Command(d.OnDemand(group.OnDemand{Replicas: 1}), "full", func(_ *state, i int) (int, error) {
			return 0, fmt.Errorf("later: %w", []error{group.ErrTooManyPending, group.ErrTooManyMessages, group.ErrNoSpace}[i])
		})
	}
	objects, machines := group.DefineObject("object", func() *state { return new(state) }), group.Define("machine", func() *state { return new(state) })
	before := group.Define("large", func() *state { return new(state) }).OnDemand(group.OnDemand{Replicas: 1})
	tooLarge := group.DefineObject("large", func() *state { return new(state) }).MaxStateBytes(1024)
	grow := func(s *state) (int, error) {
		s.Text = strings.Repeat("x", 5000)
		return 0, nil
	}
	growBefore := group.Command0(before, "grow", grow)
	group.Command0(tooLarge, "grow", grow)
	ops := map[string]*group.Operation[state, int, int]{"object": full(objects), "machine": full(machines), "large": full(tooLarge)}
	f := fleettest.StartWith(t, fleet.Config{Types: []group.Type{before}, Admin: "127.0.0.1:0", Local: true, Logger: slog.New(slog.DiscardHandler)})
	if _, err := growBefore.Call(t.Context(), f.Node(0), "large"); err != nil {
		t.Fatal(err)
	}
	f.Deploy(0, objects, machines, tooLarge)
	n := f.Node(0)
	remote, err := client.New(client.Config{Addresses: []string{n.AdminAddr()}})
	api, failed := httpapi.NewClient(n.AdminAddr(), httpapi.ClientOptions{})
	if err := errors.Join(err, failed); err != nil {
		t.Fatal(err)
	}
	defer remote.Close()
	defer api.Close()

	for name, op := range ops {
		want, outcome := name == "object", httpapi.OutcomeFinal
		if want {
			outcome = httpapi.OutcomeNotDone
		}
		for i := range 3 {
			if name == "large" && i == 2 {
				continue // a state machine has no tables, so only its own code can return their errors
			}
			for _, c := range []group.Caller{n, remote} {
				_, plain := op.Call(t.Context(), c, name, i)
				_, keyed := op.Call(t.Context(), c, name, i, group.WithKey(fmt.Sprint(i)))
				errs := []error{plain, keyed}
				if want {
					errs = append(errs, group.Transact(t.Context(), c, op.On(name, i), op.On("other", i)))
				}
				for _, err := range errs {
					if err == nil || !strings.Contains(err.Error(), "later") || group.IsTemporary(err) != want {
						t.Errorf("%s through %T: IsTemporary is not %t for %v", name, c, want, err)
					}
				}
			}
			_, err := api.Call(t.Context(), httpapi.Operation{Group: name, Type: name, Name: "full", Argument: fmt.Append(nil, i)}, "")
			if e, is := errors.AsType[*httpapi.Error](err); !is || e.Kind != httpapi.KindRejected || e.Outcome != outcome {
				t.Errorf("%s over HTTP: %#v, want the outcome %s", name, err, outcome)
			}
		}
	}

	remote.Close()
	if _, err := ops["object"].Call(t.Context(), remote, "object", 0); !errors.Is(err, client.ErrClosed) || group.IsTemporary(err) {
		t.Errorf("a closed client gives %v", err)
	}
}

func TestAnErrorAboutALimitNamesItsSetting(t *testing.T) {
	t.Parallel()
	notes := group.DefineObject("note", func() *string { return new(string) }).
		OnDemand(group.OnDemand{Replicas: 1, MaxGroups: 1}).MaxStateBytes(1024).KeepKeys(time.Hour, 1)
	write := group.Command(notes, "write", func(note *string, text string) (group.None, error) {
		*note = text
		return group.None{}, nil
	})
	n := fleettest.Start(t, 1, notes).Node(0)
	call := func(name string, size int, options ...group.CallOption) error {
		_, err := write.Call(t.Context(), n, name, strings.Repeat("x", size), options...)
		return err
	}
	if err := call("a", 1, group.WithKey("first")); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		setting   string
		err       error
		temporary bool
	}{
		{"MaxCommandBytes", call("a", 2<<20), false},
		{"MaxStateBytes", call("a", 2000), false},
		{"MaxGroups", call("b", 1), true},
		{"KeepKeys", call("a", 1, group.WithKey("second")), true},
	} {
		if c.err == nil || !strings.Contains(c.err.Error(), c.setting) || group.IsTemporary(c.err) != c.temporary {
			t.Errorf("want an error that names %s, and for which IsTemporary is %t: %v", c.setting, c.temporary, c.err)
		}
	}
}
