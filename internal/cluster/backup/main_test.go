package backup

import (
	"testing"

	"github.com/raftfleet/raftfleet/internal/base/bufpool"
	"github.com/raftfleet/raftfleet/internal/testing/tuning"
)

func TestMain(m *testing.M) {
	bufpool.OverwriteReleased()
	tuning.CollectLess()
	m.Run()
}
