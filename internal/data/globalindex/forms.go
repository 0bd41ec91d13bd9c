package globalindex

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"reflect"
	"slices"

	"github.com/raftfleet/raftfleet/internal/data/codec"
	"github.com/raftfleet/raftfleet/internal/data/tables"
)

// A build keeps all its migrations and renames, so it can work out which forms its predecessors had.

// A Source describes the stored rows or states that an index covers. Its functions pass them as pointers.
type Source struct {
	Type    reflect.Type
	Version int
	Codecs  map[int]*codec.Codec // by version; nil for a state that encodes itself
	// Head returns the bytes that precede the fields of a version.
	Head func(version int) []byte
	// Decode reads a row as an object does, with this build's migrations.
	Decode func(stored []byte) (any, error)
	// DecodeWith reads the fields of a row of any version with a codec for Type, and runs no migration.
	DecodeWith func(c *codec.Codec, stored []byte) (row any, version int, drift *codec.Drift, err error)
}

// SetForms fills in the form of an index and its relation to earlier builds. version is that of the index, and since is
// the argument of SameKeysSince or 0.
func (s *Source) SetForms(d *Declared, version, since int, keysOf func(any) tables.KeySet) {
	add := func(forms *[]string, rows int, fingerprints ...[]byte) {
		for _, fingerprint := range fingerprints {
			sum := sha256.Sum256(fmt.Appendf(slices.Clip(fingerprint), "%d %d %s", version, rows, d.KeyShape))
			if form := fmt.Sprintf("%d-%x", version, sum[:6]); !slices.Contains(d.Same, form) {
				*forms = append(*forms, form)
				d.BuiltAt[form] = rows
			}
		}
	}
	since = cmp.Or(since, s.Version)
	d.Version, d.Rows = version, RowForm{Version: s.Version, Former: s.former(s.Version)}
	d.BuiltAt = make(map[string]int)
	d.StoredKeysOf = func(stored []byte, form string) (keys tables.KeySet, ok bool) {
		defer func() { _ = recover() }() // the key function may rely on the migration
		row, version, _, err := s.DecodeWith(s.Codecs[s.Version], stored)
		if err != nil || version < max(d.Rows.ReadBy, d.BuiltAt[form]) || version > s.Version {
			return nil, false
		}
		return keysOf(row), true
	}
	own := fingerprintsByName(s.Type, d.Rows.Former, keysOf)
	add(&d.Same, since, own...)
	var current []byte
	if s.Version > 1 {
		current = s.fingerprintOf(s.Version, s.Decode, keysOf)
		add(&d.Keeps, s.Version, own...)
	}
	for _, v := range slices.Sorted(maps.Keys(s.Codecs)) {
		if v == s.Version {
			continue
		}
		if !s.isReadBy(v) || !bytes.Equal(s.fingerprintOf(v, s.decodeByName, keysOf), current) {
			d.Rows.ReadBy = v + 1
		}
		migrated := s.fingerprintOf(v, s.Decode, keysOf)
		if bytes.Equal(migrated, current) {
			add(&d.Keeps, v, own...)
			continue
		}
		d.Rekeys = append(d.Rekeys, v)
		if v >= since { // the migration may have moved the key to another field
			add(&d.Same, since, migrated)
		}
	}
	d.Form, d.Same = d.Same[0], d.Same[1:]
}

func (s *Source) former(version int) map[string]string {
	if c := s.Codecs[version]; c != nil {
		return c.Former()
	}
	return nil
}

func (s *Source) isReadBy(version int) bool {
	old, own := s.Codecs[version], s.Codecs[s.Version]
	return old != nil && own != nil && old.ReadsNewer(own)
}

func (s *Source) decodeByName(stored []byte) (any, error) {
	row, _, _, err := s.DecodeWith(s.Codecs[s.Version], stored)
	return row, err
}

// fingerprintOf is Fingerprint for the made-up rows of a version, as decode reads them. A migration may well reject
// such a row. That says nothing about the keys, so the same row of the current version takes its place.
func (s *Source) fingerprintOf(version int, decode func([]byte) (any, error), keysOf func(any) tables.KeySet) []byte {
	return hashKeys(func(n int) tables.KeySet {
		row, ok := s.sample(version, n, decode)
		if !ok {
			row, _ = s.sample(s.Version, n, s.Decode)
		}
		if row == nil {
			row = reflect.New(s.Type).Interface()
		}
		return keysOf(row)
	})
}

func (s *Source) sample(version, n int, decode func([]byte) (any, error)) (row any, ok bool) {
	c := s.Codecs[version]
	if c == nil {
		return row, false
	}
	defer func() { _ = recover() }() // a migration may rely on what the commands have checked
	stored, err := c.AppendWhole(s.Head(version), newSample(c.Type(), c.Former(), n), nil)
	if err == nil {
		row, err = decode(stored)
	}
	return row, err == nil
}

// maxFingerprints limits the combinations of former names that a build tries.
const maxFingerprints = 32

// fingerprintsByName returns the Fingerprint of this build, followed by those of builds that knew fewer renames. They
// differ if a field of the key was renamed more than once, since nothing says which of its names was the first.
func fingerprintsByName(t reflect.Type, former map[string]string, keysOf func(any) tables.KeySet) [][]byte {
	choices, all := []map[string]string{former}, [][]byte{Fingerprint(t, former, keysOf)}
	for _, first := range slices.Sorted(maps.Keys(former)) {
		for _, choice := range choices {
			next := maps.Clone(choice)
			maps.DeleteFunc(next, func(_, today string) bool { return today == former[first] })
			next[first] = former[first]
			if former[first] == "" || lastName(first) == lastName(former[first]) || maps.Equal(next, choice) ||
				len(all) == maxFingerprints {
				continue
			}
			fingerprint := Fingerprint(t, next, keysOf)
			if !slices.ContainsFunc(all, func(known []byte) bool { return bytes.Equal(known, fingerprint) }) {
				choices, all = append(choices, next), append(all, fingerprint)
			}
		}
	}
	return all
}

// Computes reports whether the build gives every row the keys that it has in an index with this shape.
func (s *Spec) Computes(shape Shape) bool { return s.Shape == shape || s.hasAmong(s.Same, shape) }

// Maintains reports whether the build can keep an index with this shape up to date while it writes rows.
func (s *Spec) Maintains(shape Shape) bool { return s.Computes(shape) || s.hasAmong(s.Keeps, shape) }

func (s *Spec) hasAmong(forms []string, shape Shape) bool {
	return s.Name == shape.Name && s.Table == shape.Table && s.Unique == shape.Unique && slices.Contains(forms, shape.Form)
}
