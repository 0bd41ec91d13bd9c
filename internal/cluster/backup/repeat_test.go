package backup_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/cluster/backup"
)

func TestAWriterStartsOverWhileItHoldsItsBytes(t *testing.T) {
	for limit, rewinds := range map[int]bool{1 << 20: true, 1 << 10: false} {
		var file bytes.Buffer
		w, err := backup.NewWriter(&file, head(1))
		if err != nil {
			t.Fatal(err)
		}
		w.Hold(func(bytes int) bool { return bytes < limit })
		add := func(name string) {
			err := w.Begin(backup.Group{Name: name})
			_, copied := io.CopyN(w, rand.Reader, 300<<10)
			if err := errors.Join(err, copied, w.End()); err != nil {
				t.Fatal(err)
			}
		}
		if add("first"); w.Rewind() != rewinds {
			t.Fatalf("with a limit of %d bytes, Rewind does not return %v", limit, rewinds)
		}
		if !rewinds {
			w.Fail(fmt.Errorf("%w: by a test", backup.ErrDisturbed))
			if _, _, err := backup.ReadList(&file); !errors.Is(err, backup.ErrDisturbed) {
				t.Errorf("the reader gets %v", err)
			}
			continue
		}
		add("second")
		w.Verdict.Unconfirmed = []string{"why"}
		if _, err := w.Close(); err != nil {
			t.Fatal(err)
		}
		var sealed bytes.Buffer
		err = backup.Encrypt(&sealed, func(b []byte) ([]byte, error) { return b, nil }, "", func(to io.Writer) error {
			_, err := to.Write(file.Bytes())
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
		for _, from := range []io.Reader{&file, &sealed} {
			h, entries, err := backup.ReadList(from)
			if err != nil || len(entries) != 1 || entries[0].Name != "second" || len(h.Verdict.Unconfirmed) != 1 {
				t.Errorf("%+v, %+v, %v", h, entries, err)
			}
		}
	}
}

func TestAScheduleRepeatsADisturbedBackupAndReportsAnUnconfirmedOne(t *testing.T) {
	for disturbances, complete := range map[int]bool{backup.Attempts - 1: true, backup.Attempts: false} {
		synctest.Test(t, func(t *testing.T) {
			s := &backup.Schedule{
				Dir: t.TempDir(), Every: time.Hour, Keep: 2, Node: "a", Exec: scheduler.NewScope(scheduler.System), Log: slog.New(slog.DiscardHandler),
				Fleet: func() backup.Fleet { return backup.Fleet{History: backup.History{Fleet: 1}} },
				Create: func(_ context.Context, w io.Writer) (view.Backup, error) {
					made := view.Backup{Groups: 1}
					if disturbances--; disturbances >= 0 {
						made.Unconfirmed, made.Disturbed = []string{"node b may have run"}, true
					}
					return made, backup.WriteList(w, backup.Head{ID: head(1).ID, Fleet: 1}, nil)
				},
			}
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			go s.Run(ctx)
			time.Sleep(time.Second)
			synctest.Wait()
			files, err := os.ReadDir(s.Dir)
			if err != nil || len(files) != 1 || strings.Contains(files[0].Name(), "incomplete") == complete {
				t.Errorf("the files are %v, %v", files, err)
			}
			if problems := s.Problems(); strings.Contains(fmt.Sprint(problems), "node b may have run") == complete {
				t.Errorf("the problems are %v", problems)
			}
		})
	}
}

func TestAScheduleKeepsADisturbedBackupUntilItHasABetterOne(t *testing.T) {
	for name, second := range map[string]error{"the next attempt fails": errors.New("no quorum"), "it lacks more groups": nil} {
		synctest.Test(t, func(t *testing.T) {
			attempts := 0
			s := &backup.Schedule{
				Dir: t.TempDir(), Every: time.Hour, Keep: 2, Node: "a", Exec: scheduler.NewScope(scheduler.System), Log: slog.New(slog.DiscardHandler),
				Fleet: func() backup.Fleet { return backup.Fleet{History: backup.History{Fleet: 1}} },
				Create: func(_ context.Context, w io.Writer) (view.Backup, error) {
					if attempts++; attempts > 1 {
						return view.Backup{Missing: []view.MissingGroup{{Group: "g"}}}, second
					}
					made := view.Backup{Groups: 1, Unconfirmed: []string{"node b may have run"}, Disturbed: true}
					return made, backup.WriteList(w, backup.Head{ID: head(1).ID, Fleet: 1}, nil)
				},
			}
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			go s.Run(ctx)
			time.Sleep(time.Second)
			synctest.Wait()
			files, err := os.ReadDir(s.Dir)
			if err != nil || attempts != 2 || len(files) != 1 || !strings.HasSuffix(files[0].Name(), ".incomplete.backup") {
				t.Errorf("%s: after %d attempts, the files are %v, %v", name, attempts, files, err)
			}
			if problems := s.Problems(); len(problems) != 1 || !strings.Contains(problems[0].Reason, "node b may have run") {
				t.Errorf("%s: the problems are %v", name, problems)
			}
		})
	}
}
