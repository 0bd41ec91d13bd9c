package calls_test

import (
	"bufio"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/group"
)

func TestFollowingAStreamOverHTTP(t *testing.T) {
	t.Parallel()
	type state struct{ N int }
	feeds := group.DefineObject("feed", func() *state { return new(state) }).OnDemand(group.OnDemand{Replicas: 1})
	news := group.Stream[string](feeds, "news").KeepLast(3)
	publish := group.CommandWithMeta(feeds, "publish", func(m group.Meta, _ *state, text string) (group.Position, error) { return news.In(m).Append(text) })
	group.Query0(feeds, "early", func(*state) (int, error) { return 0, group.ErrIndexNotReady })
	n := fleettest.StartWith(t, fleet.Config{
		Types: []group.Type{feeds}, Admin: "127.0.0.1:0", Local: true, InMemory: true, Logger: slog.New(slog.DiscardHandler),
		AdminToken: "ann state:feed a-token-for-feeds-only\nbob state:kv a-token-for-other-types",
	}).Node(0)
	get := func(path string, status int, headers ...string) *bufio.Reader {
		t.Helper()
		method := map[bool]string{false: "GET", true: "POST"}[strings.Contains(path, "/query/")]
		r, _ := http.NewRequestWithContext(t.Context(), method, "http://"+n.AdminAddr()+"/v1/"+path, nil)
		r.Header, r.Close = http.Header{"Authorization": {"Bearer a-token-for-feeds-only"}, "Content-Type": {"application/json"}}, true
		for _, h := range headers {
			name, value, _ := strings.Cut(h, ": ")
			r.Header.Set(name, value)
		}
		a, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		if t.Cleanup(func() { a.Body.Close() }); a.StatusCode != status {
			t.Fatalf("%s %v: status %d, want %d", path, headers, a.StatusCode, status)
		}
		return bufio.NewReader(a.Body)
	}
	at := make(map[string]group.Position)
	add := func(texts ...string) {
		for _, text := range texts {
			var err error
			if at[text], err = publish.Call(t.Context(), n, "f", text); err != nil {
				t.Fatal(err)
			}
		}
	}
	receives := func(r *bufio.Reader, texts ...string) {
		t.Helper()
		for id := ""; len(texts) > 0; {
			line, err := r.ReadString('\n')
			if field, value, _ := strings.Cut(strings.TrimSpace(line), ": "); field == "id" {
				id = value
			} else if field == "data" || err != nil {
				var item group.Item[string]
				if err = cmp.Or(err, json.Unmarshal([]byte(value), &item)); err != nil || item.Value != texts[0] || item.Position != at[texts[0]] || id != item.Position.String() || item.Time.IsZero() {
					t.Fatalf("event %s is %.300s, %v; want %.20q", id, value, err, texts[0])
				}
				texts = texts[1:]
			}
		}
	}
	endsWith := func(r io.Reader, parts ...string) {
		t.Helper()
		b, _ := io.ReadAll(r)
		for _, part := range parts {
			if !strings.Contains(string(b), part) {
				t.Errorf("the answer lacks %q: %s", part, b)
			}
		}
	}
	const path, browser, end = "groups/f/follow/news", "Accept: text/event-stream", "id: end\nevent: end\n"
	get(path, 404)
	endsWith(get(path+"?after=1", 410), `"code":"stream_broken"`)
	live := get("types/feed/"+path, 200) // before the group exists
	large := strings.Repeat("x", 600<<10)
	add("a", "two\nlines", large)
	receives(live, "a", "two\nlines", large)
	receives(get(path+"?after=1", 200), "two\nlines", large)
	receives(get(path+"?after=1", 200, fmt.Sprint("Last-Event-ID: ", at["two\nlines"])), large)
	idle := get(path, 200, browser, fmt.Sprint("Last-Event-ID: ", at[large]))
	if line, err := idle.ReadString('\n'); line != fmt.Sprintf("id: %s\n", at[large]) {
		t.Errorf("a follower that has all items and connects again first gets %q, %v", line, err)
	}
	add("d", "e")
	receives(idle, "d", "e")
	receives(live, "d", "e")

	get(path+"?after=x", 400)
	endsWith(get("groups/f/follow/olds", 404), "its streams: news")
	for _, path := range []string{path, "types/feed/" + path, "groups/f/rows"} {
		get(path, 403, "Authorization: Bearer a-token-for-other-types")
	}
	endsWith(get(path+"?after=1", 410), `"code":"trimmed"`)
	endsWith(get(path+"?after=4-abc", 410), `"code":"stream_broken"`)
	endsWith(get(path+"?after=1", 200, browser), end, `"code":"trimmed"`)
	get(path, 410, browser, "Last-Event-ID: end")
	endsWith(get("groups/f/query/early", 422), `"code":"index_not_ready"`, `"outcome":"not_done"`)

	if err := n.RemoveConsensusGroup(t.Context(), "f"); err != nil {
		t.Fatal(err)
	}
	endsWith(live, end, `"code":"stream_broken"`)
}
