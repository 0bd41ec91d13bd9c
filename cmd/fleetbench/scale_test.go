package main

import (
	"encoding/xml"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestRatiosAreOfTheSameRound(t *testing.T) {
	first := []totals{{OpsPerS: 100}, {OpsPerS: 400}, {OpsPerS: 200}}
	s := summarize([]totals{{OpsPerS: 90, Errors: 1}, {OpsPerS: 100, Elections: 2}, {OpsPerS: 160}}, first)
	if want := (scaleRate{OpsPerS: 100, Least: 90, Most: 160, OfFirst: 0.8, Failed: 1, Elections: 2}); s != want {
		t.Errorf("%+v, want %+v", s, want)
	}
}

func TestScale(t *testing.T) {
	file := filepath.Join(t.TempDir(), "scale.svg")
	r := bench(t, "scale", "--processes", "1", "--groups", "4,2", "--rounds", "1", "--clients", "2", "--warmup", "0s", "--duration", "100ms", "--plot", file)
	for _, point := range r["points"].([]any) {
		for _, kind := range []string{"commands", "queries"} {
			positive(t, point.(map[string]any)[kind].(map[string]any), "ops_per_s", "of_first")
		}
	}
	var plot struct {
		Texts  []string   `xml:"text"`
		Curves []struct{} `xml:"polyline"`
	}
	b, err := os.ReadFile(file)
	if err == nil {
		err = xml.Unmarshal(b, &plot)
	}
	if err != nil || len(plot.Curves) != 2 || !slices.Contains(plot.Texts, "4") {
		t.Errorf("%+v, %v", plot, err)
	}
}
