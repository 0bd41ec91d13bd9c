package rowstore

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/raftfleet/raftfleet/internal/base/atomics"
	"github.com/raftfleet/raftfleet/internal/data/rows"
	"github.com/raftfleet/raftfleet/internal/storage/store"
)

// countingKV has its keys in the space "" of a store. Tests can make things happen in the middle of its calls.
type countingKV struct {
	KV
	keys      rows.Memory
	reads     int
	afterSeek func() // a scan has chosen what it will yield
	written   func() // a write is visible, and has not returned
}

func (k *countingKV) Get(key []byte) ([]byte, error) {
	k.reads++
	return k.keys.Get("", key), nil
}

func (k *countingKV) Scan(r rows.Range, yield func(key, value []byte) bool) error {
	k.reads++
	version := k.keys.Version()
	k.afterSeek()
	version.Scan("", r)(yield)
	return nil
}

func (k *countingKV) Write(_ int, fill func(Batch)) error {
	fill(k)
	k.written()
	return nil
}

func (k *countingKV) Set(key, value []byte) { k.keys.Set("", key, value) }

func (k *countingKV) DeleteRange(r rows.Range) {
	for key := range k.keys.Version().Scan("", r) {
		k.Set(key, nil)
	}
}

func (*countingKV) LimitMemory(int64)  {}
func (*countingKV) Reclaim(rows.Range) {}

// spilled is the rows of one member on top of a countingKV.
type spilled struct {
	rows.Memory
	t      *testing.T
	kv     *countingKV
	set    *set
	frozen *rows.Frozen // nil once it is stored
}

func newSpilled(t *testing.T, cacheBytes int64) *spilled {
	kv, s := &countingKV{afterSeek: func() {}, written: func() {}}, &Store{sets: make(map[store.Key][]*set)}
	atomics.Store(&s.opened, new(KV(kv)))
	s.Lend(cacheBytes)
	return &spilled{t: t, kv: kv, set: s.add(store.Key{Group: 1, Member: 1}, 1, false)}
}

func (s *spilled) freeze() {
	s.frozen = s.Freeze(func() rows.Disk { return atomics.Load(&s.set.current) })
}

func (s *spilled) write() {
	if frozen := s.frozen; frozen != nil {
		s.frozen = nil
		if err := s.set.write(frozen); err != nil {
			s.t.Fatal(err)
		}
	}
}

// Writes happen in the middle of reads and the reverse, as they do when a snapshot is saved beside the commands.
func TestHazard275_AViewAgreesWithAMap(t *testing.T) {
	for seed := range uint64(12) {
		r := rand.New(rand.NewPCG(seed, 0))
		s := newSpilled(t, []int64{0, 16 << 20, 16 << 20}[seed%3])
		want := map[string]map[string][]byte{"a": {}, "b": {}}
		draw := func() (space, key string) { return string(rune('a' + r.IntN(2))), fmt.Sprintf("%03d", r.IntN(150)) }
		get := func() {
			space, key := draw()
			if got, want := s.Get(space, []byte(key)), want[space][key]; !bytes.Equal(got, want) || (got == nil) != (want == nil) {
				t.Fatalf("seed %d: %s/%s is %.20q, want %.20q", seed, space, key, got, want)
			}
		}
		scan := func() {
			space, low := draw()
			within := rows.Range{Low: []byte(low), Reverse: r.IntN(2) == 0}
			if _, high := draw(); high > low {
				within.High = []byte(high)
			}
			keys := slices.DeleteFunc(slices.Sorted(maps.Keys(want[space])), func(key string) bool { return !within.Contains([]byte(key)) })
			if within.Reverse {
				slices.Reverse(keys)
			}
			for key, value := range s.Scan(space, within) {
				if len(keys) == 0 || keys[0] != string(key) || !bytes.Equal(value, want[space][keys[0]]) {
					t.Fatalf("seed %d: a scan of %s yields %s = %.20q, and %v are left", seed, space, key, value, keys)
				}
				keys = keys[1:]
			}
			if len(keys) > 0 {
				t.Fatalf("seed %d: a scan of %s misses %v", seed, space, keys)
			}
		}
		s.kv.afterSeek = func() {
			if r.IntN(3) == 0 {
				s.write()
			}
		}
		s.kv.written = func() {
			for range r.IntN(4) {
				get()
				scan()
			}
		}
		for step := range 3000 {
			space, key := draw()
			switch n := r.IntN(1000); {
			case n < 2:
				s.Drop(space)
				clear(want[space])
			case n < 30: // this may give up on the last write
				s.freeze()
			case n < 45:
				s.write()
			case n < 55: // as on a leader
				rows.OpenJournal(&s.Memory).Close()
			case n < 65: // as under memory pressure
				s.set.store.cache.Resize(0)
				s.set.store.Lend(s.set.store.lent.Load())
			case n < 200:
				delete(want[space], key) // first, since Set reads the disk
				s.Set(space, []byte(key), nil)
			case n < 500:
				want[space][key] = bytes.Repeat(fmt.Append(nil, step), []int{0, 1, 1, 5, 5, 1000}[r.IntN(6)])
				s.Set(space, []byte(key), want[space][key])
			case n < 550:
				scan()
			default:
				get()
			}
		}
	}
}

func TestInsertsUnderSeveralPrefixesStopAskingTheKV(t *testing.T) {
	const prefixes = 10
	s := newSpilled(t, 0)
	insert := func(from, to int) {
		for n := from; n < to; n++ {
			for prefix := range prefixes {
				if old := s.Set("orders", fmt.Appendf(nil, "%d/%04d", prefix, n), []byte("row")); old != nil {
					t.Fatalf("order %d of %d exists", n, prefix)
				}
			}
		}
	}
	insert(0, 10)
	s.freeze()
	s.write()
	if insert(10, 200); s.kv.reads > 2*prefixes {
		t.Errorf("%d reads, want one lookup and one scan for each prefix", s.kv.reads)
	}
}

func TestWhichRowsAreCached(t *testing.T) {
	const count = 10 * (aheadRows + 1)
	for name, c := range map[string]struct {
		cacheBytes int64
		leads      bool
		reads      int
	}{
		"a leader keeps what it writes":    {16 << 20, true, 0},
		"a former follower reads ahead":    {16 << 20, false, 2 * 10},
		"nobody reads ahead without cache": {0, false, count},
	} {
		s := newSpilled(t, c.cacheBytes)
		for n := range count {
			s.Set("orders", fmt.Appendf(nil, "%04d", n), []byte("row"))
		}
		if c.leads {
			rows.OpenJournal(&s.Memory).Close()
		}
		s.freeze()
		s.write()
		for n := range count {
			if got := s.Get("orders", fmt.Appendf(nil, "%04d", n)); string(got) != "row" {
				t.Fatalf("%s: row %d is %q", name, n, got)
			}
		}
		if s.kv.reads != c.reads {
			t.Errorf("%s: %d reads, want %d", name, s.kv.reads, c.reads)
		}
	}
}
