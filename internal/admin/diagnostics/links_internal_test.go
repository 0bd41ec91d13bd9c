package diagnostics

import (
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/transport/credentials"
)

func TestWhenASilentLinkWithoutARelayIsBroken(t *testing.T) {
	missing := func(peer ident.NodeID, d time.Duration) linkReport {
		return linkReport{Bad: []badLink{{Peer: peer, State: view.LinkSilent, For: d}}}
	}
	for name, c := range map[string]struct {
		second  linkReport
		unheard ident.NodeID
		want    int
	}{
		"both ends miss each other":      {second: missing(1, time.Minute), want: 1},
		"one end has only just started":  {second: missing(1, time.Second)},
		"one end reports nothing":        {},
		"nobody hears one of their ends": {second: missing(1, time.Minute), unheard: 2},
	} {
		reports := map[ident.NodeID]linkReport{1: missing(2, time.Minute), 2: c.second}
		if got := findFaultyLinks(reports, func(id ident.NodeID) bool { return id != c.unheard }); len(got) != c.want {
			t.Errorf("%s: %+v", name, got)
		}
	}
}

func TestAnIsolatedNodeAdvisesNoRecoveryFirst(t *testing.T) {
	got := isolated([]view.Problem{withoutLeader("g", 3, []string{"b", "c"}, nil)}, "a", []string{"c", "b"}, 3)
	if len(got) != 2 || got[0].Kind != view.ProblemIsolated || got[0].Command != "" || !strings.HasPrefix(got[1].Remedy, "first make sure that node a is not") {
		t.Errorf("%+v", got)
	}
}

func TestANodeWhoseAuthoritiesAreUnknownRefusesNobody(t *testing.T) {
	if got := findDistrust(map[ident.NodeID]*credentials.Public{1: {Chain: [][]byte{{1}}}, 2: {}}); len(got) > 0 {
		t.Error(got)
	}
}
