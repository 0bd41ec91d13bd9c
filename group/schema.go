package group

import (
	"maps"

	"github.com/raftfleet/raftfleet/internal/codec"
	"github.com/raftfleet/raftfleet/internal/typed"
)

type withArgument interface{ argumentCodec() *codec.Codec }

func (o *Operation[S, A, R]) argumentCodec() *codec.Codec { return o.argument }
func (a *Action[S, A]) argumentCodec() *codec.Codec       { return a.argument }

// Schema describes what the type stores, for package grouptest.
func (m *stateMachine[S]) Schema() typed.Schema {
	d := m.definition
	s := typed.Schema{Version: d.version, States: map[int]*codec.Codec{d.version: d.codec}, Commands: map[string]*codec.Codec{}, Effects: map[string]*codec.Codec{}}
	maps.Copy(s.States, d.former)
	for name, o := range d.operations {
		if !o.describe().Query {
			s.Commands[name] = o.(withArgument).argumentCodec()
		}
	}
	for name, a := range d.actions {
		s.Effects[name] = a.(withArgument).argumentCodec()
	}
	return s
}
