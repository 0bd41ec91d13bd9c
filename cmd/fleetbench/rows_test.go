package main

import "testing"

func TestRows(t *testing.T) {
	r := bench(t, "rows", "--rows", "5000", "--seconds", "0.3", "--clients", "8")
	for name := range rowLoads {
		rate, _ := r[name].(map[string]any)
		positive(t, rate, "ops_per_s", "clients", "cpu_us")
	}
}
