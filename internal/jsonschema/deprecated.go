package jsonschema

import "reflect"

// isCommandID reports whether t is group.CommandID or a pointer to it. That type has the methods of json.Marshaler only to
// remain an object in spite of its deprecated text methods, so its fields describe it.
func isCommandID(t reflect.Type) bool {
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return t.PkgPath() == "github.com/raftfleet/raftfleet/group" && t.Name() == "CommandID"
}
