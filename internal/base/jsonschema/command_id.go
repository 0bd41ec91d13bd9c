package jsonschema

import "reflect"

// isCommandID reports whether t is group.CommandID. That type has the methods of json.Marshaler only to
// remain an object in spite of its text methods, so its fields describe it.
func isCommandID(t reflect.Type) bool {
	return t.PkgPath() == "github.com/raftfleet/raftfleet/group" && t.Name() == "CommandID"
}
