package model_test

import (
	"testing"

	"github.com/raftfleet/raftfleet/internal/testing/integration"
	"github.com/raftfleet/raftfleet/internal/testing/model/points"
	"github.com/raftfleet/raftfleet/internal/testing/sim"
)

func TestHazard493_Points(t *testing.T) {
	integration.Only(t)
	search(t, points.New(sim.Rig(nil), points.Theme(*theme)), 2, 40)
}

func TestPointsBesideManualBackups(t *testing.T) {
	search(t, points.New(sim.Rig(nil), points.Manual), 1, 10)
}
