package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
)

// An operator keeps the history of channels while the processes are upgraded. It makes mistakes in a channel of its own, and rewinds them.
type operator struct {
	*service
	posts []Post // of its channel, the oldest first
	past  []sighting
}

// A sighting has the newest posts of a channel at a time.
type sighting struct {
	channel string
	at      time.Time
	posts   []Post
}

const ownChannel = "channel/undo"

// insist repeats a request to one process until it succeeds.
func (o *operator) insist(process int, request func(context.Context, *httpapi.Client) error) {
	o.t.Helper()
	ctx, cancel := context.WithTimeout(o.t.Context(), 2*time.Minute)
	defer cancel()
	c, err := httpapi.NewClient(o.admin[process], httpapi.ClientOptions{})
	if err != nil {
		o.t.Fatal(err)
	}
	for err := request(ctx, c); err != nil; err = request(ctx, c) {
		if ctx.Err() != nil || !slices.Contains(passingKinds, httpapi.KindOf(err)) {
			o.t.Fatalf("process %d: %v", process, err)
		}
		time.Sleep(20 * time.Millisecond)
	}
}

// passingKinds are the errors that a restart may cause.
var passingKinds = []string{httpapi.KindUnreachable, httpapi.KindUnavailable, httpapi.KindUnknownOutcome, httpapi.KindOverloaded}

func (o *operator) keepHistory() {
	o.insist(0, func(ctx context.Context, c *httpapi.Client) error {
		_, err := httpapi.KeepHistory.Call(ctx, c, "channel", httpapi.KeepBody{Keep: new(3600.0)})
		return err
	})
	call[User](o.service, "POST", "/users?name=operator&address=operator")
}

// write posts a text, or edits the post with a number.
func (o *operator) write(seq uint64, text string) {
	path := "/channels/undo/posts"
	if seq > 0 {
		path += fmt.Sprint("/", seq)
	}
	p := call[Post](o.service, "POST", path+"?address=operator&text="+text)
	o.posts = append(slices.DeleteFunc(slices.Clone(o.posts), func(old Post) bool { return old.Seq == p.Seq }), p)
	slices.SortFunc(o.posts, func(a, b Post) int { return int(a.Seq) - int(b.Seq) })
}

// read returns the newest posts of a channel, the oldest first. A zero time is the present.
func (o *operator) read(process int, channel string, at time.Time) []Post {
	o.t.Helper()
	var h History
	o.insist(process, func(ctx context.Context, c *httpapi.Client) error {
		text, err := c.Query(ctx, httpapi.Operation{Group: channel, Name: "history", Argument: []byte(`""`), AsOf: at}, false, 0)
		if err != nil {
			return err
		}
		return json.Unmarshal(text, &h)
	})
	slices.Reverse(h.Page.Rows)
	return h.Page.Rows
}

// note remembers the operator's posts at a time that is after their last change by the clock of any process. The read of that time makes
// all further changes later.
func (o *operator) note(process int) sighting {
	s := sighting{ownChannel, time.Now().Add(100 * time.Millisecond), o.posts}
	o.check(process, s)
	o.past = append(o.past, s)
	return s
}

func (o *operator) check(process int, s sighting) {
	o.t.Helper()
	if got := o.read(process, s.channel, s.at); !slices.Equal(got, s.posts) {
		o.t.Fatalf("as of %s, process %d has in %s\n%.30v\nwant\n%.30v", s.at, process, s.channel, got, s.posts)
	}
}

func (o *operator) rewind(process int, to sighting) {
	o.t.Helper()
	var r view.Rewind
	o.insist(process, func(ctx context.Context, c *httpapi.Client) (err error) {
		if r, err = c.LastRewind(ctx); err == nil && r.Stage == view.RewindOver { // or an attempt without an answer has begun it
			r, err = c.BeginRewind(ctx, view.RewindOptions{Name: ownChannel, To: to.at})
		}
		for ; err == nil && r.Stage != view.RewindOver; time.Sleep(20 * time.Millisecond) {
			r, err = c.LastRewind(ctx)
		}
		if err == nil && r.Failure != "" {
			err = errors.New(r.Failure)
		}
		return err
	})
	o.posts = to.posts
	o.check(process, sighting{channel: ownChannel, posts: o.posts})
}

// round changes the operator's channel, and rewinds it to a time from before the last restart. It also notes the past of the busy channel.
// Then it reads all that it has ever noted.
func (o *operator) round(n int) {
	process, earlier := n%3, slices.Clone(o.past)
	o.write(0, fmt.Sprint("good", n))
	good := o.note(process)
	o.write(1, fmt.Sprint("bad", n))
	o.write(0, fmt.Sprint("spam", n))
	o.note(process)
	if i := slices.IndexFunc(earlier, func(s sighting) bool { return len(s.posts) == n && s.channel == ownChannel }); i >= 0 {
		o.rewind(process, earlier[i])
	}
	o.rewind((process+1)%3, good)

	now := time.Now()
	o.past = append(o.past, sighting{"channel/go", now, o.read(process, "channel/go", now)})
	for i, s := range o.past {
		o.check((n+i)%3, s)
	}
}
