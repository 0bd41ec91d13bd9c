package main

import "testing"

func TestContinuous(t *testing.T) {
	t.Parallel()
	r := bench(t, "continuous", "--processes", "1", "--groups", "20", "--rate", "100", "--interval", "200ms",
		"--clients", "1", "--rounds", "1", "--round", "200ms")
	positive(t, r, "worst_age_s", "bytes_per_call")
}
