package main

import (
	"testing"

	"github.com/raftfleet/raftfleet/fleet/view"
)

func TestNodeWaitAcceptsOnlyAnOperatorsDrain(t *testing.T) {
	for _, c := range []struct {
		state         string
		drained, ends bool
	}{
		{view.StateInactive, true, true}, {view.StateDraining, true, true}, {view.StateDead, true, false},
		{view.StateInactive, false, false}, {view.StateDraining, false, false},
	} {
		d := view.NodeDetail{Node: view.Node{State: c.state, Drained: c.drained, Alive: true}}
		if waits := lacks(&d); (waits == "") != c.ends {
			t.Errorf("%+v: it waits for %q", c, waits)
		}
	}
}
