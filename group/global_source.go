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
type indexSource[R any] struct {
	typeName, table string
	all             *globalIndexes
	mustBeOpen      func()
	// rows is called when the type is in use, and all migrations are known.
	rows func() *globalindex.Source[R]
}

func (t *rowType[R]) indexSource() indexSource[R] {
	return indexSource[R]{
		typeName: t.typeName, table: t.table.Name, all: t.global, mustBeOpen: t.mustBeOpen, rows: t.indexedRows,
	}
}

func (t *rowType[R]) indexedRows() *globalindex.Source[R] {
	return &globalindex.Source[R]{
		Version: t.format.Version, Codecs: t.format.Codecs,
		Head: func(version int) []byte { return []byte{byte(version)} },
		Decode: func(b []byte) (R, error) {
			row, _, err := t.format.Decode(b)
			return row, err
		},
		DecodeWith: func(c *codec.Codec, b []byte) (row R, version int, drift *codec.Drift, err error) {
			if len(b) == 0 {
				return row, 0, nil, io.ErrUnexpectedEOF
			}
			drift, err = c.DecodeDrift(bytes.Clone(b[1:]), &row, true)
			return row, int(b[0]), drift, err
		},
	}
}

func (d *Definition[S]) indexSource() indexSource[S] {
	if !d.object {
		panic(fmt.Sprintf("group: type %q: only objects have global indexes: use group.DefineObject", d.name))
	}
	return indexSource[S]{typeName: d.name, all: &d.global, mustBeOpen: d.mustBeOpen, rows: d.indexedStates}
}

func (d *Definition[S]) indexedStates() *globalindex.Source[S] {
	codecs := map[int]*codec.Codec{d.version: d.codec}
	maps.Copy(codecs, d.former)
	return &globalindex.Source[S]{
		Version: d.version, Codecs: codecs,
		Head: func(version int) []byte { return []byte{formatVersion, byte(version), formatFields} },
		Decode: func(b []byte) (state S, err error) {
			m := stateMachine[S]{definition: d}
			if drift := m.LoadObject(b); drift != nil && drift.Queries != nil {
				return state, drift.Queries
			}
			return *m.state, nil
		},
		DecodeWith: func(c *codec.Codec, b []byte) (none S, version int, drift *codec.Drift, err error) {
			r, how := bytes.NewBuffer(bytes.Clone(b)), stateReading{object: true}
			version, format, err := readStateHead(r)
			if err != nil {
				return none, 0, nil, err
			}
			state, err := readState(r, format, c, d.newState, &how)
			if err != nil {
				return none, 0, nil, err
			}
			return *state, version, how.drift, nil
		},
	}
}
