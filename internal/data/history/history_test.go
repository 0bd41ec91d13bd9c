package history

import (
	"bytes"
	"errors"
	"fmt"
	"iter"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/internal/data/rows"
	"github.com/raftfleet/raftfleet/internal/testing/tuning"
)

// object changes rows and a state as an evaluation does, and remembers every version.
type object struct {
	*Writer
	state  []byte
	rows   map[int64]rows.Reader
	states map[int64][]byte
}

func newObject(p Policy) *object {
	return &object{Writer: NewWriter(&rows.Journal{Memory: new(rows.Memory)}, Record{Policy: p}), rows: map[int64]rows.Reader{}, states: map[int64][]byte{}}
}

func (o *object) change(at int64, state []byte, write func(j *rows.Journal)) {
	from := o.journal.Count()
	write(o.journal)
	versions := o.Overwritten(nil, from, at, nil)
	if !bytes.Equal(state, o.state) {
		versions = append(versions, Version{Space: StateSpace, Old: o.state, New: state})
	}
	if len(versions) > 0 {
		o.Add(at, Label{Operation: "put", Token: "ann", Peers: []string{"b"}}, versions, math.MaxInt)
	}
	o.Save()
	entry, sum := append(bytes.Clone(o.journal.Since(0)), o.journal.Sizes()...), o.journal.Total().Sum
	o.journal.RollBack(0)
	if err := o.journal.Replay(entry); err != nil || o.journal.Total().Sum != sum {
		panic(fmt.Sprint("the entry gives other rows: ", err))
	}
	o.state, o.rows[at], o.states[at] = state, o.journal.Version(), state
}

// wide returns a value whose versions are deltas.
func wide(n int64) []byte { return fmt.Append(make([]byte, 200), n) }

func listOf(from rows.Source, space string, r rows.Range) (all []string) {
	for key, value := range from.Scan(space, r) {
		all = append(all, fmt.Sprintf("%q=%q", key, value))
	}
	return all
}

func TestHazard340_ThePastIsWhatTheRowsWere(t *testing.T) {
	keys := []string{"", "\x00", "\x00\x00", "\x00\x01", "\x00\xff", "a", "a\x00", "a\x00\x01b", "ab", "\xff", "\xff\xff"}
	spaces := []string{"", "t", "t\x00i"}
	for seed := range tuning.Runs[uint64](8, 20) {
		random, o := rand.New(rand.NewPCG(seed, 0)), newObject(Policy{Keep: 150, Limit: int64(seed%2) * 15_000})
		key := func() []byte { return []byte(keys[random.IntN(1+random.IntN(len(keys)))]) }
		for at := int64(1); at < 300; at += random.Int64N(2) {
			state := bytes.Clone(o.state)
			if random.IntN(2) == 0 {
				state = fmt.Appendf(make([]byte, 200*min(random.IntN(200), 1)), "%d", random.Int())
			}
			o.Trim(at)
			o.change(at, state, func(j *rows.Journal) {
				for range random.IntN(4) {
					j.Set(spaces[random.IntN(3)], key(), [][]byte{nil, {}, fmt.Append(nil, at), wide(at), wide(at), wide(at)}[random.IntN(3+3*int(seed/2%2))])
				}
			})
		}
		if o.Since < 100 || Bytes(o.journal) > o.Policy.MaxBytes()+1000 || o.Shortened(300) != (seed%2 == 1) {
			t.Fatalf("seed %d: %d bytes since %d, because %v", seed, Bytes(o.journal), o.Since, o.Cause)
		}
		for _, at := range slices.Sorted(maps.Keys(o.rows)) {
			if o.Covers(at) != nil {
				continue
			}
			past, want, space := o.Before(o.journal, After(at)), o.rows[at], spaces[random.IntN(3)]
			if state, err := past.State(o.state); err != nil || !bytes.Equal(state, o.states[at]) {
				t.Fatalf("seed %d, time %d: the state is %q, %v", seed, at, state, err)
			}
			for _, r := range []rows.Range{{}, {Reverse: true}, {Low: key(), High: key()}, {Low: key(), Reverse: true}, {High: key(), Reverse: true}} {
				if got := listOf(past, space, r); !slices.Equal(got, listOf(want, space, r)) {
					t.Fatalf("seed %d, time %d, range %v:\n got %v\nwant %v", seed, at, r, got, listOf(want, space, r))
				}
			}
			k := key()
			if got, is := past.Get(space, k), want.Get(space, k); !bytes.Equal(got, is) || (got == nil) != (is == nil) || past.Size(space).Rows != want.Size(space).Rows {
				t.Fatalf("seed %d, time %d: key %q has %q among %d rows", seed, at, k, got, past.Size(space).Rows)
			}
		}
		if o.Trim(1000); Bytes(o.journal) > o.journal.Size(recordSpace).Bytes+o.journal.Size(gapSpace).Bytes || !o.Empty() {
			t.Fatalf("seed %d: %d bytes outlast the window", seed, Bytes(o.journal))
		}
	}
}

func TestTheLogHasEachChangeOnce(t *testing.T) {
	o := newObject(Policy{Keep: 40})
	const changes = 30
	for at := range int64(changes) { // several share a row of the log, and a large one has parts
		versions := []Version{{Space: "t", Key: fmt.Append(nil, at)}}
		for i := 0; at == 7 && i < 3; i++ {
			versions = append(versions, Version{Space: "t", Key: make([]byte, partBytes+i)})
		}
		if o.Add(at+1, Label{}, versions, math.MaxInt); at%4 == 3 {
			o.change(at+1, nil, func(*rows.Journal) {})
		}
	}
	o.change(changes, nil, func(*rows.Journal) {})
	all := slices.Collect(o.Changes(o.journal, 0, Position{}))
	if len(all) != changes+2 || len(o.Segments) != 3 {
		t.Fatalf("%d changes in %d segments", len(all), len(o.Segments))
	}
	for i, c := range all {
		older := slices.DeleteFunc(slices.Clone(all[i+1:]), func(c *Change) bool { return c.Time < 6 })
		if got := slices.Collect(o.Changes(o.journal, 6, c.Position)); c.Number != uint64(len(all)-1-i) || len(got) != len(older) {
			t.Errorf("%d changes are before %v, want %d", len(got), c.Position, len(older))
		}
	}
}

func TestASmallChangeOfAWideRowCostsLittle(t *testing.T) {
	o := newObject(Policy{Keep: time.Hour})
	for at := range int64(1000) {
		o.change(at+1, nil, func(j *rows.Journal) { j.Set("t", nil, fmt.Append(make([]byte, 2000), at)) })
	}
	if each := Bytes(o.journal) / 1000; each > 300 {
		t.Errorf("a change needs %d bytes", each)
	}
}

func TestALargeValueIsSometimesWhole(t *testing.T) {
	v, whole := Version{Old: make([]byte, 4<<20), New: make([]byte, 4<<20-1)}, 0
	for i := range byte(255) {
		if v.appendTo(nil, []byte{i}, 7<<20)[0] == wholeValue {
			whole++
		}
	}
	if whole == 0 || whole > 10 {
		t.Errorf("%d of 255 versions are whole", whole)
	}
}

func TestASpaceThatWasDroppedHasNoPast(t *testing.T) {
	o := newObject(Policy{Keep: time.Hour})
	o.change(1, nil, func(j *rows.Journal) { j.Set("t", []byte("k"), []byte("v")) })
	o.change(2, nil, func(j *rows.Journal) { j.Drop("t") })
	for at, unknown := range map[int64]bool{1: true, 2: false} {
		past := o.Before(o.journal, After(at))
		if past.Get("t", []byte("k")); errors.Is(past.Err(), ErrUnknown) != unknown {
			t.Errorf("time %d: %v", at, past.Err())
		}
	}
}

func TestAChangeThatDoesNotFitLeavesNothing(t *testing.T) {
	o := newObject(Policy{Keep: time.Hour})
	o.change(1, []byte("a"), func(*rows.Journal) {})
	var versions []Version // enough for several rows of the log
	for n := range 200 {
		versions = append(versions, Version{Space: "t", Key: fmt.Append(make([]byte, 1000), n)})
	}
	before := o.journal.Total()
	if o.Add(2, Label{}, versions, 500_000) || o.journal.Total() != before || o.Count != 1 || o.log.changes != nil {
		t.Errorf("%+v", o.Record)
	}
}

// counting counts the rows that are read.
type counting struct {
	rows.Reader
	read int
}

func (c *counting) Scan(space string, r rows.Range) iter.Seq2[[]byte, []byte] {
	return func(yield func(key, value []byte) bool) {
		for key, value := range c.Reader.Scan(space, r) {
			if c.read++; !yield(key, value) {
				return
			}
		}
	}
}

func TestReadingOneOldRowIgnoresTheOthers(t *testing.T) {
	o := newObject(Policy{Keep: time.Hour})
	for at := range int64(5000) {
		o.change(at+1, fmt.Appendf(make([]byte, 200), "%d", at), func(j *rows.Journal) { j.Set("t", fmt.Append(nil, at%100), fmt.Append(nil, at)) })
	}
	present := &counting{Reader: o.journal}
	past := o.Before(present, After(200))
	_, err := past.State(o.state)
	for range past.Scan("t", rows.Range{Low: []byte("7")}) {
		break
	}
	if row := past.Get("t", []byte("7")); err != nil || string(row) != "107" || present.read > 8*wholeEvery {
		t.Errorf("row %q after reading %d, %v", row, present.read, err)
	}
}

func FuzzStoredBytes(f *testing.F) {
	f.Add(Label{Operation: "put", Peers: []string{"a"}}.Append(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		label, keys := CutLabel(b)
		for range (&Change{keys: keys}).Keys() {
		}
		if again, rest := CutLabel(label.Append(nil)); len(rest) > 0 || again.Operation != label.Operation || !slices.Equal(again.Peers, label.Peers) {
			t.Errorf("%+v became %+v", label, again)
		}
		RecordIn(recordSpace, b)
		logRow{changes: b}.decode()
		_, _ = resolve(slices.Values([][]byte{b}), func() []byte { return b })
	})
}
