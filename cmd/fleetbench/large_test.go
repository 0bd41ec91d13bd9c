package main

import (
	"testing"

	"github.com/raftfleet/raftfleet/internal/testing/integration"
	"github.com/raftfleet/raftfleet/internal/testing/seaweed"
)

func TestLarge(t *testing.T) {
	integration.OnlyMore(t)
	for name, value := range seaweed.Start(t).Env {
		t.Setenv(name, value)
	}
	positive(t, bench(t, "large", "--mb", "20", "--rate", "100", "--s3", "s3://"+seaweed.Bucket), "commands", "move_s", "restore_s", "peak_mb")
}
