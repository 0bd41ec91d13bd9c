package logentry

import (
	"testing"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/binfmt"
	"github.com/raftfleet/raftfleet/internal/state/rsm/ledger"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/timers"
)

func entryOf(items ...protocol.Item) []byte {
	entry := AppendEvaluated(nil, 7, 1, []byte("change"), nil, nil)
	for i := range items {
		entry = AppendItem(entry, &items[i])
	}
	return entry
}

func resultWith(add func(*Requests)) protocol.Item {
	var r Requests
	add(&r)
	return protocol.Item{Kind: protocol.ItemResult, Body: append(binfmt.AppendStrings(nil, "answer"), r...)}
}

type classifiedEntry struct {
	entry    []byte
	ordinary bool
}

func classifiedEntries() map[string]classifiedEntry {
	result, cut := resultWith(func(*Requests) {}), resultWith(func(r *Requests) { r.MoveCut(3) })
	whole, receipts := entryOf(result), []group.CommandID{{Session: 1, Sequence: 2}}
	derived := binfmt.AppendStrings(entryOf(), "checksum and rows", "derivations")
	derived[0] = derivedVersion
	return map[string]classifiedEntry{
		"no items": {entryOf(), true},
		"result":   {whole, true},
		"timer":    {entryOf(resultWith(func(r *Requests) { r.SetTimer(&timers.Timer{At: 40, Every: 1}) })), true},
		"effect":   {entryOf(resultWith(func(r *Requests) { r.Do("action", "key", nil) })), true},
		"lock":     {entryOf(resultWith(func(r *Requests) { r.PutRecord(ledger.LockKey, []byte("value")) })), true},
		"end":      {entryOf(resultWith((*Requests).End)), true},
		"receipts": {AppendReceipts(entryOf(result), receipts), true},
		"cleanup":  {AppendReceipts(AppendCleanup(nil, 7), receipts), true},

		"cut":                {entryOf(cut), false},
		"cut after a result": {entryOf(result, cut), false},
		"derived history":    {derived, false},
		"of a state machine": {AppendItem(AppendHeader(nil, 7), &protocol.Item{Kind: protocol.ItemCommand}), false},
		"truncated":          {whole[:len(whole)-1], false},
		"later version":      {[]byte{cleanupVersion + 1, 0}, false},
		"empty":              {nil, false},
	}
}

// ordinaryKinds has the kinds of items that no replica must act on at once.
var ordinaryKinds = map[protocol.ItemKind]bool{
	protocol.ItemCommand: true, protocol.ItemRequest: true, protocol.ItemResult: true, protocol.ItemRegister: true,
	protocol.ItemReceipts: true, protocol.ItemRules: true, protocol.ItemTime: true, protocol.ItemEffectDone: true,
}

func TestHazard294_WhichEntriesAreOrdinary(t *testing.T) {
	for name, c := range classifiedEntries() {
		if got := IsOrdinary(c.entry); got != c.ordinary {
			t.Errorf("%s: %t, want %t", name, got, c.ordinary)
		}
	}
	for kind := range protocol.ItemKinds + 1 {
		if got := IsOrdinary(entryOf(protocol.Item{Kind: kind})); got != ordinaryKinds[kind] {
			t.Errorf("an item of kind %d: %t, want %t", kind, got, ordinaryKinds[kind])
		}
	}
}

// FuzzIsOrdinary checks that an ordinary entry is a well-formed batch of an object, and has only ordinary items.
func FuzzIsOrdinary(f *testing.F) {
	for _, c := range classifiedEntries() {
		f.Add(c.entry)
	}
	f.Fuzz(func(t *testing.T, entry []byte) {
		if !IsOrdinary(entry) {
			return
		}
		batch, err := ReadBatch(entry)
		if err != nil || batch.Evaluated == batch.Cleanup || batch.Derivations != nil {
			t.Fatalf("%x has the header %+v: %v", entry, batch, err)
		}
		for len(batch.Rest) > 0 {
			var it protocol.Item
			if _, err := batch.Next(&it); err != nil || !ordinaryKinds[it.Kind] {
				t.Fatalf("%x has the item %+v: %v", entry, it, err)
			}
		}
	})
}
