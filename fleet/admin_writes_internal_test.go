package fleet

import (
	"slices"
	"testing"

	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/node/adminapi"
)

func TestEveryWriteIsBoundOnce(t *testing.T) {
	var bound []string
	for _, b := range (&adminapi.Node{Backend: adminNode{new(Node)}}).Writes() {
		bound = append(bound, b.Route)
	}
	slices.Sort(bound)
	if declared := httpapi.WriteRoutes(); !slices.Equal(bound, declared) {
		t.Errorf("bound in admin_writes.go: %q\ndeclared: %q", bound, declared)
	}
}
