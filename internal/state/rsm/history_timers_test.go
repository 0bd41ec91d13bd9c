package rsm

import (
	"errors"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/data/history"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// An alarm is an object whose timers all have the same command.
type alarm struct {
	*album
	set     *group.Operation[int, alarmSetting, int]
	failure error // of the timers' command
	rings   int
	rewinds int64
}

type alarmSetting struct {
	Timers       int
	After, Every time.Duration
}

func newAlarm(t *testing.T, rules uint8) *alarm {
	a := new(alarm)
	d := group.DefineObject("alarm", func() *int { return new(int) }).KeepHistory(time.Hour)
	ring := group.Command(d, "ring", func(n *int, _ group.None) (int, error) {
		a.rings++
		*n++
		return *n, a.failure
	})
	a.set = group.CommandWithMeta(d, "set", func(m group.Meta, _ *int, s alarmSetting) (_ int, err error) {
		for i := 0; i < s.Timers && err == nil; i++ {
			if key, at := string(rune('a'+i)), m.Time.Add(s.After); s.Every != 0 {
				err = ring.ScheduleEvery(m, key, at, s.Every, group.None{})
			} else {
				err = ring.Schedule(m, key, at, group.None{})
			}
		}
		return 0, err
	})
	a.album = newAlbumOf(t, d, rules)
	return a
}

// sets returns the time of the change.
func (a *alarm) sets(s alarmSetting) int64 {
	call(a.album, a.set, s)
	return a.now
}

func (a *alarm) awaitRings(n int) {
	for goal := a.rings + n; a.rings < goal; {
		a.sets(alarmSetting{})
	}
}

func (a *alarm) rewind(to int64) {
	a.rewinds++
	r := history.Rewind{Number: a.rewinds, To: to}
	for _, verb := range []protocol.HistoryVerb{protocol.RewindFreeze, protocol.RewindApply, protocol.RewindRelease} {
		for a.request(protocol.HistoryRequest(verb, r), 0).Status == protocol.StatusPending {
		}
	}
}

func TestUndoingARewindRestoresTheTimersThatItHasReplaced(t *testing.T) {
	for name, c := range map[string]struct {
		timers, carriedBytes int
		every                time.Duration
	}{
		"one":              {timers: 1},
		"recurring":        {timers: 1, every: time.Hour},
		"derived versions": {timers: 1, carriedBytes: 1},
		"several steps":    {timers: buriedRows + 1},
	} {
		a := newAlarm(t, feature.Newest)
		a.leader.CarriedBytes = c.carriedBytes
		early := a.sets(alarmSetting{c.timers, time.Minute, c.every})
		late := a.sets(alarmSetting{c.timers, 10 * time.Minute, c.every})
		due := a.Timers.Next()
		a.rewind(early)
		a.awaitRings(c.timers)
		a.rewind(late)
		if a.Timers.Len() != c.timers || a.Timers.Next() != due {
			t.Errorf("%s: %d timers are pending, the first at %d, want %d", name, a.Timers.Len(), a.Timers.Next(), due)
		}
		a.rewind(early)
		if a.Timers.Len() > 0 && a.Timers.Next() < due {
			t.Errorf("%s: a timer that has fired is set again", name)
		}
	}
}

func TestARewindKnowsThatATimerHasFiredAfterARetry(t *testing.T) {
	for _, rules := range []uint8{feature.RecordedWork.Since() - 1, feature.Newest} {
		for _, failure := range []error{errors.New("it fails"), group.ErrOverloaded} {
			a := newAlarm(t, rules)
			first := a.sets(alarmSetting{Timers: 1, After: time.Second})
			a.failure = failure
			a.awaitRings(5)
			if retrying := a.now; rules == feature.Newest { // it is replaced, and comes back
				a.sets(alarmSetting{Timers: 1, After: time.Hour})
				a.rewind(retrying)
			}
			a.failure = nil
			a.awaitRings(1)
			rings := a.rings
			a.rewind(first)
			if a.Timers.Len() > 0 || a.rings > rings {
				t.Errorf("version %d, after %q: the timer is set again", rules, failure)
			}
		}
	}
}
