package rows

import (
	"bytes"
	"fmt"
	"iter"
	"maps"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// fakeDisk changes in place, as a real one does.
type fakeDisk struct {
	*Memory
	reads int
}

func (d *fakeDisk) ID() uint64        { return 1 }
func (d *fakeDisk) Pin() Disk         { return &fakeDisk{Memory: d.clone()} }
func (d *fakeDisk) Damaged(why error) { panic(why) }

func (d *fakeDisk) Get(space string, key []byte) []byte {
	d.reads++
	return d.Memory.Get(space, key)
}

func (d *fakeDisk) Scan(space string, r Range) iter.Seq2[[]byte, []byte] {
	return func(yield func(key, value []byte) bool) {
		d.Memory.Scan(space, r)(func(key, value []byte) bool { d.reads++; return yield(key, value) })
	}
}

func (d *fakeDisk) create() Disk                 { return d }
func (d *fakeDisk) open(Reference) (Disk, error) { return d.Pin(), nil }

func (d *fakeDisk) write(f *Frozen) {
	for _, space := range d.Spaces() {
		if !f.Inherits(space) {
			d.Drop(space)
		}
	}
	for _, space := range f.Rows().Spaces() {
		for key, value := range f.Changes(space) {
			d.Set(space, key, value)
		}
	}
}

func (d *fakeDisk) take(m *Memory) {
	f := m.Freeze(d.create)
	d.write(f)
	f.Stored(d)
}

func TestRowsAreTheSameInWhicheverLayer(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s, disk, model := new(Memory), &fakeDisk{Memory: new(Memory)}, contents{}
		pinned, pinnedModel := s.Pinned(), contents{}
		for range 5 {
			j := &Journal{Memory: s}
			before := maps.Clone(model)
			change(t, j, model)
			entry := slices.Concat(j.Since(0), j.Sizes())
			j.RollBack(0)
			expect(t, "undone", s, before)
			if top, _ := s.Buffered(); top != 0 {
				t.Fatalf("changes that were undone have left %d bytes", top)
			}
			if disk.reads = 0; s.Replay(entry) != nil || disk.reads > 0 {
				t.Fatalf("a replay failed, or read %d rows", disk.reads)
			}
			var delta, whole bytes.Buffer
			f := s.Freeze(disk.create)
			_ = f.WriteDelta(&delta)
			check := func(when string) {
				expect(t, when, s, model)
				restored := new(Memory)
				if _, err := restored.Read(bytes.NewReader(delta.Bytes()), disk.open, nil); err != nil {
					t.Fatal(err)
				}
				expect(t, "restored when "+when, restored, model)
			}
			if check("frozen"); rapid.Bool().Draw(t, "pin") {
				pinned, pinnedModel = s.Pinned(), maps.Clone(model)
			}
			if rapid.IntRange(0, 3).Draw(t, "the snapshot fails") < 3 {
				disk.write(f)
				check("written")
				f.Stored(disk)
				check("stored")
			}
			_ = Write(&whole, pinned, s)
			received := new(Memory)
			earlier, err := received.Read(&whole, nil, nil)
			if err != nil {
				t.Fatal(err)
			}
			expect(t, "pinned", earlier, pinnedModel)
			expect(t, "received", received, model)
		}
	})
}

func numbered(n int) []byte { return fmt.Appendf(nil, "%04d", n) }

func firstKeys(s Source, r Range, n int) (keys []string) {
	for key := range s.Scan("", r) {
		if keys = append(keys, string(key)); len(keys) == n {
			break
		}
	}
	return keys
}

func TestGapsHideNoRows(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s, plain, disk, number := new(Memory), new(Memory), &fakeDisk{Memory: new(Memory)}, rapid.IntRange(0, 100)
		set := func(from, n int, value []byte) {
			for i := range n {
				s.Set("", numbered(from+i), value)
				plain.Set("", numbered(from+i), value)
			}
		}
		set(0, 100, []byte{})
		disk.take(s)
		t.Repeat(map[string]func(*rapid.T){
			"put":    func(t *rapid.T) { set(number.Draw(t, "key"), 1, []byte{}) },
			"delete": func(t *rapid.T) { set(number.Draw(t, "from"), 2*minGapRows, nil) },
			"undo": func(t *rapid.T) {
				j, from := &Journal{Memory: s}, number.Draw(t, "from")
				for i := range 2 * minGapRows {
					j.Set("", numbered(from+i), nil)
				}
				firstKeys(j, Range{Low: numbered(from)}, 1)
				j.RollBack(0)
			},
			"freeze": func(*rapid.T) { s.Freeze(disk.create) },
			"store":  func(*rapid.T) { disk.take(s) },
			"": func(t *rapid.T) {
				low, high := numbered(number.Draw(t, "low")), numbered(number.Draw(t, "high"))
				for _, r := range []Range{{}, {Low: low}, {High: high}, {Low: low, High: high}} {
					for _, r.Reverse = range []bool{false, true} {
						if got, want := firstKeys(s, r, 3), firstKeys(plain, r, 3); !slices.Equal(got, want) {
							t.Fatalf("%v begins with %q, want %q", r, got, want)
						}
					}
				}
			},
		})
	})
}

func TestAQueueDoesNotReadWhatItHasDeleted(t *testing.T) {
	const n = 2000
	for _, reverse := range []bool{false, true} {
		s, disk := new(Memory), &fakeDisk{Memory: new(Memory)}
		for i := range n {
			s.Set("", numbered(i), []byte{})
		}
		for disk.take(s); s.Total().Rows > 0; {
			s.Set("", []byte(firstKeys(s, Range{Reverse: reverse}, 1)[0]), nil)
		}
		if disk.reads > n*minGapRows {
			t.Errorf("%d reads for %d rows", disk.reads, n)
		}
	}
}

func FuzzReadDelta(f *testing.F) {
	s, disk := new(Memory), &fakeDisk{Memory: new(Memory)}
	s.Set("a", []byte("key"), []byte("value"))
	disk.take(s)
	s.Set("a", []byte("other"), []byte("value"))
	var b bytes.Buffer
	_ = s.Freeze(nil).WriteDelta(&b)
	f.Add(b.Bytes())
	f.Fuzz(func(t *testing.T, b []byte) {
		ref, isDelta := ReferenceIn(b)
		if _, err := new(Memory).Read(bytes.NewReader(b), nil, nil); isDelta && err == nil {
			t.Fatal("a delta from elsewhere was accepted")
		}
		s := new(Memory)
		if _, err := s.Read(bytes.NewReader(b), disk.open, nil); isDelta && err == nil && s.Total().Sum != ref.After {
			t.Fatalf("%+v for %+v", s.Total(), ref)
		}
	})
}
