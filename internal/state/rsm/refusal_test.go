package rsm

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/data/outbox"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm/keys"
	"github.com/raftfleet/raftfleet/internal/state/rsm/ledger"
	"github.com/raftfleet/raftfleet/internal/state/rsm/messages"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/schedule"
	"github.com/raftfleet/raftfleet/internal/state/rsm/trial"
)

// serveRequest has an object serve one request under the newest rules.
func serveRequest(t *testing.T, s *State, r protocol.Request) ([]byte, error) {
	t.Helper()
	terms := protocol.TermsOf(s.Build.Definition(), 0, 0)
	terms.OnDemand = false
	e, err := s.EvaluateAs(trial.Leader{Rules: feature.Newest}, s.Time+1, []protocol.Item{{Kind: protocol.ItemRequest, Body: terms.Item(r.Encode())}}, false)
	if err != nil {
		t.Fatal(err)
	}
	o := apply(t, s, e.Entry)
	if last := o[len(o)-1]; last.Refusal != nil {
		return nil, last.Refusal
	}
	return protocol.DecodeResult(o[len(o)-1].Answer)
}

func TestOnlyAnAnswerIsKeptOrUsesUpAMessage(t *testing.T) {
	command := []byte("\x01c\x80")
	requests := map[string]protocol.Request{
		"key":     protocol.Command{Key: protocol.Key{ID: protocol.ID{1}}, Body: command}.Request(),
		"message": protocol.Deliver{Stream: protocol.ID{1}, Stamp: 1, Number: 1, Command: command}.Request(),
		"transaction": protocol.Begin{
			Key:   protocol.Key{ID: protocol.ID{1}},
			Steps: typedef.StepsFormat.Append(nil, typedef.Steps{{Group: "g", Type: "t", Body: command}}),
		}.Request(),
	}
	for _, c := range []struct {
		first   error
		refusal bool
	}{
		{errors.New("not enough money"), false},
		{fmt.Errorf("the amount: %w", group.ErrInvalidArgument), false},
		{group.ErrTooManyPending, true},
		{fmt.Errorf("the other group said: %v", group.ErrTooManyMessages), false},
		{fmt.Errorf("%w (order 7)", group.ErrOverloaded), true},
		{group.ErrStateMismatch, true},
		{protocol.Retell("the shop is busy", group.ErrTooManyMessages), true},
		{fmt.Errorf("%[1]s: %[2]w: %[1]s", strings.Repeat("x", protocol.MaxErrorBytes), group.ErrTooManyPending), true},
	} {
		for path, r := range requests {
			failure, runs := c.first, 0
			d := group.DefineObject("t", func() *int { return new(int) })
			group.Command0(d, "c", func(*int) (int, error) { runs++; return 0, failure })
			s := newState(d)
			s.Name = "g"
			for range 3 {
				_, _ = serveRequest(t, s, r)
				failure = nil
			}
			if (runs == 2) != c.refusal || runs > 2 {
				t.Errorf("%s, first %.60q: the command ran %d times", path, c.first, runs)
			}
		}
	}
}

// A client must know a refusal as one: an earlier attempt with the key can still be applied.
func TestTheCallerSeesARefusalThatTheTextOfAnErrorHides(t *testing.T) {
	d := group.DefineObject("t", func() *int { return new(int) })
	group.Command0(d, "c", func(*int) (int, error) { return 0, protocol.Retell("the shop is busy", group.ErrTooManyMessages) })
	_, err := serveRequest(t, newState(d), protocol.Command{
		Key: protocol.Key{ID: protocol.ID{1}}, Body: []byte("\x01c\x80"),
	}.Request())
	if !errors.Is(err, group.ErrTooManyMessages) || !strings.HasSuffix(err.Error(), ": the shop is busy") {
		t.Errorf("the caller gets %v", err)
	}
}

func TestARefusedTimerUsesNoTries(t *testing.T) {
	build := newShop(group.DefineObject)
	s := newState(build)
	s.Rules = feature.Newest
	apply(t, s, evaluate(t, s, 1, build.item(1, wish{Timer: "panic"})).Entry)
	var pauses []time.Duration
	for range 3 * schedule.TimerRetries {
		apply(t, s, evaluate(t, s, s.Timers.Next(), protocol.Item{Kind: protocol.ItemTime}).Entry)
		s = restored(t, s, build)
		pauses = append(pauses, time.Duration(s.Timers.Next()-s.Time))
	}
	if timer := s.Timers.Get("do", "panic"); timer == nil || timer.Failures != 0 || pauses[0] != time.Second || slices.Max(pauses) != 64*time.Second {
		t.Errorf("the timer is %+v after the pauses %v", timer, pauses)
	}
}

func TestACommandSeesOnlyWhatIsEncoded(t *testing.T) {
	type plan struct{ Limits map[string]int }
	shared := map[string]int{"seats": 3}
	d := group.DefineObject("t", func() *plan { return &plan{shared} })
	group.Command0(d, "s", func(p *plan) (int, error) { p.Limits = shared; return 0, nil })
	group.Command0(d, "b", func(p *plan) (int, error) { p.Limits["seats"]++; return 0, errors.New("too many") })
	buy, set := protocol.Item{Body: []byte("\x01b\x80")}, protocol.Item{Body: []byte("\x01s\x80")}
	s := newState(d)
	apply(t, s, evaluate(t, s, 1, buy, set, buy, set).Entry)
	apply(t, s, evaluate(t, s, 2, buy).Entry)
	if shared["seats"] != 3 {
		t.Errorf("refused commands have changed a map of the program: %v", shared)
	}
}

func TestAnAskGetsItsReplyWhateverTheSizeOfTheAnswer(t *testing.T) {
	cause := errors.New("sold out")
	for _, size := range []int{outbox.MaxMessageBytes + 1, 7<<20 + 1, 0} {
		d := group.DefineObject("t", func() *int { return new(int) })
		group.Command0(d, "c", func(n *int) ([]byte, error) {
			if *n++; size == 0 {
				return nil, fmt.Errorf("%s: %w", strings.Repeat("x", 2*protocol.MaxErrorBytes), cause)
			}
			return make([]byte, size), nil
		})
		s := newState(d)
		_, err := serveRequest(t, s, protocol.Deliver{
			Stream: protocol.ID{1}, Stamp: 1, Number: 1, Sender: "h", SenderType: "t", ReplyTo: "r",
			Command: []byte("\x01c\x80"),
		}.Request())
		replies := slices.Collect(messages.Messages(&s.Ledger, "h", 0))
		if err != nil || !s.Object.Blank() || len(replies) != 1 || size == 0 && !bytes.Contains(replies[0].Command, []byte("x: "+cause.Error())) {
			t.Errorf("a result of %d bytes: %v, and %d replies", size, err, len(replies))
		}
	}
}

func TestACommandMayPassOnOnlyTheTextOfARefusal(t *testing.T) {
	d, runs := group.DefineObject("t", func() *int { return new(int) }), 0
	mail := group.Effect(d, "mail", func(context.Context, group.Caller, string, int) error { return nil })
	group.Command0WithMeta(d, "c", func(m group.Meta, _ *int) (int, error) {
		for runs++; ; {
			if err := mail.Do(m, fmt.Sprint(rand.Uint64()), 0); err != nil {
				return 0, fmt.Errorf("%v, so the order waits", err)
			}
		}
	})
	s := newState(d)
	for range 2 {
		keyed := protocol.Command{Key: protocol.Key{ID: protocol.ID{1}}, Body: []byte("\x01c\x80")}
		if _, err := serveRequest(t, s, keyed.Request()); !errors.Is(err, group.ErrTooManyPending) {
			t.Fatal(err)
		}
	}
	if runs != 2 {
		t.Error("the key has kept the refusal")
	}
}

func TestOnlyAnUnusedGroupBecomesAnObjectWhileItsShapeIsWithheld(t *testing.T) {
	build := newShop(group.DefineObject)
	for _, used := range []bool{false, true} {
		s := newState(build)
		if used {
			apply(t, s, plain(1, build.item(1, wish{})))
		}
		s = restored(t, s, build)
		s.Build.Withhold(group.ErrStateMismatch)
		e, err := s.Evaluate(2, []protocol.Item{build.item(2, wish{})}, false)
		if err == nil {
			err = errorOf(apply(t, s, e.Entry)[0])
		}
		if !errors.Is(err, group.ErrStateMismatch) || s.Object.Blank() == used {
			t.Errorf("used: %v, an empty object: %v, the command gets %v", used, s.Object.Blank(), err)
		}
	}
}

// The first entry of a group raises its rules, and its requests follow the new ones.
func TestABriefKeyInTheFirstEntryTakesNoRoomOfTheApplication(t *testing.T) {
	d := group.DefineObject("t", func() *int { return new(int) })
	group.Command0(d, "c", func(n *int) (int, error) { *n++; return *n, nil })
	s := newState(d)
	s.Name = "g"
	steps := typedef.StepsFormat.Append(nil, typedef.Steps{{Group: "g", Type: "t", Body: []byte("\x01c\x80")}})
	begin := protocol.Begin{Key: protocol.Key{ID: protocol.ID{1}, Brief: true}, Steps: steps}
	if _, err := serveRequest(t, s, begin.Request()); err != nil {
		t.Fatal(err)
	}
	if keys, brief := s.Ledger.Count(ledger.RecordKey), s.Ledger.BriefBytes(); keys != 0 || brief == 0 {
		t.Errorf("%d keys of the application, and %d bytes of brief keys", keys, brief)
	}
}

func TestATransactionStopsAtTheStepWhoseResultIsTooMuch(t *testing.T) {
	runs := 0
	d := group.DefineObject("t", func() *int { return new(int) })
	group.Query0(d, "q", func(*int) ([]byte, error) { runs++; return make([]byte, keys.MaxKeptResult/2), nil })
	s := newState(d)
	s.Name = "g"
	steps := slices.Repeat(typedef.Steps{{Group: "g", Type: "t", Query: true, Body: []byte("\x01q\x80")}}, 100)
	begin := protocol.Begin{Steps: typedef.StepsFormat.Append(nil, steps)}
	if _, err := serveRequest(t, s, begin.Request()); err != nil || runs != 2 {
		t.Errorf("%d steps have run: %v", runs, err)
	}
}
