package testbed

import (
	"context"
	"fmt"
	"testing"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
)

// Tenant is a node with the jars acme/0 to acme/3, of 10 coins each, and one of somebody else.
type Tenant struct {
	*Jars
	T   *testing.T
	Ctx context.Context
	N   *fleet.Node
}

var Acme = view.Selection{Prefix: "acme/"}

func NewTenant(t *testing.T) *Tenant {
	j, cfg := NewJars(group.DefineObject, "jar", 1), Config(t, "n1")
	cfg.Types = []group.Type{j}
	a := &Tenant{j, t, WithTime(t), Activate(t, "z", cfg)}
	for _, name := range []string{"acme/0", "acme/1", "acme/2", "acme/3", "other"} {
		a.Adds(name, 10, 10, group.WithKey("first"))
	}
	return a
}

func (a *Tenant) Adds(name string, coins, want int, opts ...group.CallOption) {
	a.T.Helper()
	if got, err := a.Add.Call(a.Ctx, a.N, name, coins, opts...); got != want || err != nil {
		a.T.Fatalf("%s has %d coins, %v; want %d", name, got, err, want)
	}
}

func (a *Tenant) Remove(numbers ...int) {
	a.T.Helper()
	for _, i := range numbers {
		NoErrors(a.T, a.N.RemoveConsensusGroup(a.Ctx, fmt.Sprint("acme/", i)))
	}
}
