package sim

import (
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

// Two operators recover each lost catalog, while others set limits. In these seeds the recoveries overlap.
func TestHazard65_OnlyOneOfTwoRecoveriesSucceeds(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	refused := int64(0)
	for _, seed := range []uint64{87, 167, 247, 295} {
		p := NewPlan(Fleets, seed, AllFaults, Sound)
		p.Faults |= Balance
		p.pace, p.rivals = 2*time.Second, true
		refused += hold(t, p).Counts["rival recoveries refused"]
		if refused > 0 && !integration.More() {
			break
		}
	}
	if refused == 0 {
		t.Error("no recovery has met another one: choose other seeds")
	}
}
