package rowcache

import (
	"bytes"
	"fmt"
	"iter"
	"math/rand/v2"
	"testing"
)

func change(key, value []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func(key, value []byte) bool) { yield(key, value) }
}

func TestACacheAgreesWithItsStoreAtEverySize(t *testing.T) {
	type store struct {
		*Space
		rows map[string][]byte
	}
	r, c, gets, loads := rand.New(rand.NewPCG(1, 2)), new(Cache), 0, 0
	for i := range c.shards {
		c.shards[i].first = 1<<32 - 4*segmentBytes
	}
	var stores [3]store
	for step := range 100_000 {
		s, key := &stores[r.IntN(len(stores))], fmt.Append(nil, r.IntN(500))
		write := func() {
			value := bytes.Repeat([]byte{byte(step)}, []int{0, 1, 500, MaxRowBytes - 4}[r.IntN(4)]+r.IntN(4))
			if r.IntN(8) == 0 {
				value = nil
			}
			s.rows[string(key)] = value
			s.Update(change(key, value), false)
		}
		switch n := r.IntN(5000); {
		case n == 0 || s.Space == nil:
			*s = store{c.NewSpace(), make(map[string][]byte)}
		case n < 4:
			limit := r.Int64N(4<<20) - 1<<19
			if c.Resize(limit); c.Bytes() > max(limit, 0) {
				t.Fatalf("it has %d bytes, and may have %d", c.Bytes(), limit)
			}
		case n < 2000:
			write()
		default:
			want := s.rows[string(key)]
			fill, got := s.BeginFill(), s.Get(key)
			if got == nil {
				if loads++; n%4 == 0 { // it overtakes the read
					write()
				}
				if got = bytes.Clone(want); got != nil {
					fill.Add(key, got, true)
				}
			}
			if gets++; !bytes.Equal(got, want) || (got == nil) != (want == nil) {
				t.Fatalf("step %d: %.8v, want %.8v", step, got, want)
			}
			clear(got)
		}
	}
	if loads > gets*3/4 {
		t.Errorf("%d of %d reads went to the store", loads, gets)
	}
}

func TestWritesDisplaceNothingAndNeedReaders(t *testing.T) {
	c, value := new(Cache), make([]byte, 1000)
	c.Resize(1 << 20)
	read, unread, expected := c.NewSpace(), c.NewSpace(), c.NewSpace()
	has := func(p *Space, key string) bool { return p.Get([]byte(key)) != nil }
	read.BeginFill()
	expected.Update(change([]byte("0"), value), true)
	for i := range 5000 {
		unread.Update(change(fmt.Append(nil, i), value), false)
		read.Update(change(fmt.Append(nil, i), value), false)
	}
	if first, last, other := has(read, "0"), has(read, "4999"), has(unread, "0"); !first || last || other {
		t.Errorf("it has the first row: %v; the last: %v; one of a space that nobody reads: %v", first, last, other)
	}
	if !has(expected, "0") {
		t.Error("it lacks a row whose writer has expected a read")
	}
	read.BeginFill().Add([]byte("ahead"), value, false)
	read.BeginFill().Add([]byte("asked"), value, true)
	if ahead, asked := has(read, "ahead"), has(read, "asked"); ahead || !asked {
		t.Errorf("a full cache takes a row that was read ahead: %v; one that was asked for: %v", ahead, asked)
	}
}
