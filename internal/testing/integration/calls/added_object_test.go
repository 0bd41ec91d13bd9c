package calls_test

import (
	"errors"
	"slices"
	"testing"

	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/group"
)

func TestACallThatFailsEndsNoObjectThatItHasNotCreated(t *testing.T) {
	t.Parallel()
	j, no := newJars(group.DefineObject, "jar", 1), errors.New("no")
	j.Errors(no)
	fail := group.Command0(j.Definition, "fail", func(*jar) (int, error) { return 0, no })
	n, ctx := fleettest.Start(t, 1, j).Node(0), patiently(t)
	if err := n.AddConsensusGroup(ctx, "added", 1, j); err != nil {
		t.Fatal(err)
	}
	if _, err := n.AddConsensusGroups(ctx, slices.Values([]string{"unused"}), 1, j); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"added", "unused", "created"} {
		if _, err := fail.Call(ctx, n, name); !errors.Is(err, no) {
			t.Fatalf("%s: %v", name, err)
		}
	}
	awaitListed(ctx, t, n, 0, "added", "unused")
}
