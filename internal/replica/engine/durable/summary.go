package durable

import (
	"bytes"
	"encoding/binary"
	"slices"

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

// rareFields are the encoded names of the fields of a Summary that most records lack.
var rareFields = [][]byte{
	[]byte("\xa6fenced"), []byte("\xa7differs"), []byte("\xa4idle"), []byte("\xa3due"), []byte("\xa5lease"),
}

// ReadSummary reads only the first five fields of a record that has none of the rareFields. To decode a million records
// would be a third of the start.
func ReadSummary(record []byte) (Summary, error) {
	if !slices.ContainsFunc(rareFields, func(name []byte) bool { return bytes.Contains(record, name) }) {
		if r, ok := readFirstFields(record); ok {
			return r, nil
		}
	}
	var r Summary
	err := msgpack.Unmarshal(record, &r)
	return r, err
}

// readFirstFields knows only the forms in which Disk.Save writes them.
func readFirstFields(record []byte) (r Summary, ok bool) {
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
	r.Member, r.Name, r.Type = ident.MemberID(binary.BigEndian.Uint64(member)), string(name), string(typ)
	return r, true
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
