package release1

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"unicode/utf8"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/group/kv"
	"github.com/raftfleet/raftfleet/internal/data/codec"
)

// oldStore is the type kv of release 1. Today's would decide commands differently: it takes shorter values, and a delete uses no version.
type oldStore struct {
	*values
	items   map[string]kv.Item
	version uint64
}

// storeArgument has the fields of the arguments of put, delete and cas.
type storeArgument struct {
	Key           string  `msgpack:"k"`
	Value         string  `msgpack:"v"`
	ExpectVersion *uint64 `msgpack:"n"`
	ExpectValue   *string `msgpack:"e"`
}

// restore reads: format(3) version count (key value version)*, in varints.
func (s *oldStore) restore(state []byte) error {
	r := reader{rest: state}
	r.expect(string(r.bytes(3)) == "\x01\x02\x01")
	s.version = r.uvarint()
	for n := r.uvarint(); n > 0 && !r.failed; n-- {
		i := kv.Item{Key: string(r.sized()), Value: string(r.sized()), Version: r.uvarint(), Found: true}
		s.items[i.Key] = i
	}
	return r.end("the snapshot of a kv")
}

func (s *oldStore) apply(meta group.Meta, command []byte) (int, error) {
	name, argument := splitCommand(command)
	if name != "put" && name != "delete" && name != "cas" {
		return s.invalid(meta, fmt.Errorf("the type has no command %q", name))
	}
	var a storeArgument
	if err := s.decode(argument, &a); err != nil {
		return s.invalid(meta, fmt.Errorf("decode the argument of %q: %w", name, err))
	}
	now, found := s.items[a.Key]
	set := func() {
		s.version++
		now = kv.Item{Key: a.Key, Value: a.Value, Found: true, Version: s.version}
		s.items[a.Key] = now
	}
	switch { // the texts of the errors were as long as today's
	case a.Key == "" || len(a.Key) > 1<<10 || !utf8.ValidString(a.Key):
		return errorSize(kv.ErrKey), nil
	case name == "delete":
		if found {
			delete(s.items, a.Key)
			s.version++
		}
		return resultSize(map[string]bool{"d": found}), nil
	case len(a.Value) > 1<<20 || !utf8.ValidString(a.Value):
		return errorSize(kv.ErrValue), nil
	case name == "put":
		set()
		return resultSize(map[string]uint64{"n": s.version}), nil
	case (a.ExpectVersion == nil) == (a.ExpectValue == nil):
		return errorSize(kv.ErrExpectation), nil
	}
	swapped := a.ExpectVersion != nil && *a.ExpectVersion == now.Version || a.ExpectValue != nil && found && *a.ExpectValue == now.Value
	if swapped {
		set()
	}
	return resultSize(map[string]any{"s": swapped, "c": map[string]any{"k": a.Key, "v": now.Value, "f": now.Found, "n": now.Version}}), nil
}

// write writes the snapshot of a kv.Store.
func (s *oldStore) write(w io.Writer) error {
	if _, err := w.Write([]byte{formatSnapshotter}); err != nil {
		return err
	}
	head := struct {
		Version uint64 `msgpack:"v"`
	}{s.version}
	return codec.WriteList(w, &head, len(s.items), func(yield func(*kv.Item) bool) {
		for _, key := range slices.Sorted(maps.Keys(s.items)) {
			i := s.items[key]
			if len(i.Value) > kv.MaxValueBytes {
				s.note("the value of key %q has %d bytes: it is kept and can be read, but new values may have only %d", key, len(i.Value), kv.MaxValueBytes)
			}
			if !yield(&i) {
				return
			}
		}
	})
}
