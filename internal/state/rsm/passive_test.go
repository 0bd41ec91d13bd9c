package rsm

import (
	"math"
	"testing"

	"github.com/raftfleet/raftfleet/internal/state/timers"
)

func entryWithRequests(kind ItemKind, requests []byte) []byte {
	return AppendItem(appendEvaluatedHeader(nil, 7, 1, []byte("change")), &Item{Kind: kind, Body: append(appendStrings(nil, "answer"), requests...)})
}

func TestHazard294_OnlyEntriesWithoutWorkArePassive(t *testing.T) {
	put := func(key string) []byte { return appendStrings([]byte{requestPut}, key, "value") }
	for name, c := range map[string]struct {
		entry []byte
		timer int64 // 0 if it is not passive
	}{
		"result":      {entryWithRequests(itemResult, nil), math.MaxInt64},
		"key":         {entryWithRequests(itemResult, put(ID{}.key(recordKey))), math.MaxInt64},
		"timers":      {entryWithRequests(itemResult, appendSchedule(appendSchedule(nil, &timers.Timer{At: 40}), &timers.Timer{At: 50})), 40},
		"recurring":   {entryWithRequests(itemResult, appendSchedule(nil, &timers.Timer{At: 40, Every: 1})), 0},
		"cancel":      {entryWithRequests(itemResult, appendStrings([]byte{requestCancelTimer}, "operation", "key")), 0},
		"effect":      {entryWithRequests(itemResult, appendStrings([]byte{requestDo}, "action", "key", "argument")), 0},
		"lock":        {entryWithRequests(itemResult, put(lockKey)), 0},
		"message":     {entryWithRequests(itemResult, put(keyOf(recordMessage, "to"))), 0},
		"end":         {entryWithRequests(itemResult, []byte{requestEnd}), 0},
		"checksum":    {entryWithRequests(ItemChecksum, nil), 0},
		"cut short":   {entryWithRequests(itemResult, []byte{requestSchedule}), 0},
		"of machines": {AppendItem(AppendHeader(nil, 7), &Item{Kind: ItemCommand}), 0},
	} {
		if p, ok := ReadPassive(c.entry); ok != (c.timer != 0) || ok && p != (Passive{Time: 7, FirstTimer: c.timer}) {
			t.Errorf("%s: %+v, %v", name, p, ok)
		}
	}
}

func FuzzReadPassive(f *testing.F) {
	f.Add(entryWithRequests(itemResult, appendSchedule(nil, &timers.Timer{At: 40})))
	f.Add(entryWithRequests(itemResult, appendStrings([]byte{requestPut}, ID{}.key(recordKey), "value")))
	f.Fuzz(func(t *testing.T, entry []byte) {
		if p, ok := ReadPassive(entry); ok {
			if batch, err := readBatch(entry); err != nil || !batch.evaluated || batch.time != p.Time {
				t.Errorf("%x counts as %+v", entry, p)
			}
		}
	})
}
