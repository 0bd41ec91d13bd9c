package kv_test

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
	"github.com/raftfleet/raftfleet/group/kv"
	_ "github.com/raftfleet/raftfleet/internal/testing/seed"
)

func TestBadArgumentsAreRefused(t *testing.T) {
	ctx, g := t.Context(), grouptest.New(t, kv.Type)
	for _, key := range []string{"", "\xff", strings.Repeat("k", kv.MaxKeyBytes+1)} {
		_, put := kv.Put.Call(ctx, g, "s", kv.PutArgument{Key: key})
		_, get := kv.Get.Call(ctx, g, "s", kv.KeyArgument{Key: key})
		_, del := kv.Delete.Call(ctx, g, "s", kv.KeyArgument{Key: key})
		_, cas := kv.CompareAndSet.Call(ctx, g, "s", kv.CompareAndSetArgument{Key: key})
		for _, err := range []error{put, get, del, cas} {
			if !errors.Is(err, kv.ErrKey) {
				t.Errorf("a key of %d bytes: %v", len(key), err)
			}
		}
	}
	for _, value := range []string{"\xff", strings.Repeat("v", kv.MaxValueBytes-100) + "\xff"} {
		if _, err := kv.Put.Call(ctx, g, "s", kv.PutArgument{Key: "k", Value: value}); !errors.Is(err, kv.ErrValue) {
			t.Errorf("a value of %d bytes: %v", len(value), err)
		}
	}
	for _, ttl := range []int64{-1, kv.MaxTTL.Milliseconds() + 1, math.MaxInt64} {
		if _, err := kv.Put.Call(ctx, g, "s", kv.PutArgument{Key: "k", TTLMillis: ttl}); !errors.Is(err, kv.ErrTTL) {
			t.Errorf("a time to live of %d ms: %v", ttl, err)
		}
	}
	version, value := uint64(0), ""
	for _, a := range []kv.CompareAndSetArgument{{Key: "k"}, {Key: "k", ExpectVersion: &version, ExpectValue: &value}} {
		if _, err := kv.CompareAndSet.Call(ctx, g, "s", a); !errors.Is(err, kv.ErrExpectation) {
			t.Errorf("%+v: %v", a, err)
		}
	}
}

// A compare-and-set against a key that was deleted and set again fails.
// The largest item fits into a command with the default limit. So whoever sends a larger one is told the limit of values.
func TestTheLargestItemIsAccepted(t *testing.T) {
	ctx, g := t.Context(), grouptest.New(t, kv.Type)
	put := kv.PutArgument{Key: strings.Repeat("k", kv.MaxKeyBytes), Value: strings.Repeat("v", kv.MaxValueBytes), TTLMillis: 1 << 36}
	if _, err := kv.Put.Call(ctx, g, "s", put); err != nil {
		t.Error(err)
	}
	put.Value += "v"
	if _, err := kv.Put.Call(ctx, g, "s", put); !errors.Is(err, kv.ErrValue) {
		t.Errorf("one byte more: %v", err)
	}
}

func TestVersionsAreNeverGivenTwice(t *testing.T) {
	ctx, g := t.Context(), grouptest.New(t, kv.Type)
	first, err := kv.Put.Call(ctx, g, "s", kv.PutArgument{Key: "k", Value: "a"})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := kv.Delete.Call(ctx, g, "s", kv.KeyArgument{Key: "k"}); err != nil {
		t.Fatal(err)
	}
	if _, err := kv.Put.Call(ctx, g, "s", kv.PutArgument{Key: "k", Value: "a"}); err != nil {
		t.Fatal(err)
	}
	got, err := kv.CompareAndSet.Call(ctx, g, "s", kv.CompareAndSetArgument{Key: "k", ExpectVersion: &first.Version, Value: "b"})
	if err != nil || got.Swapped || got.Current.Value != "a" || got.Current.Version <= first.Version {
		t.Fatalf("%+v, %v", got, err)
	}
}

func TestJSON(t *testing.T) {
	ctx, g := t.Context(), grouptest.New(t, kv.Type)
	for _, step := range []struct {
		op, in, out string
		query       bool
	}{
		{"put", `{"key":"a/1","value":"x"}`, `{"version":1}`, false},
		{"cas", `{"key":"a/2","expect_version":0,"value":"y"}`, `{"swapped":true,"current":{"key":"a/2","value":"y","found":true,"version":2}}`, false},
		{"cas", `{"key":"a/2","expect_version":0,"value":"z"}`, `{"swapped":false,"current":{"key":"a/2","value":"y","found":true,"version":2}}`, false},
		{"cas", `{"key":"a/1","expect_value":"x","value":"z"}`, `{"swapped":true,"current":{"key":"a/1","value":"z","found":true,"version":3}}`, false},
		{"get", `{"key":"b"}`, `{"key":"b","value":"","found":false,"version":0}`, true},
		{"list", ``, `{"items":[{"key":"a/1","value":"z","found":true,"version":3},{"key":"a/2","value":"y","found":true,"version":2}],"more":false}`, true},
		{"list", `{"limit":1}`, `{"items":[{"key":"a/1","value":"z","found":true,"version":3}],"more":true}`, true},
		{"list", `{"prefix":"b"}`, `{"items":[],"more":false}`, true},
		{"delete", `{"key":"a/1"}`, `{"deleted":true}`, false},
		{"delete", `{"key":"a/1"}`, `{"deleted":false}`, false},
		{"put", `{"key":"c","value":"","ttl_ms":1500}`, `{"version":4}`, false},
		{"get", `{"key":"c"}`, `{"key":"c","value":"","found":true,"version":4,"expires":"2026-01-01T00:00:01.5Z"}`, true},
	} {
		out, err := group.CallJSON(ctx, g, kv.Type, "s", step.op, []byte(step.in), step.query)
		if err != nil || string(out) != step.out {
			t.Errorf("%s %s:\n%s, %v\nwant\n%s", step.op, step.in, out, err, step.out)
		}
	}
}

func TestListIsLimitedInItemsAndBytes(t *testing.T) {
	ctx, g := t.Context(), grouptest.New(t, kv.Type)
	for i := range kv.MaxListLimit + 1 {
		if _, err := kv.Put.Call(ctx, g, "s", kv.PutArgument{Key: fmt.Sprintf("k%05d", i)}); err != nil {
			t.Fatal(err)
		}
	}
	for limit, want := range map[int]int{0: kv.DefaultListLimit, -1: kv.DefaultListLimit, 5: 5, math.MaxInt: kv.MaxListLimit} {
		page, err := kv.List.Call(ctx, g, "s", kv.ListArgument{Limit: limit})
		if err != nil || len(page.Items) != want || !page.More {
			t.Errorf("limit %d: %d items, more %t, %v", limit, len(page.Items), page.More, err)
		}
	}
	large := strings.Repeat("x", kv.MaxListBytes*2/3)
	for i := range 3 {
		if _, err := kv.Put.Call(ctx, g, "s", kv.PutArgument{Key: fmt.Sprintf("large%d", i), Value: large}); err != nil {
			t.Fatal(err)
		}
	}
	if page, err := kv.List.Call(ctx, g, "s", kv.ListArgument{Prefix: "large"}); err != nil || len(page.Items) != 1 || !page.More {
		t.Errorf("large values: %d items, more %t, %v", len(page.Items), page.More, err)
	}
}

// Every answer is that of a plain map, on which time passes too.
func TestAgainstAMap(t *testing.T) {
	ctx := t.Context()
	rapid.Check(t, func(rt *rapid.T) {
		g := grouptest.New(t, kv.Type)
		model, version := map[string]kv.Item{}, uint64(0)
		key := rapid.StringOfN(rapid.RuneFrom([]rune("abé")), 1, 3, -1)
		value := rapid.StringN(0, 4, 16)
		ttl := rapid.OneOf(rapid.Just(int64(0)), rapid.Int64Range(1, 5))
		lookup := func(k string) kv.Item {
			if i, ok := model[k]; ok {
				return i
			}
			return kv.Item{Key: k}
		}
		set := func(k, v string, ttl int64) kv.Item {
			version++
			i := kv.Item{Key: k, Value: v, Found: true, Version: version}
			if ttl > 0 {
				i.Expires = g.Now().Add(time.Duration(ttl) * time.Millisecond)
			}
			model[k] = i
			return i
		}
		rt.Repeat(map[string]func(*rapid.T){
			"put": func(rt *rapid.T) {
				a := kv.PutArgument{Key: key.Draw(rt, "key"), Value: value.Draw(rt, "value"), TTLMillis: ttl.Draw(rt, "ttl")}
				got, err := kv.Put.Call(ctx, g, "s", a)
				if want := set(a.Key, a.Value, a.TTLMillis); err != nil || got.Version != want.Version {
					rt.Fatalf("put %+v: %+v, %v; want %+v", a, got, err, want)
				}
			},
			"delete": func(rt *rapid.T) {
				k := key.Draw(rt, "key")
				got, err := kv.Delete.Call(ctx, g, "s", kv.KeyArgument{Key: k})
				if err != nil || got.Deleted != lookup(k).Found {
					rt.Fatalf("delete %q: %+v, %v", k, got, err)
				}
				delete(model, k)
			},
			"cas": func(rt *rapid.T) {
				a := kv.CompareAndSetArgument{Key: key.Draw(rt, "key"), Value: value.Draw(rt, "value"), TTLMillis: ttl.Draw(rt, "ttl")}
				now := lookup(a.Key)
				var swap bool
				if rapid.Bool().Draw(rt, "by version") {
					version := now.Version + uint64(rapid.IntRange(0, 1).Draw(rt, "off"))
					a.ExpectVersion, swap = &version, version == now.Version
				} else {
					expect := rapid.OneOf(value, rapid.Just(now.Value)).Draw(rt, "expect")
					a.ExpectValue, swap = &expect, now.Found && expect == now.Value
				}
				got, err := kv.CompareAndSet.Call(ctx, g, "s", a)
				if swap {
					now = set(a.Key, a.Value, a.TTLMillis)
				}
				if err != nil || got.Swapped != swap || got.Current != now {
					rt.Fatalf("cas %+v: %+v, %v; want %t %+v", a, got, err, swap, now)
				}
			},
			"get": func(rt *rapid.T) {
				k := key.Draw(rt, "key")
				if got, err := kv.Get.Call(ctx, g, "s", kv.KeyArgument{Key: k}); err != nil || got != lookup(k) {
					rt.Fatalf("get %q: %+v, %v; want %+v", k, got, err, lookup(k))
				}
			},
			"list": func(rt *rapid.T) {
				a := kv.ListArgument{Prefix: rapid.OneOf(rapid.Just(""), key).Draw(rt, "prefix"), Limit: rapid.IntRange(1, 4).Draw(rt, "limit")}
				a.After = rapid.OneOf(rapid.Just(""), key).Draw(rt, "after")
				var want, got []kv.Item
				for k, i := range model {
					if strings.HasPrefix(k, a.Prefix) && k > a.After {
						want = append(want, i)
					}
				}
				slices.SortFunc(want, func(x, y kv.Item) int { return strings.Compare(x.Key, y.Key) })
				for more := true; more; {
					page, err := kv.List.Call(ctx, g, "s", a)
					if err != nil || len(page.Items) > a.Limit {
						rt.Fatalf("%d items in a page of %d, %v", len(page.Items), a.Limit, err)
					}
					if got, more = append(got, page.Items...), page.More; more {
						a.After = page.Items[len(page.Items)-1].Key
					}
				}
				if !slices.Equal(got, want) {
					rt.Fatalf("list %+v:\n%+v\nwant\n%+v", a, got, want)
				}
			},
			"wait": func(rt *rapid.T) {
				g.Advance(time.Duration(rapid.IntRange(1, 3).Draw(rt, "ms")) * time.Millisecond)
				for k, i := range model {
					if !i.Expires.IsZero() && !i.Expires.After(g.Now()) {
						delete(model, k)
					}
				}
			},
		})
	})
}
