package diagnostics

import (
	"testing"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/routing/peers"
)

func TestOnlyRemediesThatTakeARefusedNodeForLostAreReplaced(t *testing.T) {
	refused := refusals{{Node: 1, Name: "a", Release: 3}}
	if refused.of(1) == nil || refused.of(2) != nil {
		t.Error("refusals are not found by their node's ID")
	}
	for name, c := range map[string]struct {
		problem  view.Problem
		replaced bool
	}{
		"the refused node":         {view.Problem{Kind: "members_unresponsive", Thing: "a"}, true},
		"another node":             {view.Problem{Kind: "members_unresponsive", Thing: "b"}, false},
		"a group with its name":    {view.Problem{Kind: "state_not_saved", Thing: "a"}, false},
		"no quorum":                {withoutLeader("g", 3, []string{"a", "b"}, nil), true},
		"failed and missing":       {withFailedMembers("g", 3, []string{"b"}, []string{"a"}), true},
		"an election":              {withoutLeader("g", 3, nil, nil), false},
		"a node named \"recover\"": {withFailedMembers("g", 2, []string{"b"}, []string{"recover"}), false},
	} {
		problems := []view.Problem{c.problem}
		refused.adviseUpgrade(problems)
		if got := problems[0].Remedy == peers.TooOldRemedy; got != c.replaced {
			t.Errorf("%s: %+v", name, problems[0])
		}
	}
}
