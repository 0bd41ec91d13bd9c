package rsm

import (
	"bytes"
	"errors"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm/lifecycle"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// A signUp is a group whose first commands fail. It goes through a snapshot after each step.
type signUp struct {
	*State
	t     *testing.T
	build *shop
}

func newSignUp(t *testing.T) *signUp {
	build := newShop(group.DefineObject)
	s := &signUp{newState(build), t, build}
	s.Name, s.InFleet = "g", true
	return s
}

func (s *signUp) send(r protocol.Request) ([]byte, error) {
	result, err := serveRequest(s.t, s.State, r)
	s.State = restored(s.t, s.State, s.build)
	s.Name, s.InFleet = "g", true
	return result, err
}

// call runs a command, which has a key unless that is 0.
func (s *signUp) call(key byte, w wish) error {
	_, err := s.send(protocol.Command{Key: protocol.Key{ID: protocol.ID{key}}, Body: s.build.item(1, w).Body}.Request())
	return err
}

func (s *signUp) transact(key protocol.Key, w wish) {
	steps := typedef.Steps{{Group: "g", Type: "shop", Body: s.build.item(1, w).Body}}
	if _, err := s.send(protocol.Begin{Key: key, Steps: typedef.StepsFormat.Append(nil, steps)}.Request()); err != nil {
		s.t.Fatal(err)
	}
}

func (s *signUp) discard() {
	apply(s.t, s.State, evaluate(s.t, s.State, s.Time, protocol.Item{Body: []byte(typedef.Discard)}).Entry)
}

func (s *signUp) reject(key byte) {
	_ = s.call(key, wish{Then: "error"})
	s.discard()
}

func (s *signUp) wake() { _, _ = s.send(protocol.Wake{Life: s.Ledger.Life() + 1}.Request()) }

func (s *signUp) wait(d time.Duration) {
	apply(s.t, s.State, evaluate(s.t, s.State, s.Time+int64(d), protocol.Item{Kind: protocol.ItemTime}).Entry)
}

// forgetsAfter reports whether the group ends if it is asked to after some time.
func (s *signUp) forgetsAfter(d time.Duration) bool {
	s.wait(d)
	result, err := serveRequest(s.t, s.State, protocol.ForgetRejections{}.Request())
	a, malformed := protocol.DecodeAnswer(result)
	ended := s.Phase() == lifecycle.Ended
	if err != nil || malformed != nil || ended != (a.Number == 0) {
		s.t.Fatalf("the answer is %+v, %v, and the phase %v", a, err, s.Phase())
	}
	return ended
}

func TestHazard485_OnlyRejectionsOfObjectsThatNeverExistedAreForgotten(t *testing.T) {
	key, brief := protocol.Key{ID: protocol.ID{1}}, protocol.Key{ID: protocol.ID{1}, Brief: true}
	failing, ending := wish{Then: "error"}, wish{Then: "end"}
	for name, c := range map[string]struct {
		script  func(s *signUp)
		forgets bool
	}{
		"a rejection":                {func(s *signUp) { s.reject(1) }, true},
		"two of them":                {func(s *signUp) { s.reject(1); s.wake(); s.reject(2) }, true},
		"a failed transaction":       {func(s *signUp) { s.transact(key, failing); s.discard() }, true},
		"one with a client's key":    {func(s *signUp) { s.transact(brief, failing); s.discard() }, true},
		"a group that is still open": {func(s *signUp) { _ = s.call(1, failing) }, false},
		"an object that exists":      {func(s *signUp) { s.reject(1); s.wake(); _ = s.call(0, wish{}) }, false},
		"an object that has ended":   {func(s *signUp) { _ = s.call(1, ending) }, false},
		"its rejection":              {func(s *signUp) { _ = s.call(0, wish{}); s.reject(1); _ = s.call(0, ending) }, false},
		"a rejection before it":      {func(s *signUp) { s.reject(1); s.wake(); _ = s.call(0, ending) }, false},
		"a rejection after it":       {func(s *signUp) { _ = s.call(1, ending); s.wake(); s.reject(2) }, false},
		"its pending effect": {func(s *signUp) {
			_ = s.call(0, wish{Effect: "e", Then: "end"})
			s.wake()
			s.reject(1)
		}, false},
		"a transaction that has succeeded without creating it": {func(s *signUp) {
			s.reject(2)
			s.wake()
			steps := typedef.Steps{{Group: "g", Type: "shop", Role: typedef.KeepsValue, Key: "k", Value: []byte{1}}}
			_, _ = s.send(protocol.Begin{Steps: typedef.StepsFormat.Append(nil, steps)}.Request())
			s.reject(3)
		}, false},
		"a rejection under the rules of release 7": {func(s *signUp) {
			s.Rules = feature.Release7
			r := protocol.Command{Key: key, Body: s.build.item(1, failing).Body}.Request()
			item := protocol.Item{Kind: protocol.ItemRequest, Body: protocol.TermsOf(nil, 0, 0).Item(r.Encode())}
			apply(s.t, s.State, evaluate(s.t, s.State, 2, item).Entry)
			s.discard()
			_, _ = s.send(protocol.Chores(nil)) // it raises the rules
		}, false},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSignUp(t)
			c.script(s)
			if !s.Ledger.HasAnswers(s.Time) || c.forgets && !s.KeepsOnlyRejections() {
				t.Fatalf("the group has %+v", s.Summary())
			}
			if s.forgetsAfter(RejectionTime - time.Second) {
				t.Fatal("it has forgotten too early")
			}
			if got := s.forgetsAfter(time.Second); got != c.forgets {
				t.Errorf("forgotten: %v", got)
			}
		})
	}
}

func TestHazard485_EachCallRenewsTheRejections(t *testing.T) {
	brief := protocol.Key{ID: protocol.ID{2}, Brief: true}
	for name, call := range map[string]func(s *signUp){
		"a retry":           func(s *signUp) { _ = s.call(1, wish{Then: "error"}) },
		"a reused key":      func(s *signUp) { _ = s.call(1, wish{}) },
		"a client's key":    func(s *signUp) { s.transact(brief, wish{Then: "error"}) },
		"a call without it": func(s *signUp) { s.wake(); s.reject(0) },
	} {
		s := newSignUp(t)
		s.transact(brief, wish{Then: "error"})
		s.reject(1)
		s.wait(RejectionTime - time.Second)
		call(s)
		if s.forgetsAfter(RejectionTime-time.Second) || !s.forgetsAfter(time.Second) {
			t.Errorf("%s does not make it wait for RejectionTime again", name)
		}
		if _, err := serveRequest(t, s.State, protocol.Wake{Life: 100}.Request()); !errors.Is(err, protocol.ErrEnded) {
			t.Errorf("%s: a late request gets %v", name, err)
		}
	}
}

func TestARestoredStateKeepsItsKeysBesideInheritedRejections(t *testing.T) {
	old, next := newSignUp(t), newSignUp(t)
	old.reject(1)
	_ = next.call(2, wish{})
	remains, err := ReadRemains(bytes.NewReader(snapshotOf(t, old.State)), "g")
	if err != nil {
		t.Fatal(err)
	}
	joined, err := remains.Inherit(bytes.NewReader(snapshotOf(t, next.State)), true)
	s := newState(next.build)
	if err == nil {
		err = s.Restore(joined, next.Index)
	}
	if err != nil || s.Ledger.RejectedAt() != 0 || s.Ledger.Counts().Keys != 2 {
		t.Errorf("it has %+v, and was rejected at %d: %v", s.Ledger.Counts(), s.Ledger.RejectedAt(), err)
	}
}
