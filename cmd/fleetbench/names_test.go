package main

import (
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/internal/testing/releases"
)

// namesOfCold are the names of the benchmark cold, which users has replaced.
func namesOfCold(n releases.Names) {
	n.Add("command fleetbench cold")
	n.Add("flag fleetbench cold --baseline")
	n.Add("flag fleetbench cold --json")
	for flag := range strings.FieldsSeq(`active blockprofile clients cpuprofile deadline dir duration groups
		member-memory memory memprofile mutexprofile processes rounds rtt state warmup`) {
		n.Add("flag fleetbench cold --%s VALUE", flag)
	}
	for field := range strings.FieldsSeq(`active baseline_ops_per_s begun_per_s gap_max_s gap_p50_s heap_mb name
		peak_anon_mb recover_s restart_s rounds`) {
		n.Add("json coldResult: %s", field)
	}
	n.Add("json Memory: member_memory_mb")
}

// The flags and JSON fields of every release stay, except for those of cold.
func TestNamesOfReleases(t *testing.T) {
	n := releases.Names{}
	n.AddCommands(newRoot())
	n.AddJSON(t, ".")
	namesOfCold(n)
	n.Check(t, "fleetbench")
}
