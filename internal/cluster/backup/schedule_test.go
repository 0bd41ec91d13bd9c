package backup_test

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/cluster/backup"
)

func TestAScheduleKeepsTheNewestBackups(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"19990101T000000Z-a.tmp", "19990101T000000Z-b.tmp", "19990101T000000Z-b.backup", "notes"} {
		if err := os.WriteFile(filepath.Join(dir, name), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	files := func() (names []string) {
		entries, err := os.ReadDir(dir)
		if err != nil {
			t.Fatal(err)
		}
		for _, e := range entries {
			if strings.Contains(e.Name(), "Z-a") {
				names = append(names, strings.TrimPrefix(e.Name(), "200001"))
			}
		}
		return names
	}
	synctest.Test(t, func(t *testing.T) { // its clock begins with the year 2000
		var mu sync.Mutex // the test releases it while it sleeps
		mu.Lock()
		defer mu.Unlock()
		var missing []view.MissingGroup
		var fails error
		made, groups := 0, 0
		scope := scheduler.NewScope(scheduler.System)
		s := &backup.Schedule{
			Dir: dir, Every: time.Hour, Keep: 3, Node: "a", Exec: scope, Log: slog.New(slog.DiscardHandler),
			Create: func(_ context.Context, w io.Writer) (view.Backup, error) {
				mu.Lock()
				defer mu.Unlock()
				made++
				err := backup.WriteList(w, backup.Head{ID: head(1).ID, Fleet: 1}, nil)
				return view.Backup{Groups: groups, Missing: missing}, errors.Join(err, fails)
			},
			Fleet: func() backup.Fleet { return backup.Fleet{History: backup.History{Fleet: 1}, Turn: 1, Turns: 4} }, // a quarter past each hour
		}
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		scope.Background(func(context.Context) { s.Run(ctx) })
		after := func(d time.Duration, what string, want ...string) {
			t.Helper()
			mu.Unlock()
			time.Sleep(d)
			synctest.Wait()
			mu.Lock()
			if got := files(); !slices.Equal(got, want) {
				t.Errorf("%s: %q", what, got)
			}
		}
		after(time.Second, "a fleet without groups")
		if now := s.Status(); s.Problems() != nil || now.Last.IsZero() {
			t.Errorf("%+v", now)
		}
		groups = 1
		after(5*time.Minute, "soon after it has a group", "01T000500Z-a.backup")
		after(time.Hour, "the next turn is a quarter past one", "01T000500Z-a.backup")
		after(20*time.Minute, "then", "01T000500Z-a.backup", "01T011500Z-a.backup")

		fails = errors.New("the disk is full")
		after(time.Hour, "after failures", "01T000500Z-a.backup", "01T011500Z-a.backup")
		if now := s.Status(); !reports(s, "backup_failed", fails.Error()) || now.Last.UTC().Hour() != 1 || made < 3 {
			t.Errorf("%d attempts; %+v", made, now)
		}
		fails = nil
		after(5*time.Minute, "the next attempt comes soon", "01T000500Z-a.backup", "01T011500Z-a.backup", "01T023000Z-a.backup")

		missing = []view.MissingGroup{{Group: "g"}}
		after(5*time.Hour, "the newest complete one stays", "01T023000Z-a.backup", "01T051500Z-a.incomplete.backup", "01T061500Z-a.incomplete.backup", "01T071500Z-a.incomplete.backup")
		if now := s.Status(); reports(s, "backup_failed", "") || !reports(s, "backup_incomplete", "such as g") || now.Bytes == 0 {
			t.Errorf("%+v", now)
		}

		missing, groups = nil, 0
		after(9*time.Hour, "backups of an empty fleet replace no other", "01T023000Z-a.backup", "01T051500Z-a.incomplete.backup", "01T061500Z-a.incomplete.backup", "01T071500Z-a.incomplete.backup")
		cancel()
		scope.Wait()
	})
	if _, err := os.Stat(filepath.Join(dir, "19990101T000000Z-b.tmp")); err != nil {
		t.Errorf("the file of another node: %v", err)
	}
}

// The clock was years ahead when the last backups were made. They delay the next one no more, and it is not taken for the oldest.
func TestAScheduleGoesOnAfterTheClockWasAhead(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"20400101T000000Z-a.backup", "20400101T010000Z-a.backup"} {
		if err := os.WriteFile(filepath.Join(dir, name), backupOf(1), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	synctest.Test(t, func(t *testing.T) { // its clock begins with the year 2000
		scope := scheduler.NewScope(scheduler.System)
		s := &backup.Schedule{
			Dir: dir, Every: time.Hour, Keep: 2, Node: "a", Exec: scope, Log: slog.New(slog.DiscardHandler),
			Create: func(_ context.Context, w io.Writer) (view.Backup, error) {
				_, err := w.Write(backupOf(1))
				return view.Backup{Groups: 1}, err
			},
			Fleet: func() backup.Fleet { return backup.Fleet{History: backup.History{Fleet: 1}} },
		}
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		scope.Background(func(context.Context) { s.Run(ctx) })
		time.Sleep(90 * time.Minute)
		synctest.Wait()
		cancel()
		scope.Wait()
	})
	var names []string
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		names = append(names, e.Name())
	}
	if want := []string{"20000101T000000Z-a.backup", "20000101T010000Z-a.backup"}; err != nil || !slices.Equal(names, want) {
		t.Errorf("%q, %v", names, err)
	}
}

// All nodes have started again with empty folders, or with old ones. The backups from before stay, however many follow.
func TestHazard63_AScheduleKeepsTheBackupsOfALostFleet(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		for _, h := range []backup.Head{{Fleet: 1}, {Fleet: 2}, {Fleet: 2, Restored: "monday"}} {
			h.ID = head(1).ID
			scope := scheduler.NewScope(scheduler.System)
			s := &backup.Schedule{
				Dir: dir, Every: time.Hour, Keep: 2, Node: "a", Exec: scope, Log: slog.New(slog.DiscardHandler),
				Create: func(_ context.Context, w io.Writer) (view.Backup, error) {
					return view.Backup{Groups: 1}, backup.WriteList(w, h, nil)
				},
				Fleet: func() backup.Fleet {
					return backup.Fleet{History: backup.History{Fleet: h.Fleet, Restored: h.Restored}}
				},
			}
			ctx, cancel := context.WithCancel(t.Context())
			scope.Background(func(context.Context) { s.Run(ctx) })
			time.Sleep(5*time.Hour + time.Minute)
			cancel()
			scope.Wait()
		}
	})
	if files, err := os.ReadDir(dir); err != nil || len(files) != 3*2 {
		t.Errorf("%v, %v", files, err)
	}
}
