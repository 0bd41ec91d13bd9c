package changedkeys

import (
	"bytes"
	"fmt"
	"testing"

	"pgregory.net/rapid"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/data/rows"
	"github.com/raftfleet/raftfleet/internal/state/rsm/rowpatch"
	_ "github.com/raftfleet/raftfleet/internal/testing/seed"
)

func largeRows(megabytes int) *rows.Memory {
	all := new(rows.Memory)
	all.Set("padding", []byte("p"), make([]byte, megabytes*rowpatch.MinBytes))
	return all
}

func (l *Logs) apply(g ident.GroupID, index uint64, store *rows.Memory, key string, value []byte) {
	e := l.Begin(store)
	store.Set("t", []byte(key), value)
	if e != nil {
		l.End(e, g, index, true)
	}
}

func (l *Logs) between(g ident.GroupID, from, to *rows.Memory) (rows.Keys, bool) {
	return l.Between(g, rowpatch.DigestOf(from.Total().Sum), to.Total().Sum)
}

func leadsTo(keys rows.Keys, from, to *rows.Memory) bool {
	var patch bytes.Buffer
	_ = keys.WritePatch(&patch, to)
	patched := from.Pinned()
	_, err := patched.Read(&patch, nil, nil)
	return err == nil && patched.Total() == to.Total()
}

func TestHazard491_KeysAreCompleteOrUnknown(t *testing.T) {
	padded := largeRows(1)
	rapid.Check(t, func(t *rapid.T) {
		var l Logs
		l.Start()
		store := padded.Pinned()
		versions, unbroken := []*rows.Memory{store.Pinned()}, 0
		for i := range rapid.Uint64Range(1, 12).Draw(t, "entries") {
			key, value := rapid.StringMatching("[a-d]").Draw(t, "key"), []byte(rapid.StringMatching("[xy]").Draw(t, "value"))
			switch rapid.IntRange(0, 9).Draw(t, "kind") {
			case 0: // as by a snapshot from the leader
				store.Set("t", []byte(key), value)
				unbroken = len(versions)
			case 1, 2:
				l.apply(1, i+1, store, key, nil)
			case 3: // then the replica is loaded again, and repeats the entry
				again := store.Pinned()
				l.apply(1, i+1, store, key, value)
				l.apply(1, i+1, again, key, value)
			default:
				l.apply(1, i+1, store, key, value)
			}
			versions = append(versions, store.Pinned())
		}
		for i, from := range versions {
			for j, to := range versions {
				keys, known := l.between(1, from, to)
				if (known && !leadsTo(keys, from, to)) || (!known && min(i, j) >= unbroken) {
					t.Fatalf("from version %d to %d: known %v, keys %v", i, j, known, keys)
				}
			}
		}
	})
}

func TestNothingIsRememberedWithoutBackupsOrForSmallTables(t *testing.T) {
	var l Logs
	if l.Begin(largeRows(1)) != nil {
		t.Error("keys are remembered before any backup")
	}
	l.Start()
	if l.Begin(new(rows.Memory)) != nil || l.Begin(nil) != nil {
		t.Error("keys of small tables are remembered")
	}
}

func TestALogForgetsItsOldestKeys(t *testing.T) {
	var l Logs
	l.Start()
	store := largeRows(1)
	first, recent := store.Pinned(), store
	for i := range uint64(10_000) {
		if i == 9_000 {
			recent = store.Pinned()
		}
		l.apply(1, i+1, store, fmt.Sprint(i%100), fmt.Append(nil, i))
	}
	if _, known := l.between(1, first, store); known || int64(l.bytes) > store.Total().Bytes/shareOfRows {
		t.Errorf("the log has %d bytes, and knows its beginning: %v", l.bytes, known)
	}
	if keys, known := l.between(1, recent, store); !known || keys.Count(store) != 100 {
		t.Errorf("the recent keys are known: %v, and are %d", known, keys.Count(store))
	}
	l.Forget(1)
	if l.bytes != 0 || len(l.logs) != 0 {
		t.Errorf("%d bytes are left", l.bytes)
	}
}

func TestTheLogsOfANodeAreBounded(t *testing.T) {
	var l Logs
	l.Start()
	padded, key := largeRows(1), string(make([]byte, 7<<10))
	for g := range ident.GroupID(maxNodeBytes / (4 * len(key)) * 5 / 4) {
		store := padded.Pinned()
		for i := range uint64(4) {
			l.apply(g, i+1, store, key, []byte{byte(i)})
			if l.bytes > maxNodeBytes {
				t.Fatalf("the logs have %d bytes", l.bytes)
			}
		}
		if len(l.logs) != int(g)+1 {
			t.Fatalf("only %d of %d objects have kept their newest keys", len(l.logs), g+1)
		}
	}
}
