package group

import (
	"reflect"

	"github.com/raftfleet/raftfleet/internal/data/typedef"
)

// A type that embeds the interface Type has only the two methods of that interface, and so hides the rest of the type
// inside it. This file finds that rest again.

func init() {
	typedef.Reveal = func(t typedef.Named, found typedef.Definition) typedef.Named {
		core, _ := found.(*definition)
		if core == nil && embeddedType(t.(Type)) == nil {
			return t
		}
		return revealedType{Type: t.(Type), core: core}
	}
}

// A revealedType has the machines of a wrapper, and the declarations of what it wraps.
type revealedType struct {
	Type
	core *definition // nil if the machines are raw
}

func (t revealedType) definition() *definition { return t.core }

// GroupHooks returns the outermost hooks.
func (t revealedType) GroupHooks() *Hooks {
	for _, layer := range layersOf(t.Type) {
		if hooked, ok := layer.(interface{ GroupHooks() *Hooks }); ok {
			return hooked.GroupHooks()
		}
	}
	return nil
}

// FreesSpace asks the outermost type that has an answer of its own.
func (t revealedType) FreesSpace(command []byte) bool {
	for _, layer := range layersOf(t.Type) {
		_, onlyForwards := layer.(hookedType)
		if freer, ok := layer.(spaceFreer); ok && !onlyForwards {
			return freer.FreesSpace(command)
		}
	}
	return t.core != nil && t.core.freesSpace(command)
}

// embeddedDefinition is definitionOf for a type that no node has revealed. It makes no machine.
func embeddedDefinition(t Type) *definition {
	if d := definitionOf(t); d != nil {
		return d
	}
	for _, layer := range layersOf(t) {
		if _, raw := layer.(revealedType); raw {
			break
		}
		if d := definitionOf(layer); d != nil && d.name == t.TypeName() {
			return d
		}
	}
	return nil
}

// layersOf returns t and the types that are embedded in it, the outermost first.
func layersOf(t Type) (layers []Type) {
	const most = 100 // a type might embed itself
	for ; t != nil && len(layers) < most; t = embeddedType(t) {
		layers = append(layers, t)
	}
	return layers
}

func embeddedType(t Type) Type {
	v := reflect.Indirect(reflect.ValueOf(t))
	if v.Kind() != reflect.Struct {
		return nil
	}
	field, found := v.Type().FieldByName("Type")
	if !found || !field.Anonymous || field.Type != reflect.TypeFor[Type]() {
		return nil
	}
	value, err := v.FieldByIndexErr(field.Index)
	if err != nil || !value.CanInterface() {
		return nil
	}
	inner, _ := value.Interface().(Type)
	return inner
}
