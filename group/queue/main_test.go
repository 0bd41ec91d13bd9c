package queue_test

import (
	"testing"

	"github.com/raftfleet/raftfleet/internal/testing/tuning"
)

func TestMain(m *testing.M) {
	tuning.CollectLess()
	tuning.FewChecks(25)
	m.Run()
}
