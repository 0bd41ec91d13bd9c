package control

import (
	"slices"
	"testing"

	"github.com/raftfleet/raftfleet/internal/base/ident"
)

func TestHazard63_ABackupIsConfirmedOnlyWithoutHiddenProcesses(t *testing.T) {
	// The Boot of a process is also its Start.
	is := func(boot uint64, heard ...process) cutReport {
		return cutReport{Boot: boot, Start: boot, Heard: heard, Witness: true}
	}
	type nodes = []ident.NodeID
	two, three := cutReports{1: is(1), 2: is(1)}, cutReports{1: is(1), 2: is(1), 3: is(1)}
	for name, c := range map[string]struct {
		first, last cutReports
		hidden      nodes
	}{
		"all run":                        {first: three, last: three},
		"one is down":                    {first: two, last: two},
		"one stops":                      {first: three, last: cutReports{1: is(1, process{3, 1}), 2: is(1)}},
		"one returns":                    {first: two, last: cutReports{1: is(1, process{3, 2}), 2: is(1), 3: is(2)}},
		"two restart":                    {first: three, last: cutReports{1: is(1, process{2, 1}, process{2, 2}), 2: is(2), 3: is(2)}},
		"one runs only in between":       {first: two, last: cutReports{1: is(1), 2: is(1, process{3, 2})}, hidden: nodes{3}},
		"one restarts twice":             {first: three, last: cutReports{1: is(1, process{3, 2}), 2: is(1), 3: is(3)}, hidden: nodes{3}},
		"a witness stops":                {first: two, last: cutReports{1: is(1)}, hidden: nodes{3}},
		"a witness has seen a later cut": {first: two, last: cutReports{1: is(1), 2: {Boot: 1, Start: 1}}, hidden: nodes{3}},
	} {
		if hidden := hiddenNodes(nodes{1, 2, 3}, c.first, c.last); !slices.Equal(hidden, c.hidden) {
			t.Errorf("%s: hidden are %v, want %v", name, hidden, c.hidden)
		}
	}
}
