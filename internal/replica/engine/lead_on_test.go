package engine

import (
	"errors"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/tenure"
)

// leadOn lets node 1 ask some nodes to confirm that it follows the process of a list, and returns how many groups it
// then leads on.
func (c *cluster) leadOn(list tenure.List, asked ...ident.NodeID) int {
	time.Sleep(time.Second) // the nodes hear each other
	lifecycle, answers := &c.host(1).Lifecycle, make(map[ident.NodeID]Confirmation)
	for _, node := range asked {
		answers[node] = c.host(node).Directory.Confirm(lifecycle.SuccessionOf(&list))
	}
	return lifecycle.LeadOn(&list, answers)
}

// restartLeader restarts node 1, calls meanwhile while it is down, and returns what it has led.
func (c *cluster) restartLeader(meanwhile func()) tenure.List {
	c.t.Helper()
	c.stop(1)
	time.Sleep(2 * time.Second)
	meanwhile()
	c.start(1)
	list := c.host(1).Lifecycle.Tenure()
	if len(list.Led) != 1 {
		c.t.Fatalf("the node has led %+v", list)
	}
	return list
}

func TestHazard293_ALeaderLeadsOnAfterARestart(t *testing.T) {
	for name, unloadAfter := range map[string]time.Duration{"record": time.Millisecond, "in memory": 20 * time.Second} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				o := newObjectWith(t, group.Config{ElectionTimeout: time.Second, UnloadAfter: unloadAfter}, 0)
				o.call("step")
				time.Sleep(time.Second)
				before, _ := o.host(1).Directory.Status(t.Context(), g1)
				_, follower := o.host(2).find(g1)
				elections := o.countElections()
				if led := o.leadOn(o.restartLeader(func() {}), 2, 3); led != 1 || o.counts(1).Leaders != 1 {
					t.Fatalf("it leads %d groups on, and counts %+v", led, o.counts(1))
				}
				if _, u := o.host(1).find(g1); u.Round == 0 || follower != nil && u.Round < follower.Round {
					t.Errorf("it would use the rounds after %d again", u.Round)
				}
				o.withoutLoads(func() { o.call("step") }, 2, 3)
				time.Sleep(time.Second)
				for id := range ident.NodeID(3) {
					if info, _ := o.host(id + 1).Directory.Info(g1); info.Leader != 1 || info.Term != before.Info.Term {
						t.Errorf("node %d knows %+v, and the term was %d", id+1, info, before.Info.Term)
					}
				}
				if elections.Load() != 0 {
					t.Errorf("%d requests for votes", elections.Load())
				}
			})
		})
	}
}

// A process that starts from a copy of the directory does not know what another one has sent since.
func TestHazard293_OnlyTheDirectSuccessorLeadsOn(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		o := newSleepyObject(t)
		copied := o.restartLeader(func() {})
		if o.leadOn(copied, 2) != 0 {
			t.Error("it leads on without the answer of node 3")
		}
		o.stop(1)
		o.start(1)
		if o.leadOn(copied, 2, 3) != 0 {
			t.Error("a second process leads on from the same list")
		}
		o.call("step")
		o.awaitUnloaded(g1, 1, 2, 3)

		list := o.restartLeader(func() { o.stop(3); o.start(3) })
		if o.leadOn(list, 2, 3) != 0 {
			t.Error("a node confirms the successor of a process that it has never heard")
		}
		o.call("step")
	})
}

func TestHazard293_ALeaderDoesNotLeadOnFromAnotherLog(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		o := newSleepyObject(t)
		list := o.restartLeader(func() {})
		was := list.Led[0]
		others := []tenure.Leadership{{Term: was.Term, Index: was.Index + 1}, {Term: was.Term - 1, Index: was.Index}}
		for _, led := range others {
			list.Led[0], list.Led[0].Group = led, g1
			if o.leadOn(list, 2, 3) != 0 {
				t.Errorf("it has led %+v, and leads on with the log of %+v", led, was)
			}
		}
	})
}

func TestHazard293_AGroupThatHasGoneOnKeepsItsNewLeader(t *testing.T) {
	for name, lied := range map[string]bool{"the others name it": false, "they do not": true} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				o := newSleepyObject(t)
				list := o.restartLeader(func() {
					o.commandAt(2, g1, behavingCommand("step"))
					o.sum++
					o.awaitUnloaded(g1, 2, 3)
					o.loses.Store(new(func(m *consensus.Message) bool { return m.To == 1 })) // it cannot catch up yet
				})
				if !lied {
					if o.leadOn(list, 2, 3) != 0 {
						t.Error("it leads on")
					}
					return
				}
				all := map[ident.NodeID]Confirmation{2: {Confirmed: true}, 3: {Confirmed: true}}
				if o.host(1).Lifecycle.LeadOn(&list, all) != 1 {
					t.Fatal("it does not lead on")
				}
				o.loses.Store(nil)
				if _, err := o.host(1).Calls.Committed(t.Context(), g1); !errors.Is(err, ErrNotLeader) {
					t.Errorf("a read at the former leader: %v", err)
				}
				o.call("step")
			})
		})
	}
}

// Its successor would believe that all followers have the whole log.
func TestHazard293_ALeaderWithoutAFollowerIsNotListed(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		o := newSleepyObject(t)
		o.missCalls("step")
		o.stop(1)
		o.start(1)
		if list := o.host(1).Lifecycle.Tenure(); len(list.Led) != 0 {
			t.Errorf("the list is %+v", list)
		}
	})
}

func TestHazard293_AnOnlyMemberDoesNotLeadOn(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		o := newSleepyObject(t)
		const alone = g1 + 1
		o.add(alone, "tally", group.Config{SleepAfter: 50 * time.Millisecond, UnloadAfter: time.Millisecond}, 1)
		o.commandAt(1, alone, behavingCommand("step"))
		o.awaitUnloaded(alone, 1)
		o.stop(1)
		o.start(1)
		if list := o.host(1).Lifecycle.Tenure(); len(list.Led) != 2 || o.leadOn(list) != 0 {
			t.Errorf("without any confirmation, it leads on from %+v", list)
		}
	})
}
