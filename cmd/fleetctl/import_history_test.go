package main

import (
	"crypto/rand"
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

func randomText(size int) string {
	var b strings.Builder
	for b.Len() < size {
		b.WriteString(rand.Text())
	}
	return b.String()
}

func TestAnImportWarnsBeforeItPushesOutHistory(t *testing.T) {
	integration.Only(t)
	f := newBoards(t)
	var all []notice
	for id := range 3000 { // each of the three batches overwrites about 1 MB
		all = append(all, notice{ID: id, Title: randomText(1000)})
	}
	for i := 0; i < len(all); i += 500 {
		f.pin("board/a", all[i:i+500]...)
	}
	args := []string{"import", "board_notices", f.noticesFile(3000, "oops"), "--object", "board/a", "--mode", "update"}
	warnings := func(limit string) (pushes, lasts bool) {
		t.Helper()
		f.ok("history", "keep", "board", "1h", "--max-bytes", limit, "-y")
		_, _, dry := f.run(append(args, "--dry-run")...)
		_, _, asked := f.run(args...)
		pushes, lasts = strings.Contains(dry, "out of the history of board/a"), strings.Contains(dry, "too large for a rewind")
		if !strings.HasPrefix(asked, dry) || pushes != strings.Contains(asked, "It may push out history of 1 object.") {
			t.Errorf("the dry run says %q, and the confirmation %q", dry, asked)
		}
		return pushes, lasts
	}
	if pushes, lasts := warnings("3MiB"); !pushes || !lasts {
		t.Errorf("with too little room, the warnings are %v and %v", pushes, lasts)
	}
	if pushes, lasts := warnings("4MiB"); pushes || lasts {
		t.Errorf("with enough room, the warnings are %v and %v", pushes, lasts)
	}
	before := f.settled()
	f.exits(exitDone, "", append(args, "-y")...)
	if out := f.exits(exitDone, "", "sql", "--as-of", before, "-o", "csv", "--no-headers", "SELECT min(length(title)) >= 1000, count(*) FROM board_notices"); out != "1,3000\n" {
		t.Errorf("the past has %q", out)
	}
	if pushes, _ := warnings("3MiB"); pushes {
		t.Error("an import that changes nothing gets a warning")
	}
}

func TestNewRowsCountTowardHistory(t *testing.T) {
	f := newBoards(t)
	f.ok("history", "keep", "board", "1h", "--max-bytes", "100KiB", "-y")
	f.exits(exitDone, "out of the history of board/a", "import", "board_notices", f.noticesFile(3000, "new"), "--object", "board/a", "--dry-run")
	f.queries("SELECT count(*) FROM board", "0\n")
}

func TestAnEditWarnsBeforeItPushesOutHistory(t *testing.T) {
	f := newBoards(t)
	f.ok("history", "keep", "board", "1h", "--max-bytes", "1MiB", "-y")
	for range 2 {
		f.pin("board/a", notice{ID: 1, Title: randomText(600 << 10)}, notice{ID: 2})
	}
	const warning = "It may push out history"
	f.exits(exitUsage, warning, "row", "delete", "board_notices", "board/a", "id=1")
	f.exits(exitUsage, warning, "row", "put", "board_notices", "--mode", "update", `{"object": "board/a", "id": 1, "title": "short"}`)
	if _, _, errs := f.run("row", "delete", "board_notices", "board/a", "id=2", "-y"); strings.Contains(errs, "warning") {
		t.Errorf("a small edit gets %q", errs)
	}
}

func TestAComparisonOfLargeRowsTakesSeveralRequests(t *testing.T) {
	f := newBoards(t)
	title := randomText(900 << 10)
	for id := range 20 {
		_, err := pin.Call(t.Context(), f.host, "board/a", []notice{{ID: id, Title: title}})
		f.must(err)
	}
	f.ok("history", "keep", "board", "1h", "--max-bytes", "17MiB", "-y") // more than one request reads
	f.exits(exitDone, "out of the history", "import", "board_notices", f.noticesFile(20, "oops"), "--object", "board/a", "--mode", "update", "--dry-run")
}
