package main

import (
	"testing"

	"github.com/raftfleet/raftfleet/internal/testing/documents"
)

func TestCommandsInDocuments(t *testing.T) {
	for _, args := range documents.Commands(t, "../..", "fleetbench") {
		cmd, flags, err := newRoot().Find(args)
		if err == nil {
			err = cmd.ParseFlags(flags)
		}
		if err != nil {
			t.Errorf("fleetbench %v: %v", args, err)
		}
	}
}
