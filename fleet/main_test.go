package fleet_test

import (
	"testing"

	"github.com/raftfleet/raftfleet/internal/testing/offline"
	"github.com/raftfleet/raftfleet/internal/testing/parallel"
)

func TestMain(m *testing.M) {
	offline.ReplaceResolver()
	parallel.Main(m)
}
