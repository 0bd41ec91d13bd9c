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
	"github.com/raftfleet/raftfleet/internal/base/atomics"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/data/appversion"
	"github.com/raftfleet/raftfleet/internal/replica/engine/builds"
	"github.com/raftfleet/raftfleet/internal/replica/engine/trouble"
)

// Each command of this type adds the version of the behavior, and answers with the sum.
var (
	behaving     = group.Define("behaving", func() *int { return new(int) }).Behavior(2)
	behavingStep = func(m group.Meta, n *int) (int, error) { *n += m.Behavior; return *n, nil }
	_            = group.Command0WithMeta(behaving, "step", behavingStep)
	behavingRing = group.Command0WithMeta(behaving, "ring", behavingStep)
	_            = group.Command0WithMeta(behaving, "wind", func(m group.Meta, n *int) (int, error) {
		return *n, behavingRing.Schedule(m, "k", m.Time)
	})
)

func behavingBuild(behavior int, commands ...string) *appversion.Build {
	return appversion.New(1, []appversion.Type{{Name: "behaving", Behavior: behavior, Commands: append(commands, "step", "wind")}})
}

// publishing is a cluster whose nodes run the newest build. The test says what they have published.
type publishing struct {
	*cluster
	builds atomic.Pointer[appversion.Fleet]
}

func newPublishing(t *testing.T) *publishing {
	p := &publishing{cluster: newCluster(t, 3, behaving)}
	for id := range p.nodes {
		h := p.host(id)
		h.Versions.Own, h.Versions.Published = behavingBuild(2, "ring"), p.builds.Load
	}
	return p
}

// publish says that the process boot of node 3 has published a build. The others have published the newest.
func (p *publishing) publish(b *appversion.Build, boot uint64) {
	nodes := map[ident.NodeID]appversion.Published{3: {Build: b, Name: "n3", Boot: boot}}
	for _, id := range []ident.NodeID{1, 2} {
		nodes[id] = appversion.Published{Build: behavingBuild(2, "ring"), Name: fmt.Sprint("n", id), Boot: 1}
	}
	p.builds.Store(appversion.NewFleet(nodes))
}

func behavingCommand(name string) Proposal {
	return Proposal{Body: append(append([]byte{byte(len(name))}, name...), 0x80)}
}

func (p *publishing) call(name string) int {
	p.t.Helper()
	return int(p.command(g1, behavingCommand(name))[0])
}

// add adds a group, and waits until it can follow the newest rules.
func (p *publishing) add(on ...ident.NodeID) {
	p.cluster.add(g1, "behaving", group.Config{HeartbeatInterval: 50 * time.Millisecond, ElectionTimeout: time.Minute, SleepAfter: -1}, on...)
	p.eventually("the leader has heard the others", func() (heard bool) {
		_, _ = p.host(1).loader.onMember(g1, func(m *member) { heard = m.reaches(feature.Behaviors) })
		return heard
	})
}

// In real time, a busy machine can make any node count as down for a moment, which also holds the switch.
func TestHazard170_ANodeThatMayBeRolledBackHoldsTheSwitch(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		p := newPublishing(t)
		p.publish(behavingBuild(1), 1)
		p.add(1, 2, 3)
		if n := p.call("step"); n != 1 {
			t.Fatalf("with an older member the sum is %d", n)
		}
		p.publish(behavingBuild(2), 7)
		if n := p.call("step"); n != 2 {
			t.Fatalf("another process has published the newer build, and the sum is %d", n)
		}
		p.cutOff(3, true)
		p.eventually("node 3 is down", func() bool { return p.host(1).Health.peers.Gone(3) })
		p.publish(behavingBuild(2), 1)
		if n := p.call("step"); n != 3 {
			t.Fatalf("the node is down, and the sum is %d", n)
		}
		p.cutOff(3, false)
		p.eventually("node 3 is back", func() bool { return !p.host(1).Health.peers.Gone(3) })
		if n := p.call("step"); n != 5 {
			t.Fatalf("all have the newer build, and the sum is %d", n)
		}
	})
}

func TestHazard170_NoMemberMovesToABuildWithoutTheBehavior(t *testing.T) {
	inBubble(t, testNoMemberMovesToABuildWithoutTheBehavior)
}

func testNoMemberMovesToABuildWithoutTheBehavior(t *testing.T) {
	p := newPublishing(t)
	p.publish(behavingBuild(1), 1)
	p.add(1, 2)
	p.call("step")
	p.call("step")
	learn := func() error {
		done := make(chan error, 1)
		p.host(1).Lifecycle.Change(g1, consensus.Change{AddLearners: []consensus.Member{{ID: 3, Node: 3}}}, 1, func(err error) { done <- err })
		return <-done
	}
	if err := learn(); err == nil || !strings.Contains(err.Error(), "node n3 lacks") {
		t.Fatalf("a learner on an older build: %v", err)
	}
	p.publish(behavingBuild(2), 1)
	if err := learn(); err != nil {
		t.Fatal(err)
	}
}

func TestHazard173_CommandsAndTimersWaitForTheBuildsOfAllMembers(t *testing.T) {
	inBubble(t, testCommandsAndTimersWaitForTheBuildsOfAllMembers)
}

func testCommandsAndTimersWaitForTheBuildsOfAllMembers(t *testing.T) {
	p := newPublishing(t)
	p.publish(behavingBuild(2), 1)
	p.add(1, 2, 3)
	p.call("wind")
	if _, err := p.try(1, g1, behavingCommand("ring")); !errors.Is(err, ErrCommandNotDeployed) {
		t.Fatalf("a command that node 3 lacks: %v", err)
	}
	p.eventually("the timer waits", func() bool { return len(p.host(1).Reports.Troubles()) > 0 })
	if n := p.call("step"); n != 2 {
		t.Fatalf("the timer has fired: the sum is %d", n)
	}
	p.publish(behavingBuild(2, "ring"), 1)
	p.eventually("the timer fires", func() bool { return p.host(1).member(g1).applier.TimerCount() == 0 })
	if n := p.call("ring"); n != 6 {
		t.Fatalf("the sum is %d", n)
	}
}

func TestEqualBuildsCostNoAllocation(t *testing.T) {
	own := behavingBuild(2)
	all := appversion.NewFleet(map[ident.NodeID]appversion.Published{1: {Build: behavingBuild(2)}, 2: {Build: behavingBuild(2)}})
	m := &member{host: &Host{Versions: Versions{Nodes: builds.Nodes{Own: own, Published: func() *appversion.Fleet { return all }}}}}
	atomics.Store(&m.info, &Info{})
	if n := testing.AllocsPerRun(100, func() {
		if m.host.Versions.Mixed() != nil || !m.builds().AllKnow(m.applier.Kind(), "step") {
			t.Error("equal builds count as different")
		}
	}); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

// The node that created the group has a clock that is ahead of the leader's, so the group's time does not move with its commands.
func TestDroppedFieldsAreReportedWhileTheTimeIsThatOfTheCreation(t *testing.T) {
	inBubble(t, testDroppedFieldsAreReportedWhileTheTimeIsThatOfTheCreation)
}

func testDroppedFieldsAreReportedWhileTheTimeIsThatOfTheCreation(t *testing.T) {
	type wide struct{ N, Limit int }
	type narrow struct{ N int }
	c := newCluster(t, 1, group.Define("limited", func() *wide { return &wide{1, 10} }))
	c.created = time.Now().Add(time.Hour).UnixNano()
	c.add(g1, "limited", quick, 1)
	c.raiseRules(g1)
	c.snapshot(1, g1)
	c.stop(1)
	c.types = []group.Type{group.Define("limited", func() *narrow { return new(narrow) })}
	c.start(1)
	c.leader(g1)
	if all := c.host(1).Reports.Troubles(); len(all) != 1 || all[0].Kind != trouble.FieldsDropped {
		t.Errorf("after a start without the field Limit: %+v", all)
	}
}
