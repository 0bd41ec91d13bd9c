package program

import (
	"fmt"
	"reflect"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
)

// Reveal returns the type to use in place of one that a program has given. If t only wraps the machines of a
// definition, typedef.Of finds that definition in the result. If t wraps a definition that cannot be used, the warning
// says why and what to do, and the result still works as a raw type.
//
// It makes one machine, unless t is or embeds a definition.
func Reveal(t group.Type) (revealed group.Type, warning string) {
	if typedef.Of(t) != nil {
		return t, ""
	}
	const lost = "so its global indexes, KeepKeys, OnDemand and other declarations are not all in force"
	var found typedef.Definition
	m := tryNewMachine(t)
	switch inner, reached := Find[typedef.Machine](m); {
	case reached && inner.Definition().TypeName() == t.TypeName():
		found = inner.Definition()
	case reached:
		warning = fmt.Sprintf("type %q wraps the definition %q, %s: give both the same name",
			t.TypeName(), inner.Definition().TypeName(), lost)
	case holdsTyped(reflect.ValueOf(m), 0):
		warning = fmt.Sprintf("the machines of type %q hide those of a definition, %s: "+
			"give the wrapper a method Unwrap() group.Machine", t.TypeName(), lost)
	}
	return typedef.Reveal(t, found).(group.Type), warning
}

// tryNewMachine returns nil after a panic, which is left to the groups that need a machine.
func tryNewMachine(t group.Type) group.Machine {
	defer func() { _ = recover() }()
	return t.NewMachine()
}

// holdsTyped reports whether a machine has that of a definition in a field, exported or not. It follows only fields
// that are machines, since others may be shared with running goroutines.
func holdsTyped(machine reflect.Value, depth int) bool {
	if machine.Kind() == reflect.Interface {
		machine = machine.Elem()
	}
	if !machine.IsValid() || depth == 8 {
		return false
	}
	if machine.Type().Implements(reflect.TypeFor[typedef.Machine]()) {
		return true
	}
	if machine = reflect.Indirect(machine); machine.Kind() != reflect.Struct {
		return false
	}
	for i := range machine.NumField() {
		field := machine.Field(i)
		if field.Type().Implements(reflect.TypeFor[group.Machine]()) && holdsTyped(field, depth+1) {
			return true
		}
	}
	return false
}
