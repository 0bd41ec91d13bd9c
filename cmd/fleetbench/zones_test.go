package main

import "testing"

func TestZones(t *testing.T) {
	t.Parallel()
	r := bench(t, "zones", "--processes", "3", "--groups", "6", "--lose", "zone",
		"--for", "1s", "--rest", "0s", "--settle", "0s")
	positive(t, r["idle"].(map[string]any), "packets_per_s")
	want := 6.0 // the commands that created the objects
	for _, phase := range []string{"before", "after"} {
		want += r[phase].(map[string]any)["acknowledged"].(float64)
	}
	if r["killed"] != 1.0 || r["verified"] != want {
		t.Errorf("%v killed and %v verified, want 1 and %v", r["killed"], r["verified"], want)
	}
}

func TestLostAndRepeatedCommandsAreFound(t *testing.T) {
	for name, c := range map[string]struct {
		record counterRecord
		count  int
		want   bool
	}{
		"all applied":               {counterRecord{results: []int{2, 1}}, 2, true},
		"a failed call was applied": {counterRecord{results: []int{1, 3}, failed: 1}, 3, true},
		"a failed call was not":     {counterRecord{results: []int{1}, failed: 1}, 1, true},
		"the last one is lost":      {counterRecord{results: []int{1, 2}}, 1, false},
		"an earlier one is lost":    {counterRecord{results: []int{1, 2, 2}, failed: 1}, 3, false},
		"applied twice":             {counterRecord{results: []int{1, 3}}, 3, false},
	} {
		got := c.record.explains(c.count)
		if got != c.want {
			t.Errorf("%s: %t, want %t", name, got, c.want)
		}
	}
}
