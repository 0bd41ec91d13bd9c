package main

import "testing"

func TestRTTDelaysEachCommitOfATransaction(t *testing.T) {
	r := bench(t, "write", "--rtt", "10ms", "--type", "object", "--with", "transaction", "--span", "8", "--target", "random",
		"--groups", "24", "--clients", "1", "--warmup", "0", "--duration", "1s")
	if p50, _ := r["p50_ms"].(float64); p50 < 30 || r["errors"] != 0.0 {
		t.Errorf("three commits take less than three round trips, or fail: %v", r)
	}
}
