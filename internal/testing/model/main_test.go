package model_test

import (
	"testing"

	"github.com/raftfleet/raftfleet/internal/testing/parallel"
)

func TestMain(m *testing.M) {
	parallel.Allow(4)
	m.Run()
}
