package releases

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

// The history that a release stored can be read, continued and rewound, and the rewind that it had begun is completed.
func TestDataOfHistory(t *testing.T) {
	t.Parallel()
	for _, r := range From(t, 5) {
		t.Run(r.Name+"/folders", func(t *testing.T) {
			slowUnlessNewest(t, r)
			t.Parallel()
			f, a := openHistory(t, r)
			f.run(a.Reads)
			f.run(a.Writes)
			f.run(slices.DeleteFunc(a.Reads, func(s step) bool { return s.AsOf.IsZero() }))
			for _, o := range a.Rewinds {
				f.rewind(o)
			}
			f.stop()
			f.start(a.Killed.Add(2 * time.Hour))
			f.run(a.Later)
		})
		t.Run(r.Name+"/objects that were unloaded before their first command", func(t *testing.T) {
			integration.Only(t)
			t.Parallel()
			f, a := openHistory(t, r)
			for _, name := range []string{"empty/never called", "empty/called late", "empty/only read"} {
				_, err := readPurse.Call(t.Context(), f.nodes[0], name, group.AsOf(a.Moments[1]))
				if err != nil && !errors.Is(err, group.ErrNoGroup) {
					t.Errorf("%s before it was added: %v", name, err)
				}
			}
			f.rewind(view.RewindOptions{Prefix: "empty/", To: a.Moments[1]})
			if got, err := readPurse.Call(t.Context(), f.nodes[0], "empty/called late"); err != nil || got.Cents != 0 {
				t.Errorf("after the rewind: %+v, %v", got, err)
			}
		})
		t.Run(r.Name+"/backups", func(t *testing.T) {
			slowUnlessNewest(t, r)
			t.Parallel()
			a := historyAnswers(t, r)
			backup, err := os.Open(filepath.Join(Unpack(t, filepath.Join(r.Dir, "history", "backups.tar.gz")), "full.backup"))
			must(t, err)
			defer backup.Close()
			f := &testFleet{t: t, dir: t.TempDir(), types: []group.Type{purses}, restored: true}
			f.start(a.Killed.Add(time.Minute))
			_, err = f.nodes[0].Restore(t.Context(), backup, view.RestoreOptions{})
			must(t, err)
			f.run(a.Reads)
			f.run(a.Writes)
		})
	}
}

func historyAnswers(t *testing.T, r Release) (a answers) {
	text, err := os.ReadFile(filepath.Join(r.Dir, "history", "answers.json"))
	must(t, err)
	must(t, json.Unmarshal(text, &a))
	return a
}

// openHistory starts the fleet with history that a release has left, and waits until its rewind is complete.
func openHistory(t *testing.T, r Release) (*testFleet, answers) {
	a := historyAnswers(t, r)
	f := &testFleet{t: t, dir: Unpack(t, filepath.Join(r.Dir, "history", "folders.tar.gz")), types: []group.Type{purses}}
	f.start(a.Killed.Add(time.Minute))
	f.awaitRewind()
	return f, a
}

// rewind runs a rewind, which must succeed.
func (f *testFleet) rewind(o view.RewindOptions) {
	f.t.Helper()
	_, err := f.undoers[0].Begin(f.t.Context(), o, "test")
	must(f.t, err)
	f.awaitRewind()
}

func (f *testFleet) awaitRewind() {
	f.t.Helper()
	var last view.Rewind
	await(f.t, func() (err error) {
		if last, err = f.undoers[0].Status(f.t.Context()); err == nil && last.Stage != view.RewindOver {
			err = fmt.Errorf("the rewind does not end: %+v", last)
		}
		return err
	})
	if last.Failure != "" || last.Undo.IsZero() {
		f.t.Fatalf("the rewind has failed: %+v", last)
	}
}
