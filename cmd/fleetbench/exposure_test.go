package main

import "testing"

func TestExposureFallsWithCopysets(t *testing.T) {
	measure := func(partners int) []exposureRow {
		r := exposureResult{Seed: 1, Nodes: 48, Zones: 3, Groups: 1500, Partners: partners, Changes: 10}
		err := r.measure(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		return r.Rows
	}
	plain := measure(0)
	for i, row := range measure(6) {
		if 3*row.PairsPercent > plain[i].PairsPercent || 5*row.TriplesPercent > plain[i].TriplesPercent ||
			row.MovedOverLeast < 1 || row.MovedOverLeast > 3 {
			t.Errorf("with copysets: %+v; without: %+v", row, plain[i])
		}
	}
}
