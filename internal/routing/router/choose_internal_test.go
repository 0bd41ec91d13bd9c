package router

import (
	"slices"
	"testing"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
)

func TestACallDoesNotKeepAskingAMemberThatKnowsNoLeader(t *testing.T) {
	r, avoid := new(Router), &backoff{exec: scheduler.System}
	r.ID, r.Rand = 9, func(int) int { return 0 }
	var asked []ident.NodeID
	for range 3 {
		route, _ := r.choose(LocateReply{Group: 2, Members: []ident.NodeID{1, 2, 3}}, avoid)
		avoid.note(route, &engine.NotLeaderError{})
		asked = append(asked, route.Leader)
	}
	if want := []ident.NodeID{1, 1, 2}; !slices.Equal(asked, want) {
		t.Errorf("the call asks the nodes %d, want %d", asked, want)
	}
}
