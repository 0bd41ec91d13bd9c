package sim

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	fleetview "github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
	"github.com/raftfleet/raftfleet/internal/testing/tuning"
)

func TestDiskSpaceHolds(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	for seed := range tuning.Runs[uint64](1, 20) {
		hold(t, SpacePlan(1+seed))
	}
}

// smallFleet returns nodes in up to three zones with small volumes, and tables that each fill some percent of one.
func smallFleet(t *testing.T, nodes, replicas int, percents ...int64) *spaceRun {
	t.Parallel()
	p := SpacePlan(1)
	p.Size.Nodes, p.zones = nodes, min(nodes, 3)
	s := newWorld(p).newSpaceRun(func() int64 { return smallVolume })
	t.Cleanup(func() {
		if s.destroy(); s.failure != nil {
			t.Error(s.failure)
		}
	})
	for i := range percents {
		s.addShelf(&shelf{name: fmt.Sprint("shelf-", i), replicas: replicas})
	}
	for i, percent := range percents {
		s.fill(s.shelves[i], smallVolume*percent/100)
	}
	return s
}

// leaveFree lets another program take all but some percent of a node's volume.
func (s *spaceRun) leaveFree(place int, percent int64) {
	v := s.nodes[place].disk.volume
	v.foreign += v.free() - v.total*percent/100
}

func (s *spaceRun) drainFirst() {
	s.drained = s.machines[0]
	s.must("drain", func(ctx context.Context, api *fleet.Node) error { return api.Drain(ctx, "n0") })
}

func TestHazard283_ADrainWaitsForRoomAndSaysSo(t *testing.T) {
	integration.Only(t)
	s := smallFleet(t, 4, 3, 4, 4, 4, 4, 4, 4, 4, 4) // n0 and n3 share a zone
	s.leaveFree(3, 37)
	s.Wait(25 * time.Second)
	s.must("dry run", func(ctx context.Context, api *fleet.Node) error {
		o, err := api.WhatIf(ctx, fleetview.WhatIf{Drain: []string{"n0"}})
		if !strings.Contains(fmt.Sprint(o.Problems), "no other node has room") {
			t.Errorf("the dry run has the problems %+v", o.Problems)
		}
		return err
	})
	s.drainFirst()
	if s.settle(); s.result.Counts["drains that wait"] == 0 {
		t.Error("the drain does not wait:", s.describe())
	}
	s.nodes[3].disk.volume.foreign = 0
	if s.settle(); s.catalog.machine.NumHosted(s.nodes[0].id) > 0 {
		t.Error("the drain does not go on:", s.describe())
	}
}

func TestHazard283_AMoveThatWasPlannedWithOldFiguresStopsNoGroup(t *testing.T) {
	integration.Only(t)
	s := smallFleet(t, 4, 3, 8, 8, 8, 8)
	s.Wait(25 * time.Second)
	s.leaveFree(3, 24)
	s.drainFirst()
	s.settle()
}

func TestHazard284_ATableOfConstantSizeIsNeverRefused(t *testing.T) {
	s := smallFleet(t, 1, 1, 35)
	for range smallVolume / commandBytes {
		s.addRows(s.shelves[0])
		s.dropRows(s.shelves[0])
		s.Wait(100 * time.Millisecond)
	}
	if refused := s.result.Counts["writes refused"]; refused > 0 {
		t.Errorf("%d writes were refused: %s", refused, s.describe())
	}
}

func TestHazard284_ManySmallTablesFillHalfOfAVolume(t *testing.T) {
	s := smallFleet(t, 1, 1, 4, 4, 4, 4, 4, 4, 4, 4, 4, 4, 4)
	for i := range smallVolume / commandBytes { // logs and snapshots have these rows too
		table := s.shelves[i%len(s.shelves)]
		s.put(table, table.low)
	}
	if !s.awaitWrites() {
		t.Error("the data does not fit:", s.describe())
	}
}
