package globalindex

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/raftfleet/raftfleet/internal/data/codec"
)

// A read returns rows as they are stored. During a deploy and after a rollback, their writer may be newer than the
// reader.

// A RowForm tells older builds how to read the rows that a build writes. Release 6 publishes the zero value.
type RowForm struct {
	Version int `json:"version" msgpack:"v"`
	// ReadBy is the lowest version of the builds that can decode these rows and find their keys. It is 0 if all can.
	ReadBy int               `json:"read_by,omitempty" msgpack:"r"`
	Former map[string]string `json:"former,omitempty" msgpack:"f"` // see codec.Codec.Former
}

// With returns the form that covers the rows of another build too. Builds keep their renames, so the newest has all of
// them.
func (f RowForm) With(other RowForm) RowForm {
	f.Version, f.ReadBy = max(f.Version, other.Version), max(f.ReadBy, other.ReadBy)
	for path := range other.Former {
		if _, known := f.Former[path]; !known {
			f.Former = other.Former
		}
	}
	return f
}

// Written describes the rows that any build may have written under one form of an index. The catalog records it, since
// the rows outlast a rollback of their build.
type Written struct {
	Form string  `json:"form" msgpack:"f"`
	Rows RowForm `json:"rows" msgpack:"r"`
}

// writtenFormat begins the setting of a Written. Release 6 skips that setting, because it is not JSON.
const writtenFormat = "rows 1 "

// WrittenKey returns the key of an index's Written among the catalog's settings.
func WrittenKey(typeName, name string) string { return SettingKey(typeName, name) + ".rows" }

// Setting returns the value of that setting. It is empty if all builds have written the same kind of rows.
func (w Written) Setting() string {
	if w.Rows.Version <= 1 && len(w.Rows.Former) == 0 {
		return ""
	}
	b, _ := json.Marshal(w) // it has only texts and numbers
	return writtenFormat + string(b)
}

func readWritten(setting string) (w Written, ok bool) {
	text, ok := strings.CutPrefix(setting, writtenFormat)
	ok = ok && json.Unmarshal([]byte(text), &w) == nil
	return w, ok
}

// Written returns the zero value if nothing is recorded for an index.
func (r *Records) Written(typeName, name string) Written {
	return r.written[WrittenKey(typeName, name)]
}

// A NewerReader decodes the rows of one read that Source.Decode has rejected. It matches fields by name, like the
// caller of a query.
type NewerReader struct {
	*Source
	// Ask returns what the fleet knows about the rows. With fresh, the node first catches up with the catalog.
	Ask func(fresh bool) (RowForm, error)

	asked     int
	rows      RowForm
	following *codec.Codec // nil until the fleet was asked
}

// A Reading says what has become of a row.
type Reading uint8

const (
	// Rejected means that this build cannot make sense of the row.
	Rejected Reading = iota
	// HasKey means that the row has the key of its entry.
	HasKey
	// LacksKey means that the row has other keys now.
	LacksKey
)

// Read decodes a row. It asks the fleet only if the row leaves a doubt, and the error is that of Ask.
func (n *NewerReader) Read(stored []byte, hasKey func(row any) bool) (any, Reading, error) {
	for {
		row, reading, certain := n.try(stored, hasKey)
		if certain || n.asked == 2 {
			return row, reading, nil
		}
		rows, err := n.Ask(n.asked > 0)
		if err != nil {
			return row, Rejected, err
		}
		n.asked, n.rows, n.following = n.asked+1, rows, n.Codecs[n.Version].Following(rows.Former)
	}
}

// try reads a row with what is known so far. certain is false if newer knowledge could change the outcome.
func (n *NewerReader) try(stored []byte, hasKey func(row any) bool) (row any, reading Reading, certain bool) {
	c := n.following
	if c == nil {
		c = n.Codecs[n.Version]
	}
	if c == nil {
		return row, Rejected, true
	}
	defer func() { _ = recover() }() // the key function may rely on a field that the row lacks
	row, version, drift, err := n.DecodeWith(c, stored)
	if err != nil || version < n.Version {
		return row, Rejected, true
	}
	// A missing field may be stored under one of the unknown names.
	certain = len(drift.Unknown) == 0 || !slices.ContainsFunc(drift.Missing, func(path string) bool {
		today, declared := n.rows.Former[path]
		return !declared || today != ""
	})
	migrated := n.Version < version && version <= n.rows.Version
	switch {
	case !certain && !migrated:
	case hasKey(row):
		return row, HasKey, certain
	case version == n.Version || migrated && n.rows.ReadBy <= n.Version:
		return row, LacksKey, certain
	}
	return row, Rejected, false
}
