package group

import (
	"bytes"
	"maps"
	"slices"

	"github.com/raftfleet/raftfleet/internal/data/appversion"
	"github.com/raftfleet/raftfleet/internal/data/codec"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
)

type withArgument interface{ argumentCodec() *codec.Codec }

func (o *Operation[S, A, R]) argumentCodec() *codec.Codec { return o.argument }
func (a *Action[S, A]) argumentCodec() *codec.Codec       { return a.argument }

// Schema describes what the type stores, for package grouptest.
func (m *stateMachine[S]) Schema() typedef.Schema {
	d := m.definition
	s := typedef.Schema{Version: d.version, States: map[int]*codec.Codec{d.version: d.codec}, Commands: map[string]*codec.Codec{}, Effects: map[string]*codec.Codec{}, Tables: d.tables}
	maps.Copy(s.States, d.former)
	for name, o := range d.operations {
		if !o.describe().Query {
			s.Commands[name] = o.(withArgument).argumentCodec()
		}
	}
	for name, a := range d.actions {
		if effect, ok := a.(withArgument); ok { // else a consumer
			s.Effects[name] = effect.argumentCodec()
		}
	}
	return s
}

func (t *typedDefinition[S]) Published() appversion.Schema {
	describe := func(c *codec.Codec) appversion.Struct {
		return appversion.Struct{Shapes: c.Shapes(), Former: c.Former()}
	}
	s := appversion.Schema{Version: t.version, Migrates: slices.Sorted(maps.Keys(t.former)), Arguments: map[string]appversion.Struct{}}
	if t.codec != nil {
		s.State = describe(t.codec)
	}
	for name, o := range t.operations {
		if !t.object && !o.describe().Query {
			s.Arguments[name] = describe(o.(withArgument).argumentCodec())
		}
	}
	return s
}

func (t *typedDefinition[S]) Stored(object []byte) appversion.Stored {
	rest := bytes.NewBuffer(object)
	version, format, err := readStateHead(rest)
	if err != nil {
		return appversion.Stored{}
	}
	c := t.former[version]
	if version == t.version {
		c = t.codec
	}
	if c == nil || format != formatFields {
		return appversion.Stored{Version: version}
	}
	return appversion.Stored{Version: version, Fields: c.StoredFields(rest.Bytes())}
}
