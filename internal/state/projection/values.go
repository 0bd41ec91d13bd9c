package projection

import (
	"encoding/json"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/relation"
)

// Values shows whole rows and states of one type as JSON. It is not safe for concurrent use.
type Values struct {
	program   group.Type
	jsonNames bool
	readers   map[string]*Reader // by table; nil if the program lacks it
}

// NewValues returns the Values of a type. With jsonNames, json tags replace the stored names of fields.
func NewValues(program group.Type, jsonNames bool) *Values {
	return &Values{program: program, jsonNames: jsonNames, readers: make(map[string]*Reader)}
}

// JSON returns a stored row of a table, or a state for "". What the program cannot read is shown as it is stored, or else as bytes.
func (v *Values) JSON(table string, stored []byte) json.RawMessage {
	described := &relation.Table{Source: table, Kind: relation.Rows}
	r, known := v.readers[table]
	if !known {
		r, _ = NewReader(described, v.program)
		if r != nil && v.jsonNames {
			r.whole.UseJSONNames()
		}
		v.readers[table] = r
	}
	text, ok := r.wholeValue(table == "", stored)
	if !ok {
		r, _ = NewReader(described, nil)
		text, ok = r.wholeValue(table == "", stored)
	}
	if !ok {
		text, _ = json.Marshal(stored)
	}
	return text
}

// wholeValue allows a nil reader.
func (r *Reader) wholeValue(state bool, stored []byte) (text json.RawMessage, ok bool) {
	var cells []byte
	var err error
	defer caught(&err)
	_, fields := StoredFields(stored)
	switch {
	case r == nil, state && fields == nil:
		return nil, false
	case !state:
		cells, err = r.project(r.whole, nil, stored)
	case r.codec != nil:
		if fields, err = r.currentState(stored); err != nil {
			return nil, false
		}
		fallthrough
	default:
		cells, _, err = r.whole.Append(nil, fields)
	}
	var value [1]relation.Value
	if err == nil {
		_, err = relation.ReadRow(value[:], cells)
	}
	return value[0].Bytes, err == nil && json.Valid(value[0].Bytes)
}
