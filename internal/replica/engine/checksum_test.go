package engine

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/audit"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// slip is a state that a faulty command gives other values on other members.
type slip struct{ Values map[string]int64 }

// slips is a type whose command "faulty" stores what value returns, which gets the number of the call among all members.
type slips struct {
	*group.Definition[slip]
	set, faulty, clear *group.Operation0[slip, group.None]
}

func newSlips(value func(call int64) int64) slips {
	var calls atomic.Int64
	d := group.Define("slip", func() *slip { return &slip{map[string]int64{}} })
	command := func(name string, run func(*slip)) *group.Operation0[slip, group.None] {
		return group.Command0(d, name, func(s *slip) (group.None, error) { run(s); return group.None{}, nil })
	}
	return slips{
		d,
		command("set", func(s *slip) { s.Values["set"]++ }),
		command("faulty", func(s *slip) { s.Values["faulty"] = value(calls.Add(1)) }),
		command("clear", func(s *slip) { clear(s.Values) }),
	}
}

// addSlips adds a group on three nodes, and returns when it can be checked.
func (c *cluster) addSlips(s slips) {
	c.t.Helper()
	config := quick
	config.SleepAfter = 200 * time.Millisecond // it is checked before it sleeps
	c.add(g1, "slip", config, 1, 2, 3)
	c.eventually("the group follows the rules for checksums", func() bool {
		must[group.None](c.t)(s.set.Call(c.t.Context(), caller{c}, "g7"))
		return c.host(1).member(g1).applier.Rules() >= feature.Release2
	})
}

// checkSoon makes the leader check the group although it did so a short while ago.
func (c *cluster) checkSoon() {
	if m := c.host(c.leader(g1)).member(g1); m != nil {
		m.loop.callWait(func() {
			if m.running() && m.checksums.audit != nil && m.checksums.audit.IdleFor(m.appliedAt, m.loop.now()) >= audit.IdleTime(m.applier.Config().SleepAfter) { // so the last check has had time
				fresh := audit.New(m.term, 0, 0)
				fresh.WhyDivided = m.checksums.audit.WhyDivided
				*m.checksums.audit = fresh
				m.checksums.audit.IdleSince(m.appliedAt, 0)
				if m.core.Asleep() {
					m.core.Wake()
					m.loop.touch(m)
				}
			}
		})
	}
}

func (c *cluster) failedMembers() (nodes []ident.NodeID, why error) {
	for id := range c.nodes {
		if info, _ := c.host(id).Directory.Info(g1); info.Failed != nil {
			nodes, why = append(nodes, id), info.Failed
		}
	}
	return nodes, why
}

// Of three members one gets another value, either the first that applies the command, which mostly leads, or a later one. It is
// stopped for good, and the other two go on.
func TestHazard57_AMemberThatDiffersIsStopped(t *testing.T) {
	t.Parallel()
	for call := range int64(3) {
		runInBubble(t, fmt.Sprint(call), func(t *testing.T) { oneDiffers(t, call) })
	}
}

func oneDiffers(t *testing.T, which int64) {
	typ := newSlips(func(call int64) int64 {
		if call%3 == which {
			return 1
		}
		return 0
	})
	c := newCluster(t, 3, typ)
	c.addSlips(typ)
	must[group.None](t)(typ.faulty.Call(t.Context(), caller{c}, "g7"))
	var failed []ident.NodeID
	var why error
	c.eventually("a member is stopped", func() bool {
		c.checkSoon()
		failed, why = c.failedMembers()
		return len(failed) > 0
	})
	if len(failed) != 1 || !errors.Is(why, protocol.ErrDiffers) || !errors.Is(why, group.ErrMemberFailed) {
		t.Fatalf("on nodes %v: %v", failed, why)
	}
	for _, want := range []string{`group "g7"`, `type "slip", index `, "these commands ran: ", "faulty"} {
		if !strings.Contains(why.Error(), want) {
			t.Errorf("no %q in: %v", want, why)
		}
	}
	must[group.None](t)(typ.set.Call(t.Context(), caller{c}, "g7"))
	c.stop(failed[0])
	c.start(failed[0])
	c.eventually("the member is stopped after a restart", func() bool {
		info, _ := c.host(failed[0]).Directory.Info(g1)
		return errors.Is(info.Failed, protocol.ErrDiffers)
	})
}

// All members get other values, as from a clock. Nobody can say which one is right.
func TestHazard57_MembersThatAllDifferAreReported(t *testing.T) {
	inBubble(t, testMembersThatAllDifferAreReported)
}

func testMembersThatAllDifferAreReported(t *testing.T) {
	typ := newSlips(func(call int64) int64 { return call })
	c := newCluster(t, 3, typ)
	c.addSlips(typ)
	must[group.None](t)(typ.faulty.Call(t.Context(), caller{c}, "g7"))
	reported := func() string {
		c.checkSoon()
		info, _ := c.host(c.leader(g1)).Directory.Info(g1)
		return info.Divided
	}
	c.eventually("the leader reports it", func() bool { return strings.Contains(reported(), "faulty") })
	must[group.None](t)(typ.clear.Call(t.Context(), caller{c}, "g7"))
	c.eventually("the leader reports that the states are equal again", func() bool { return reported() == "" })
	if failed, why := c.failedMembers(); len(failed) > 0 {
		t.Errorf("stopped on nodes %v: %v", failed, why)
	}
}

// slowly is a part of a state that takes its time to be written.
type slowly [1]byte

// The test makes these channels, so that they belong to its bubble.
var writing, written chan bool

func (slowly) MarshalText() ([]byte, error) {
	writing <- true
	<-written
	return nil, nil
}
func (*slowly) UnmarshalText([]byte) error { return nil }

// Queries do not wait until the checksum of a large state is computed.
func TestQueriesDoNotWaitForAChecksum(t *testing.T) {
	inBubble(t, testQueriesDoNotWaitForAChecksum)
}

func testQueriesDoNotWaitForAChecksum(t *testing.T) {
	writing, written = make(chan bool), make(chan bool)
	c := newCluster(t, 1, group.Define("slow", func() *struct{ Part slowly } { return &struct{ Part slowly }{} }))
	c.add(g1, "slow", quick, 1)
	c.leader(g1)
	done := make(chan error, 1)
	c.host(1).Calls.propose(g1, protocol.Item{Kind: protocol.ItemChecksum, Body: number(0)}, func(err error) { done <- err })
	<-writing
	read := false
	if c.host(1).member(g1).applier.TryRead(func(*rsm.State) { read = true }); !read {
		t.Error("the state cannot be read")
	}
	written <- true
	if err := <-done; err != nil {
		t.Error(err)
	}
}
