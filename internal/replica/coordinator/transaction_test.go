package coordinator

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm/ledger"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/transaction"
)

func (w *world) withKey(key string) group.Caller {
	return caller{command: func(ctx context.Context, _ string, body []byte, _ ...group.CallOption) ([]byte, error) {
		return Transact(ctx, w, key, body)
	}}
}

func TestBriefKeysHaveTheirOwnRoom(t *testing.T) {
	d := group.DefineObject("counter", func() *int { return new(int) }).KeepKeys(0, 1)
	add := group.Command(d, "add", func(n *int, size int) ([]byte, error) { *n++; return make([]byte, size), nil })
	get := group.Query0(d, "get", func(n *int) (int, error) { return *n, nil })
	w, ctx := newWorld(t, 1, nil), t.Context()
	s := w.groups["a"]
	s.Type = d
	s.Begin()
	brief := func(i int) group.Caller { return w.withKey(fmt.Sprint(typedef.BriefKey, i)) }
	count := func() int {
		read := get.On("a")
		w.must(group.Transact(ctx, brief(-1), read))
		return read.Result()
	}
	count()         // the last read has the same key, and must not get this result
	const many = 40 // their results are more than a group keeps
	w.large = true
	for i := range many {
		w.must(group.Transact(ctx, brief(i), add.On("a", 900_000)))
	}
	w.must(s.Restore(bytes.NewReader(w.image(s)), s.Index))
	w.must(group.Transact(ctx, brief(0), add.On("a", 900_000)))
	if err := group.Transact(ctx, brief(many-1), add.On("a", 900_000)); err == nil || group.OutcomeOf(err) != group.Unknown {
		t.Errorf("a repeat whose results were not kept: %v", err)
	}
	w.must(group.Transact(ctx, w.withKey("first"), add.On("a", 1)))
	if err := group.Transact(ctx, w.withKey("second"), add.On("a", 1)); !errors.Is(err, group.ErrTooManyKeys) {
		t.Errorf("the second key of the application: %v", err)
	}
	w.must(group.Transact(ctx, brief(many), add.On("a", 1)))
	if got := count(); got != many+2 {
		t.Errorf("%d transactions were applied, want %d", got, many+2)
	}
}

func TestABriefKeyHoldsWhenTheRulesRise(t *testing.T) {
	w := newWorld(t, 1, nil)
	for _, rules := range []uint8{feature.Release3, feature.Release4} {
		w.groups["a"].Rules = rules
		step := objectBank.add.On("a", 1)
		if err := group.Transact(t.Context(), w.withKey(typedef.BriefKey+"k"), step); err != nil || step.Result() != firstCoins+1 {
			t.Errorf("rules %d: %d, %v", rules, step.Result(), err)
		}
	}
}

func TestADecisionForgetsOnlyTheOnesThatItNames(t *testing.T) {
	w, ctx := newWorld(t, 1, nil), t.Context()
	decide := func(participant string, known ...protocol.ID) protocol.ID {
		_ = group.Transact(ctx, w.withKey(""), objectBank.add.On("a", -1), objectBank.add.On(participant, 1)) // it does not wait
		l, _ := transaction.LockOf(&w.groups["a"].Ledger, w.groups["a"].Ledger.Holder())
		w.must(Coordinate(ctx, w, inTurn, "a", l, known))
		return l.ID
	}
	first, second := decide("b"), decide("c")
	w.must(Resolve(ctx, w, first, transaction.Participants(&w.groups["a"].Ledger, first)[0]))
	third := decide("d", first)
	if left := slices.Collect(transaction.Decisions(&w.groups["a"].Ledger)); len(left) != 2 || !slices.Contains(left, second) || !slices.Contains(left, third) {
		t.Errorf("after %x was forgotten, %x are left", first, left)
	}
	w.check("after all decisions")
}

func TestAnObjectKeepsOneOutcomeForEachSlot(t *testing.T) {
	w := newWorld(t, 1, nil)
	add := func(key string, n int) (int, error) {
		step := objectBank.add.On("a", n)
		err := group.Transact(t.Context(), w.withKey(key), step)
		return step.Result() - firstCoins, err
	}
	slots := []typedef.KeySlot{{ID: [16]byte{1}}, {ID: [16]byte{2}}}
	var used []string
	for i := range 10 {
		used = append(used, slots[i%2].Next())
		for range 2 {
			if got, err := add(used[i], 1); got != i+1 || err != nil {
				t.Fatalf("transaction %d: %d, %v", i, got, err)
			}
		}
	}
	s := w.groups["a"]
	w.must(s.Restore(bytes.NewReader(w.image(s)), s.Index))
	if n := s.Ledger.Count(ledger.RecordOutcome); n != len(slots) {
		t.Errorf("the object keeps %d outcomes", n)
	}
	for _, late := range used[:8] {
		if _, err := add(late, 1); !errors.Is(err, group.ErrSessionExpired) || group.OutcomeOf(err) != group.Unknown {
			t.Errorf("a late copy: %v", err)
		}
	}
	if _, err := add(used[9], 2); !errors.Is(err, group.ErrKeyReused) {
		t.Errorf("the last key with other steps: %v", err)
	}
	if got, err := add("", 0); got != len(used) || err != nil {
		t.Errorf("%d transactions were applied, %v", got, err)
	}
}
