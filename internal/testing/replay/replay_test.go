package replay

import (
	"flag"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/internal/testing/tuning"
)

var (
	allSeeds  = flag.Bool("all", false, "replay all recorded histories")
	traceSeed = flag.Int("history", 0, "print the trace of the history with this seed, and replay no other")
)

const (
	digestFile      = "testdata/digests.txt" // line n has the digest of seed n
	recordedSeeds   = 1300
	firstGlobalSeed = 1001
	quickSeeds      = 12 // from 1 on, and as many from firstGlobalSeed on
)

func TestMain(m *testing.M) {
	tuning.CollectLess()
	m.Run()
}

func TestHistoriesHaveTheRecordedDigests(t *testing.T) {
	if *traceSeed != 0 {
		play(t, *traceSeed, os.Stdout)
		return
	}
	if os.Getenv("RAFTFLEET_UPDATE") == "1" {
		record(t)
		return
	}
	text, err := os.ReadFile(digestFile)
	recorded := strings.Fields(string(text))
	if err != nil || len(recorded) != recordedSeeds {
		t.Fatalf("%s has %d digests, want %d: %v", digestFile, len(recorded), recordedSeeds, err)
	}
	var changed []int
	for i, want := range recorded {
		if !*allSeeds && i%(firstGlobalSeed-1) >= tuning.Runs(quickSeeds, recordedSeeds) {
			continue
		}
		if play(t, i+1, io.Discard) != want {
			changed = append(changed, i+1)
		}
	}
	if len(changed) > 0 {
		t.Errorf("%d histories have changed, first those of the seeds %v. Run this here and at an earlier commit, "+
			"and compare the output:\n\tgo test -C internal/testing/replay -history %d",
			len(changed), changed[:min(len(changed), 20)], changed[0])
	}
}

func record(t *testing.T) {
	var digests []byte
	for seed := 1; seed <= recordedSeeds; seed++ {
		digests = append(digests, play(t, seed, io.Discard)+"\n"...)
	}
	if t.Failed() {
		return
	}
	if err := os.WriteFile(digestFile, digests, 0o644); err != nil {
		t.Fatal(err)
	}
}
