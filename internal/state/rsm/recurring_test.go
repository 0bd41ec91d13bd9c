package rsm

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/binfmt"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/timers"
)

// A clockwork notes the token of each run of its command note. Its command start makes that recur.
type clockwork struct {
	*State
	note, start []byte
	tokens      []string
}

func newClockwork(define func(string, func() *cart) *group.Definition[cart], rules uint8) *clockwork {
	c, d := new(clockwork), define("clockwork", func() *cart { return new(cart) })
	note := group.Command0WithMeta(d, "note", func(m group.Meta, _ *cart) (int, error) {
		token, err := group.TokenName(m)
		c.tokens = append(c.tokens, token)
		return 0, err
	})
	start := group.Command0WithMeta(d, "start", func(m group.Meta, _ *cart) (int, error) {
		return 0, note.ScheduleEvery(m, "", time.Unix(3, 0), 10*time.Second)
	})
	c.State, c.note, c.start = newState(d), note.GiveUp().(*typedef.GiveUp).Command, start.GiveUp().(*typedef.GiveUp).Command
	c.Rules = rules
	return c
}

func TestARecurringTimerKeepsItsTimesThroughSnapshotsAndOutages(t *testing.T) {
	forBothKinds(t, func(t *testing.T, define func(string, func() *cart) *group.Definition[cart]) {
		c := newClockwork(define, feature.Release4)
		commitItems(t, c.State, 2, protocol.Item{Body: c.start})
		for i, at := range [][2]int64{{3e9, 13e9}, {14e9, 23e9}, {9999e9, 10003e9}} {
			c.State = restored(t, c.State, c.Type)
			if commitItems(t, c.State, at[0], protocol.Item{Kind: protocol.ItemTime}); len(c.tokens) != i+1 || c.Timers.Next() != at[1] {
				t.Errorf("at %d it has run %d times, and is due at %d", at[0], len(c.tokens), c.Timers.Next())
			}
		}
	})
}

func TestRelease3SeesNoRecurringTimersOrTokens(t *testing.T) {
	forBothKinds(t, func(t *testing.T, define func(string, func() *cart) *group.Definition[cart]) {
		c := newClockwork(define, feature.Release3)
		for _, out := range commitItems(t, c.State, 2, protocol.Item{Body: c.start},
			itemFor(c.State, protocol.Command{Token: "ann", Body: c.note}.Request())) {
			if err := errorOf(out); err == nil || !strings.Contains(err.Error(), "finish the upgrade") {
				t.Errorf("item %d: %v", out.Item, err)
			}
		}
		if b := c.appendPending(nil); !bytes.Equal(b, []byte{2, 0, 0, 0, 0}) {
			t.Errorf("the snapshot has %v", b)
		}
	})
}

func TestATimerThatNeedsTheUpgradeHoldsUpNoOther(t *testing.T) {
	c := newClockwork(group.DefineObject, feature.Release3)
	for _, key := range []string{"a", "b"} {
		_ = c.Timers.Set(&timers.Timer{At: 2, Operation: "note", Key: key, Command: c.note})
	}
	if commitItems(t, c.State, 2, protocol.Item{Kind: protocol.ItemTime}); c.Timers.Len() != 2 || c.Timers.Next() != 2+1e9 {
		t.Errorf("%d timers, the first at %d", c.Timers.Len(), c.Timers.Next())
	}
}

func TestStoredTimersOfVersions3And4(t *testing.T) {
	const timer, effect = "\x00\x01\x04\x01o\x01k\x01c\x00\x00", "\x01\x00\x01\x07\x01\x01a\x01k\x00\x00\x00"
	s := State{Rules: feature.Release4}
	if err := s.readPending(nil, []byte("\x03"+timer+effect)); err != nil || string(s.appendPending(nil)) != "\x04"+timer+"\x00"+effect+"\x00" {
		t.Errorf("%q: %v", s.appendPending(nil), err)
	}
	if err := s.readPending(nil, []byte("\x04"+timer+"\x01\x00"+effect+"\x00")); !errors.Is(err, binfmt.ErrMalformed) {
		t.Errorf("a negative period: %v", err)
	}
}

func TestATokenCountsOnlyForItsOwnRequest(t *testing.T) {
	forBothKinds(t, func(t *testing.T, define func(string, func() *cart) *group.Definition[cart]) {
		c := newClockwork(define, feature.Release4)
		note := protocol.Command{Token: "ann", Body: c.note}
		commitItems(t, c.State, 2, itemFor(c.State, note.Request()), protocol.Item{Body: c.note})
		want := []string{"ann", ""}
		if c.IsObject() {
			claim := typedef.StepsFormat.Append(nil, typedef.Steps{{Type: "clockwork", Body: c.note, Token: "admin"}})
			for _, token := range []string{"bob", ""} {
				begin := protocol.Begin{Token: token, Steps: claim}
				commitItems(t, c.State, 3, itemFor(c.State, begin.Request()), protocol.Item{Body: c.note})
				want = append(want, token, "")
			}
		}
		if !slices.Equal(c.tokens, want) {
			t.Errorf("%q, want %q", c.tokens, want)
		}
	})
}
