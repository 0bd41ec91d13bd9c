package engine

import (
	"encoding/binary"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/replica/watch"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// queried is a sum that counts its queries.
type queried struct {
	sum
	queries *atomic.Int64
}

func (c *queried) Query(q []byte) ([]byte, error) {
	c.queries.Add(1)
	return c.sum.Query(q)
}

func queriedType() (group.Type, *atomic.Int64) {
	queries := new(atomic.Int64)
	return group.RawType("queried", func() group.Machine { return &queried{queries: queries} }), queries
}

type polled struct {
	watch.Answer
	err error
}

// poll watches the query of a sum through its leader.
func (c *cluster) poll(known watch.Known) <-chan polled {
	ended := make(chan polled, 1)
	c.host(c.leader(g1)).Calls.Watch(g1, nil, known, c.t.Context().Err, func(a watch.Answer, err error) { ended <- polled{a, err} })
	return ended
}

func (p polled) value(t *testing.T) uint64 {
	t.Helper()
	if p.err != nil {
		t.Fatal(p.err)
	}
	b, err := protocol.DecodeResult(p.Body)
	if err != nil {
		t.Fatal(err)
	}
	return binary.LittleEndian.Uint64(b)
}

func (p polled) known() watch.Known { return watch.Known{Index: p.Index, Sum: watch.SumOf(p.Body)} }

// watchIsIdle reports whether the leader has taken all polls, and computes nothing.
func (c *cluster) watchIsIdle(polls int) func() bool {
	return func() bool {
		m := c.host(c.leader(g1)).member(g1)
		m.loop.callWait(func() {})
		t := m.applier.Queries.Watched()
		waiting, computing := t.Waiting()
		return t != nil && waiting == polls && !computing
	}
}

func TestAWatchedQueryIsComputedOnceForAllWatchers(t *testing.T) {
	inBubble(t, testAWatchedQueryIsComputedOnceForAllWatchers)
}

func testAWatchedQueryIsComputedOnceForAllWatchers(t *testing.T) {
	typ, queries := queriedType()
	c := newCluster(t, 3, typ)
	c.add(g1, "queried", quick, 1, 2, 3)
	c.command(g1, Proposal{Body: number(1)})
	first := <-c.poll(watch.Known{})
	if got := first.value(t); got != 1 {
		t.Fatalf("the first answer is %d", got)
	}
	var polls []<-chan polled
	for range 1000 {
		polls = append(polls, c.poll(first.known()))
	}
	c.eventually("all polls wait", c.watchIsIdle(len(polls)))
	before := queries.Load()
	c.command(g1, Proposal{Body: number(1)})
	for _, p := range polls {
		if got := (<-p).value(t); got != 2 {
			t.Fatalf("a poll ends with %d", got)
		}
	}
	if n := queries.Load() - before; n != 1 {
		t.Errorf("the query was computed %d times for one change", n)
	}
	// A command that does not change the answer ends no poll.
	second := <-c.poll(watch.Known{})
	same := c.poll(second.known())
	c.command(g1, Proposal{Body: number(0)})
	c.eventually("the query is computed", c.watchIsIdle(1))
	select {
	case p := <-same:
		t.Errorf("a poll ended without a change: %+v", p)
	default:
	}
}

func TestWatchersLetAGroupSleep(t *testing.T) { inBubble(t, testWatchersLetAGroupSleep) }

func testWatchersLetAGroupSleep(t *testing.T) {
	c := newCluster(t, 3, sumType)
	config := quick
	config.SleepAfter, config.ElectionTimeout = 300*time.Millisecond, time.Minute // a poll ends with its leader: no other may be elected
	c.add(g1, "sum", config, 1, 2, 3)
	c.eventually("node 1 leads", func() bool {
		m, err := c.host(1).loader.onMember(g1, func(m *member) { m.core.Campaign(); m.loop.touch(m) })
		return err == nil && m.published().Role == consensus.Leader
	})
	c.command(g1, Proposal{Body: number(1)})
	first := <-c.poll(watch.Known{})
	changed := c.poll(first.known())
	c.eventually("the poll waits", c.watchIsIdle(1))
	c.eventually("the group sleeps", func() bool {
		for id := range c.nodes {
			if info, _ := c.host(id).Directory.Info(g1); !info.Asleep {
				return false
			}
		}
		return true
	})
	c.command(g1, Proposal{Body: number(1)})
	if got := (<-changed).value(t); got != 2 {
		t.Errorf("the poll ends with %d", got)
	}
}

// A member that has just become the leader may still apply what its predecessor has shown to watchers.
func TestHazard56_AWatcherGetsNoAnswerFromBeforeTheOneThatItHas(t *testing.T) {
	inBubble(t, testAWatcherGetsNoAnswerFromBeforeTheOneThatItHas)
}

func testAWatcherGetsNoAnswerFromBeforeTheOneThatItHas(t *testing.T) {
	c := newCluster(t, 1, sumType)
	c.add(g1, "sum", quick, 1)
	c.command(g1, Proposal{Body: number(1)})
	first := <-c.poll(watch.Known{})
	ahead := first.known()
	ahead.Index++
	ahead.Sum[0]++ // another answer
	next := c.poll(ahead)
	c.eventually("the poll waits", c.watchIsIdle(1))
	c.command(g1, Proposal{Body: number(1)})
	if p := <-next; p.value(t) != 2 || p.Index < ahead.Index {
		t.Errorf("it ends with %d of state %d, known was one of %d", p.value(t), p.Index, ahead.Index)
	}
}

// A watcher must hear at once that it has to ask another member.
func TestHazard56_PollsEndWithTheLeadership(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(c *cluster, leader *Host){
		"deposed": func(c *cluster, leader *Host) { c.cutOff(leader.node, true) },
		"failed": func(c *cluster, leader *Host) {
			m := leader.member(g1)
			m.loop.call(func() { m.fail(errors.New("test")) })
		},
		"destroyed": func(c *cluster, leader *Host) { leader.Lifecycle.Destroy(g1) },
		"closed":    func(c *cluster, leader *Host) { c.stop(leader.node) },
	} {
		runInBubble(t, name, func(t *testing.T) {
			c := newCluster(t, 3, sumType)
			c.add(g1, "sum", quick, 1, 2, 3)
			c.command(g1, Proposal{Body: number(1)})
			poll := c.poll((<-c.poll(watch.Known{})).known())
			c.eventually("the poll waits", c.watchIsIdle(1))
			began := time.Now()
			end(c, c.host(c.leader(g1)))
			if p := <-poll; p.err == nil || time.Since(began) >= watch.PollTime {
				t.Errorf("after %s: %+v", time.Since(began), p)
			}
		})
	}
}

// Who watched a group that ends itself gets its last answer, and then hears of the end.
func TestWatchersOfAGroupThatEndsItself(t *testing.T) {
	inBubble(t, testWatchersOfAGroupThatEndsItself)
}

func testWatchersOfAGroupThatEndsItself(t *testing.T) {
	typ := newTower(&world{})
	c := newCluster(t, 3, typ)
	c.add(1, "tower", quick, 1, 2, 3)
	var query []byte
	_, _ = typ.rung.Call(t.Context(), capturing{take: func(b []byte) { query = b }}, "g1")
	poll := func(known watch.Known) polled {
		ended := make(chan polled, 1)
		c.host(c.leader(1)).Calls.Watch(1, query, known, t.Context().Err, func(a watch.Answer, err error) { ended <- polled{a, err} })
		return <-ended
	}
	first := poll(watch.Known{})
	must[group.None](t)(typ.end.Call(t.Context(), caller{c}, "g1", "last"))
	last := poll(first.known())
	if last.err != nil || last.Index <= first.Index {
		t.Fatalf("after the end: %+v", last)
	}
	if again := poll(last.known()); !errors.Is(again.err, protocol.ErrRemoved) {
		t.Errorf("whoever has the last answer gets %+v", again)
	}
	if late := poll(watch.Known{}); !errors.Is(late.err, protocol.ErrRemoved) {
		t.Errorf("whoever comes later gets %+v", late)
	}
}

// The name may lead to the next group a moment later, so the watcher's node must not have to ask again.
func TestAPollThatWaitsGetsTheLastStateOfAGroupThatLingers(t *testing.T) {
	inBubble(t, testAPollThatWaitsGetsTheLastStateOfAGroupThatLingers)
}

func testAPollThatWaitsGetsTheLastStateOfAGroupThatLingers(t *testing.T) {
	typ := newTower(&world{})
	c := newCluster(t, 1, typ)
	c.add(g1, "tower", quick, 1)
	var query, end []byte
	_, _ = typ.rung.Call(t.Context(), capturing{take: func(b []byte) { query = b }}, "g1")
	_, _ = typ.end.Call(t.Context(), capturing{take: func(b []byte) { end = b }}, "g1", "last")
	c.leader(g1)
	ended := make(chan polled, 1)
	poll := func(known watch.Known) {
		c.host(1).Calls.Watch(g1, query, known, t.Context().Err, func(a watch.Answer, err error) { ended <- polled{a, err} })
	}
	poll(watch.Known{})
	first := <-ended
	poll(first.known())
	c.eventually("the poll waits", c.watchIsIdle(1))
	keyed := protocol.Command{Key: protocol.Key{ID: protocol.ID{1}}, Body: end}
	c.command(g1, Proposal{Request: true, Body: new(keyed.Request()).Encode()})
	last := <-ended
	if last.err != nil || last.Index <= first.Index {
		t.Fatalf("after the end: %+v", last)
	}
	poll(last.known())
	if again := <-ended; !errors.Is(again.err, protocol.ErrDormant) {
		t.Errorf("whoever has the last answer gets %+v", again)
	}
}
