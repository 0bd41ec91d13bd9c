package rows

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	_ "github.com/raftfleet/raftfleet/internal/testing/seed"
)

// contents has each value under the space and the key.
type contents map[[2]string]string

func contentsOf(r Reader) contents {
	all := contents{}
	for _, space := range r.Spaces() {
		for key, value := range r.Scan(space, Range{}) {
			all[[2]string{space, string(key)}] = string(value)
		}
	}
	return all
}

func drawKey(t *rapid.T) []byte {
	head := rapid.SampledFrom([]string{"", "1234567"}).Draw(t, "head")
	return append([]byte(head), rapid.SliceOfN(rapid.SampledFrom([]byte{0, 1, 0xff}), 1, 3).Draw(t, "key")...)
}

// change makes the same random changes in a store and in its model.
func change(t *rapid.T, s Store, model contents) {
	for range rapid.IntRange(0, 30).Draw(t, "changes") {
		space, key := rapid.SampledFrom([]string{"", "a", "b"}).Draw(t, "space"), drawKey(t)
		switch kind := rapid.IntRange(0, 12).Draw(t, "kind"); {
		case kind == 7:
			s.Drop(space)
			maps.DeleteFunc(model, func(k [2]string, _ string) bool { return k[0] == space })
		case kind > 7:
			s.Set(space, key, nil)
			delete(model, [2]string{space, string(key)})
		default:
			value := strings.Repeat("v", kind*kind*kind*50) // empty, or so large that there are several frames
			s.Set(space, key, []byte(value))
			model[[2]string{space, string(key)}] = value
		}
	}
}

func expect(t *rapid.T, what string, r Reader, model contents) {
	t.Helper()
	var size Size
	for k, value := range model {
		size = size.plus(sizeOf(k[0], []byte(k[1]), []byte(value)))
	}
	if got := contentsOf(r); !maps.Equal(got, model) || r.Total() != size {
		t.Fatalf("%s: %.20q with %+v, want %.20q with %+v", what, got, r.Total(), model, size)
	}
}

func TestAJournalIsUndoneAndAppliedAgain(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		j, model := &Journal{Memory: new(Memory)}, contents{}
		change(t, j, model)
		length, version, before := j.Len(), j.Version(), maps.Clone(model)
		change(t, j, model)
		expect(t, "changed", j, model)
		changes := bytes.Clone(j.Since(length))
		j.RollBack(length)
		expect(t, "undone", j, before)
		if err := Apply(changes, j.Memory); err != nil {
			t.Fatal(err)
		}
		expect(t, "applied", j, model)
		expect(t, "the version", version, before)
	})
}

func TestRangesHaveTheirKeysInOrder(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s, model := new(Memory), contents{}
		change(t, s, model)
		bound, reverse := drawKey(t), rapid.Bool().Draw(t, "reverse")
		all, b := Range{Reverse: reverse}, string(bound)
		for _, c := range []struct {
			r   Range
			has func(string) bool
		}{
			{all.From(bound), func(k string) bool { return k >= b }},
			{all.Before(bound), func(k string) bool { return k < b }},
			{all.Prefix(bound), func(k string) bool { return strings.HasPrefix(k, b) }},
			{all.After(bound), func(k string) bool { return k > b && !strings.HasPrefix(k, b) }},
			{all.Through(bound), func(k string) bool { return k < b || strings.HasPrefix(k, b) }},
			{all.Rest(bound), func(k string) bool { return k != b && k < b == reverse }},
		} {
			var got, want []string
			for key := range s.Scan("", c.r) {
				got = append(got, string(key))
			}
			for k := range model {
				if k[0] == "" && c.has(k[1]) {
					want = append(want, k[1])
				}
			}
			if slices.Sort(want); reverse {
				slices.Reverse(want)
			}
			if !slices.Equal(got, want) {
				t.Fatalf("%v has %q, want %q", c.r, got, want)
			}
		}
	})
}

func TestASnapshotKeepsTwoVersions(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s, model := new(Memory), contents{}
		change(t, s, model)
		first, firstModel := s.Pinned(), maps.Clone(model)
		change(t, s, model)
		second, secondModel := s.Pinned(), maps.Clone(model)
		change(t, s, model)
		var prefix, snapshot bytes.Buffer
		if err := errors.Join(WritePrefix(&prefix, first), Write(&snapshot, second, s)); err != nil {
			t.Fatal(err)
		}
		check := func(b []byte, earlierModel contents) {
			present, only := new(Memory), new(Memory)
			earlier, err := present.Read(bytes.NewReader(b), nil, nil)
			none, failed := only.Read(Earlier(bytes.NewReader(b)), nil, nil)
			if err != nil || failed != nil || none != nil {
				t.Fatal(err, failed, none)
			}
			expect(t, "present", present, model)
			expect(t, "earlier", earlier, earlierModel)
			expect(t, "only the earlier", only, earlierModel)
			if err := Skip(bytes.NewReader(b[:rapid.IntRange(0, len(b)-1).Draw(t, "length")])); err != io.ErrUnexpectedEOF {
				t.Fatalf("a part of the snapshot: %v", err)
			}
		}
		check(snapshot.Bytes(), secondModel)
		check(slices.Concat(prefix.Bytes(), snapshot.Bytes()), firstModel)
	})
}

func TestAnEarlierVersionCostsOnlyItsDifference(t *testing.T) {
	s := new(Memory)
	for i := range 10_000 {
		s.Set("a", fmt.Append(nil, i), []byte("value"))
	}
	earlier := s.Pinned()
	s.Set("a", []byte("7"), []byte("other"))
	var one, two bytes.Buffer
	if err := errors.Join(Write(&one, nil, s), Write(&two, earlier, s)); err != nil || two.Len() > one.Len()+32 {
		t.Fatalf("%d and %d bytes: %v", one.Len(), two.Len(), err)
	}
}

func FuzzRead(f *testing.F) {
	s := new(Memory)
	s.Set("a", []byte("key"), []byte("value"))
	var b bytes.Buffer
	_ = Write(&b, s, new(Memory))
	f.Add(b.Bytes())
	f.Fuzz(func(t *testing.T, b []byte) {
		s, again := new(Memory), new(Memory)
		earlier, err := s.Read(bytes.NewReader(b), nil, nil)
		if err != nil {
			return
		}
		var written bytes.Buffer
		_ = Write(&written, earlier, s)
		if _, err := again.Read(&written, nil, nil); err != nil || again.Total() != s.Total() {
			t.Fatalf("%+v became %+v: %v", s.Total(), again.Total(), err)
		}
	})
}
