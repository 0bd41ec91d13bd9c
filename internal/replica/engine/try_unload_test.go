package engine

import (
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/replica/engine/residency"
	"github.com/raftfleet/raftfleet/internal/state/rsm/attempt"
)

// sendTrial returns the answer of node 1, which leads the group.
func (c *cluster) sendTrial(g ident.GroupID, trial typedef.Trial) (answer typedef.TrialAnswer) {
	c.t.Helper()
	c.eventually("the leader answers a trial", func() bool {
		failed := make(chan error, 1)
		c.host(1).Calls.Try(g, typedef.ReadQuery(trial.Query()), c.t.Context().Err, nil, func(b []byte, err error) {
			if err == nil {
				answer, err = typedef.TrialAnswerFormat.Decode(b)
			}
			failed <- err
		})
		return <-failed == nil
	})
	return answer
}

// tryGet tries the query "get" as a transaction function would, and returns the trial that checks its answer.
func (c *cluster) tryGet(g ident.GroupID) (check typedef.Trial) {
	c.t.Helper()
	steps := typedef.Steps{{Query: true, Body: behavingCommand("get").Body, Role: typedef.Succeeded}}
	answer := c.sendTrial(g, typedef.Trial{Steps: steps})
	if answer.Status != typedef.Answered {
		c.t.Fatalf("the trial gets %+v", answer)
	}
	steps[0].Settle(answer)
	return typedef.Trial{Mode: typedef.Check, Steps: steps, Ticket: answer.Ticket}
}

func TestALeaderStaysLoadedUntilAFunctionHasCheckedIt(t *testing.T) {
	for name, newObject := range map[string]func(*testing.T) *sleepyObject{
		"short UnloadAfter": newSleepyObject, "no memory": newCrampedObject,
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				o := newObject(t)
				check := o.tryGet(g1)
				time.Sleep(attempt.KeepTime / 10)
				if answer := o.sendTrial(g1, check); answer.Status != typedef.Answered {
					t.Errorf("the leader has forgotten the trial: %+v", answer)
				}
				o.awaitUnloaded(g1, 1, 2, 3)
			})
		})
	}
}

func TestOtherMembersThatExceedTheLimitDoNotUnloadTheLeaderOfAFunction(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		o := newCrampedObject(t)
		o.host(1).loops[0].bytes.Add(2 * residency.TrialExcess) // like members that must stay for their effects
		check := o.tryGet(g1)
		time.Sleep(attempt.KeepTime / 10)
		if answer := o.sendTrial(g1, check); answer.Status != typedef.Answered {
			t.Errorf("the leader has forgotten the trial: %+v", answer)
		}
		o.awaitUnloaded(g1, 1, 2, 3)
	})
}

func TestAbandonedFunctionsKeepFewLeadersLoadedAndNotForGood(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		d := group.DefineObject("tally", func() *int { return new(int) })
		group.Command0(d, "step", func(n *int) (int, error) { *n++; return *n, nil })
		group.Query(d, "get", func(n *int, _ group.None) (int, error) { return *n, nil })
		c := newCluster(t, 1, d)
		c.stop(1)
		c.memory = 1
		c.start(1)
		config := drowsy()
		config.UnloadAfter = time.Hour
		const objects = residency.TrialExcess/residency.MemberOverhead + 50
		for i := range ident.GroupID(objects) {
			c.add(g1+i, "tally", config, 1)
			c.command(g1+i, behavingCommand("step"))
			c.tryGet(g1 + i)
		}
		time.Sleep(attempt.KeepTime / 10)
		if excess := c.host(1).memory.Excess(); excess > residency.TrialExcess || excess < residency.TrialExcess/2 {
			t.Errorf("the members take %d bytes too many, want nearly %d", excess, residency.TrialExcess)
		}
		time.Sleep(attempt.KeepTime)
		for i := range ident.GroupID(objects) {
			c.awaitUnloaded(g1+i, 1)
		}
	})
}
