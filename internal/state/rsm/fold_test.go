package rsm

import (
	"bytes"
	"errors"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/binfmt"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/state/rsm/logentry"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

var newestRules = protocol.Item{Kind: protocol.ItemRules, Body: []byte{feature.Newest}}

// Package internal/testing/replay folds generated histories, which have no receipts and no cleanups.
func TestHazard293_AFoldAppliesEntriesWithoutTheProgram(t *testing.T) {
	shop := newShop(group.DefineObject[cart])
	s := newState(shop)
	apply(t, s, plain(someTime, newestRules))
	first, second := shop.implicit(1, 1, 0), shop.implicit(2, 1, 0)
	second.Body = shop.item(1, wish{Timer: "ok"}).Body
	apply(t, s, evaluate(t, s, someTime, first).Entry)

	snapshot, index := snapshotOf(t, s), s.Index
	var entries [][]byte
	add := func(entry []byte) {
		t.Helper()
		if entries = append(entries, bytes.Clone(entry)); entry == nil {
			s.Pass(s.Index + 1)
		} else {
			apply(t, s, entry)
		}
		runs, before := shop.runs, bytes.Clone(snapshot)
		folded, err := Fold(s.Identity, snapshot, index, entries)
		if want := snapshotOf(t, s); err != nil || !bytes.Equal(folded, want) {
			t.Fatalf("%d entries fold into %q (%v), want %q", len(entries), folded, err, want)
		}
		if shop.runs != runs || !bytes.Equal(snapshot, before) {
			t.Fatal("the fold has run a command or changed its input")
		}
	}
	add(nil)
	add(logentry.AppendReceipts(evaluate(t, s, someTime, second).Entry, idsOf(first)))
	add(cleanupOf(someTime, second))
	add(cleanupOf(someTime + int64(2*time.Hour)))
}

func TestHazard294_WhatAFoldRefuses(t *testing.T) {
	after := func(shop *shop, entry func(*State, protocol.Item) []byte) *State {
		s := newState(shop)
		apply(t, s, plain(someTime, newestRules))
		apply(t, s, entry(s, shop.implicit(1, 1, 0)))
		return s
	}
	evaluated := func(s *State, it protocol.Item) []byte { return evaluate(t, s, someTime, it).Entry }
	logged := func(_ *State, it protocol.Item) []byte { return plain(someTime, it) }
	objects := newShop(group.DefineObject[cart])
	object, machine := after(objects, evaluated), after(newShop(group.Define[cart]), logged)
	blank := after(objects, func(s *State, it protocol.Item) []byte {
		it.Body = objects.item(1, wish{Then: "error"}).Body
		return evaluated(s, it)
	})
	configure := protocol.Item{Kind: protocol.ItemConfigure, Body: EncodeConfig(group.Config{MaxSessions: 5})}

	for name, c := range map[string]struct {
		state *State
		entry []byte
	}{
		"a state machine":        {machine, nil},
		"an object without data": {blank, nil},
		"new settings":           {object, plain(someTime, configure)},
		"a malformed entry":      {object, []byte{0xff}},
	} {
		s := c.state
		if _, err := Fold(s.Identity, snapshotOf(t, s), s.Index, [][]byte{c.entry}); !errors.Is(err, ErrNeedsProgram) {
			t.Errorf("%s: %v", name, err)
		}
	}
	if _, err := Fold(object.Identity, snapshotOf(t, object), object.Index+1, nil); !errors.Is(err, binfmt.ErrMalformed) {
		t.Errorf("the snapshot of another index: %v", err)
	}
}
