package engine

import (
	"testing"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
)

// No commit follows these trials, so they must not come from a leader that may have been replaced.
func TestALeaderWithoutAQuorumChecksNoFunction(t *testing.T) {
	inBubble(t, testALeaderWithoutAQuorumChecksNoFunction)
}

func testALeaderWithoutAQuorumChecksNoFunction(t *testing.T) {
	d := group.DefineObject("tally", func() *int { return new(int) })
	group.Command0(d, "step", func(n *int) (int, error) { *n++; return *n, nil })
	c := newCluster(t, 3, d)
	c.add(g1, "tally", quick, 1, 2, 3)
	c.command(g1, behavingCommand("step"))
	var leader *Host
	try := func(trials ...typedef.Trial) (answered int) {
		errs := make(chan error, len(trials))
		for _, trial := range trials {
			leader.Calls.Try(g1, typedef.ReadQuery(trial.Query()), t.Context().Err, nil, func(_ []byte, err error) {
				errs <- err
			})
		}
		for range trials {
			if <-errs == nil {
				answered++
			}
		}
		return answered
	}
	trials, id := []typedef.Trial{{Mode: typedef.Check}, {Mode: typedef.LookUp, Key: "k"}}, c.leader(g1)
	c.eventually("the leader answers", func() bool {
		id = c.leader(g1)
		leader = c.host(id)
		return try(trials...) == len(trials)
	})
	c.cutOff(id, true)
	if answered := try(trials...); answered > 0 {
		t.Errorf("it answers %d of them without a quorum", answered)
	}
}
