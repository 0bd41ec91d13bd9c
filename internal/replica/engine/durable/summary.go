package durable

import (
	"bytes"
	"encoding/binary"

	"github.com/vmihailenco/msgpack/v5"
	"github.com/vmihailenco/msgpack/v5/msgpcode"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/storage/store"
)

// Summary is the part of a record that a start needs of every member.
type Summary struct {
	Group   ident.GroupID  `msgpack:"g"`
	Member  ident.MemberID `msgpack:"m"`
	Name    string         `msgpack:"n"`
	Type    string         `msgpack:"t"`
	Config  []byte         `msgpack:"c"`
	Lease   *Lease         `msgpack:"lease"`
	Fenced  uint64         `msgpack:"fenced"`
	Differs *string        `msgpack:"differs"`
	Idle    uint64         `msgpack:"idle"`
	Due     store.Due      `msgpack:"due"`
	Trouble *TimerTrouble  `msgpack:"trouble"` // only together with Idle
}

// ReadSummary decodes the fields of a Summary. It has a shortcut for a record that is only a Spec, as most are. To
// decode a million records would be a third of the start.
func ReadSummary(record []byte) (Summary, error) {
	if r, ok := readPlainSpec(record); ok {
		return r, nil
	}
	var r Summary
	err := msgpack.Unmarshal(record, &r)
	return r, err
}

// readPlainSpec knows only the forms in which Disk.Save writes a Spec, and returns false if any other field follows.
func readPlainSpec(record []byte) (r Summary, ok bool) {
	if len(record) == 0 || !msgpcode.IsFixedMap(record[0]) {
		return r, false
	}
	group, rest := cutField(record[1:], 'g')
	member, rest := cutField(rest, 'm')
	name, rest := cutField(rest, 'n')
	typ, rest := cutField(rest, 't')
	if rest == nil || len(member) != 8 || r.Group.UnmarshalText(group) != nil {
		return r, false
	}
	if bytes.HasPrefix(rest, []byte("\xa1c")) { // most groups have the default
		if r.Config, rest = cutField(rest, 'c'); rest == nil {
			return Summary{}, false
		}
	}
	if !endsWithSpec(rest) {
		return Summary{}, false
	}
	r.Member, r.Name, r.Type = ident.MemberID(binary.BigEndian.Uint64(member)), string(name), string(typ)
	return r, true
}

// endsWithSpec reports whether b has only InitialVoters, and perhaps Created and Loaded.
func endsWithSpec(b []byte) bool {
	const peerBytes, createdBytes = 32, 8
	b, found := bytes.CutPrefix(b, []byte("\xa1f"))
	if !found || len(b) == 0 || !msgpcode.IsFixedArray(b[0]) {
		return false
	}
	votersEnd := 1 + peerBytes*int(b[0]&msgpcode.FixedArrayMask)
	if len(b) < votersEnd {
		return false
	}
	b = b[votersEnd:]
	created, found := bytes.CutPrefix(b, []byte("\xa1a\xd3"))
	if found && len(created) >= createdBytes {
		b = created[createdBytes:]
	}
	return len(b) == 0 || string(b) == "\xa1l\xc3"
}

// cutField returns the bytes of a number or a short text, if the field has a name of that one letter. Otherwise rest is nil.
func cutField(b []byte, name byte) (value, rest []byte) {
	if len(b) < 4 || b[0] != msgpcode.FixedStrLow+1 || b[1] != name {
		return nil, nil
	}
	from, size := 3, 8
	switch code := b[2]; {
	case msgpcode.IsFixedString(code):
		size = int(code & msgpcode.FixedStrMask)
	case code == msgpcode.Str8 || code == msgpcode.Bin8:
		from, size = 4, int(b[3])
	case code == msgpcode.Bin16 && len(b) > 4:
		from, size = 5, int(binary.BigEndian.Uint16(b[3:]))
	case code != msgpcode.Uint64:
		return nil, nil
	}
	if len(b) < from+size {
		return nil, nil
	}
	return b[from : from+size], b[from+size:]
}
