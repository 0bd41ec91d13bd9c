package main

import (
	"encoding/xml"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestNodes(t *testing.T) {
	r := bench(t, "nodes", "--processes", "3", "--loads", "client", "--rounds", "1", "--groups-per-process", "1",
		"--clients", "1", "--warmup", "0s", "--duration", "100ms")
	positive(t, r["points"].([]any)[0].(map[string]any), "one_fleet_cpu_us", "fleets_of_three_cpu_us", "ratio")
}

func TestNodesPlotsSavedResults(t *testing.T) {
	t.Chdir(t.TempDir())
	for file, points := range map[string]string{
		"old": `{"load":"queries","nodes":24,"one_fleet_cpu_us":9000},{"load":"queries","nodes":6,"one_fleet_cpu_us":40}`,
		"new": `{"load":"queries","nodes":24,"one_fleet_cpu_us":77},{"load":"commands","nodes":24,"one_fleet_cpu_us":90}`,
	} {
		err := os.WriteFile(file, []byte(`{"points":[`+points+`]}`), 0o644)
		if err != nil {
			t.Fatal(err)
		}
	}
	var out strings.Builder
	file := filepath.Join(t.TempDir(), "nodes.svg")
	root := newRoot()
	root.SetOut(&out)
	root.SetArgs([]string{"nodes", "--from", "old,new", "--plot", file})
	err := root.Execute()
	if err != nil || !strings.Contains(out.String(), "77 µs") || strings.Contains(out.String(), "9000") {
		t.Fatalf("the later file should win: %v\n%s", err, &out)
	}
	var plot struct {
		Texts  []string   `xml:"text"`
		Curves []struct{} `xml:"polyline"`
	}
	b, err := os.ReadFile(file)
	if err == nil {
		err = xml.Unmarshal(b, &plot)
	}
	if err != nil || len(plot.Curves) != 4 || !slices.Contains(plot.Texts, "24") || slices.Contains(plot.Texts, "client") {
		t.Errorf("%+v, %v", plot, err)
	}
}

func TestNodesAndZonesNameAWrongFlag(t *testing.T) {
	for _, line := range []string{
		"nodes --processes 4", "nodes --loads all", "nodes --rounds 0", "nodes --from missing.json",
		"zones --lose rack", "zones --lose node --processes 3", "zones --through 0", "zones --rate 0", "zones --for 0",
	} {
		args := strings.Fields(line)
		root := newRoot()
		root.SetOut(io.Discard)
		root.SetArgs(args)
		err := root.Execute()
		if err == nil || !strings.Contains(err.Error(), args[1]) {
			t.Errorf("%s: %v", line, err)
		}
	}
}
