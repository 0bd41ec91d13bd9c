package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/group/grouptest"
	"github.com/raftfleet/raftfleet/internal/daemon/ports"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
	"github.com/raftfleet/raftfleet/internal/testing/releases"
)

// TestMain is the program itself in the processes that the tests start. Its next build has another index, and lists the channel by it.
func TestMain(m *testing.M) {
	switch os.Getenv("CHAT_BUILD") {
	case "":
		os.Exit(m.Run())
	case "next":
		byText := group.Index(posts, "text", func(p Post) string { return p.Text }).Unique()
		history = group.QueryWithMeta(channels, "byText", func(m group.Meta, _ *Channel, cursor string) (h History, err error) {
			h.Page, err = byText.In(m).Page(cursor, 500)
			return h, err
		})
	}
	go func() { // the test has ended, however it did
		io.Copy(io.Discard, os.Stdin)
		os.Exit(1)
	}()
	main()
}

func TestTheChatIsShort(t *testing.T) {
	chat, err := os.ReadFile("chat.go")
	web, failed := os.ReadFile("main.go")
	if n := len(regexp.MustCompile(`(?m)^\t*[^\s/]`).FindAll(append(chat, web...), -1)); err != nil || failed != nil || n > 250 {
		t.Errorf("%d lines of code: %v, %v", n, err, failed)
	}
}

func TestAUserGoesWithHerPosts(t *testing.T) {
	f, ctx := grouptest.NewFleet(t, directories, channels), t.Context()
	_, err := signUp.Call(ctx, f, directory, User{"eve", "eve@example.com"})
	if _, taken := signUp.Call(ctx, f, directory, User{"al", "EVE@example.com"}); !errors.Is(taken, group.ErrDuplicate) {
		t.Errorf("a second user with the address: %v", taken)
	}
	for range 600 {
		_, failed := say.Call(ctx, f, "early", Post{Author: "eve"})
		err = errors.Join(err, failed, f.Deliver())
	}
	if _, other := edit.Call(ctx, f, "early", Post{Seq: 1, Author: "al"}); !errors.Is(other, errNotFound) {
		t.Errorf("an edit by another user: %v", other)
	}
	_, said := say.Call(ctx, f, "late", Post{Author: "eve"})
	_, removed := removeUser.Call(ctx, f, directory, "eve")
	if err := errors.Join(err, said, removed, f.Deliver()); err != nil {
		t.Fatal(err)
	}
	for _, channel := range []string{"early", "late"} {
		if h, err := history.Call(ctx, f, channel, ""); err != nil || len(h.Page.Rows) > 0 {
			t.Errorf("%s still has %v: %v", channel, h, err)
		}
	}
}

// A service is three processes.
type service struct {
	t                  *testing.T
	dir                string
	web, gossip, admin [3]string
	running            [3]*exec.Cmd
	turn               atomic.Uint32
	released           string             // the program of the build "released"
	between            func(restarts int) // runs before each restart and after the last one
}

func (s *service) start(i int, build string) {
	program := os.Args[0]
	if build == "released" {
		program = s.released
	}
	cmd := exec.Command(program, "-data", filepath.Join(s.dir, fmt.Sprint(i)), "-export", s.dir, "-http", s.web[i], "-admin", s.admin[i],
		"-gossip", s.gossip[i], "-join", strings.Join(s.gossip[:], ","))
	cmd.Env, cmd.Stdout, cmd.Stderr = append(os.Environ(), "CHAT_BUILD="+build), s.t.Output(), s.t.Output()
	_, err := cmd.StdinPipe()
	if err = errors.Join(err, cmd.Start()); err != nil {
		s.t.Fatal(err)
	}
	s.running[i] = cmd
}

func (s *service) kill(i int) {
	s.running[i].Process.Kill()
	s.running[i].Wait()
}

// send tries all processes until one answers, or ctx ends.
func (s *service) send(ctx context.Context, method, path, header, value string, read func(io.Reader) error) {
	for ; ctx.Err() == nil; time.Sleep(10 * time.Millisecond) {
		r, _ := http.NewRequestWithContext(ctx, method, "http://"+s.web[s.turn.Add(1)%3]+path, nil)
		r.Header.Set(header, value)
		answer, err := http.DefaultClient.Do(r)
		if err != nil {
			continue
		}
		done := answer.StatusCode == http.StatusOK && read(answer.Body) == nil
		if answer.Body.Close(); answer.StatusCode/100 == 4 {
			s.t.Errorf("%s %s: %s", method, path, answer.Status)
			return
		} else if done {
			return
		}
	}
}

func call[R any](s *service, method, path string) (result R) {
	s.send(s.t.Context(), method, path, "Idempotency-Key", fmt.Sprintf("%.100s", path), func(body io.Reader) error { return json.NewDecoder(body).Decode(&result) })
	return result
}

func (s *service) await(done func() bool) {
	for !done() && !s.t.Failed() {
		time.Sleep(20 * time.Millisecond)
	}
}

// A copyOfChannel is made of its changes.
type copyOfChannel struct {
	posts map[uint64]Post
	last  atomic.Uint64
}

func (c *copyOfChannel) apply(t *testing.T, item group.Item[group.Change[Post]]) {
	if change := item.Value; item.Position.Number != c.last.Load()+1 || change.Old != nil && c.posts[change.Old.Seq] != *change.Old {
		t.Errorf("%+v follows item %d", item, c.last.Load())
	} else if change.New != nil {
		c.posts[change.New.Seq] = *change.New
	} else {
		delete(c.posts, change.Old.Seq)
	}
	c.last.Store(item.Position.Number)
}

// follow connects again like a browser.
func (s *service) follow(ctx context.Context, into *copyOfChannel) {
	for last := (group.Position{}); ctx.Err() == nil; {
		s.send(ctx, "GET", "/channels/go/changes", "Last-Event-ID", last.String(), func(body io.Reader) error {
			var item group.Item[group.Change[Post]]
			for lines := bufio.NewScanner(body); lines.Scan(); {
				switch field, text, _ := strings.Cut(lines.Text(), ": "); {
				case field == "event":
					s.t.Errorf("the event %s after %s", text, last)
				case field == "id":
					item.Position, _ = group.ParsePosition(text)
				case field == "data" && json.Unmarshal([]byte(text), &item.Value) == nil:
					into.apply(s.t, item)
					last = item.Position
				}
			}
			return nil
		})
	}
}

func (s *service) readExport(into *copyOfChannel) {
	for {
		files, _ := filepath.Glob(filepath.Join(s.dir, fmt.Sprintf("channel%%2Fgo-%d-*.json", into.last.Load()+1)))
		if len(files) == 0 {
			return
		}
		var items []group.Item[group.Change[Post]]
		b, err := os.ReadFile(files[0])
		if err = errors.Join(err, json.Unmarshal(b, &items)); err != nil {
			s.t.Fatal(err)
		}
		for _, item := range items {
			into.apply(s.t, item)
		}
	}
}

// While users post and edit, each process is killed and comes back with a build that adds an index. Then all are killed at once.
func TestNothingIsLostOrRepeated(t *testing.T) {
	integration.Only(t)
	s := &service{t: t, dir: t.TempDir(), between: func(int) {}}
	s.chat("first", "", 600, []restart{{"next", []int{0}}, {"next", []int{1}}, {"next", []int{2}}, {"next", []int{0, 1, 2}}})
}

// The processes are upgraded from the real program of the last release while users post, a follower listens and the consumer exports.
// One process goes back before the last one is upgraded. The posts are so long that their rows move to the disk on the way.
// Channels keep history, and an operator reads their past and rewinds one of them at each stage.
func TestTheChatIsUpgradedFromTheLastRelease(t *testing.T) {
	integration.Only(t)
	known := releases.All(t)
	s := &service{t: t, dir: t.TempDir(), released: known[len(known)-1].Build(t, "./examples/chat")}
	o := &operator{service: s}
	s.between = func(restarts int) {
		if restarts == 0 {
			o.keepHistory()
		}
		o.round(restarts)
	}
	s.chat("released", strings.Repeat("x", 10_000), 100, []restart{
		{"first", []int{0}}, {"released", []int{1, 2}}, {"first", []int{1}}, {"released", []int{0}}, {"first", []int{0}},
		{"first", []int{2}}, {"first", []int{0, 1, 2}},
	})
	if files, _ := filepath.Glob(filepath.Join(s.dir, "*", "rows", "*.sst")); len(files) == 0 {
		t.Error("no rows are on disk")
	}
}

// A restart kills processes together, and starts them with a build.
type restart struct {
	build   string
	victims []int
}

// chat lets users post and edit, with a restart after every so many changes. Each text ends with the padding. Then chat compares the
// acknowledged posts with the table, with what a follower got, and with the export.
func (s *service) chat(firstBuild, padding string, changes uint64, restarts []restart) {
	t := s.t
	for i := range 3 {
		s.web[i], s.gossip[i], s.admin[i] = ports.ForTest(t), ports.ForTest(t), ports.ForTest(t)
	}
	for i := range 3 {
		s.start(i, firstBuild)
		t.Cleanup(func() { s.kill(i) })
	}
	var writers, follower sync.WaitGroup
	var said [8][]Post
	var total atomic.Uint64
	var enough atomic.Bool
	// A channel keeps at most 64 MiB of results for idempotency keys, so the load must not grow with the test's duration.
	var allowed atomic.Uint64
	allowMore := func() { allowed.Store(total.Load() + 3*changes) }
	for u := range said {
		call[User](s, "POST", fmt.Sprintf("/users?name=u%d&address=a%[1]d", u))
		writers.Go(func() {
			for n := 0; !enough.Load(); n++ {
				s.await(func() bool { return total.Load() < allowed.Load() || enough.Load() })
				p := call[Post](s, "POST", fmt.Sprintf("/channels/go/posts?address=a%d&text=%[1]d.%d%s", u, n, padding))
				if total.Add(1); n%8 == 0 {
					p = call[Post](s, "POST", fmt.Sprintf("/channels/go/posts/%d?address=a%d&text=edited%s", p.Seq, u, p.Text))
					total.Add(1)
				}
				said[u] = append(said[u], p)
			}
		})
	}
	live, exported := &copyOfChannel{posts: map[uint64]Post{}}, &copyOfChannel{posts: map[uint64]Post{}}
	following, stop := context.WithCancel(t.Context())
	follower.Go(func() { s.follow(following, live) })
	defer func() { // also if between fails
		enough.Store(true)
		stop()
	}()
	for n, r := range restarts {
		before := total.Load()
		allowMore()
		s.await(func() bool { return total.Load() > before+changes })
		s.between(n)
		allowMore()
		for _, i := range r.victims {
			s.kill(i)
		}
		for _, i := range r.victims {
			s.start(i, r.build)
		}
	}
	s.between(len(restarts))
	enough.Store(true)
	writers.Wait()
	call[bool](s, "DELETE", "/users/u0")
	total.Add(uint64(len(said[0])))
	s.await(func() bool {
		s.readExport(exported)
		return min(live.last.Load(), exported.last.Load()) >= total.Load()
	})
	stop()
	follower.Wait()

	want, listed := map[uint64]Post{}, map[uint64]Post{}
	for _, all := range said[1:] {
		for _, p := range all {
			want[p.Seq] = p
		}
	}
	for cursor, more := "", true; more; more = cursor != "" {
		page := call[History](s, "GET", "/channels/go/posts?cursor="+cursor).Page
		for _, p := range page.Rows {
			listed[p.Seq] = p
		}
		cursor = page.Next
	}
	for name, got := range map[string]map[uint64]Post{"history": listed, "follower": live.posts, "export": exported.posts} {
		if !maps.Equal(got, want) {
			t.Errorf("the %s has %d posts that differ from the %d that were acknowledged", name, len(got), len(want))
		}
	}
	t.Logf("%d changes", total.Load())
}
