package nodes_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/group"
)

// startLeavers starts nodes with LeaveOnShutdown, and adds the groups g0, g1 and so on with the value 1.
func startLeavers(t *testing.T, nodes, groups int) *fleettest.Fleet {
	f := fleettest.StartWith(t,
		slices.Repeat([]fleet.Config{{Types: []group.Type{counterType}, LeaveOnShutdown: true}}, nodes)...)
	for i := range groups {
		noErrors(t, f.Node(0).AddConsensusGroup(t.Context(), fmt.Sprint("g", i), 3, counterType))
		mustAdd(t, f.Node(0), fmt.Sprint("g", i), 1, 1)
	}
	return f
}

// shutDownAll shuts nodes down at the same time, with a grace period of 20 s.
func shutDownAll(t *testing.T, nodes ...*fleet.Node) []error {
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	errs := make([]error, len(nodes))
	var wg sync.WaitGroup
	for i, n := range nodes {
		wg.Go(func() { errs[i] = n.Shutdown(ctx, nil) })
	}
	wg.Wait()
	return errs
}

func TestHazard390_NodesLeaveForGoodDuringAPause(t *testing.T) {
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		f := startLeavers(t, 6, 12)
		stays := f.Node(5)
		noErrors(t, stays.Pause(t.Context(), "test", "maintenance"), stays.Drain(t.Context(), f.Node(1).Name()))
		noErrors(t, shutDownAll(t, f.Nodes()[:3]...)...)
		noErrors(t, shutDownAll(t, f.Node(0))...) // a second call has the same result
		eventually(t, "the fleet has forgotten the nodes", func() bool {
			s, err := stays.Status(t.Context())
			return err == nil && len(s.Nodes) == 3 && len(s.Catalog.Voters) == 3
		})
		f.Stop(3) // every group has three replicas again, and so does the catalog
		for i := range 12 {
			mustAdd(t, stays, fmt.Sprint("g", i), 1, 2)
		}
		noErrors(t, stays.Resume(t.Context(), "test"))
	})
}

func TestHazard390_ANodeThatIsNeededDoesNotReportSuccess(t *testing.T) {
	t.Parallel()
	for reason, size := range map[string]struct{ nodes, groups int }{
		"no other active node can take a member": {3, 1},
		"its vote in the catalog":                {1, 0},
	} {
		fleettest.Synctest(t, func(t *testing.T) {
			f := startLeavers(t, size.nodes, size.groups)
			err := shutDownAll(t, f.Node(0))[0]
			if !errors.Is(err, fleet.ErrStillNeeded) || !errors.Is(err, context.DeadlineExceeded) ||
				!strings.Contains(err.Error(), reason) {
				t.Errorf("the error is %v, want %q", err, reason)
			}
			f.Stop(0)
			f.Start(0)
			eventually(t, "the node is back in service", func() bool { return f.Node(0).Ready() == nil })
		})
	}
}

func TestHazard390_ALeaveWaitsForANodeThatComesLate(t *testing.T) {
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		f := startLeavers(t, 4, 8)
		f.Stop(3)
		leaves, left := f.Node(0), make(chan []error)
		go func() { left <- shutDownAll(t, leaves) }()
		time.Sleep(12 * time.Second) // an ordinary Shutdown has given up by now
		mustAdd(t, leaves, "g0", 1, 2)
		f.Start(3)
		noErrors(t, <-left...)
	})
}

func TestAThirdVoterOfTheCatalogCanLeave(t *testing.T) {
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		f := startLeavers(t, 3, 0)
		noErrors(t, shutDownAll(t, f.Node(0))...)
		noErrors(t, shutDownAll(t, f.Node(1))...)
		noErrors(t, f.Node(2).AddConsensusGroup(t.Context(), "g", 1, counterType))
	})
}
