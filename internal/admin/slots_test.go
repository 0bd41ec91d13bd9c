package admin

import "testing"

func TestWatchesLeaveFilesForTheLog(t *testing.T) {
	for files, want := range map[int]int{1024: 256, 4096: 2048, 65536: 10_000} {
		if got := (Options{}).withDefaults().watchesWithin(files); got != want {
			t.Errorf("%d watches with %d files, want %d", got, files, want)
		}
	}
}
