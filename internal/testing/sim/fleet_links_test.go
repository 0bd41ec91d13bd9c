package sim

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/internal/replica/engine/liveness"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
	probing "github.com/raftfleet/raftfleet/internal/testing/probe"
)

// These tests have fleets in which not all nodes exchange heartbeats.

const catalogVoters = 5

// withFewLinks returns the running machines that hear no more nodes than the catalog has voters.
func (r *outageRun) withFewLinks() []*machine {
	return slices.DeleteFunc(slices.Clone(r.machines), func(m *machine) bool {
		return !m.node.up || len(m.node.host.Health.Links().All()) > catalogVoters
	})
}

// expectQuiet checks that only the voters of a fleet without groups hear all nodes. It returns the other machines.
func (r *outageRun) expectQuiet(when string) []*machine {
	r.t.Helper()
	quiet := r.withFewLinks()
	if want := len(r.machines) - catalogVoters; len(quiet) != want {
		r.t.Fatalf("%s, %d nodes hear only the voters, want %d", when, len(quiet), want)
	}
	return quiet
}

func TestHazard430_StrangersWatchABrokenLinkUntilItWorks(t *testing.T) {
	integration.Only(t)
	withNodesInRegions(t, 11, func(r *outageRun) {
		quiet := r.expectQuiet("at first")
		a, b := quiet[0], quiet[1]
		r.breakLink(a, b, probing.Grace+time.Second, false)
		a.wire.CallAsync(b.node.id, []byte{byte(rpc.OpStart)}, time.Time{}, func([]byte, error) {})
		a.node.busy()
		r.Wait(probing.Grace)
		if l, _ := a.node.host.Health.Links().To(b.node.id); l.Relay == 0 {
			r.t.Errorf("the broken link has no relay: %+v", l)
		}
		doubts := !quiet[2].gossip.seen[b.node.id].member.Alive // otherwise it has no reason to watch
		if l, _ := quiet[2].node.host.Health.Links().To(b.node.id); doubts && l.RoundTrip == 0 || l.IsBad() {
			r.t.Errorf("a third node does not see that its own link works: %+v", l)
		}
		r.Wait(40*time.Second + liveness.WatchFor)
		r.expectQuiet("after the repair")
	})
}

func TestHazard430_WrongClocksAreOutvotedWithFewLinks(t *testing.T) {
	integration.Only(t)
	withNodesInRegions(t, 10, func(r *outageRun) {
		quiet := r.expectQuiet("at first")
		voters := slices.DeleteFunc(slices.Clone(r.machines), func(m *machine) bool { return slices.Contains(quiet, m) })
		// These are a minority of the fleet, but most of the clocks that the first one hears.
		wrong := []*node{quiet[0].node, voters[0].node, voters[1].node, voters[2].node}
		for _, n := range wrong {
			n.clock.shift += int64(time.Hour)
		}
		r.Wait(35 * time.Second) // longer than a leap is delayed
		for _, n := range r.nodes {
			off, reported := n.host.Clock.Now().Sub(r.Now()), n.host.Clock.ClockAhead() != 0
			if off.Abs() > liveness.ClockTolerance || reported != slices.Contains(wrong, n) {
				r.t.Errorf("the time of node %d is off by %v; it reports a wrong clock: %v", n.id, off, reported)
			}
		}
	})
}

func TestHazard430_ALinkBetweenZonesOfALargeFleetIsDead(t *testing.T) {
	integration.OnlyMore(t)
	withNodesInRegions(t, 12, func(r *outageRun) {
		r.addObjects()
		breakFor := r.breakAtCatalog(true, false)
		r.endure(probing.Grace, outageLasts, func() { breakFor(outageLasts) })
		r.awaitReturn(time.Minute)
	})
}

func TestAHundredNodesSurviveTheLossOfTheCatalogsLeader(t *testing.T) {
	integration.OnlyMore(t)
	t.Parallel()
	runInRegions(t, firstSeed(t), 100, func(r *outageRun) {
		r.expectQuiet("at first")
		callAll := func() {
			var calls []func(context.Context, *fleet.Node)
			for _, n := range r.names {
				calls = append(calls, func(ctx context.Context, api *fleet.Node) {
					probing.Call{Through: api, Object: n.text, Done: func(step string, err error) {
						if err != nil {
							t.Errorf("a %s of %s: %v", step, n.text, err)
						}
					}}.Command(ctx)
				})
			}
			r.operate(calls...)
		}
		for range 100 {
			r.newName("old")
		}
		callAll()
		r.crashFor(r.groupOf(r.catalog.id).leader(), time.Hour)
		r.newName("new")
		callAll()
	})
}
