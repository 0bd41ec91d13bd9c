package rsm

import (
	"bytes"
	"encoding/binary"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/state/rsm/logentry"
	"github.com/raftfleet/raftfleet/internal/state/rsm/object"
	"github.com/raftfleet/raftfleet/internal/state/rsm/program"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/testing/fuzzseeds"
)

// slotPerByte is how many bytes of memory one byte of an encoded session table may need. The worst case is a slot that
// is encoded in one byte.
const slotPerByte = 128

// FuzzBatch reads any bytes as an entry of the log. It must not panic, and a batch that is accepted must be encoded the
// same again.
func FuzzBatch(f *testing.F) {
	seeds := fuzzseeds.Seeds{}
	head := logentry.AppendHeader(nil, time.Unix(7, 8).UnixNano())
	all := bytes.Clone(head)
	for name, it := range map[string]protocol.Item{
		"command":  {Kind: protocol.ItemCommand, Session: 3, Sequence: 9, Slots: 4, Body: []byte("command")},
		"register": {Kind: protocol.ItemRegister}, "configure": {Kind: protocol.ItemConfigure, Body: EncodeConfig(group.Config{})}, "seal": {Kind: protocol.ItemSeal, Body: binary.LittleEndian.AppendUint64(nil, 1)},
	} {
		seeds.Add("one-"+name, logentry.AppendItem(bytes.Clone(head), &it))
	}
	for _, it := range []protocol.Item{{Kind: protocol.ItemRegister}, {Session: 3, Sequence: 9, Slots: 4, Body: []byte("command")}, {Kind: protocol.ItemSeal}} {
		all = logentry.AppendItem(all, &it)
	}
	seeds.Bytes("several", all)
	seeds.Add("empty", []byte{})
	seeds.Add("no-items", head)
	seeds.Add("old-version", fuzzseeds.With(all, 0, batchVersion-1))
	seeds.Add("later-version", fuzzseeds.With(all, 0, batchVersion+1))
	seeds.Add("unknown-kind", append(bytes.Clone(head), byte(protocol.ItemRules)+1, 0, 0, 0, 0))
	seeds.Add("huge-length", []byte{batchVersion, 0, 0, 0, 0, 0, 0xff, 0xff, 0xff, 0xff, 0x0f})
	seeds.Add("too-many-slots", append(bytes.Clone(head), 0, 1, 1, 0xff, 0xff, 0x0f, 0))
	fuzzseeds.Keep(f, seeds)
	f.Add(cleanupOf(7, protocol.Item{Session: 3, Sequence: 9}))
	f.Fuzz(func(t *testing.T, b []byte) {
		r, err := logentry.ReadBatch(b)
		if err != nil {
			return
		}
		again := logentry.AppendHeader(nil, r.Time)
		var items []protocol.Item
		for {
			var it protocol.Item
			ok, err := r.Next(&it)
			if err != nil {
				return
			}
			if !ok {
				break
			}
			items = append(items, it)
			again = logentry.AppendItem(again, &it)
		}
		if len(again) > len(b) {
			t.Fatalf("%d bytes became %d", len(b), len(again))
		}
		r, err = logentry.ReadBatch(again)
		for i := range items {
			var it protocol.Item
			ok, nextErr := r.Next(&it)
			if err != nil || nextErr != nil || !ok || it.Kind != items[i].Kind || it.Session != items[i].Session ||
				it.Sequence != items[i].Sequence || it.Slots != items[i].Slots || !bytes.Equal(it.Body, items[i].Body) {
				t.Fatalf("item %d: %+v became %+v, %v %v", i, items[i], it, err, nextErr)
			}
		}
	})
}

// FuzzSnapshotHead reads any bytes as the part of a snapshot that comes before the machine's state.
func FuzzSnapshotHead(f *testing.F) {
	fresh := func() *State {
		a := new(State)
		a.Init(program.Identity{}, group.Config{}, 5, 0)
		a.Rules = 0 // as in the stored seeds
		return a
	}
	used := fresh()
	used.Sealed = 3
	used.Time = 99
	id, _ := used.sessions.Register(4, 7)
	used.sessions.Store(id, sequenceOf(1, 0), 8, []byte("answer"))
	head := fresh().Head()
	seeds := fuzzseeds.Seeds{}
	seeds.Bytes("fresh", head)
	seeds.Bytes("sealed-with-a-session", used.Head())
	seeds.Add("empty", []byte{})
	seeds.Add("old-version", fuzzseeds.With(head, 0, plainSnapshot-1))
	seeds.Add("later-version", fuzzseeds.With(head, 0, plainSnapshot+1))
	seeds.Add("of-another-index", fuzzseeds.With(head, 1, 6))
	seeds.Add("huge-length", fuzzseeds.With(head, 25, 0xff, 0xff, 0xff, 0x3f))
	seeds.Add("impossible-length", fuzzseeds.With(head, 25, 0xff, 0xff, 0xff, 0xff))
	fuzzseeds.Keep(f, seeds)
	f.Fuzz(func(t *testing.T, b []byte) {
		a := fresh()
		var err error
		fuzzseeds.Bounded(t, len(b), slotPerByte, func() { err = readOwnHead(a, b) })
		if err != nil {
			return
		}
		again := fresh()
		head := a.Head()
		if err = readOwnHead(again, head); err != nil || !bytes.Equal(again.Head(), head) {
			t.Fatalf("what was read cannot be written and read again: %v", err)
		}
	})
}

func readOwnHead(s *State, b []byte) error {
	h, err := s.readHead(bytes.NewReader(b), true)
	if err == nil && h.isObject {
		s.Object = new(object.Object)
	}
	return err
}

// FuzzDecodeConfig: a decoded configuration is valid, and does not change when it is encoded and decoded again.
func FuzzDecodeConfig(f *testing.F) {
	seeds := fuzzseeds.Seeds{}
	seeds.Bytes("defaults", EncodeConfig(group.Config{}))
	seeds.Bytes("own", EncodeConfig(group.Config{SessionTTL: time.Hour, MaxSessions: 7}))
	seeds.Add("empty", []byte{})
	seeds.Add("nested-deep", append([]byte{0x81, 0xa1, 'x'}, bytes.Repeat([]byte{0x91}, 900)...))
	seeds.Add("huge-length", []byte{0x81, 0xa1, 'x', 0xdd, 0xff, 0xff, 0xff, 0xff})
	seeds.Add("unknown-field", []byte{0x81, 0xa1, 'x', 1})
	seeds.Add("no-map", []byte{0x91, 1})
	seeds.Add("field-below-zero", EncodeConfig(group.Config{MaxSessions: -1}))
	seeds.Add("timing-wraps-round", EncodeConfig(group.Config{HeartbeatInterval: 1 << 62}))
	fuzzseeds.Keep(f, seeds)
	f.Fuzz(func(t *testing.T, b []byte) {
		var c group.Config
		var err error
		fuzzseeds.Bounded(t, len(b), 64, func() { c, err = DecodeConfig(b) })
		if err != nil {
			return
		}
		if again, err := DecodeConfig(EncodeConfig(c)); err != nil || again != c {
			t.Fatalf("%+v became %+v, %v", c, again, err)
		}
	})
}
