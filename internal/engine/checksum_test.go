package engine

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/ident"
	"github.com/raftfleet/raftfleet/internal/rsm"
)

// A member is stopped only if the others are a majority that agrees.
func TestHazard57_OnlyAMajorityIsRight(t *testing.T) {
	three := consensus.Configuration{Voters: []consensus.Member{{ID: 1}, {ID: 2}, {ID: 3}}, Learners: []consensus.Member{{ID: 4}}}
	two := consensus.Configuration{Voters: three.Voters[:2]}
	a := func(member consensus.MemberID, program, sum uint64) checksum {
		return checksum{member: member, index: 5, program: program, sum: sum}
	}
	for name, c := range map[string]struct {
		config  consensus.Configuration
		answers []checksum
		want    finding
		common  uint64
	}{
		"all equal":                      {three, []checksum{a(1, 1, 7), a(2, 1, 7), a(3, 1, 7)}, majority, 7},
		"one differs":                    {three, []checksum{a(1, 1, 8), a(2, 1, 7), a(3, 1, 7)}, majority, 7},
		"one is missing":                 {three, []checksum{a(1, 1, 7), a(2, 1, 7)}, majority, 7},
		"the missing one decides":        {three, []checksum{a(1, 1, 7), a(2, 1, 8)}, undecided, 7},
		"all differ":                     {three, []checksum{a(1, 1, 7), a(2, 1, 8), a(3, 1, 9)}, divided, 7},
		"two of two differ":              {two, []checksum{a(1, 1, 7), a(2, 1, 8)}, divided, 7},
		"a learner is no voter":          {three, []checksum{a(1, 1, 7), a(4, 1, 7)}, undecided, 7},
		"other programs":                 {three, []checksum{a(1, 1, 7), a(2, 2, 8), a(3, 3, 9)}, undecided, 7},
		"another program and the same":   {three, []checksum{a(1, 1, 7), a(2, 2, 7), a(3, 3, 7)}, undecided, 7},
		"a difference within a program":  {three, []checksum{a(1, 1, 7), a(2, 1, 8), a(3, 2, 7)}, divided, 7},
		"a majority within one program":  {three, []checksum{a(1, 2, 8), a(2, 1, 7), a(3, 1, 7)}, majority, 7},
		"a removed member says anything": {two, []checksum{a(3, 1, 9), a(1, 1, 7), a(2, 1, 7)}, majority, 7},
	} {
		if common, f := judge(&c.config, c.answers); f != c.want || common.sum != c.common {
			t.Errorf("%s: %d with %d, want %d with %d", name, f, common.sum, c.want, c.common)
		}
	}
}

func TestCommandsSinceStatesWereEqual(t *testing.T) {
	c := commandsRun{after: 1}
	for _, step := range []struct {
		names        []string
		index, equal uint64
		want         string
	}{
		{[]string{"b", "a"}, 10, 0, "{1 10 [a b]}"},
		{[]string{"a", "c"}, 20, 0, "{1 20 [a b c]}"},
		{[]string{"d"}, 30, 20, "{20 30 [d]}"},
		{nil, 40, 20, "{20 40 [d]}"}, // at 30 they were not equal, or a message was lost
		{nil, 50, 40, "{40 50 []}"},
	} {
		if c.add(step.names, step.index, step.equal); fmt.Sprint(c) != step.want {
			t.Fatalf("at %d: %v, want %s", step.index, c, step.want)
		}
	}
}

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
		return c.host(1).member(g1).applyState.rules.Load() >= rsm.ChecksumRules
	})
}

// checkSoon makes the leader check the group although it did so a short while ago.
func (c *cluster) checkSoon() {
	if m := c.host(c.leader(g1)).member(g1); m != nil {
		m.loop.callWait(func() {
			if m.running() && m.audit != nil {
				m.audit.asked, m.audit.checked = false, 0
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
		if info, _ := c.host(id).Info(g1); info.Failed != nil {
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
		t.Run(fmt.Sprint(call), func(t *testing.T) { oneDiffers(t, call) })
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
	if len(failed) != 1 || !errors.Is(why, ErrDiffers) || !errors.Is(why, group.ErrMemberFailed) {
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
		info, _ := c.host(failed[0]).Info(g1)
		return errors.Is(info.Failed, ErrDiffers)
	})
}

// All members get other values, as from a clock. Nobody can say which one is right.
func TestHazard57_MembersThatAllDifferAreReported(t *testing.T) {
	t.Parallel()
	typ := newSlips(func(call int64) int64 { return call })
	c := newCluster(t, 3, typ)
	c.addSlips(typ)
	must[group.None](t)(typ.faulty.Call(t.Context(), caller{c}, "g7"))
	reported := func() string {
		c.checkSoon()
		info, _ := c.host(c.leader(g1)).Info(g1)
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

var writing, written = make(chan bool), make(chan bool)

func (slowly) MarshalText() ([]byte, error) {
	writing <- true
	<-written
	return nil, nil
}
func (*slowly) UnmarshalText([]byte) error { return nil }

// Queries do not wait until the checksum of a large state is computed.
func TestQueriesDoNotWaitForAChecksum(t *testing.T) {
	c := newCluster(t, 1, group.Define("slow", func() *struct{ Part slowly } { return &struct{ Part slowly }{} }))
	c.add(g1, "slow", quick, 1)
	c.leader(g1)
	done := make(chan error, 1)
	c.host(1).propose(g1, rsm.Item{Kind: rsm.ItemChecksum, Body: number(0)}, func(_ []byte, err error) { done <- err })
	<-writing
	if mu := &c.host(1).member(g1).applyState.machineMu; !mu.TryRLock() {
		t.Error("the state cannot be read")
	} else {
		mu.RUnlock()
	}
	written <- true
	if err := <-done; err != nil {
		t.Error(err)
	}
}
