package logentry

import (
	"math"
	"testing"

	"github.com/raftfleet/raftfleet/internal/base/binfmt"
	"github.com/raftfleet/raftfleet/internal/state/rsm/ledger"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/timers"
)

func appendSchedule(r Requests, t *timers.Timer) Requests {
	r.SetTimer(t)
	return r
}

func entryWithRequests(kind protocol.ItemKind, requests []byte) []byte {
	return AppendItem(AppendEvaluated(nil, 7, 1, []byte("change"), nil, nil), &protocol.Item{Kind: kind, Body: append(binfmt.AppendStrings(nil, "answer"), requests...)})
}

func TestHazard294_OnlyEntriesWithoutWorkArePassive(t *testing.T) {
	put := func(key string) []byte { return binfmt.AppendStrings([]byte{requestPut}, key, "value") }
	for name, c := range map[string]struct {
		entry []byte
		timer int64 // 0 if it is not passive
	}{
		"result":      {entryWithRequests(protocol.ItemResult, nil), math.MaxInt64},
		"key":         {entryWithRequests(protocol.ItemResult, put(ledger.KeyFor(ledger.RecordKey, protocol.ID{}))), math.MaxInt64},
		"timers":      {entryWithRequests(protocol.ItemResult, appendSchedule(appendSchedule(nil, &timers.Timer{At: 40}), &timers.Timer{At: 50})), 40},
		"recurring":   {entryWithRequests(protocol.ItemResult, appendSchedule(nil, &timers.Timer{At: 40, Every: 1})), 0},
		"cancel":      {entryWithRequests(protocol.ItemResult, binfmt.AppendStrings([]byte{requestCancelTimer}, "operation", "key")), 0},
		"effect":      {entryWithRequests(protocol.ItemResult, binfmt.AppendStrings([]byte{requestDo}, "action", "key", "argument")), 0},
		"lock":        {entryWithRequests(protocol.ItemResult, put(ledger.LockKey)), 0},
		"message":     {entryWithRequests(protocol.ItemResult, put(ledger.KeyOf(ledger.RecordMessage, "to"))), 0},
		"end":         {entryWithRequests(protocol.ItemResult, []byte{requestEnd}), 0},
		"checksum":    {entryWithRequests(protocol.ItemChecksum, nil), 0},
		"cut short":   {entryWithRequests(protocol.ItemResult, []byte{requestSchedule}), 0},
		"of machines": {AppendItem(AppendHeader(nil, 7), &protocol.Item{Kind: protocol.ItemCommand}), 0},
	} {
		if p, ok := ReadPassive(c.entry); ok != (c.timer != 0) || ok && p != (Passive{Time: 7, FirstTimer: c.timer}) {
			t.Errorf("%s: %+v, %v", name, p, ok)
		}
	}
}

func FuzzReadPassive(f *testing.F) {
	f.Add(entryWithRequests(protocol.ItemResult, appendSchedule(nil, &timers.Timer{At: 40})))
	f.Add(entryWithRequests(protocol.ItemResult, binfmt.AppendStrings([]byte{requestPut}, ledger.KeyFor(ledger.RecordKey, protocol.ID{}), "value")))
	f.Fuzz(func(t *testing.T, entry []byte) {
		if p, ok := ReadPassive(entry); ok {
			if batch, err := ReadBatch(entry); err != nil || batch.Evaluated == batch.Cleanup || batch.Time != p.Time {
				t.Errorf("%x counts as %+v", entry, p)
			}
		}
	})
}
