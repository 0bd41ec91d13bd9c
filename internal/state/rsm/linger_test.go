package rsm

import (
	"bytes"
	"errors"
	"testing"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/state/rsm/ledger"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// dormantShop returns an object that has ended under some rules, with a key and an effect.
func dormantShop(t *testing.T, rules uint8) (*shop, *State) {
	build := newShop(group.DefineObject)
	s := newState(build)
	s.Rules = rules
	r := protocol.Command{
		Key: protocol.Key{ID: protocol.ID{1}}, Body: build.item(1, wish{Effect: "order", Then: "end"}).Body,
	}.Request()
	apply(t, s, evaluate(t, s, 2, protocol.Item{Kind: protocol.ItemRequest, Body: protocol.TermsOf(s.Build.Definition(), 0, 0).Item(r.Encode())}).Entry)
	if !s.Ledger.Dormant() {
		t.Fatal("the group does not linger")
	}
	return build, s
}

func TestOnlyTheCatalogWakesADormantGroup(t *testing.T) {
	build, s := dormantShop(t, feature.Newest)
	next := protocol.Command{Body: build.item(2, wish{Effect: "order", Cancel: "order", Then: "end"}).Body}.Request()
	for life := uint64(1); life < 6; life += 2 {
		if _, err := serveRequest(t, s, next); !errors.Is(err, protocol.ErrDormant) || s.Unreported() != life {
			t.Fatalf("life %d: %v, and %d is unreported", life, err, s.Unreported())
		}
		chore := protocol.LifeReported{Group: s.Group, Life: life}
		_, _ = serveRequest(t, s, protocol.Chores([]protocol.Request{chore.Request()}))
		_, _ = serveRequest(t, s, protocol.Wake{Life: life - 1}.Request()) // a late copy
		if s = restored(t, s, build); s.Ledger.Life() != life || s.Summary().Errands {
			t.Fatalf("life %d has become %+v", life, s.Summary())
		}
		_, _ = serveRequest(t, s, protocol.Wake{Life: life + 1}.Request())
		if _, err := serveRequest(t, s, next); err != nil || s.Effects.Len() != 1 {
			t.Fatalf("life %d: %v, and %d effects are pending", life+1, err, s.Effects.Len())
		}
	}
}

func TestTheTimersOfAGroupThatLingersSinceRelease3End(t *testing.T) {
	_, s := dormantShop(t, feature.Release3)
	if err := s.running.Schedule("do", "next", s.Meta(0).Time, []byte("\x02do\x80")); err != nil {
		t.Fatal(err)
	}
	_, _ = serveRequest(t, s, protocol.Chores(nil))
	if s.Timers.Len() != 0 || s.Effects.Len() != 1 || s.Effects.Find("charge", "order") != nil || !s.Object.Blank() || s.Unreported() != 1 {
		t.Errorf("it has %d timers and %d effects: %+v", s.Timers.Len(), s.Effects.Len(), s.Summary())
	}
}

func TestTheNextGroupInheritsKeysAndEffects(t *testing.T) {
	build, old := dormantShop(t, feature.Release4)
	earlier := newState(build)
	_, _ = serveRequest(t, earlier, protocol.Command{
		Key: protocol.Key{ID: protocol.ID{2}}, Body: build.item(1, wish{Effect: "order"}).Body,
	}.Request())
	earlier.Effects.Ordered()[0].Number++ // both were made at the same place of the same log
	if _, err := ReadRemains(bytes.NewReader(snapshotOf(t, earlier)), ""); !errors.Is(err, ErrAwake) {
		t.Errorf("the remains of a group that has not ended: %v", err)
	}
	remains, err := ReadRemains(bytes.NewReader(snapshotOf(t, old)), "")
	if err != nil {
		t.Fatal(err)
	}
	joined, err := remains.Inherit(bytes.NewReader(snapshotOf(t, earlier)), true)
	s := newState(build)
	if err == nil {
		err = s.Restore(joined, earlier.Index)
	}
	if err != nil {
		t.Fatal(err)
	}
	if s.Ledger.Life() != 0 || s.Ledger.Count(ledger.RecordKey) != 2 || s.Effects.Len() != 2 || !bytes.Equal(s.Object.Data(), earlier.Object.Data()) {
		t.Errorf("it has life %d, %d keys and %d effects", s.Ledger.Life(), s.Ledger.Count(ledger.RecordKey), s.Effects.Len())
	}
	_, _ = serveRequest(t, s, protocol.Command{Body: build.item(2, wish{Cancel: "order"}).Body}.Request())
	if left := s.Effects.Ordered(); len(left) != 1 || left[0].Number != old.Effects.Ordered()[0].Number {
		t.Errorf("after it has canceled its own effect, it has %+v", left)
	}
}

func TestARestoredStateKeepsItsOpenWork(t *testing.T) {
	for _, both := range []bool{false, true} {
		build, old := dormantShop(t, feature.Release4)
		earlier := newState(build)
		_, _ = serveRequest(t, earlier, protocol.Deliver{
			Stream: protocol.ID{3}, Stamp: 1, Number: 1, Command: build.item(1, wish{}).Body,
		}.Request())
		if both {
			old.Ledger.Put(ledger.KeyFor(ledger.RecordSender, protocol.ID{4}), []byte{1})
		}
		remains, err := ReadRemains(bytes.NewReader(snapshotOf(t, old)), "")
		if err != nil {
			t.Fatal(err)
		}
		s := newState(build)
		joined, err := remains.Inherit(bytes.NewReader(snapshotOf(t, earlier)), true)
		if err == nil {
			err = s.Restore(joined, earlier.Index)
		}
		if both != errors.Is(err, ErrCannotInherit) || !both && (s.Ledger.Number(ledger.KeyFor(ledger.RecordSender, protocol.ID{3})) != 1 || s.Ledger.Count(ledger.RecordKey) != 1) {
			t.Errorf("both have open work: %v; the error is %v, and the ledger %+v", both, err, s.Ledger)
		}
	}
}
