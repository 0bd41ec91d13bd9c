package consensus_test

import (
	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/testing/explore"
)

// The tests inside package consensus cannot import package explore, which imports it.
func init() {
	consensus.CheckRecord = func(
		core *consensus.Core, m *consensus.Message,
		clone func() *consensus.Core, restart func(consensus.HardState) (*consensus.Core, error),
	) (bool, error) {
		return explore.CheckRecord(core, m, explore.Twins{Clone: clone, Restart: restart})
	}
}
