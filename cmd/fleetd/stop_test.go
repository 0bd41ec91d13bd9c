package main

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

func TestAStopEndsAlthoughTheNodeDoesNotClose(t *testing.T) {
	for _, c := range []struct {
		what          string
		signal        bool
		closesAfter   time.Duration
		err, warnings string
	}{
		{"a slow node", false, 50 * time.Second, "closed", ""},
		{"a disk that hangs", false, time.Hour, "has not closed within 55s: check whether its disk hangs", ""},
		{"a second signal", true, time.Second, "closed\nsignal terminated came again", ""},
		{"a second signal and a disk that hangs", true, time.Hour, "", "the process ends without waiting"},
	} {
		t.Run(c.what, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, signals := defaultSettings(), make(chan os.Signal, 1)
				if c.signal {
					signals <- syscall.SIGTERM
				}
				var log strings.Builder
				closed := make(chan struct{})
				err := stopWithin(s.stopLimit(), signals, slog.New(slog.NewTextHandler(&log, nil)), func(ctx context.Context) error {
					defer close(closed)
					time.Sleep(c.closesAfter)
					return errors.Join(errors.New("closed"), context.Cause(ctx))
				})
				if (err == nil) != (c.err == "") || err != nil && !strings.Contains(err.Error(), c.err) {
					t.Errorf("the error is %v, want %q", err, c.err)
				}
				if (log.Len() == 0) != (c.warnings == "") || !strings.Contains(log.String(), c.warnings) {
					t.Errorf("the log has %q, want %q", log.String(), c.warnings)
				}
				<-closed
			})
		})
	}
}

func TestAStopHasTimeForItsDrainAndItsSnapshots(t *testing.T) {
	s := defaultSettings()
	s.DrainTimeout, s.SnapshotOnClose = duration(time.Hour), duration(time.Minute)
	if got, want := s.stopLimit(), time.Hour+time.Minute+closeTimeout; got != want {
		t.Errorf("the limit is %s, want %s", got, want)
	}
}
