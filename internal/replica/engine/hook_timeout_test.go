package engine

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/replica/engine/applier"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

// A hook that does not return delays only the commands of its group. The group's state can still be read. Other groups
// continue, even if every worker of the node is in such a hook. The host reports the running hooks.
func TestAHookThatHangsHoldsUpItsGroupOnly(t *testing.T) {
	inBubble(t, testAHookThatHangsHoldsUpItsGroupOnly)
}

func testAHookThatHangsHoldsUpItsGroupOnly(t *testing.T) {
	integration.Only(t)
	leave, inside := make(chan struct{}), make(chan string, 64)
	c := newHookedCluster(t, 1, func(ident.NodeID) group.Hooks {
		return group.Hooks{OnCommand: func(g string, _ group.Meta, command, _ []byte, _ error) {
			if asNumber(command) == 13 {
				inside <- g
				<-leave
			}
		}}
	})
	t.Cleanup(func() { close(leave) }) // before the host is closed
	h := c.host(1)
	const groups = 5 // more than there are workers
	for g := range ident.GroupID(groups) {
		c.add(g1+g, "sum", quick, 1)
		c.leader(g1 + g)
		c.command(g1+g, Proposal{Body: number(1)})
	}
	for g := range ident.GroupID(groups - 1) {
		h.Calls.Propose(g1+g, Proposal{Body: number(13)}, func([]byte, error) {})
	}
	hung := <-inside
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	for g := range ident.GroupID(groups) {
		if b, err := h.Calls.QueryLocal(ctx, g1+g, typedef.Query{}); err != nil || asNumber(b)%13 != 1 {
			t.Errorf("group %s: a local query: %d, %v", g1+g, asNumber(b), err)
		}
		if _, err := h.Directory.Status(ctx, g1+g); err != nil {
			t.Errorf("group %s: its status: %v", g1+g, err)
		}
	}
	if hooks := h.Lifecycle.RunningHooks(); len(hooks) == 0 || !strings.Contains(strings.Join(hooks, ","), "OnCommand of group \""+hung) {
		t.Errorf("running are %q", hooks)
	}
	c.command(g1+groups-1, Proposal{Body: number(1)}) // done by substitutes of the workers
}

// A query waits for a running command, but no longer than its context allows.
func TestALocalQueryWaitsNoLongerThanItMay(t *testing.T) {
	inBubble(t, testALocalQueryWaitsNoLongerThanItMay)
}

func testALocalQueryWaitsNoLongerThanItMay(t *testing.T) {
	c := newCluster(t, 1, sumType)
	c.add(g1, "sum", quick, 1)
	m := c.host(c.leader(g1)).member(g1)
	held, goOn := make(chan struct{}), make(chan struct{})
	m.applier.Do(func(*applier.Worker) { close(held); <-goOn })
	<-held
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { _, err := c.host(1).Calls.QueryLocal(ctx, g1, typedef.Query{}); ended <- err }()
	if _, err := c.host(1).Directory.Status(ctx, g1); err != nil {
		t.Errorf("the status waits for nothing: %v", err)
	}
	cancel()
	if err := <-ended; !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
	// Abandoned queries leave a limited number of goroutines, even if the command never ends.
	var err error
	for range 2 * applier.MaxReaders {
		_, err = c.host(1).Calls.QueryLocal(ctx, g1, typedef.Query{})
	}
	if !errors.Is(err, group.ErrOverloaded) {
		t.Errorf("after %d queries: %v", 2*applier.MaxReaders, err)
	}
	close(goOn)
	c.eventually("the worker has gone on", func() bool { return m.applier.Read(func(*rsm.State) error { return nil }) == nil })
	if _, err := c.host(1).Calls.QueryLocal(t.Context(), g1, typedef.Query{}); err != nil {
		t.Error(err)
	}
}

// If a node's member is replaced by another one of the same group, WhileLeading still runs only once at a time.
func TestWhileLeadingWaitsForThatOfAnEarlierMember(t *testing.T) {
	inBubble(t, testWhileLeadingWaitsForThatOfAnEarlierMember)
}

func testWhileLeadingWaitsForThatOfAnEarlierMember(t *testing.T) {
	stays := newStays(1)
	c := newHookedCluster(t, 1, func(id ident.NodeID) group.Hooks { return stays[id].hooks() })
	closing(t, stays)
	c.add(g1, "sum", quick, 1)
	<-stays[1].began
	h := c.host(1)
	spec, _ := h.Directory.Spec(g1)
	if err := h.Lifecycle.Destroy(g1); err != nil {
		t.Fatal(err)
	}
	spec.Member, spec.InitialVoters = 2, []Peer{{Member: 2, Node: 1}}
	if err := h.Lifecycle.Start(spec); err != nil {
		t.Fatal(err)
	}
	c.leader(g1)
	c.command(g1, Proposal{Body: number(1)})
	if n := stays[1].count("began"); n != 1 {
		t.Errorf("%d run at once", n)
	}
	stays[1].leave <- struct{}{}
	<-stays[1].began
}

// A member is listed before its first task has given it a machine.
func TestALocalQueryOfANewMemberWaitsForItsMachine(t *testing.T) {
	inBubble(t, testALocalQueryOfANewMemberWaitsForItsMachine)
}

func testALocalQueryOfANewMemberWaitsForItsMachine(t *testing.T) {
	c := newCluster(t, 1, sumType)
	for g := range ident.GroupID(50) {
		c.add(g1+g, "sum", quick, 1)
		if _, err := c.host(1).Calls.QueryLocal(t.Context(), g1+g, typedef.Query{}); err != nil {
			t.Fatal(err)
		}
	}
}
