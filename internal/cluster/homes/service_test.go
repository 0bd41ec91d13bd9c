package homes

import (
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

func TestOnlyMovesBetweenZonesAndByOperatorsStartACooldown(t *testing.T) {
	all := nodes{zones: map[ident.NodeID]string{1: "a", 2: "a", 3: "b"}}
	moved := time.Unix(1000, 0)
	for _, c := range []struct {
		name     string
		isNew    bool
		to       ident.NodeID
		operator bool
		ago      time.Duration
		want     bool
	}{
		{name: "a new group", isNew: true, to: 3},
		{name: "a move to another zone", to: 3, want: true},
		{name: "such a move long ago", to: 3, ago: time.Minute},
		{name: "a move within a zone", to: 2},
		{name: "an operator's move within a zone", to: 2, operator: true, want: true},
	} {
		g := &catalog.Group{Since: moved.UnixNano(), Membership: &catalog.Membership{Progress: new(catalog.Progress)}}
		g.Epoch, g.Cause.From, g.Cause.To, g.Cause.ByOperator = 2, 1, c.to, c.operator
		if c.isNew {
			g.Epoch = 1
		}
		if got := all.isCooling(g, moved.Add(c.ago), time.Minute); got != c.want {
			t.Errorf("%s: cooling is %t", c.name, got)
		}
	}
}
