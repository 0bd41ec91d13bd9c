package main

import (
	"testing"

	"github.com/raftfleet/raftfleet/fleet/view"
)

func TestARestoreSaysWhatWillRun(t *testing.T) {
	done := &view.Restored{Groups: 2, OverdueTimers: 3, PendingEffects: 1}
	for want, o := range map[string]view.RestoreOptions{
		"2 groups restored\n3 overdue timers will fire at once, and 1 pending effect will run": {},
		"2 groups can be restored\n3 overdue timers would fire at once, and 1 pending effect would run after the pause": {
			DryRun: true, PauseEffects: true,
		},
	} {
		if got := describeRestored(done, o); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
