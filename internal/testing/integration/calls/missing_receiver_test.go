package calls_test

import (
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/group"
)

// The cases are those of the table in the guide to messages.
func TestAMessageToAMissingReceiver(t *testing.T) {
	t.Parallel()
	define := func(name string) (*group.Definition[int], *group.Operation[int, int, int]) {
		d := group.DefineObject(name, func() *int { return new(int) })
		return d, group.Command(d, "credit", func(n *int, by int) (int, error) { *n += by; return *n, nil })
	}
	onDemand, creates := define("on_demand")
	onDemand.OnDemand(group.OnDemand{})
	added, waits := define("added")
	explicit := newSavings()

	type replies struct{ Applied, NotFound int }
	senders := group.DefineObject("sender", func() *replies { return new(replies) }).OnDemand(group.OnDemand{})
	note := group.Command(senders, "note", func(s *replies, r group.Reply[int, int]) (group.None, error) {
		if r.Error == "" {
			s.Applied += r.Result
		} else if r.Is(group.ErrNotFound) {
			s.NotFound += r.Arg
		}
		return group.None{}, nil
	})
	send := group.Command0WithMeta(senders, "send", func(m group.Meta, _ *replies) (group.None, error) {
		noErrors(t, group.Ask(m, creates, "a", 1, note), group.Ask(m, explicit.credit, "b", 10, note),
			group.Ask(m, waits, "c", 100, note))
		return group.None{}, nil
	})
	show := group.Query0(senders, "show", func(s *replies) (replies, error) { return *s, nil })
	fleettest.Synctest(t, func(t *testing.T) {
		n, ctx := fleettest.Start(t, 1, onDemand, added, explicit, senders).Node(0), t.Context()
		expect := func(want replies) {
			t.Helper()
			time.Sleep(time.Minute)
			if got, err := show.Call(ctx, n, "s"); err != nil || got != want {
				t.Errorf("got %+v, %v; want %+v", got, err, want)
			}
		}
		_, err := send.Call(ctx, n, "s")
		noErrors(t, err)
		expect(replies{Applied: 1, NotFound: 10})
		noErrors(t, n.AddConsensusGroup(ctx, "c", 1, added))
		expect(replies{Applied: 101, NotFound: 10})
	})
}
