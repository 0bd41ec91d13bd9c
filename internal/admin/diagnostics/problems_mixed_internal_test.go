package diagnostics

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

func TestReleasesAndTokensThatDiffer(t *testing.T) {
	const long = upgradeTime
	five := func(uptime time.Duration, tokens string) setup {
		return setup{Version: "v0.5.0", Rules: 5, Uptime: uptime, Tokens: []byte(tokens)}
	}
	six := func(uptime time.Duration) setup { return setup{Version: "v0.6.0", Rules: 6, Uptime: uptime} }
	for name, c := range map[string]struct {
		a, b, c setup
		want    string
	}{
		"all alike":            {five(long, "secret"), five(long, "secret"), five(0, ""), ""},
		"an upgrade has begun": {five(9*long, ""), five(long, ""), six(long - 1), ""},
		"a rollback has begun": {five(long-1, ""), six(long), six(long), ""},
		"an upgrade has stalled": {five(long, ""), six(long), six(0),
			"v0.6.0 with cluster version 6 on b, c; v0.5.0 with cluster version 5 on a"},
		"a reload was missed": {five(0, "secret 1"), five(0, "secret 2"), five(0, "secret 1"), "one set of tokens is on a, c; another on b"},
	} {
		setups, ns := map[ident.NodeID]setup{1: c.a, 2: c.b, 3: c.c}, catalog.Names{1: "a", 2: "b", 3: "c"}
		got := append(releaseProblems(setups, ns, time.Now()), tokenProblems(setups, ns)...)
		if len(got) != min(len(c.want), 1) || len(got) > 0 && !strings.HasSuffix(got[0].Reason, c.want) {
			t.Errorf("%s: %+v, want %q", name, got, c.want)
		}
	}
}

func TestOneTokenDoesNotFillTheListOfRefusals(t *testing.T) {
	all := []view.Refused{{Token: "loud", Calls: 9}, {Token: "loud", Calls: 8}, {Token: "loud", Calls: 7}, {Token: "quiet", Calls: 1}}
	if got, want := ofAllTokens(all, 3), []view.Refused{all[0], all[1], all[3]}; !slices.Equal(got, want) {
		t.Errorf("%+v, want %+v", got, want)
	}
}
