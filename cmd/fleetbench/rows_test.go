package main

import "testing"

// The load past fails if it sees a change of the loads before it.
func TestRows(t *testing.T) {
	r := bench(t, "rows", "--rows", "5000", "--seconds", "0.3", "--clients", "8",
		"--keep-history", "1h", "--loads", "update,transfer,read,past,insert,history")
	for name := range rowLoads {
		rate, _ := r[name].(map[string]any)
		positive(t, rate, "ops_per_s", "clients", "cpu_us")
	}
}
