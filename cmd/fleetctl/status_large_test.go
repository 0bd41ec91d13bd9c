package main

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi/admintest"
)

func TestALargeFleetFitsOnATerminal(t *testing.T) {
	s := newStand(t)
	s.node.Do((*admintest.Node).Enlarge)
	s.terminal, s.env["NO_COLOR"] = true, "1"
	for command, wanted := range map[string][]string{
		"status": {
			`z1 +34 +31 .* 1 dead, 1 disk full, 1 draining`, `z2 +33 +33 `, `z3 +33 +0 .* 33 not heard`,
			`(?s)n093 +z1 +dead.*n075 +z1 +disk full.*n060 +z1 +draining`, `node ls lists all 100 nodes`,
			`n002, n005 and 31 more .* forget NODE`,
		},
		"doctor": {`node n002, n005 and 31 more .* forget NODE`, `node n093 `, `disk_full n075 `},
	} {
		_, out, _ := s.run(command)
		t.Log("\n" + out)
		for _, pattern := range wanted {
			found := regexp.MustCompile(pattern).MatchString(out)
			if !found {
				t.Errorf("%s does not show %q", command, pattern)
			}
		}
		lines := strings.Count(out, "\n")
		if lines > 40 {
			t.Errorf("%s has %d lines", command, lines)
		}
	}
}

func TestScriptsGetAllOfALargeFleet(t *testing.T) {
	s := newStand(t)
	s.node.Do((*admintest.Node).Enlarge)
	for _, command := range []string{"status", "doctor", "status --output json", "doctor --output json"} {
		s.terminal = strings.HasSuffix(command, "json")
		_, out, _ := s.run(strings.Fields(command)...)
		complete := strings.Contains(out, "n097") && strings.Contains(out, "fleetctl node forget n098")
		if !complete {
			t.Errorf("%s leaves out a healthy node or a remedy:\n%s", command, out)
		}
	}
}

func TestProblemsThatDifferAreCutByKind(t *testing.T) {
	var problems []view.Problem
	for i := range 33 {
		problems = append(problems, view.Problem{Kind: "node_dead", Thing: fmt.Sprint("n", i), Reason: fmt.Sprint(i)})
	}
	lone := view.Problem{Kind: "node_unreachable", Thing: "x", Remedy: "fleetctl node forget x"}
	got := condensed(append(problems, lone))
	if len(got) != 7 || got[5].Thing != "(28 more)" || got[6] != lone {
		t.Errorf("%+v", got)
	}
}
