package rsm

import (
	"testing"

	"github.com/raftfleet/raftfleet/internal/state/rsm/session"
	"github.com/raftfleet/raftfleet/internal/testing/tuning"
)

// Stored numbers and limits that the tests rely on.
const (
	batchVersion, evaluatedVersion = 2, 3
	plainSnapshot, taggedSnapshot  = 4, 5

	maxPendingBytes = 192 << 20 // of the section of timers and effects
	buriedRows      = 2000      // in one step of a burial or a rewind
)

func sequenceOf(n, slot uint64) uint64 { return n<<session.SlotBits | slot }

func TestMain(m *testing.M) {
	tuning.CollectLess()
	m.Run()
}
