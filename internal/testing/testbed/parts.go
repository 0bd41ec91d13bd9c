package testbed

import (
	"reflect"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/internal/admin/api"
	"github.com/raftfleet/raftfleet/internal/admin/scan"
	"github.com/raftfleet/raftfleet/internal/admin/undo"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// partOf returns the field of a node that has the type T. Programs reach these parts through the admin API, which a
// node in virtual time does not have, and an accessor would become public API.
func partOf[T any](n *fleet.Node) T {
	for field, value := range reflect.ValueOf(n).Elem().Fields() {
		if field.Type == reflect.TypeFor[T]() {
			return *(*T)(value.Addr().UnsafePointer())
		}
	}
	panic("a node has no " + reflect.TypeFor[T]().String())
}

// Undoer returns what the admin API rewinds with.
func Undoer(n *fleet.Node) *undo.Undoer { return partOf[*undo.Undoer](n) }

// Scanner returns what the admin API scans with.
func Scanner(n *fleet.Node) *scan.Scanner { return partOf[*scan.Scanner](n) }

// Questions returns what answers the admin API's questions, for api.Ask.
func Questions(n *fleet.Node) api.Answers { return partOf[api.Answers](n) }

// MembersInMemory counts the loaded members, with that of the catalog.
func MembersInMemory(n *fleet.Node) int {
	c := partOf[*engine.Host](n).Reports.MemberCounts()
	return c.Awake + c.Asleep
}

// Catalog returns what a node has of the catalog.
func Catalog(n *fleet.Node) *catalog.Local { return partOf[*catalog.Local](n) }
