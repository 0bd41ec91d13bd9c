package rsm

import (
	"encoding/binary"
	"testing"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/transaction"
)

func itemFor(s *State, r protocol.Request) protocol.Item {
	return protocol.Item{Kind: protocol.ItemRequest, Body: protocol.TermsOf(s.Build.Definition(), 0, 0).Item(r.Encode())}
}

// commitItems applies one entry, of an object or a state machine.
func commitItems(t *testing.T, s *State, now int64, items ...protocol.Item) outputs {
	t.Helper()
	if object, _ := s.Build.Definition().Object(); object {
		return apply(t, s, evaluate(t, s, now, items...).Entry)
	}
	return apply(t, s, plain(now, items...))
}

func forBothKinds(t *testing.T, test func(*testing.T, func(string, func() *cart) *group.Definition[cart])) {
	t.Run("object", func(t *testing.T) { test(t, group.DefineObject) })
	t.Run("state machine", func(t *testing.T) { test(t, group.Define) })
}

func TestOnlyAPendingEffectGivesUp(t *testing.T) {
	forBothKinds(t, func(t *testing.T, define func(string, func() *cart) *group.Definition[cart]) {
		for before, want := range map[string]struct{ runs, effects int }{"copy": {1, 0}, "cancel": {1, 0}, "replace": {1, 1}, "end": {1, 1}, "operator": {0, 0}} {
			build := newShop(define)
			s := newState(build)
			s.Rules = feature.Release4
			commitItems(t, s, 2, build.item(1, wish{Effect: "k"}))
			s, build.runs = restored(t, s, build), 0
			e := s.Effects.Ordered()[0]
			giveUp := itemFor(s, *protocol.GiveUpRequest(e, build.do.GiveUp(wish{})))
			commitItems(t, s, 3, map[string]protocol.Item{
				"copy": giveUp, "cancel": build.item(2, wish{Cancel: "k"}), "replace": build.item(2, wish{Effect: "k"}), "end": build.item(2, wish{Then: "end"}),
				"operator": {Kind: protocol.ItemEffectDone, Body: binary.LittleEndian.AppendUint64(nil, e.Number)},
			}[before], giveUp)
			if commitItems(t, s, 4, giveUp); build.runs != want.runs || s.Effects.Len() != want.effects || e.Since != 2 {
				t.Errorf("after %s: %d commands ran, %d effects are left, and it began at %d", before, build.runs, s.Effects.Len(), e.Since)
			}
		}
	})
}

func TestGivingUpWaitsForATransaction(t *testing.T) {
	build := newShop(group.DefineObject)
	s := newState(build)
	s.Rules = feature.Release4
	commitItems(t, s, 2, build.item(1, wish{Effect: "k"}))
	giveUp := itemFor(s, *protocol.GiveUpRequest(s.Effects.Ordered()[0], build.do.GiveUp(wish{})))
	steps := typedef.Steps{{Type: "shop", Body: build.item(2, wish{Cancel: "k"}).Body}}
	commitItems(t, s, 3, itemFor(s, protocol.Prepare{
		Transaction: protocol.ID{1}, Coordinator: "a", Steps: typedef.StepsFormat.Append(nil, steps),
	}.Request()))
	if evaluate(t, s, 4, giveUp).Entry != nil {
		t.Fatal("it has passed the lock")
	}
	l, _ := transaction.LockOf(&s.Ledger, protocol.ID{1})
	commitItems(t, s, 5, itemFor(s, protocol.Resolve{Transaction: l.ID, LockToken: l.Token}.Request()), giveUp)
	if build.runs != 2 || s.Effects.Len() != 0 {
		t.Errorf("%d commands ran, and %d effects are left", build.runs, s.Effects.Len())
	}
}
