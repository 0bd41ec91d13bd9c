package lock_test

import (
	"errors"
	"math"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/group/grouptest"
	"github.com/raftfleet/raftfleet/group/lock"
	_ "github.com/raftfleet/raftfleet/internal/testing/seed"
)

func TestBadArgumentsAreRefused(t *testing.T) {
	ctx, g := t.Context(), grouptest.New(t, lock.Type)
	for _, owner := range []string{"", "\xff", strings.Repeat("o", lock.MaxOwnerBytes+1)} {
		if _, err := lock.Acquire.Call(ctx, g, "l", lock.AcquireArgument{Owner: owner, TTLMillis: 1}); !errors.Is(err, lock.ErrOwner) {
			t.Errorf("an owner of %d bytes: %v", len(owner), err)
		}
	}
	for _, ttl := range []int64{0, -1, lock.MaxTTL.Milliseconds() + 1, math.MaxInt64} {
		if _, err := lock.Acquire.Call(ctx, g, "l", lock.AcquireArgument{Owner: "ana", TTLMillis: ttl}); !errors.Is(err, lock.ErrTTL) {
			t.Errorf("a lease of %d ms: %v", ttl, err)
		}
	}
}

func TestJSON(t *testing.T) {
	ctx, g := t.Context(), grouptest.New(t, lock.Type)
	const free = `{"held":false,"owner":"","token":""}`
	for _, step := range []struct {
		op, in, out string
		query       bool
	}{
		{"holder", ``, free, true},
		{"acquire", `{"owner":"ana","ttl_ms":5000}`, `{"acquired":true,"token":"00000000000000010000000000000001","owner":"ana","expires":"2026-01-01T00:00:05Z"}`, false},
		{"acquire", `{"owner":"ben","ttl_ms":5000}`, `{"acquired":false,"token":"","owner":"ana","expires":"2026-01-01T00:00:05Z"}`, false},
		{"holder", ``, `{"held":true,"owner":"ana","token":"00000000000000010000000000000001","expires":"2026-01-01T00:00:05Z"}`, true},
		{"acquire", `{"owner":"ana","ttl_ms":6000}`, `{"acquired":true,"token":"00000000000000010000000000000001","owner":"ana","expires":"2026-01-01T00:00:06Z"}`, false},
		{"release", `{"token":"00000000000000010000000000000002"}`, `{"released":false}`, false},
		{"release", `{"token":"00000000000000010000000000000001"}`, `{"released":true}`, false},
		{"holder", ``, free, true},
		{"acquire", `{"owner":"ben","ttl_ms":5000}`, `{"acquired":true,"token":"00000000000000010000000000000002","owner":"ben","expires":"2026-01-01T00:00:05Z"}`, false},
	} {
		out, err := group.CallJSON(ctx, g, lock.Type, "l", step.op, []byte(step.in), step.query)
		if err != nil || string(out) != step.out {
			t.Errorf("%s %s:\n%s, %v\nwant\n%s", step.op, step.in, out, err, step.out)
		}
	}
}

// Every answer is that of a plain variable, on which time passes too.
func TestAgainstAModel(t *testing.T) {
	ctx := t.Context()
	rapid.Check(t, func(rt *rapid.T) {
		g := grouptest.New(t, lock.Type)
		var now lock.Lease
		var last lock.Token
		token := func(rt *rapid.T) lock.Token {
			return last + lock.Token(rapid.SampledFrom([]string{"", "x"}).Draw(rt, "off"))
		}
		rt.Repeat(map[string]func(*rapid.T){
			"": func(rt *rapid.T) {
				if got, err := lock.Holder.Call(ctx, g, "l"); err != nil || got != now {
					rt.Fatalf("%+v, %v; want %+v", got, err, now)
				}
			},
			"acquire": func(rt *rapid.T) {
				a := lock.AcquireArgument{Owner: rapid.SampledFrom([]string{"a", "b"}).Draw(rt, "owner"), TTLMillis: rapid.Int64Range(1, 5).Draw(rt, "ttl")}
				if rapid.Bool().Draw(rt, "only renew") {
					a.Token = token(rt)
				}
				got, err := lock.Acquire.Call(ctx, g, "l", a)
				if err != nil {
					rt.Fatal(err)
				}
				want := !now.Held && a.Token == "" || now.Held && now.Owner == a.Owner && (a.Token == "" || a.Token == now.Token)
				if want {
					if !now.Held {
						if got.Token <= last {
							rt.Fatalf("token %s follows %s", got.Token, last)
						}
						last = got.Token
					}
					now = lock.Lease{Held: true, Owner: a.Owner, Token: last, Expires: g.Now().Add(time.Duration(a.TTLMillis) * time.Millisecond)}
				}
				result := lock.AcquireResult{Acquired: want, Owner: now.Owner, Expires: now.Expires}
				if want {
					result.Token = now.Token
				}
				if got != result {
					rt.Fatalf("acquire %+v: %+v; want %t, %+v", a, got, want, now)
				}
			},
			"release": func(rt *rapid.T) {
				a := lock.ReleaseArgument{Token: token(rt)}
				want := now.Held && now.Token == a.Token
				if got, err := lock.Release.Call(ctx, g, "l", a); err != nil || got.Released != want {
					rt.Fatalf("release %+v: %+v, %v; want %t", a, got, err, want)
				}
				if want {
					now = lock.Lease{}
				}
			},
			"wait": func(rt *rapid.T) {
				g.Advance(time.Duration(rapid.IntRange(1, 3).Draw(rt, "ms")) * time.Millisecond)
				if !now.Expires.After(g.Now()) {
					now = lock.Lease{}
				}
			},
		})
	})
}
