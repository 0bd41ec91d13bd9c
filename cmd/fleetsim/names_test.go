package main

import (
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/internal/testing/releases"
)

// The flags and JSON fields of every release stay.
func TestNamesOfReleases(t *testing.T) {
	n := releases.Names{}
	var help strings.Builder
	run(t.Context(), []string{"--help"}, &help, &help)
	n.AddHelp(help.String())
	n.AddJSON(t, ".")
	n.Check(t, "fleetsim")
}
