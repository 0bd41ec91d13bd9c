package engine

import (
	"testing"

	"github.com/raftfleet/raftfleet/internal/buffer"
	"github.com/raftfleet/raftfleet/internal/testing/parallel"
)

func TestMain(m *testing.M) {
	buffer.OverwriteReleased()
	parallel.Allow(16)
	m.Run()
}
