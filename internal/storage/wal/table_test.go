package wal

import (
	"bytes"
	"encoding/binary"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// Each round gives every member one more entry, so their indexes are packed and unpacked in between, while old segments
// are freed.
func TestManyShortLogsArePacked(t *testing.T) {
	const members, rounds = 12_000, 6
	dir, options := t.TempDir(), Options{SegmentBytes: 256 << 10}
	l := open(t, dir, options)
	markOf := func(g, round uint64) Mark {
		if g%2 == 1 {
			return Mark{}
		}
		return Mark{Time: int64(g), Due: int64(round), Set: true}
	}
	for round := uint64(1); round <= rounds; round++ {
		for from := uint64(1); from <= members; from += 500 {
			must(t, submit(l, func(b *Batch) {
				for g := from; g < from+500; g++ {
					m := Member{g, 1}
					b.Append(m, nil, entries(round, 1, 1, 20))
					b.Append(m, &State{Term: 1, Commit: round, Mark: markOf(g, round)}, nil)
					if g%7 != 0 && round > 2 {
						b.Compact(m, round-2, 1)
					}
				}
			}))
		}
	}
	check := func() {
		t.Helper()
		unpacked := 0
		for i := range l.members.shards {
			s := &l.members.shards[i]
			s.mu.Lock()
			unpacked += len(s.unpacked)
			s.mu.Unlock()
		}
		if unpacked > members/2 || len(l.Members()) != members {
			t.Errorf("%d of %d indexes are unpacked", unpacked, len(l.Members()))
		}
		for g := uint64(1); g <= members; g++ {
			want := Recovered{State: State{Term: 1, Commit: rounds, Mark: markOf(g, rounds)}, Last: rounds}
			if g%7 != 0 {
				want.Base, want.BaseTerm = rounds-2, 1
			}
			wantRecovered(t, l, Member{g, 1}, want)
			got, err := l.Entries(Member{g, 1}, want.Base+1, rounds+1, 1<<20)
			must(t, err)
			for i, e := range got {
				if want := entries(want.Base+1+uint64(i), 1, 1, 20)[0]; e.Index != want.Index || !bytes.Equal(e.Data, want.Data) {
					t.Fatalf("group %d has %+v, want %+v", g, e, want)
				}
			}
		}
	}
	check()
	must(t, l.Close())
	l = open(t, dir, options)
	check()
}

func TestTheFirstMarkRaisesTheFormat(t *testing.T) {
	dir := t.TempDir()
	format := func() uint32 {
		saved, err := os.ReadFile(filepath.Join(dir, checkpointName))
		must(t, err)
		return binary.LittleEndian.Uint32(saved)
	}
	write := func(mark Mark) {
		l := open(t, dir, Options{})
		must(t, submit(l, func(b *Batch) { b.Append(Member{1, 1}, &State{Term: 1, Mark: mark}, nil) }))
		must(t, l.Close())
	}
	for i, step := range []struct {
		mark Mark
		want uint32
	}{{Mark{}, formatVersion}, {Mark{Set: true}, markedVersion}, {Mark{}, markedVersion}} {
		write(step.mark)
		if got := format(); got != step.want {
			t.Errorf("after write %d, the format is %d, want %d", i+1, got, step.want)
		}
	}
}

// Several members of one group may be packed at once, and the buffer is compacted in both directions meanwhile.
func TestPackedLogsAreLikeAMap(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	var packed packedLogs
	terms := make(map[Member]uint64)
	for step := range uint64(40_000) {
		m := Member{Group: shardCount * random.Uint64N(300), ID: random.Uint64N(3)}
		term, has := terms[m]
		found := packed.find(m) != nil
		if found != has {
			t.Fatalf("step %d: %v is found: %t", step, m, found)
		}
		switch growing := step/5000%2 == 0; {
		case has:
			var ml memberLog
			ml.unpack(packed.take(m), nil)
			if ml.state.Term != term {
				t.Fatalf("step %d: %v has term %d, want %d", step, m, ml.state.Term, term)
			}
			delete(terms, m)
		case growing:
			packed.put(&memberLog{member: m, state: State{Term: step}, stateSegment: 1})
			terms[m] = step
		}
		if step%100 != 0 {
			continue
		}
		listed := len(slices.Collect(packed.all()))
		if listed != len(terms) || packed.count != listed {
			t.Fatalf("step %d: %d are listed, want %d", step, listed, len(terms))
		}
	}
}

func TestMembersAreOrderedAlsoIfGroupsHaveSeveral(t *testing.T) {
	members := []Member{{1 << 40, 1}, {7, 9}, {0, 2}, {7, 3}, {5, 1}, {0, 1}, {7, 4}}
	got, want := inOrder(members), slices.SortedFunc(slices.Values(members), Member.Compare)
	if !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
