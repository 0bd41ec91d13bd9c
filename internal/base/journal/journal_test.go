package journal_test

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/internal/base/journal"
)

func TestAJournalKnowsTheChangesThatFitIntoIt(t *testing.T) {
	const limit, start = 8, 5
	r := rand.New(rand.NewPCG(1, 2))
	j, last := journal.New(limit, start), make(map[uint64]uint64)
	for now := uint64(start + 1); now < 200; now += r.Uint64N(2) {
		key := r.Uint64N(2 * limit)
		if key%2 == 0 {
			j.Note(journal.Key{ID: key}, now)
		} else {
			j.Note(journal.Key{Name: strings.Repeat("x", int(key))}, now)
		}
		last[key] = now
		for since := range now + 1 {
			var got, want []uint64
			for key, at := range last {
				if at > since {
					want = append(want, key)
				}
			}
			keys, known := j.Since(since)
			for key := range keys {
				got = append(got, key.ID+uint64(len(key.Name)))
			}
			slices.Sort(got)
			slices.Sort(want)
			if known != (since >= start && len(want) <= limit) || (known && !slices.Equal(got, want)) {
				t.Fatalf("from %d to %d, the journal has %v (known: %v), want %v", since, now, got, known, want)
			}
		}
	}
}
