package router

import (
	"errors"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
)

// stoppedClock is an Exec whose wall clock always shows the same time.
type stoppedClock struct {
	scheduler.Exec
	now time.Time
}

func (c stoppedClock) Now() time.Time { return c.now }

func TestHazard340_ATimeIsInTheFutureOnlyByBothClocks(t *testing.T) {
	earlier := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	later := earlier.Add(time.Minute)
	for _, c := range []struct{ groups, own time.Time }{{earlier, later}, {later, earlier}} {
		host, err := engine.NewHost(engine.HostConfig{Manual: true, Exec: stoppedClock{scheduler.System, c.groups}})
		if err != nil {
			t.Fatal(err)
		}
		r := &Router{Exec: scheduler.NewScope(stoppedClock{scheduler.System, c.own}), Clock: &host.Clock}
		if err := r.CheckPast(later.UnixNano()); err != nil {
			t.Errorf("%+v: a time that has come is refused: %v", c, err)
		}
		if err := r.CheckPast(later.Add(time.Minute).UnixNano()); !errors.Is(err, group.ErrNoHistory) {
			t.Errorf("%+v: the error for a time in the future is %v", c, err)
		}
	}
}
