package grouptest

import (
	"testing"

	"github.com/raftfleet/raftfleet/internal/testing/tuning"
)

func TestMain(m *testing.M) {
	tuning.CollectLess()
	m.Run()
}
