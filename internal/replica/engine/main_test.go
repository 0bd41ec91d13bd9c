package engine

import (
	"testing"

	"github.com/raftfleet/raftfleet/internal/base/bufpool"
	"github.com/raftfleet/raftfleet/internal/testing/parallel"
)

func TestMain(m *testing.M) {
	bufpool.OverwriteReleased()
	parallel.Allow(32)
	m.Run()
}
