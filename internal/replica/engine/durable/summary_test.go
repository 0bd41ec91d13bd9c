package durable

import (
	"reflect"
	"strings"
	"testing"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/storage/store"
)

// The quick way to read a record gives what the complete one does, whatever the names of the group and its type are.
func FuzzRecordSummary(f *testing.F) {
	for rare := range uint8(128) {
		f.Add(uint64(rare)<<60|7, "user/7", "counter", rare)
	}
	f.Add(uint64(2), strings.Repeat("n", 255), strings.Repeat("t", 256), uint8(0))
	f.Add(uint64(3), strings.Repeat("n", 32), "", uint8(0))
	f.Add(uint64(1), "\xa4idle", "due", uint8(0))
	f.Fuzz(func(t *testing.T, id uint64, name, typ string, rare uint8) {
		r := Record{Spec: Spec{Group: ident.GroupID(id), Member: ident.MemberID(^id), Name: name, Type: typ, Config: []byte(name), InitialVoters: []Peer{{1, 2}}}}
		r.Fenced, r.Idle = uint64(rare&1), uint64(rare&2)
		if rare&4 != 0 {
			r.Differs = &name
		}
		if rare&8 != 0 {
			r.Due = &store.Due{Time: 1, Timer: 2, Timers: 3}
		}
		if rare&16 != 0 {
			r.Lease = &LongestLease
		}
		r.Created, r.Loaded = int64(rare&32), rare&64 != 0
		b, err := msgpack.Marshal(&r)
		var want Summary
		if err != nil || msgpack.Unmarshal(b, &want) != nil {
			t.Fatal(err)
		}
		_, _ = ReadSummary([]byte(name)) // any bytes
		_, _ = ReadSummary(b[:int(rare)%len(b)])
		if got, err := ReadSummary(b); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%+v, %v; want %+v", got, err, want)
		}
		_, quick := readPlainSpec(b)
		if !quick && rare&31 == 0 && max(len(name), len(typ)) < 256 {
			t.Error("a Spec no longer has the form that is read quickly")
		}
	})
}
