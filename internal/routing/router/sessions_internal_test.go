package router

import (
	"errors"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/routing/sessionclient"
	"github.com/raftfleet/raftfleet/internal/state/rsm/session"
)

var someCount = session.CountAt(time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC).UnixNano())

func mustBegin(t *testing.T, r *Router, g ident.GroupID, clock uint64) group.CommandID {
	t.Helper()
	id, _, err := r.sessions.begin(g, clock)
	if err != nil {
		t.Fatal(err)
	}
	return id
}

// Hazard 222: the router forgets a group between two calls, and still gives no id twice, whatever the clock does.
func TestHazard222_IDsRiseWhileTheClockGoesBack(t *testing.T) {
	r := new(Router)
	var last group.CommandID
	for _, clock := range []uint64{someCount, someCount, someCount - 1000, someCount + 1, someCount + 1000} {
		id := mustBegin(t, r, 5, clock)
		if r.release(5, id, false); id.Sequence <= last.Sequence || r.Sessions() > 0 {
			t.Fatalf("%s follows %s, and %d groups are kept", id, last, r.Sessions())
		}
		last = id
	}
	if id, _, err := r.sessions.begin(5, someCount-maxLead); !errors.Is(err, sessionclient.ErrNoSession) {
		t.Errorf("far ahead of the clock: %s, %v", id, err)
	}
}

func TestCallsOfManyGroupsAllocateNothing(t *testing.T) {
	r, g := new(Router), ident.GroupID(0)
	call := func() {
		for range sessionShards {
			g++
			r.release(g, mustBegin(t, r, g, someCount), false)
		}
	}
	if n := testing.AllocsPerRun(100, call); n > 0 || r.Sessions() > 0 {
		t.Errorf("%v allocations, and %d groups are kept", n, r.Sessions())
	}
}

func TestAnUnknownOutcomeKeepsItsSlotForAnHour(t *testing.T) {
	r := &Router{Exec: scheduler.NewScope(scheduler.System)}
	unknown := mustBegin(t, r, 5, someCount)
	r.release(5, unknown, true)
	r.ForgetUnused(nil)
	next := mustBegin(t, r, 5, someCount)
	if r.release(5, next, false); next.Sequence%session.SessionSlots == unknown.Sequence%session.SessionSlots || !r.resume(5, unknown) {
		t.Fatalf("%s has lost its slot to %s", unknown, next)
	}
	r.release(5, unknown, true)
	r.ForgetUnused(nil)
	r.sessions.shards[5].groups[5].since -= int64(sessionUnused + time.Second)
	if r.ForgetUnused(nil); r.Sessions() > 0 {
		t.Error("a group was kept for more than an hour")
	}
}
