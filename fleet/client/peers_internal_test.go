package client

import (
	"slices"
	"testing"
	"time"
)

func TestSilentNodesDoNotUseUpAllDials(t *testing.T) {
	d, now := &discovery{client: &Client{zone: "near"}}, time.Now()
	for _, zone := range []string{"near", "near", "far", "far"} {
		d.peers = append(d.peers, &peer{zone: zone, failures: 1, redialAt: now})
	}
	for range d.peers { // each dial takes longer than the pauses, so all nodes are always due
		next := slices.MinFunc(d.peers, d.byTurn)
		now = now.Add(5 * time.Second)
		next.failures, next.redialAt = next.failures+1, now
	}
	for i, p := range d.peers {
		if p.failures != 2 {
			t.Errorf("node %d was dialed %d times, want once", i, p.failures-1)
		}
	}
}
