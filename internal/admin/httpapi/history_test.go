package httpapi_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi/admintest"
)

type withHistory struct {
	*admintest.Node
	undoer *fakeUndoer
}

func (n withHistory) WithUndoer(_ context.Context, _ string, do func(httpapi.Undoer) (any, error)) (any, error) {
	return do(n.undoer)
}

// fakeUndoer has objects of the type counter, and a rewind that never ends.
type fakeUndoer struct {
	last              view.Rewind
	canceled, limited bool
}

func (*fakeUndoer) History(_ context.Context, name string, _ view.HistoryFilter, allow func(string) error) (view.History, error) {
	return view.History{Group: name, Changes: []view.Change{}}, allow("counter")
}

func (*fakeUndoer) Policies(context.Context) ([]view.HistoryPolicy, error) { return nil, nil }

func (u *fakeUndoer) Plan(ctx context.Context, _ view.RewindOptions) (view.RewindPlan, error) {
	_, u.limited = ctx.Deadline()
	return view.RewindPlan{Outside: []string{"acme/bank", "zeta/bank"}, OutsideCount: 2}, nil
}

func (u *fakeUndoer) Begin(_ context.Context, o view.RewindOptions, by string) (view.Rewind, error) {
	u.last = view.Rewind{RewindOptions: o, By: by, Began: o.To.Add(time.Hour), Stage: view.RewindApplying, Waits: "a secret"}
	return u.last, nil
}

func (u *fakeUndoer) Status(context.Context) (view.Rewind, error) { return u.last, nil }
func (u *fakeUndoer) Cancel(context.Context, time.Time) error     { u.canceled = true; return nil }

// rewinders serves a fakeUndoer to callers who have their names in their tokens.
func rewinders(t *testing.T) (u *fakeUndoer, log *bytes.Buffer, send func(who, route, body string) (int, string)) {
	var tokens string
	for who, role := range map[string]string{"all": "all %s", "edit": "edit %s", "state": "state %s", "acme": "edit %s prefix=acme/", "typed": "edit:counter %s", "kv": "edit:kv %s"} {
		tokens += who + " " + fmt.Sprintf(role, "the-long-token-of-"+who) + "\n"
	}
	u, log = new(fakeUndoer), new(bytes.Buffer)
	s, err := httpapi.NewServer(withHistory{admintest.New(), u}, httpapi.Options{Token: tokens, Logger: slog.New(slog.NewTextHandler(log, nil))})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Shutdown(context.Background()) })
	return u, log, func(who, route, body string) (int, string) {
		method, path, _ := strings.Cut(route, " ")
		r, w := httptest.NewRequest(method, "http://localhost"+path, strings.NewReader(body)), httptest.NewRecorder()
		r.Header.Set("Content-Type", "application/json")
		r.Header.Set("Authorization", "Bearer the-long-token-of-"+who)
		s.Handler().ServeHTTP(w, r)
		return w.Code, w.Body.String()
	}
}

const toMorning = `"to":"2026-12-29T09:30:00Z"`

func TestARewindNeedsTheRightToEditItsWholeSelection(t *testing.T) {
	u, log, send := rewinders(t)
	for selection, allowed := range map[string]string{
		`"name":"acme/1"`:                   "all edit state acme",
		`"name":"zeta/1","prefix":"acme/"`:  "all edit state",
		`"prefix":"acme/x"`:                 "all edit state acme",
		`"prefix":"acme"`:                   "all edit state",
		`"type":"counter"`:                  "all edit state typed",
		`"prefix":"acme/","type":"counter"`: "all edit state acme typed",
	} {
		for _, who := range []string{"all", "edit", "state", "acme", "typed", "kv"} {
			may, body := strings.Contains(allowed, who), "{"+selection+","+toMorning+"}"
			if code, answer := send(who, "POST /v1/rewind/plan", body); (code == 200) != may || code != 200 && code != 403 {
				t.Errorf("%s plans %s: %d %s", who, selection, code, answer)
			}
			u.last = view.Rewind{}
			if code, answer := send(who, "POST /v1/rewind", body); (u.last.By == who) != (may && who != "state") || code != 200 && code != 403 {
				t.Errorf("%s begins %s: %d %s", who, selection, code, answer)
			}
			send("all", "POST /v1/rewind", body)
			if _, answer := send(who, "GET /v1/rewind", ""); !strings.Contains(answer, "applying") || strings.Contains(answer, "secret") != may || !may && strings.Contains(answer, "acme") {
				t.Errorf("%s sees of %s: %s", who, selection, answer)
			}
			u.canceled = false
			if code, answer := send(who, "POST /v1/rewind/cancel", `{"began":"2026-12-29T10:30:00Z"}`); u.canceled != (may && who != "state") {
				t.Errorf("%s cancels %s: %d %s", who, selection, code, answer)
			}
		}
	}
	for _, want := range []string{`plan of a rewind through the admin API" by=state`, "by=acme method=POST path=/v1/rewind ", "by=typed method=POST path=/v1/rewind/cancel"} {
		if !strings.Contains(log.String(), want) {
			t.Errorf("the log lacks %q", want)
		}
	}
	if u.limited {
		t.Error("a plan has a time limit")
	}
}

func TestTheRoutesOfHistory(t *testing.T) {
	_, _, send := rewinders(t)
	const plan = `{"prefix":"acme/","type":"counter",` + toMorning + "}"
	for _, c := range []struct {
		who, route, body string
		code             int
		says             string
	}{
		{"edit", "POST /v1/rewind/plan", plan, 200, `"outside":["acme/bank","zeta/bank"],"outside_count":2`},
		{"acme", "POST /v1/rewind/plan", plan, 200, `"outside":["acme/bank"],"outside_count":2`},
		{"typed", "POST /v1/rewind/plan", plan, 200, `"outside":[],"outside_count":2`},
		{"all", "POST /v1/rewind", `{"name":"a"}`, 400, "to is missing"},
		{"all", "POST /v1/rewind?dry_run=true", plan, 400, "unknown parameter"},
		{"all", "POST /v1/rewind/cancel", `{}`, 409, "no rewind"},
		{"typed", "GET /v1/groups/a/history", "", 200, ""},
		{"kv", "GET /v1/groups/a/history", "", 403, "edit:counter"},
		{"acme", "GET /v1/groups/a/history", "", 403, "acme/"},
		{"all", "GET /v1/groups/a/history?since=10m", "", 400, "RFC 3339"},
		{"edit", "POST /v1/history/policies/counter", `{"keep_seconds":60}`, 403, "role all"},
		{"all", "POST /v1/history/policies/counter", `{"keep_seconds":60}`, 200, ""},
		{"all", "POST /v1/history/policies/counter", `{}`, 400, "incomplete"},
		{"all", "POST /v1/history/policies/counter", `{"keep_seconds":1e-12}`, 400, "1s to 10 years"},
		{"all", "POST /v1/history/policies/counter", `{"default":true,"max_bytes":5}`, 400, "contradicts"},
		{"edit", "POST /v1/history/drop", `{}`, 403, "role all"},
		{"all", "POST /v1/history/drop", `{}`, 200, ""},
		{"all", "POST /v1/groups/orders/query/get?as_of=", "", 400, "RFC 3339"},
		{"all", "POST /v1/groups/orders/query/get?as_of=0001-01-01T00:00:00Z", "", 400, "since 1970"},
		{"all", "POST /v1/groups/orders/call/add?as_of=2026-12-29T09:30:00Z", "1", 400, "as_of"},
		{"all", "GET /v1/groups/orders/watch/get?as_of=2026-12-29T09:30:00Z", "", 400, "as_of"},
	} {
		if code, answer := send(c.who, c.route, c.body); code != c.code || !strings.Contains(answer, c.says) {
			t.Errorf("%+v: %d %s", c, code, answer)
		}
	}
}

func TestAClientSuspectsAnOlderReleaseIfARouteIsMissing(t *testing.T) {
	old := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(http.StatusNotFound)
		fmt.Fprintf(w, `{"error":"there is no path %s here","kind":"not_found","outcome":"not_applied"}`, r.URL.Path)
	}))
	defer old.Close()
	c, err := httpapi.NewClient(old.URL, httpapi.ClientOptions{})
	if err != nil {
		t.Fatal(err)
	}
	_, err = c.LastRewind(t.Context())
	if e, is := errors.AsType[*httpapi.Error](err); !is || !strings.Contains(e.Remedy, "older release") {
		t.Errorf("%#v", err)
	}
}
