package model_test

import (
	"testing"

	"github.com/raftfleet/raftfleet/internal/testing/integration"
	"github.com/raftfleet/raftfleet/internal/testing/model/work"
	"github.com/raftfleet/raftfleet/internal/testing/sim"
)

func TestHazard486_Work(t *testing.T) {
	integration.Only(t)
	search(t, work.New(sim.Rig(nil), work.Theme(*theme)), 2, 40)
}
