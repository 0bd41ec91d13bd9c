package engine

import (
	"testing"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/atomics"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/replica/engine/liveness"
)

func TestHazard283_OnlyTheVolumeOfAVoterStopsTables(t *testing.T) {
	h := (&Host{shared: shared{node: 1, exec: scheduler.System}}).connect()
	h.Health.peers.Init(1)
	h.Health.peers.Count([]ident.NodeID{2}, nil, h.exec.Monotonic)
	h.Health.peers.Receive(2, 1, &liveness.Heartbeat{Tight: true}, true, h.exec.Monotonic())
	here, tight := consensus.Member{ID: 1, Node: 1}, consensus.Member{ID: 2, Node: 2}
	for votes, config := range map[bool]*consensus.Configuration{
		true:  {Voters: []consensus.Member{here, tight}},
		false: {Voters: []consensus.Member{here}, Learners: []consensus.Member{tight}},
	} {
		m := &member{host: h}
		atomics.Store(&m.info, &Info{Config: config})
		if m.host.Health.reserve.VoterLacksSpace(m.published().Config) != votes {
			t.Errorf("the member on the full volume votes: %v; tables stop: %v", votes, !votes)
		}
	}
}
