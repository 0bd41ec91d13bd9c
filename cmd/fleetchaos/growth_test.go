//go:build linux

package main

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

func TestOnlyLastingGrowthCounts(t *testing.T) {
	tooth := func(x, teeth float64) float64 { return math.Mod(x*teeth, 1) }
	for _, c := range []struct {
		name  string
		at    func(x float64) float64 // x goes from 0 to 1
		grows bool
	}{
		{"flat", func(float64) float64 { return 50 }, false},
		{"a cache that fills", func(x float64) float64 { return 80 - 70*math.Exp(-8*x) }, false},
		{"a warm-up of half the run", func(x float64) float64 { return 20 + 100*min(x, 0.5) }, false},
		{"one late step", func(x float64) float64 { return 50 + 30*math.Floor(x+0.35) }, false},
		{"a fast sawtooth", func(x float64) float64 { return 20 + 60*tooth(x, 23) }, false},
		{"a slow sawtooth", func(x float64) float64 { return 20 + 60*tooth(x, 2.5) }, false},
		{"spikes that get higher", func(x float64) float64 { return 50 + 500*x*math.Floor(tooth(x, 30)+0.2) }, false},
		{"a leak", func(x float64) float64 { return 50 + 12*x }, true},
		{"a leak with each fault", func(x float64) float64 { return 50 + math.Floor(30*x) }, true},
		{"a leak under a sawtooth", func(x float64) float64 { return 20 + 30*x + 60*tooth(x, 23) }, true},
		{"a leak after a warm-up", func(x float64) float64 { return 80 - 70*math.Exp(-20*x) + 20*x }, true},
		{"teeth that get higher", func(x float64) float64 { return 20 + 40*x*tooth(x, 23) }, true},
	} {
		for seed := range uint64(20) {
			random, values := rand.New(rand.NewPCG(seed, 0)), make([]float64, soakSamples)
			for i := range values {
				values[i] = c.at(float64(i)/soakSamples) + random.Float64()
			}
			if got := heapGauge.keepsGrowing(values); got != c.grows {
				t.Fatalf("%s, seed %d: it grows: %v", c.name, seed, got)
			}
			if heapGauge.keepsGrowing(values[:leastSamples-1]) {
				t.Fatalf("%s is judged by a few samples", c.name)
			}
		}
	}
}

func TestASoakKnowsItsFaults(t *testing.T) {
	for name := range soakFaults {
		if !slices.Contains(faultNames(), name) {
			t.Errorf("there is no fault %s", name)
		}
	}
}

func TestFewProbesMayBeSlow(t *testing.T) {
	for slow, violations := range map[int]int{3: 0, 4: 1} {
		r := &chaos{errs: t.Output()}
		for i := range 300 {
			took := 999 * time.Millisecond
			if i < slow {
				took = time.Second
			}
			r.probed(took, nil, "a call")
		}
		if r.checkProbes(); len(r.report.Violations) != violations {
			t.Errorf("%d of 300 calls are slow: %v", slow, r.report.Violations)
		}
	}
}
