package catalog

import (
	"testing"

	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/placement"
)

func TestHazard240_OnlyUndrainEndsAnOperatorsDrain(t *testing.T) {
	f := newFixtureUnder(t, feature.Release6, 2)
	register := &RegisterNode{ID: 1, Name: "n1", Weight: 1}
	to := func(s placement.State) Command { return &SetNodeState{ID: 1, To: s} }
	expect := func(after string, state placement.State, drained bool) {
		t.Helper()
		f.m = copyOf(t, f.m) // through a snapshot
		if n, _ := f.m.Node(1); n.State != state || n.Drained() != drained {
			t.Fatalf("after %s, the node is %s, drained: %v", after, n.State, n.Drained())
		}
	}
	f.must(to(placement.Draining))
	f.must(register)
	expect("a drain of its own and a restart", placement.Joining, false)
	if version := f.m.image().version; version > versionWithoutLives {
		t.Errorf("release 3 cannot read format %d", version)
	}

	f.must(&SetDrain{ID: 1, Drained: true})
	for _, step := range []struct {
		what string
		Command
		want placement.State
	}{
		{"a drain of its own", to(placement.Draining), placement.Draining},
		{"the last member", to(placement.Inactive), placement.Inactive},
		{"another drain", &SetDrain{ID: 1, Drained: true}, placement.Inactive},
		{"its death", to(placement.Dead), placement.Draining},
		{"it has left the list", &ForgetNode{ID: 1}, placement.Draining},
	} {
		f.must(step.Command)
		f.m = copyOf(t, f.m)
		f.must(register)
		expect(step.what+" and a restart", step.want, true)
		f.refused(to(placement.Active), ErrStateMoved)
	}
	f = recoveredFrom(t, f.m, ident.Catalog.NextCatalog(1), 2)
	f.must(register)
	expect("a recovery of the catalog", placement.Draining, true)

	f.must(&SetDrain{ID: 1})
	expect("undrain", placement.Active, false)
	f.must(to(placement.Dead))
	f.refused(&SetDrain{ID: 1, Drained: true}, ErrStateMoved)
	f.must(&ForgetNode{ID: 1})
	f.must(register)
	expect("undrain and a return to the list", placement.Joining, false)
}
