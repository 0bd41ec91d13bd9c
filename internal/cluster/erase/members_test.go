package erase

import (
	"testing"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/replica/engine/erasure"
)

func TestAGoalNeedsAMajorityOfTheNewestVoters(t *testing.T) {
	own := consensus.Status{Commit: 5, ConfigIndex: 3, Config: consensus.Configuration{Voters: []consensus.Member{{ID: 1}, {ID: 2}, {ID: 3}}}}
	for name, c := range map[string]struct {
		other engine.LogEnd
		goal  uint64
		err   error
	}{
		"another voter is ahead":  {engine.LogEnd{Member: 2, Last: 9, Config: 3}, 9, nil},
		"another voter lags":      {engine.LogEnd{Member: 2, Last: 2, Config: 1}, 5, nil},
		"no other voter answers":  {engine.LogEnd{}, 0, errNoMajority},
		"its successor answers":   {engine.LogEnd{Member: 4, Last: 1, Config: 1}, 0, errNoMajority},
		"the voters have changed": {engine.LogEnd{Member: 2, Last: 9, Config: 8}, 0, erasure.ErrBehind},
	} {
		if goal, err := goalOf(&own, []engine.LogEnd{{Member: 1, Last: 5, Config: 3}, c.other}); goal != c.goal || err != c.err {
			t.Errorf("%s: %d, %v; want %d, %v", name, goal, err, c.goal, c.err)
		}
	}
}
