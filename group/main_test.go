package group_test

import (
	"testing"

	"github.com/raftfleet/raftfleet/internal/testing/tuning"
)

func TestMain(m *testing.M) {
	tuning.CollectLess()
	m.Run()
}
