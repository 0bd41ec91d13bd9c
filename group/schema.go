package group

import (
	"bytes"
	"maps"
	"slices"

	"github.com/raftfleet/raftfleet/internal/data/appversion"
	"github.com/raftfleet/raftfleet/internal/data/codec"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
)

// Schema describes what the type stores, for package grouptest.
func (m *stateMachine) Schema() typedef.Schema {
	d := m.definition
	s := typedef.Schema{Version: d.version, States: map[int]*codec.Codec{d.version: d.codec}, Commands: map[string]*codec.Codec{}, Effects: map[string]*codec.Codec{}, Tables: d.tables}
	maps.Copy(s.States, d.former)
	s.Results = make(map[string]*codec.Codec, len(d.operations))
	for name, o := range d.operations {
		s.Results[name] = o.renamedResult()
		if !o.info.Query {
			s.Commands[name] = o.argument
		}
	}
	for name, a := range d.actions {
		if e, ok := a.(*effect); ok { // else a consumer
			s.Effects[name] = e.argument
		}
	}
	return s
}

func (d *definition) Published() appversion.Schema {
	describe := func(c *codec.Codec) appversion.Struct {
		return appversion.Struct{Shapes: c.Shapes(), Former: c.Former()}
	}
	s := appversion.Schema{
		Version: d.version, Migrates: slices.Sorted(maps.Keys(d.former)), Arguments: map[string]appversion.Struct{},
	}
	if d.codec != nil {
		s.State = describe(d.codec)
	}
	for name, o := range d.operations {
		if !d.object && !o.info.Query {
			s.Arguments[name] = describe(o.argument)
		}
	}
	return s
}

func (d *definition) Stored(object []byte) appversion.Stored {
	rest := bytes.NewBuffer(object)
	version, format, err := readStateHead(rest)
	if err != nil {
		return appversion.Stored{}
	}
	c := d.former[version]
	if version == d.version {
		c = d.codec
	}
	if c == nil || format != formatFields {
		return appversion.Stored{Version: version}
	}
	return appversion.Stored{Version: version, Fields: c.StoredFields(rest.Bytes())}
}
