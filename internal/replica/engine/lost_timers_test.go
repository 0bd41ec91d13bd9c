package engine

import (
	"errors"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/replica/engine/trouble"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/schedule"
	"github.com/raftfleet/raftfleet/internal/state/timers"
)

func TestHazard481_TheNextLeaderReportsALossThatItCommits(t *testing.T) {
	t.Parallel()
	for _, cause := range []trouble.LossCause{trouble.LostToLimit, trouble.LostToRemoveAfter} {
		runInBubble(t, cause.String(), func(t *testing.T) { loseTimersBetweenLeaders(t, cause) })
	}
}

func loseTimersBetweenLeaders(t *testing.T, cause trouble.LossCause) {
	plans := group.DefineObject("plan", func() *int { return new(int) })
	renew := group.Command0(plans, "renew", func(*int) (int, error) { return 0, errors.New("no such plan") })
	begin := group.Command0WithMeta(plans, "begin", func(m group.Meta, _ *int) (int, error) {
		return 0, renew.Schedule(m, "next", m.Now().Add(time.Hour))
	})
	c := newCluster(t, 3, plans)
	c.addNow(g1, "plan", quick)
	must[int](t)(begin.Call(t.Context(), caller{c}, "g7"))
	time.Sleep(time.Second) // all members apply it

	// The followers get the next entry, but its leader never hears of that.
	leader := c.leader(g1)
	info, _ := c.host(leader).Directory.Info(g1)
	last, _, _ := c.host(leader).Calls.Applied(g1)
	var replicated atomic.Bool
	c.loses.Store(new(func(m *consensus.Message) bool {
		lost := m.Kind == consensus.MsgAppendReply && m.Term == info.Term && m.Index > last
		replicated.CompareAndSwap(false, lost)
		return lost
	}))
	var failed int
	for id := range c.nodes {
		c.host(id).member(g1).changeState(func(s *rsm.State) { failed = fillFailedTimers(s, cause == trouble.LostToLimit) })
	}
	item, want := protocol.Item{Kind: protocol.ItemTime}, 1
	if cause == trouble.LostToRemoveAfter {
		item, want = protocol.Item{Kind: protocol.ItemEndUnused, Body: appendUint64(nil, last)}, failed
	}
	c.host(leader).Calls.propose(g1, item, func(error) {})
	c.eventually("a follower has the entry", replicated.Load)
	c.cutOff(leader, true)

	counted := func() (sum int) {
		for id := range c.nodes {
			sum += int(c.host(id).Reports.LostTimers(cause))
		}
		return sum
	}
	time.Sleep(10 * time.Second)
	c.cutOff(leader, false)
	time.Sleep(10 * time.Second)
	if counted() != want {
		t.Errorf("the nodes count %d lost timers, want %d", counted(), want)
	}
}

// fillFailedTimers leaves no room for more failed timers, and returns their number. The pending timer is either
// removed, or made due for its last try.
func fillFailedTimers(s *rsm.State, lastTry bool) int {
	pending := *s.Timers.Get("renew", "next")
	s.Timers.Cancel("renew", "next")
	for s.Timers.CanKeep(&pending) {
		failed := pending
		failed.Key, failed.Failure = strconv.Itoa(s.Timers.NumFailed()), &timers.Failure{Count: 11, Final: true}
		_ = s.Timers.Set(&failed)
	}
	if lastTry {
		pending.At, pending.Failures = 1, schedule.TimerRetries
		_ = s.Timers.Set(&pending)
	}
	return s.Timers.NumFailed()
}
