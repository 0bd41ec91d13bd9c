package nodes_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/group"
)

func awaitCaughtUp(t *testing.T, nodes ...*fleet.Node) {
	t.Helper()
	for _, n := range nodes {
		for began := time.Now(); n.CaughtUp(t.Context()) != nil; time.Sleep(10 * time.Millisecond) {
			if time.Since(began) > 2*time.Minute { // of virtual time
				t.Fatal(n.CaughtUp(t.Context()))
			}
		}
	}
}

func TestRedundancyIsShownAsLostUntilANodeHasCaughtUp(t *testing.T) {
	t.Parallel()
	for name, existing := range map[string]bool{"groups fell asleep without it": true,
		"groups were created without it": false} {
		t.Run(name, func(t *testing.T) {
			fleettest.Synctest(t, func(t *testing.T) {
				const groups = 20
				tallies := group.DefineObject("tally", func() *int { return new(int) }).OnDemand(group.OnDemand{})
				add := group.Command0(tallies, "add", func(n *int) (int, error) { *n++; return *n, nil })
				f, ctx := fleettest.Start(t, 3, tallies), t.Context()
				write := func() {
					t.Helper()
					for i := range groups {
						if _, err := add.Call(ctx, f.Node(0), fmt.Sprint("t", i)); err != nil {
							t.Fatal(err)
						}
					}
				}
				third := f.Node(2).Name()
				check := func(atRisk int) {
					t.Helper()
					for i := range groups {
						s, err := f.Node(0).GroupStatus(ctx, fmt.Sprint("t", i))
						if err != nil || s.AtRisk != (atRisk > 0) {
							t.Fatalf("with %d groups at risk: %+v, %v", atRisk, s, err)
						}
						for _, m := range s.Members {
							if down := s.AtRisk && m.Node == third; m.LagUnknown != down || down && m.Lag == 0 {
								t.Fatalf("with %d groups at risk: %+v", atRisk, m)
							}
						}
					}
					if s, err := f.Node(0).Status(ctx); err != nil || s.GroupsAtRisk != atRisk {
						t.Fatalf("%d groups are at risk, want %d; %v", s.GroupsAtRisk, atRisk, err)
					}
				}
				if existing {
					write()
				}
				f.Stop(2)
				time.Sleep(5 * time.Second)
				write()
				time.Sleep(10 * time.Second)
				check(groups)
				awaitCaughtUp(t, f.Nodes()...) // a node that is down does not fail the others

				f.Start(2)
				awaitCaughtUp(t, f.Node(2))
				check(0)
				f.Stop(1)
				write()
			})
		})
	}
}

func TestCaughtUpIgnoresADrainButNotALostQuorum(t *testing.T) {
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		f, ctx := fleettest.Start(t, 4), t.Context()
		drained := f.Node(3)
		if err := f.Node(0).Drain(ctx, drained.Name()); err != nil {
			t.Fatal(err)
		}
		time.Sleep(10 * time.Second)
		awaitCaughtUp(t, f.Nodes()...)
		if drained.Ready() == nil {
			t.Error("a drained node is ready")
		}
		f.Stop(1, 2, 3)
		time.Sleep(10 * time.Second)
		if f.Node(0).CaughtUp(ctx) == nil {
			t.Error("a node without a quorum passes the probe")
		}
		f.Start(1, 2, 3)
		awaitCaughtUp(t, f.Nodes()...)
	})
}
