package queue_test

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/group/grouptest"
	"github.com/raftfleet/raftfleet/group/queue"
	_ "github.com/raftfleet/raftfleet/internal/testing/seed"
)

func TestBadArgumentsAreRefused(t *testing.T) {
	ctx, g := t.Context(), grouptest.New(t, queue.Type)
	for _, test := range []struct {
		a    queue.PushArgument
		want error
	}{
		{queue.PushArgument{Body: "\xff"}, queue.ErrBody},
		{queue.PushArgument{Body: strings.Repeat("b", queue.MaxBodyBytes+1)}, queue.ErrBody},
		{queue.PushArgument{ID: strings.Repeat("i", queue.MaxIDBytes+1)}, queue.ErrID},
		{queue.PushArgument{MaxTries: -1}, queue.ErrTries},
		{queue.PushArgument{DelayMillis: -1}, queue.ErrDelay},
		{queue.PushArgument{DelayMillis: math.MaxInt64}, queue.ErrDelay},
	} {
		if _, err := queue.Push.Call(ctx, g, "q", test.a); !errors.Is(err, test.want) {
			t.Errorf("%v, want %v", err, test.want)
		}
	}
	_, receive := queue.Receive.Call(ctx, g, "q", queue.ReceiveArgument{VisibilityMillis: -1})
	_, extend := queue.Extend.Call(ctx, g, "q", queue.ExtendArgument{VisibilityMillis: -1})
	_, release := queue.Release.Call(ctx, g, "q", queue.ReleaseArgument{DelayMillis: -1})
	for _, err := range []error{receive, extend, release} {
		if !errors.Is(err, queue.ErrDelay) {
			t.Errorf("a negative time: %v", err)
		}
	}
}

func TestJSON(t *testing.T) {
	ctx, g := t.Context(), grouptest.New(t, queue.Type)
	const first = "0000000000000001-1"
	for _, step := range []struct {
		op, in, out string
		query       bool
	}{
		{"push", `{"body":"one","max_tries":1}`, `{"id":"` + first + `","added":true}`, false},
		{"push", `{"body":"two","id":"b"}`, `{"id":"b","added":true}`, false},
		{"push", `{"body":"again","id":"b"}`, `{"id":"b","added":false}`, false},
		{"stats", ``, `{"ready":2,"delayed":0,"in_flight":0,"dead":0,"bytes":25}`, true},
		{"receive", `{"visibility_ms":1000}`, `{"messages":[{"number":1,"id":"` + first + `","body":"one","tries":1,"receipt":"` + first + `-1"}]}`, false},
		{"release", `{"receipt":"` + first + `-1"}`, `{"valid":true}`, false},
		{"dead", ``, `{"messages":[{"number":1,"id":"` + first + `","body":"one","tries":1,"receipt":"` + first + `-1"}],"more":false}`, true},
		{"resend", `{"ids":["` + first + `","b"]}`, `{"count":1}`, false},
		{"receive", `{"max":5}`, `{"messages":[{"number":1,"id":"` + first + `","body":"one","tries":2,"receipt":"` + first + `-2"},` +
			`{"number":2,"id":"b","body":"two","tries":1,"receipt":"0000000000000001-2-1"}]}`, false},
		{"ack", `{"receipt":"` + first + `-1"}`, `{"valid":false}`, false},
		{"ack", `{"receipt":"` + first + `-2"}`, `{"valid":true}`, false},
		{"extend", `{"receipt":"0000000000000001-2-1","visibility_ms":60000}`, `{"valid":true}`, false},
		{"receive", ``, `{"messages":[]}`, false},
		{"drop", `{"all":true}`, `{"count":0}`, false},
	} {
		out, err := group.CallJSON(ctx, g, queue.Type, "q", step.op, []byte(step.in), step.query)
		if err != nil || string(out) != step.out {
			t.Errorf("%s %s:\n%s, %v\nwant\n%s", step.op, step.in, out, err, step.out)
		}
	}
}

// modelMessage is a message in the plain model of a queue.
type modelMessage struct {
	queue.Message
	state     string // ready, delayed, in flight, dead
	until     time.Time
	left, max int
}

// model is a list of messages in the order of their numbers.
type model struct {
	all  []*modelMessage
	last uint64
}

func (m *model) find(is func(*modelMessage) bool) *modelMessage {
	if i := slices.IndexFunc(m.all, is); i >= 0 {
		return m.all[i]
	}
	return nil
}

func (m *model) remove(gone func(*modelMessage) bool) (count int) {
	before := len(m.all)
	m.all = slices.DeleteFunc(m.all, gone)
	return before - len(m.all)
}

func (m *modelMessage) show(delay time.Duration, now time.Time) {
	switch m.state, m.until = "ready", now.Add(delay); {
	case m.left == 0:
		m.state = "dead"
	case delay > 0:
		m.state = "delayed"
	}
}

// Every answer is that of a plain list, on which time passes too.
func TestAgainstAList(t *testing.T) {
	ctx := t.Context()
	rapid.Check(t, func(rt *rapid.T) {
		g, m := grouptest.New(t, queue.Type), &model{}
		millis := rapid.Int64Range(0, 4)
		id := rapid.SampledFrom([]string{"a", "b", "c"})
		receipt := func(rt *rapid.T) string {
			all := []string{"none"}
			for _, message := range m.all {
				all = append(all, message.Receipt)
			}
			return rapid.SampledFrom(all).Draw(rt, "receipt")
		}
		// valid checks the answer to a receipt, and returns its message.
		valid := func(rt *rapid.T, receipt string, r queue.ReceiptResult, err error) *modelMessage {
			found := m.find(func(m *modelMessage) bool { return m.Receipt == receipt && receipt != "" })
			if err != nil || r.Valid != (found != nil) {
				rt.Fatalf("receipt %q: %+v, %v; the model has %+v", receipt, r, err, found)
			}
			return found
		}
		letters := func(rt *rapid.T) (queue.DeadLetters, func(*modelMessage) bool) {
			a := queue.DeadLetters{IDs: rapid.SliceOfN(id, 0, 3).Draw(rt, "ids"), All: rapid.Bool().Draw(rt, "all")}
			return a, func(m *modelMessage) bool { return m.state == "dead" && (a.All || slices.Contains(a.IDs, m.ID)) }
		}
		rt.Repeat(map[string]func(*rapid.T){
			"": func(rt *rapid.T) {
				count, want := map[string]int{}, 0
				for _, message := range m.all {
					count[message.state]++
					want += len(message.ID) + len(message.Body)
				}
				got, err := queue.Stats.Call(ctx, g, "q")
				if err != nil || got != (queue.StatsResult{Ready: count["ready"], Delayed: count["delayed"], InFlight: count["in flight"], Dead: count["dead"], Bytes: want}) {
					rt.Fatalf("%+v, %v; want %v, %d bytes", got, err, count, want)
				}
			},
			"dead": func(rt *rapid.T) {
				var letters, want []queue.Message
				for _, message := range m.all {
					if message.state == "dead" {
						want = append(want, message.Message)
					}
				}
				for page := (queue.DeadResult{More: true}); page.More; {
					a := queue.DeadArgument{Limit: 2}
					if len(letters) > 0 {
						a.After = letters[len(letters)-1].Number
					}
					var err error
					if page, err = queue.Dead.Call(ctx, g, "q", a); err != nil || len(page.Messages) > 2 {
						rt.Fatalf("%+v, %v", page, err)
					}
					letters = append(letters, page.Messages...)
				}
				if !slices.Equal(letters, want) {
					rt.Fatalf("dead letters: %+v, want %+v", letters, want)
				}
			},
			"push": func(rt *rapid.T) {
				a := queue.PushArgument{Body: rapid.StringN(0, 3, 9).Draw(rt, "body"), DelayMillis: millis.Draw(rt, "delay"), MaxTries: rapid.IntRange(0, 2).Draw(rt, "tries")}
				a.ID = rapid.OneOf(rapid.Just(""), id).Draw(rt, "id")
				there := m.find(func(m *modelMessage) bool { return m.ID == a.ID }) != nil
				got, err := queue.Push.Call(ctx, g, "q", a)
				if err != nil || got.Added == there || a.ID != "" && got.ID != a.ID || got.ID == "" {
					rt.Fatalf("push %+v: %+v, %v", a, got, err)
				}
				if there {
					return
				}
				m.last++
				message := &modelMessage{Message: queue.Message{Number: m.last, ID: got.ID, Body: a.Body}, max: a.MaxTries}
				if message.max == 0 {
					message.max = queue.DefaultTries
				}
				message.left = message.max
				message.show(time.Duration(a.DelayMillis)*time.Millisecond, g.Now())
				m.all = append(m.all, message)
			},
			"receive": func(rt *rapid.T) {
				a := queue.ReceiveArgument{Max: rapid.IntRange(0, 3).Draw(rt, "max"), VisibilityMillis: rapid.Int64Range(1, 4).Draw(rt, "visibility")}
				want := []queue.Message{}
				for _, message := range m.all {
					if message.state == "ready" && len(want) < max(a.Max, 1) {
						message.state, message.until = "in flight", g.Now().Add(time.Duration(a.VisibilityMillis)*time.Millisecond)
						message.Tries++
						message.left--
						message.Receipt = fmt.Sprintf("0000000000000001-%d-%d", message.Number, message.Tries)
						want = append(want, message.Message)
					}
				}
				if got, err := queue.Receive.Call(ctx, g, "q", a); err != nil || !slices.Equal(got.Messages, want) {
					rt.Fatalf("receive %+v: %+v, %v; want %+v", a, got, err, want)
				}
			},
			"ack": func(rt *rapid.T) {
				receipt := receipt(rt)
				got, err := queue.Ack.Call(ctx, g, "q", queue.AckArgument{Receipt: receipt})
				if found := valid(rt, receipt, got, err); found != nil {
					m.remove(func(m *modelMessage) bool { return m == found })
				}
			},
			"extend": func(rt *rapid.T) {
				a := queue.ExtendArgument{Receipt: receipt(rt), VisibilityMillis: rapid.Int64Range(1, 4).Draw(rt, "visibility")}
				got, err := queue.Extend.Call(ctx, g, "q", a)
				if found := valid(rt, a.Receipt, got, err); found != nil {
					found.state, found.until = "in flight", g.Now().Add(time.Duration(a.VisibilityMillis)*time.Millisecond)
				}
			},
			"release": func(rt *rapid.T) {
				a := queue.ReleaseArgument{Receipt: receipt(rt), DelayMillis: millis.Draw(rt, "delay")}
				got, err := queue.Release.Call(ctx, g, "q", a)
				if found := valid(rt, a.Receipt, got, err); found != nil {
					found.show(time.Duration(a.DelayMillis)*time.Millisecond, g.Now())
				}
			},
			"resend": func(rt *rapid.T) {
				a, selected := letters(rt)
				want := 0
				for _, message := range m.all {
					if selected(message) {
						want++
						message.left = message.max
						message.show(0, g.Now())
					}
				}
				if got, err := queue.Resend.Call(ctx, g, "q", a); err != nil || got.Count != want {
					rt.Fatalf("resend %+v: %+v, %v; want %d", a, got, err, want)
				}
			},
			"drop": func(rt *rapid.T) {
				a, selected := letters(rt)
				want := m.remove(selected)
				if got, err := queue.Drop.Call(ctx, g, "q", a); err != nil || got.Count != want {
					rt.Fatalf("drop %+v: %+v, %v; want %d", a, got, err, want)
				}
			},
			"wait": func(rt *rapid.T) {
				g.Advance(time.Duration(rapid.IntRange(1, 3).Draw(rt, "ms")) * time.Millisecond)
				for _, message := range m.all {
					if (message.state == "delayed" || message.state == "in flight") && !message.until.After(g.Now()) {
						message.show(0, g.Now())
					}
				}
			},
		})
	})
}
