package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet/client"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/group/kv"
)

type (
	board  struct{ Puts, Rings int }
	notice struct {
		ID    int
		Title string
		Likes int
	}
)

var (
	boards  = group.DefineObject("board", func() *board { return new(board) }).OnDemand(group.OnDemand{}).KeepHistory(time.Hour)
	notices = group.Table(boards, "notices", func(n notice) int { return n.ID }).KeyFields("ID")

	pin = group.CommandWithMeta(boards, "pin", func(m group.Meta, b *board, all []notice) (none group.None, err error) {
		for _, n := range all {
			b.Puts, err = b.Puts+1, errors.Join(err, notices.In(m).Put(n))
		}
		return none, err
	})
	ringBoard = group.Command0(boards, "ring", func(b *board) (int, error) {
		if b.Puts == 1 { // so that the next notice decides when a timer fires
			return 0, errors.New("the board has only one notice")
		}
		b.Rings++
		return b.Rings, nil
	})
	_ = group.Command0WithMeta(boards, "wind", func(m group.Meta, _ *board) (int, error) {
		return 0, ringBoard.Schedule(m, "bell", m.Time)
	})
	_         = group.CommandWithMeta(boards, "tell", func(m group.Meta, b *board, to string) (int, error) { b.Puts++; return 0, ringBoard.Send(m, to) })
	_         = group.Command0WithMeta(boards, "close", func(m group.Meta, _ *board) (int, error) { group.End(m); return 0, nil })
	boardPuts = group.Query0(boards, "puts", func(b *board) (int, error) { return b.Puts, nil })
	_         = group.Query0(boards, "rings", func(b *board) (int, error) { return b.Rings, nil })
)

func newBoards(t *testing.T) *insideFleet {
	t.Parallel()
	c := insideConfig(boards, purses, kv.Type)
	c.AdminToken = "ann all the-long-token-of-ann"
	host := fleettest.StartWith(t, c).Node(0)
	return &insideFleet{&stand{t: t, env: map[string]string{"FLEET_ADDR": host.AdminAddr(), "FLEET_TOKEN": "the-long-token-of-ann", "XDG_CACHE_HOME": t.TempDir()}}, host}
}

// pin returns the time of its change, as fleetctl history shows it.
func (f *insideFleet) pin(name string, all ...notice) string {
	f.t.Helper()
	_, err := pin.Call(f.t.Context(), f.host, name, all)
	f.must(err)
	return f.lastChange(name)
}

// settled returns a time between the earlier and the later changes of all boards. Reading it makes sure of that, whatever their clocks say.
func (f *insideFleet) settled() string {
	f.t.Helper()
	for name := range strings.FieldsSeq(f.ok("sql", "-o", "csv", "--no-headers", "SELECT object FROM board")) {
		last, err := time.Parse(time.RFC3339, f.lastChange(name))
		f.must(err)
		f.until(func() bool { return time.Now().After(last) }) // on a busy machine, an object's time can be a little ahead
	}
	_, _, errs := f.run("sql", "--as-of", "0s", "SELECT count(*) FROM board")
	return strings.TrimSpace(strings.TrimPrefix(errs, "as of "))
}

func (f *insideFleet) lastChange(name string) string {
	f.t.Helper()
	at, _, _ := strings.Cut(f.exits(0, "", "history", "--no-headers", "--limit", "1", "--", name), "\t")
	return at
}

func (f *insideFleet) says(out string, texts ...string) {
	f.t.Helper()
	for _, text := range texts {
		if !strings.Contains(out, text) {
			f.t.Errorf("%q is missing in\n%s", text, out)
		}
	}
}

func TestOverwrittenTitlesAreRepairedFromThePast(t *testing.T) {
	f := newBoards(t)
	f.pin("board/1", notice{1, "Hello, world", 0}, notice{2, "two\nlines", 0})
	f.pin("board/2", notice{1, "Prices", 0})
	good := f.settled()
	f.pin("board/1", notice{1, "untitled", 5}, notice{2, "untitled", 6}, notice{3, "New", 7})
	f.pin("board/2", notice{1, "untitled", 8})

	titles := f.exits(0, "as of "+good, "sql", "--as-of", good, "-o", "csv", "SELECT object, id, title FROM board_notices")
	f.exits(0, "", "import", "board_notices", f.file("titles.csv", titles), "--mode", "update", "-y")
	f.says(f.ok("history", "board/1", "--operation", "edit"), "\t(edit)\tann\t")
	f.queries("SELECT * FROM board_notices ORDER BY 1, 2", "board/1,1,\"Hello, world\",5\nboard/1,2,\"two\nlines\",6\nboard/1,3,New,7\nboard/2,1,Prices,8\n")

	f.in = "SELECT count(*) FROM board_notices;\nSELECT sum(puts), count(*) FROM board JOIN board_notices USING (object);\n"
	if code, out, errs := f.run("sql", "--as-of", good, "-o", "csv", "--no-headers"); code != 0 || out != "3\n5,3\n" || errs != "as of "+good+"\n" {
		t.Errorf("a script: exit %d, %q, %q", code, out, errs)
	}
	f.exits(0, "exported 3 rows", "export", t.TempDir()+"/past", "--format", "csv", "--table", "board_notices", "--as-of", good)
	f.exits(0, "exported 3 rows", "export", t.TempDir()+"/past.sqlite", "--table", "board_notices", "--as-of", good)
	f.exits(exitRefused, "keeps no history", "export", t.TempDir()+"/all", "--as-of", good)
	f.exits(exitRefused, "begins at", "sql", "--as-of", "2h", "SELECT * FROM board")
	f.exits(exitUsage, "--backup", "sql", "--as-of", "1m", "--backup", "file", "SELECT 1")
	for _, wrong := range []string{"", "2026-12-29T09:30:00", "-5m", "0001-01-01T00:00:00Z"} {
		f.exits(exitUsage, "with its zone", "sql", "--as-of="+wrong, "SELECT 1")
	}
}

func TestQueriesOfThePast(t *testing.T) {
	f := newBoards(t)
	first := f.pin("b", notice{ID: 1})
	f.pin("b", notice{ID: 2})
	f.ok("call", "b", "close")
	f.ok("call", "p", "pay", "1", "--type", "purse")
	at, err := time.Parse(time.RFC3339, first)
	f.must(err)

	c, err := client.New(client.Config{Addresses: []string{f.host.AdminAddr()}, Token: f.env["FLEET_TOKEN"]})
	f.must(err)
	defer c.Close()
	if n, err := boardPuts.Call(t.Context(), c, "b", group.AsOf(at)); n != 1 || err != nil {
		t.Errorf("through the client: %d, %v", n, err)
	}
	if _, err := boardPuts.Call(t.Context(), c, "b", group.AsOf(at.Add(-2*time.Hour))); !errors.Is(err, group.ErrNoHistory) || group.OutcomeOf(err) != group.Final {
		t.Errorf("through the client, before the history: %v", err)
	}
	for _, args := range [][]string{{}, {"--type", "board"}, {"--local"}, {"--stale", "1m"}} {
		if out := f.ok(append([]string{"query", "--as-of", first, "b", "puts"}, args...)...); out != "1\n" {
			t.Errorf("with %q: %q", args, out)
		}
	}
	f.exits(exitRefused, "keeps no history", "query", "--as-of", "0s", "p", "cents")
	f.exits(exitRefused, "begins at", "query", "--as-of", "2h", "b", "puts", "--type", "board")
	f.exits(exitUsage, "--all", "query", "--as-of", first, "--all", "--type", "board", "puts")

	r, err := http.NewRequest(http.MethodPost, "http://"+f.host.AdminAddr()+"/v1/types/board/groups/b/query/puts?as_of=2100-01-01T00:00:00Z", nil)
	f.must(err)
	r.Header, r.Close = http.Header{"Content-Type": {"application/json"}, "Authorization": {"Bearer " + f.env["FLEET_TOKEN"]}}, true
	answer, err := http.DefaultClient.Do(r)
	f.must(err)
	defer answer.Body.Close()
	body, err := io.ReadAll(answer.Body)
	f.must(err)
	f.says(answer.Status+string(body), "409", "future", `"kind":"refused"`, `"outcome":"final"`, `"code":"no_history"`)
}

func TestHistoryListsChanges(t *testing.T) {
	f := newBoards(t)
	f.pin("keep", notice{1, "a", 3})
	f.ok("call", "keep", "pin", `[{"id":1,"Title":"<b>\u001b[2J\u202e","Likes":3}]`)
	out := f.ok("history", "--table", "notices", "--key", "1", "--operation", "pin", "--", "keep")
	f.says(out, "The history of keep ", "\tpin\tann\tnotices\t1\tupdate\t{\"title\":\"a\"}\t{\"title\":\"<b>", "\tinsert\t\t{\"id\":1,")
	if strings.ContainsAny(out, "\x1b\u202e") || strings.Contains(out, view.StateTable) {
		t.Errorf("%q", out)
	}
	for page := range 3 {
		var all []notice
		for id := range 600 {
			all = append(all, notice{ID: page*600 + id})
		}
		f.pin("large", all...)
	}
	for limit, want := range map[int]int{7: 7, 1500: 1500, 5000: 1803} {
		var h view.History
		f.must(json.Unmarshal([]byte(f.exits(0, textIf(limit == want, "raise --limit"), "history", "large", "-o", "json", "--limit", fmt.Sprint(limit))), &h))
		if len(h.Changes) != want {
			t.Errorf("--limit %d gives %d changes", limit, len(h.Changes))
		}
	}
	if out := f.ok("history", "--no-headers", "--since", f.lastChange("large"), "--table", view.StateTable, "large"); strings.Count(out, "\n") != 1 {
		t.Errorf("since the last change: %s", out)
	}
	f.exits(exitNotFound, "absent", "history", "absent")
	f.exits(exitUsage, "--cert-key", "history", "large", "--cert", "file", "--key", "file")
}

// undoCommand returns the arguments of the last line of fleetctl rewind.
func (f *insideFleet) undoCommand(out string) []string {
	f.t.Helper()
	_, command, found := strings.Cut(out, "To undo it: fleetctl ")
	if !found {
		f.t.Fatalf("no command in\n%s", out)
	}
	return slices.Insert(strings.Fields(command), 1, "-y")
}

func TestARewindIsShownConfirmedAndUndone(t *testing.T) {
	f := newBoards(t)
	f.exits(0, "not rewound anything", "rewind", "--status")
	f.pin("b/ends", notice{1, "e", 0})
	f.pin("b/1", notice{1, "good", 0})
	f.ok("call", "b/1", "wind")
	good := f.settled()
	f.pin("b/1", notice{1, "bad", 0})
	f.until(func() bool { return f.ok("query", "b/1", "rings") == "1\n" })
	f.pin("b/new", notice{1, "n", 0})
	f.ok("call", "b/ends", "close")
	f.ok("call", "b/1", "tell", `"elsewhere"`)
	const titles = "SELECT object, title FROM board_notices WHERE object LIKE 'b/%' ORDER BY 1"

	rewind := []string{"rewind", "--prefix", "b/", "--to", good}
	plan := f.ok(append(rewind, "--dry-run")...)
	f.says(plan, "3 of 3 objects", "1 inserted, 1 updated, 1 deleted", "b/1\tnotices\t1\tupdate\t{\"title\":\"bad\"}\t{\"title\":\"good\"}",
		"not fire again without --fire-timers: 1\n  b/1 ", "emptied: 1\n  b/new", "revived: 1\n  b/ends", "not rewound: 1\n  elsewhere", "streams do not go back")
	f.exits(exitUsage, "add -y", rewind...)
	f.terminal, f.in = true, "n\n"
	f.exits(exitError, "nothing was changed", rewind...)
	f.terminal = false
	f.queries(titles, "b/1,bad\nb/new,n\n")

	out := f.ok(append(rewind, "-y")...)
	f.says(out, "by ann", "Rewound 3 objects")
	f.queries(titles, "b/1,good\nb/ends,e\n")
	f.says(f.ok("events"), "by ann")
	f.says(f.ok("history", "b/1"), "\tann\tnotices\t1\tupdate")
	f.exits(0, "nothing to rewind", append(rewind, "-y")...)
	f.exits(exitRefused, "no rewind is running", "rewind", "--cancel")

	var undone view.Rewind
	f.must(json.Unmarshal([]byte(f.exits(0, "would change", append(f.undoCommand(out), "-o", "json")...)), &undone))
	if f.queries(titles, "b/1,bad\nb/new,n\n"); undone.Stage != view.RewindOver || undone.Objects != 3 {
		t.Errorf("%+v", undone)
	}

	f.exits(0, "", "erase", "--history", "--prefix", "b/1", "-y")
	f.exits(exitRefused, "Problems: 1\n  b/1: ", append(rewind, "-y")...)
	f.queries(titles, "b/1,bad\nb/new,n\n")
	for _, wrong := range [][]string{{"b/1"}, {"--to", "1m"}, {"--status", "b/1"}, {"--status", "--cancel"}, {"--prefix", "", "--type", "board", "--to", "1m"}} {
		f.exits(exitUsage, "", append([]string{"rewind"}, wrong...)...)
	}
}

func TestARewindWhoseAnswerIsLostBeginsOnce(t *testing.T) {
	f := newBoards(t)
	good := f.pin("b", notice{1, "good", 0})
	// The proxy is a node that dies with the request to begin, before or after it has passed that on.
	for _, passes := range []bool{false, true} {
		f.pin("b", notice{1, "bad", 0})
		var begins atomic.Int32
		forward := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: f.host.AdminAddr()})
		proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodPost && r.URL.Path == "/v1/rewind" && begins.Add(1) == 1 && passes {
				forward.ServeHTTP(httptest.NewRecorder(), r)
			}
			if begins.Load() > 0 {
				panic(http.ErrAbortHandler)
			}
			forward.ServeHTTP(w, r)
		}))
		defer proxy.Close()
		args := []string{"rewind", "b", "--to", good, "-y", "--addr", proxy.Listener.Addr().String() + "," + f.host.AdminAddr()}
		if passes {
			f.exits(0, "Rewound 1 object", args...)
		} else {
			f.exits(exitUnknown, "rewind --status before you repeat it", args...)
			f.exits(0, "not rewound anything", "rewind", "--status")
		}
		if begins.Load() != 1 {
			t.Errorf("%d requests to begin", begins.Load())
		}
	}
	f.queries("SELECT title FROM board_notices", "good\n")
}

func TestTheEndsOfARewind(t *testing.T) {
	at := time.Date(2026, 12, 29, 9, 30, 0, 5, time.UTC)
	ours := view.Rewind{RewindOptions: view.RewindOptions{Name: "-a b", To: at}, Began: at, Stage: view.RewindApplying}
	for says, c := range map[string]struct {
		code   int
		change func(r *view.Rewind, interrupt func())
	}{
		"changed nothing: planted": {exitUnhealthy, func(r *view.Rewind, _ func()) { r.Stage, r.Failure = view.RewindOver, "planted" }},
		"--to 2026-12-29T09:30:00.000000005Z -- '-a b'\nfleetctl: the rewind is incomplete, and objects may have changed": {
			exitUnhealthy, func(r *view.Rewind, _ func()) { r.Stage, r.Failure, r.Undo = view.RewindOver, "it was canceled", at },
		},
		"fleetctl: the catalog was recovered": {exitUnhealthy, func(r *view.Rewind, _ func()) {
			r.Name, r.Stage, r.Failure = "", view.RewindOver, "the catalog was recovered"
		}},
		"only the waiting was interrupted": {exitInterrupted, func(_ *view.Rewind, interrupt func()) { interrupt() }},
		"another one":                      {exitUnknown, func(r *view.Rewind, _ func()) { r.Began = at.Add(1) }},
	} {
		ctx, interrupt := context.WithCancel(t.Context())
		node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			r := ours
			c.change(&r, interrupt)
			json.NewEncoder(w).Encode(r)
		}))
		var out strings.Builder
		a := new(stand).app(&out, &out)
		a.addr, a.timeout = node.URL, time.Hour
		if code := a.report(ctx, a.awaitRewind(ctx, ours)); code != c.code || !strings.Contains(out.String(), says) {
			t.Errorf("exit %d, want %d and %q\n%s", code, c.code, says, &out)
		}
		a.close()
		node.Close()
		interrupt()
	}
}

func TestTheRemediesOfHistoryCanBeFollowed(t *testing.T) {
	f := newBoards(t)
	f.ok("call", "p", "pay", "1", "--type", "purse")
	f.exits(exitRefused, "fleetctl history keep --help", "history", "p")
	f.exits(0, "fleetctl history keep channel 24h", "history", "keep", "--help")
	f.ok("history", "keep", "purse", "24h", "--max-bytes", "2GiB")
	f.ok("history", "keep", "purse", "2d")
	f.ok("call", "p", "pay", "1")
	f.says(f.ok("history", "p"), "begins at ", "because ", "\tpay\tann\t(state)")
	f.says(f.ok("history", "keep"), "purse\t2d\t2 GiB\toperator")
	f.says(f.ok("events"), "type purse: keep 86400 seconds")
	f.ok("rewind", "--status")

	f.exits(exitUsage, "add -y", "history", "keep", "board", "off")
	f.ok("history", "keep", "board", "off", "-y")
	f.ok("history", "keep", "purse", "default", "-y")
	f.says(f.ok("history", "keep"), "board\toff\t1 GiB\toperator", "purse\toff\t1 GiB\tprogram")
	f.exits(0, "type purse may hold what was deleted or overwritten before their history was turned off", "erase", "--status")
	f.ok("history", "keep", "board", "default")
	f.says(f.ok("history", "keep"), "board\t1h\t1 GiB\tprogram")
	f.exits(exitNotFound, "absent", "history", "keep", "absent", "1h")
	for _, wrong := range [][]string{{"board"}, {"board", "0s"}, {"board", "1ms", "-y"}, {"board", "off", "--max-bytes", "1GiB"}, {"board", "1h", "--max-bytes", "1TiB"}} {
		f.exits(exitUsage, "", append([]string{"history", "keep"}, wrong...)...)
	}
}

func TestHistoryUntilATime(t *testing.T) {
	f := newBoards(t)
	f.pin("a", notice{1, "first", 0})
	f.pin("a", notice{1, "second", 0})
	var h view.History
	if err := json.Unmarshal([]byte(f.ok("history", "a", "-o", "json")), &h); err != nil {
		t.Fatal(err)
	}
	first := h.Changes[len(h.Changes)-1].Time
	if got := f.ok("history", "a", "--until", exactTime(first)); !strings.Contains(got, "first") || strings.Contains(got, "second") {
		t.Errorf("the changes up to the first one are:\n%s", got)
	}
}

func TestAnEraseSaysThatHistoryRemains(t *testing.T) {
	f := newBoards(t)
	f.pin("a", notice{1, "secret", 0})
	f.pin("b", notice{1, "secret", 0})
	f.exits(0, "history remains: objects of type board may hold what was deleted or overwritten in the last 1h15m", "erase", "--status")
	f.exits(exitUsage, "The history of all objects will be deleted", "erase", "--history")
	f.exits(exitUsage, "--history", "erase", "--prefix", "a", "-y")
	f.exits(0, `dropped the history of 0 objects with the prefix "typo"`, "erase", "--history", "--prefix", "typo", "-y")
	f.exits(0, "history remains", "erase", "--history", "--prefix", "a", "-y")
	if got := f.ok("history", "a"); strings.Contains(got, "secret") {
		t.Errorf("the history that was dropped is:\n%s", got)
	}
	f.says(f.ok("history", "b"), "secret")
}
