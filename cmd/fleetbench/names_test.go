package main

import (
	"testing"

	"github.com/raftfleet/raftfleet/internal/testing/releases"
)

// The flags and JSON fields of the last release stay.
func TestNamesOfReleases(t *testing.T) {
	n := releases.Names{}
	n.AddCommands(newRoot())
	n.AddJSON(t, ".")
	n.Check(t, "fleetbench")
}
