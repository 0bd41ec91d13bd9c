package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/raftfleet/raftfleet/internal/data/relation"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

// afterBatch runs an import, and calls do when the node has applied the nth batch. If do returns false, the import is interrupted without the answer.
func (f *insideFleet) afterBatch(nth int32, do func() bool, args ...string) (code int, stderr string) {
	ctx, interrupt := context.WithCancel(f.t.Context())
	defer interrupt()
	var batches atomic.Int32
	node := &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) { // a deploy changes the address
		r.SetURL(&url.URL{Scheme: "http", Host: f.host.AdminAddr()})
	}}
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		r.Body = io.NopCloser(bytes.NewReader(body))
		var e relation.Edit
		if json.Unmarshal(body, &e) != nil || e.DryRun || batches.Add(1) != nth {
			node.ServeHTTP(w, r)
			return
		}
		answer := httptest.NewRecorder()
		if node.ServeHTTP(answer, r); !do() {
			interrupt()
			panic(http.ErrAbortHandler)
		}
		w.Header().Set("Content-Type", "application/json")
		w.Write(answer.Body.Bytes())
	}))
	defer proxy.Close()
	var out, errs strings.Builder
	code = execute(ctx, f.app(&out, &errs), slices.Concat(args, []string{"--addr", proxy.Listener.Addr().String()}))
	return code, errs.String()
}

func (f *insideFleet) interruptAt(batch int32, args ...string) {
	f.t.Helper()
	if code, errs := f.afterBatch(batch, func() bool { return false }, args...); code != exitInterrupted {
		f.t.Fatalf("exit %d, %s", code, errs)
	}
}

// noticesFile returns a file that gives a title to the IDs from 0 to count-1.
func (f *insideFleet) noticesFile(count int, title string) string {
	text := []byte("id,title\n")
	for id := range count {
		text = fmt.Appendf(text, "%d,%s\n", id, title)
	}
	return f.file("notices.csv", string(text))
}

const importedNotices = "SELECT count(*) FROM board_notices WHERE title = 'new'"

func TestAnImportStopsIfItsRowsWereTakenBack(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	type past struct{ time, backup string }
	for name, undo := range map[string]func(*insideFleet, past){
		"rewind": func(f *insideFleet, p past) { f.exits(exitDone, "", "rewind", "board/a", "--to", p.time, "-y") },
		"restore": func(f *insideFleet, p past) {
			f.must(f.host.RemoveConsensusGroup(f.t.Context(), "board/a"))
			f.exits(exitDone, "", "backup", "restore", p.backup, "--group", "board/a")
		},
		"end": func(f *insideFleet, _ past) {
			f.ok("call", "board/a", "close")
			f.pin("board/a", notice{ID: 1})
		},
		"import": func(f *insideFleet, _ past) {
			f.exits(exitDone, "", "import", "board_notices", f.noticesFile(2, "old"), "--object", "board/a", "--mode", "replace", "-y")
		},
		"delete": func(f *insideFleet, _ past) {
			f.exits(exitDone, "", "row", "delete", "board_notices", "board/a", "id=0", "-y")
		},
	} {
		// The first batch is in flight, or was acknowledged. It adds its rows, or overwrites them.
		for _, c := range []struct{ batch, stored int }{{1, 1}, {2, 1}, {2, 2100}} {
			t.Run(fmt.Sprint(name, c), func(t *testing.T) {
				if name != "rewind" {
					integration.Only(t)
				}
				f := newBoards(t)
				f.exits(exitDone, "", "import", "board_notices", f.noticesFile(c.stored, "old"), "--object", "board/a", "-y")
				before := past{f.settled(), t.TempDir() + "/backup"}
				if name == "restore" {
					f.exits(exitDone, "", "backup", "create", before.backup)
				}
				args := []string{"import", "board_notices", f.noticesFile(2100, "new"), "--object", "board/a", "--mode", "replace", "-y"}
				f.interruptAt(int32(c.batch), args...)
				undo(f, before)
				if name == "restore" && c.batch == 1 { // the object has forgotten the batch, and applies it again
					f.exits(exitDone, "imported 2100 rows", args...)
				} else {
					f.exits(exitUsage, "was imported into board/a, but", args...)
					f.exits(exitUsage, "--restart", args...)
					f.exits(exitDone, "imported 2100 rows", append(args, "--restart")...)
				}
				f.queries(importedNotices, "2100\n")

				undo(f, past{f.settled(), before.backup})
				f.exits(exitDone, "imported 2100 rows", args...) // one that has finished begins again
				f.queries(importedNotices, "2100\n")
			})
		}
	}
}

func TestAnImportCanGoOnWithoutItsEarlierRows(t *testing.T) {
	f := newBoards(t)
	args := []string{"import", "board_notices", f.noticesFile(2100, "new"), "--object", "board/a", "-y"}
	f.interruptAt(2, args...)
	f.exits(exitDone, "", "row", "delete", "board_notices", "board/a", "id=7", "-y")
	f.exits(exitUsage, "line 9 was imported into board/a, but it is gone", args...)
	f.exits(exitDone, "imported 1100 rows in this run; earlier runs imported 1000 rows, which were not checked", append(args, "--keep-changes")...)
	f.queries(importedNotices, "2099\n")
}

func TestAnImportContinuesAfterARewindThatLeftItsRows(t *testing.T) {
	f := newBoards(t)
	text := "id,title\n0,first\n1,first\n1,new\n"
	for id := range 2100 { // so the first two lines differ from what is stored
		text += fmt.Sprintf("%d,new\n", (id+600)%1100)
	}
	args := []string{"import", "board_notices", f.file("twice.csv", text), "--object", "board/a", "--mode", "replace", "-y"}
	f.interruptAt(2, args...)
	imported := f.settled()
	f.pin("board/a", notice{ID: 1, Title: "mistake"})
	f.exits(exitDone, "", "rewind", "board/a", "--to", imported, "-y")
	if out := f.exits(exitDone, "continuing", args...); strings.Contains(out, "changed") {
		t.Errorf("it prints %q", out)
	}
	f.queries(importedNotices, "1100\n")
}

func TestAnImportNoticesARewindWhileItRuns(t *testing.T) {
	f := newBoards(t)
	f.pin("board/a", notice{ID: -1})
	before := f.settled()
	rewind := func() bool {
		code, _, _ := f.run("rewind", "board/a", "--to", before, "-y")
		return code == exitDone
	}
	code, errs := f.afterBatch(1, rewind, "import", "board_notices", f.noticesFile(1100, "new"), "--object", "board/a", "-y")
	if code != exitUsage || !strings.Contains(errs, "line 2 was imported into board/a, but a rewind has undone it") {
		t.Errorf("exit %d, %s", code, errs)
	}
}

func TestAnImportOfStatesNoticesARewind(t *testing.T) {
	f := newBoards(t)
	f.pin("board/a", notice{ID: 1})
	before := f.settled()
	args := []string{"import", "board", f.file("states.csv", "object,puts\nboard/a,7\nboard/b,8\n"), "--mode", "replace", "-y"}
	f.interruptAt(1, args...)
	f.pin("board/a", notice{ID: 2})
	f.exits(exitDone, "has since changed 1 of", args...)
	f.interruptAt(1, args...)
	f.exits(exitDone, "", "rewind", "board/a", "--to", before, "-y")
	f.exits(exitUsage, "line 2 was imported into board/a, but a rewind has undone it", args...)
}

func TestAnImportNoticesThatAnObjectIsReplacedWhileItRuns(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	for _, how := range []string{"remove", "end", "restore"} {
		t.Run(how, func(t *testing.T) {
			f, backup := newBoards(t), t.TempDir()+"/backup"
			f.exits(exitDone, "", "import", "board_notices", f.noticesFile(1100, "old"), "--object", "board/a", "-y")
			replace := func() bool { return f.host.RemoveConsensusGroup(t.Context(), "board/a") == nil }
			succeeds := func(args ...string) bool { code, _, _ := f.run(args...); return code == exitDone }
			switch remove := replace; how {
			case "end":
				replace = func() bool { return succeeds("call", "board/a", "close") }
			case "restore":
				f.exits(exitDone, "", "backup", "create", backup)
				replace = func() bool { return remove() && succeeds("backup", "restore", backup, "--group", "board/a") }
			}
			args := []string{"import", "board_notices", f.noticesFile(1100, "new"), "--object", "board/a", "--mode", "replace", "-y"}
			if code, errs := f.afterBatch(1, replace, args...); code != exitUsage || !strings.Contains(errs, "line 2 was imported into board/a, but the object was then") {
				t.Fatalf("exit %d, %s", code, errs)
			}
			f.exits(exitUsage, "line 2 was imported into board/a, but", args...)
			f.exits(exitDone, "were not checked", append(args, "--keep-changes")...)
			f.queries(importedNotices, "100\n")
			if code, errs := f.afterBatch(2, replace, args...); code != exitDone {
				t.Errorf("a change after the last batch gives exit %d, %s", code, errs)
			}
		})
	}
}

func TestTheTablesOfAnExportAreOneImport(t *testing.T) {
	f, dir := newBoards(t), t.TempDir()
	f.must(os.WriteFile(dir+"/board.csv", []byte("puts\n7\n"), 0o600))
	f.must(os.Rename(f.noticesFile(2100, "new"), dir+"/board_notices.csv"))
	args := []string{"import", dir, "--object", "board/a", "--mode", "replace", "-y"}
	f.interruptAt(3, args...)
	f.pin("board/a", notice{ID: -1})
	f.exits(exitDone, "has since changed 1 of", args...)
	f.queries("SELECT puts FROM board", "8\n")
	f.queries(importedNotices, "2100\n")

	remove := func() bool { return f.host.RemoveConsensusGroup(t.Context(), "board/a") == nil }
	if code, errs := f.afterBatch(1, remove, args...); code != exitUsage || !strings.Contains(errs, "board.csv: line 2 was imported into board/a, but") {
		t.Errorf("exit %d, %s", code, errs)
	}
}
