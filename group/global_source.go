package group

import (
	"bytes"
	"fmt"
	"io"
	"maps"

	"github.com/raftfleet/raftfleet/internal/data/codec"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
)

// An indexSource is the table or the states that a global index covers.
type indexSource struct {
	typeName, table string
	all             *globalIndexes
	mustBeOpen      func()
	// rows is called when the type is in use, and all migrations are known.
	rows func() *globalindex.Source
}

func (t *table) indexSource() indexSource {
	return indexSource{
		typeName: t.typeName, table: t.table.Name, all: t.global, mustBeOpen: t.mustBeOpen, rows: t.indexedRows,
	}
}

func (t *table) indexedRows() *globalindex.Source {
	return &globalindex.Source{
		Type: t.form.Type(), Version: t.form.Version, Codecs: t.form.Codecs,
		Head: func(version int) []byte { return []byte{byte(version)} },
		Decode: func(b []byte) (any, error) {
			row, _, err := t.form.Decode(b)
			return row, err
		},
		DecodeWith: func(c *codec.Codec, b []byte) (row any, version int, drift *codec.Drift, err error) {
			if len(b) == 0 {
				return row, 0, nil, io.ErrUnexpectedEOF
			}
			row = newValue(t.form.Type())
			drift, err = c.DecodeDrift(bytes.Clone(b[1:]), row, true)
			return row, int(b[0]), drift, err
		},
	}
}

func (d *definition) indexSource() indexSource {
	if !d.object {
		panic(fmt.Sprintf("group: type %q: only objects have global indexes: use group.DefineObject", d.name))
	}
	return indexSource{typeName: d.name, all: &d.global, mustBeOpen: d.mustBeOpen, rows: d.indexedStates}
}

func (d *definition) indexedStates() *globalindex.Source {
	codecs := map[int]*codec.Codec{d.version: d.codec}
	maps.Copy(codecs, d.former)
	return &globalindex.Source{
		Type: typeAt(d.state.none), Version: d.version, Codecs: codecs,
		Head: func(version int) []byte { return []byte{formatVersion, byte(version), formatFields} },
		Decode: func(b []byte) (any, error) {
			m := stateMachine{definition: d}
			if drift := m.LoadObject(b); drift != nil && drift.Queries != nil {
				return nil, drift.Queries
			}
			return m.state, nil
		},
		DecodeWith: func(c *codec.Codec, b []byte) (_ any, version int, drift *codec.Drift, err error) {
			r, how := bytes.NewBuffer(bytes.Clone(b)), stateReading{object: true}
			version, format, err := readStateHead(r)
			if err != nil {
				return nil, 0, nil, err
			}
			state, err := readState(r, format, c, &d.state, &how)
			if err != nil {
				return nil, 0, nil, err
			}
			return state, version, how.drift, nil
		},
	}
}
