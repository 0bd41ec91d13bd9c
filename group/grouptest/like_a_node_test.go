package grouptest

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/group"
)

type wrappedType struct{ group.Type }

func (w wrappedType) NewMachine() group.Machine { return struct{ group.Machine }{w.Type.NewMachine()} }

func TestBothKindsBehaveAsOnANode(t *testing.T) {
	for kind, define := range map[string]func(string, func() *int) *group.Definition[int]{"machine": group.Define[int], "object": group.DefineObject[int]} {
		d := define("thing", func() *int { return new(int) })
		mail := group.Effect(d, "mail", func(context.Context, group.Caller, string, int) error { return nil })
		meta := group.CommandWithMeta(d, "meta", func(m group.Meta, _ *int, _ int) (uint64, error) { return m.Index, nil })
		name := group.Query0WithMeta(d, "name", func(m group.Meta, _ *int) (string, error) { return m.Name, nil })
		fail := group.Command0WithMeta(d, "fail", func(m group.Meta, _ *int) (int, error) { return 0, errors.Join(mail.Do(m, "k", 1), errors.New("no")) })
		end := group.Command0WithMeta(d, "end", func(m group.Meta, _ *int) (int, error) { group.End(m); return 0, fail.Schedule(m, "k", m.Time) })
		for _, typ := range []group.Type{d, wrappedType{d}} {
			g, ctx := New(t, typ), t.Context()
			if all := meta.CallAll(ctx, g, "g", make([]int, 100)); all[0].Err != nil || all[0].Value != all[99].Value {
				t.Errorf("%s: commands that are sent together: %v and %v", kind, all[0], all[99])
			}
			if got, err := name.Call(ctx, g, "g"); got != "g" {
				t.Errorf("%s, %T: the name is %q, %v", kind, typ, got, err)
			}
			if _, err := meta.Call(ctx, g, "g", 0, group.WithCommandID(group.CommandID{Session: 7, Sequence: 1})); !errors.Is(err, group.ErrSessionExpired) {
				t.Errorf("%s: an invented id: %v", kind, err)
			}
			if _, err := fail.Call(ctx, g, "g"); err == nil || (len(g.Effects()) == 0) != (kind == "object") || g.RunEffects(ctx) != nil {
				t.Errorf("%s, %T: after %v the effects are %v", kind, typ, err, g.Effects())
			}
			_, err := end.Call(ctx, g, "g")
			if g.Advance(time.Second); err != nil || !g.Ended() || len(g.Effects()) > 0 {
				t.Errorf("%s, %T: after the end: %v, %v", kind, typ, err, g.Effects())
			}
		}
	}
}

// What a snapshot does not keep is found as soon as a command depends on it.
func TestLostZonesAndSharedPointersAreFound(t *testing.T) {
	type state struct {
		At   time.Time
		A, B *int
	}
	d := group.Define("thing", func() *state { return new(state) })
	set := group.Command0WithMeta(d, "set", func(m group.Meta, s *state) (int, error) {
		s.At, s.A = m.Time.In(time.FixedZone("east", 7200)), new(int)
		s.B = s.A
		return 0, nil
	})
	for _, use := range []*group.Operation0[state, int]{
		group.Command0(d, "hour", func(s *state) (int, error) { return s.At.Hour(), nil }),
		group.Command0(d, "count", func(s *state) (int, error) { *s.A++; return 0, nil }),
	} {
		test := &quiet{TB: t}
		g := New(test, d)
		_, _ = set.Call(t.Context(), g, "g")
		if _, _ = use.Call(t.Context(), g, "g"); !strings.Contains(test.said.String(), "acts differently after a restore") {
			t.Errorf("%q", test.said.String())
		}
	}
}

// quiet is a test that only notes why it would fail.
type quiet struct {
	testing.TB
	said strings.Builder
}

func (q *quiet) Output() io.Writer { return &q.said }
func (q *quiet) Fail()             {}
