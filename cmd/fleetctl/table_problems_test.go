package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
)

func TestAnOperatorSkipsOneItem(t *testing.T) {
	for name, last := range map[string]string{"of a live object": "zoe", "of an object that has ended": ""} {
		t.Run(name, func(t *testing.T) {
			fleettest.Synctest(t, func(t *testing.T) {
				var mu sync.Mutex
				var got []uint64
				b := newForum()
				group.Consume(b.changes, "export", func(_ context.Context, _ group.Caller, _ string, items []group.Item[group.Change[post]]) error {
					mu.Lock()
					defer mu.Unlock()
					for _, item := range items {
						if strings.HasPrefix(item.Value.New.Author, "bad") {
							return errors.New("planted")
						}
					}
					for _, item := range items {
						got = append(got, item.Position.Number)
					}
					return nil
				})
				f := startForum(t, 3, b)
				skip := func(item string) error {
					time.Sleep(time.Second) // for the next batch
					return f.Nodes()[0].SkipItem(t.Context(), view.ConsumerItem{Group: "f", Consumer: "export", Item: item})
				}
				for seq, author := range []string{"bad", "ann", "bad too", "bob", last} {
					b.put(t, f.Node(0), seq, author)
				}
				if err := errors.Join(skip("1"), skip("9")); !errors.Is(err, group.ErrInvalidArgument) || !strings.Contains(err.Error(), "item 9") {
					t.Fatal(err)
				}
				f.Stop(0, 1, 2)
				f.Start(0, 1, 2)
				if err := skip("3"); err != nil {
					t.Fatal(err)
				}
				time.Sleep(time.Second)
				mu.Lock()
				defer mu.Unlock()
				if !slices.Equal(got, []uint64{2, 4, 5}) {
					t.Errorf("the consumer got %v", got)
				}
			})
		})
	}
}

func TestDoctorShowsAMessageBeyondALimit(t *testing.T) {
	fleettest.Synctest(t, func(t *testing.T) {
		b := newForum().unique()
		file := group.CommandWithMeta(b.Definition, "file", func(m group.Meta, _ *struct{ Puts int }, p post) (group.None, error) {
			if err := b.posts.In(m).Put(p); err != nil {
				return group.None{}, fmt.Errorf("secret: %w", err)
			}
			return group.None{}, nil
		})
		relay := group.CommandWithMeta(b.Definition, "relay", func(m group.Meta, _ *struct{ Puts int }, p post) (group.None, error) {
			return group.None{}, file.Send(m, "f", p)
		})
		n := startForum(t, 1, b).Node(0)
		for seq, author := range []string{"ann", strings.Repeat("x", 1050), "bob"} {
			if _, err := relay.Call(t.Context(), n, "sender", post{seq, author}); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(time.Second)
		if expectProblems(t, n, "table_limit"); len(rowsOf(t, n, view.RowFilter{Table: "posts"}).Rows) != 2 {
			t.Error("the last message has not arrived")
		}
	})
}

func TestDoctorShowsAChangedKeyThatOnlyTheBackgroundCheckFinds(t *testing.T) {
	type state = struct{ Puts int }
	build := func(odd int) (*group.Definition[state], *group.Operation[state, int, group.None]) {
		d := bareForum()
		posts := group.Table(d, "posts", func(p post) int { return map[bool]int{true: -1, false: p.Seq}[p.Seq == odd] })
		return d, group.CommandWithMeta(d, "fill", func(m group.Meta, _ *state, n int) (_ group.None, err error) {
			for seq := 0; seq < n && err == nil; seq++ {
				err = posts.In(m).Put(post{seq, "secret"})
			}
			return group.None{}, err
		})
	}
	fleettest.Synctest(t, func(t *testing.T) {
		old, fill := build(-1)
		next, _ := build(2222)
		f := fleettest.Start(t, 1, old)
		expect := func(rows int, want error, problems ...string) {
			t.Helper()
			if _, err := fill.Call(t.Context(), f.Node(0), "f", rows); !errors.Is(err, want) {
				t.Fatalf("the error is %v, want %v", err, want)
			}
			expectProblems(t, f.Node(0), problems...)
		}
		expect(5000, nil)
		f.Deploy(0, next)
		expect(1, nil, "key_changed")
		expect(1, group.ErrStateMismatch, "key_changed")
		f.Deploy(0, old)
		expect(1, nil)
	})
}

func TestDoctorShowsRowsThatTheBuildCannotRead(t *testing.T) {
	type state = struct{ Puts int }
	type renamed struct {
		Seq    int
		Writer string
	}
	old, next := newForum(), bareForum()
	posts := group.Table(next, "posts", func(p renamed) int { return p.Seq })
	group.Changes(next, "changes", posts)
	get := func(m group.Meta, _ *state) (string, error) {
		p, _, err := posts.In(m).Get(1)
		if err != nil {
			return "", fmt.Errorf("secret: %v", err)
		}
		return p.Writer, nil
	}
	command := group.Command0WithMeta(next, "command", get)
	query := group.Query0WithMeta(next, "query", func(m group.Meta, _ *state) (renamed, error) {
		p, _, err := posts.In(m).Get(1)
		return p, err
	})
	for name, call := range map[string]func(context.Context, group.Caller) error{
		"command": func(ctx context.Context, c group.Caller) error { _, err := command.Call(ctx, c, "f"); return err },
		"query":   func(ctx context.Context, c group.Caller) error { _, err := query.Call(ctx, c, "f"); return err },
	} {
		t.Run(name, func(t *testing.T) {
			fleettest.Synctest(t, func(t *testing.T) {
				f := fleettest.Start(t, 1, old.Definition)
				old.put(t, f.Node(0), 1, "secret")
				f.Deploy(0, next)
				if err := call(t.Context(), f.Node(0)); !errors.Is(err, group.ErrStateMismatch) {
					t.Fatal(err)
				}
				expectProblems(t, f.Node(0), "state_mismatch")
				f.Deploy(0, old.Definition)
				old.put(t, f.Node(0), 1, "secret")
				expectProblems(t, f.Node(0))
			})
		})
	}
}
