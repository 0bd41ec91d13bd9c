package rsm

import (
	"bytes"
	"errors"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/state/rsm/logentry"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

func idsOf(items ...protocol.Item) (ids []group.CommandID) {
	for _, it := range items {
		ids = append(ids, group.CommandID{Session: it.Session, Sequence: it.Sequence})
	}
	return ids
}

func cleanupOf(now int64, items ...protocol.Item) []byte {
	return logentry.AppendReceipts(logentry.AppendCleanup(nil, now), idsOf(items...))
}

// onBothKinds runs a test with an object and with a state machine. entry makes an entry for that kind of group.
func onBothKinds(t *testing.T, test func(t *testing.T, shop *shop, s *State, entry func(protocol.Item) []byte)) {
	kinds := map[string]*shop{"object": newShop(group.DefineObject[cart]), "machine": newShop(group.Define[cart])}
	for name, shop := range kinds {
		t.Run(name, func(t *testing.T) {
			s := newState(shop)
			apply(t, s, plain(someTime, protocol.Item{Kind: protocol.ItemRules, Body: []byte{feature.Receipts.Since()}}))
			test(t, shop, s, func(it protocol.Item) []byte {
				if name == "object" {
					return evaluate(t, s, someTime, it).Entry
				}
				return plain(someTime, it)
			})
		})
	}
}

func TestHazard447_AReceiptDropsOnlyItsOwnAnswer(t *testing.T) {
	onBothKinds(t, func(t *testing.T, shop *shop, s *State, entry func(protocol.Item) []byte) {
		first, other, next := shop.implicit(1, 1, 0), shop.implicit(2, 1, 0), shop.implicit(1, 2, 0)
		apply(t, s, entry(first))
		outs := apply(t, s, logentry.AppendReceipts(entry(other), idsOf(first, next, shop.implicit(3, 1, 5))))
		if len(outs) != 1 || !outs[0].Ran {
			t.Fatalf("the entry with receipts gives %+v", outs)
		}
		if late := apply(t, s, entry(first))[0]; late.Ran || !errors.Is(late.Refusal, group.ErrSessionExpired) {
			t.Fatalf("a late copy gives %+v", late)
		}
		if out := apply(t, s, entry(next))[0]; !out.Ran {
			t.Fatalf("the next command of the slot gives %+v", out)
		}
		apply(t, s, cleanupOf(someTime, first))
		for _, it := range []protocol.Item{next, other} {
			if again := apply(t, s, entry(it))[0]; again.Ran || errorOf(again) != nil {
				t.Fatalf("the retry of a command without a receipt gives %+v", again)
			}
		}
		if head := restored(t, s, shop).Head(); !bytes.Equal(head, s.Head()) {
			t.Fatal("a snapshot changes the sessions")
		}
	})
}

func TestHazard447_ACleanupOnlyEndsSessions(t *testing.T) {
	onBothKinds(t, func(t *testing.T, shop *shop, s *State, entry func(protocol.Item) []byte) {
		it := shop.implicit(1, 1, 0)
		it.Body = shop.item(1, wish{Timer: "ok"}).Body
		apply(t, s, entry(it))
		apply(t, s, cleanupOf(someTime+int64(time.Hour)))
		if s.sessions.Len() != 1 {
			t.Fatal("the session ends too early")
		}
		outs := apply(t, s, cleanupOf(someTime+int64(time.Hour)+1))
		if len(outs) > 0 || s.Time != someTime || s.Timers.Len() != 1 || s.sessions.Len() > 0 {
			t.Fatalf("%+v, time %d, %d timers, %d sessions", outs, s.Time-someTime, s.Timers.Len(), s.sessions.Len())
		}
		if late := apply(t, s, entry(it))[0]; late.Ran || !errors.Is(late.Refusal, group.ErrSessionExpired) {
			t.Fatalf("a late copy gives %+v", late)
		}
		if !logentry.IsOrdinary(cleanupOf(someTime, it)) {
			t.Fatal("a cleanup loads the followers")
		}
	})
}

func TestMalformedReceiptsAreRefused(t *testing.T) {
	shop := newShop(group.Define[cart])
	it, rules := shop.implicit(1, 1, 0), protocol.Item{Kind: protocol.ItemRules, Body: []byte{feature.Newest}}
	for name, entry := range map[string][]byte{
		"under old rules":        cleanupOf(someTime, it),
		"a command in a cleanup": logentry.AppendItem(logentry.AppendCleanup(nil, someTime), &it),
		"half a receipt":         plain(someTime, rules, protocol.Item{Kind: protocol.ItemReceipts, Body: []byte{1}}),
		"not the last item":      plain(someTime, rules, protocol.Item{Kind: protocol.ItemReceipts}, it),
	} {
		s := newState(shop)
		if err := s.Apply(s.Index+1, entry, nil); !errors.Is(err, logentry.ErrBadBatch) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
