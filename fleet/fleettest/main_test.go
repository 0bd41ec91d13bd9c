package fleettest_test

import (
	"testing"

	"github.com/raftfleet/raftfleet/internal/testing/parallel"
)

func TestMain(m *testing.M) {
	parallel.Allow(8)
	m.Run()
}
