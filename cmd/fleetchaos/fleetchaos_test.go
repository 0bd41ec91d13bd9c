//go:build linux

package main

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
)

func TestMistakesNameTheFlag(t *testing.T) {
	for args, want := range map[string]string{
		"--for 0s": "--for", "--for soon": "--for", "--rate 0": "--rate", "--faults fire": "--faults", "fast": "fast", "--groups -1": "--groups",
		"--round-trip 1s": "--round-trip", "--soak --groups 5": "--groups", "--soak --faults wipe": "--faults", "--soak --rate 1": "--rate",
		"--platform --for 1m": "--for", "--rounds 2": "--platform", "--platform --rounds 0": "--rounds",
		"--platform --grace 15s": "--grace",
	} {
		var out, errs bytes.Buffer
		if status := execute(strings.Fields(args), &out, &errs); status != 2 || !strings.Contains(errs.String(), want) || out.Len() > 0 {
			t.Errorf("%s: status %d, %s%s", args, status, &out, &errs)
		}
	}
}

func TestAuditFindsLostAndRepeatedAdditions(t *testing.T) {
	at := func(sum int64, began, took time.Duration) addition { return addition{sum, began, took} }
	for _, c := range []struct {
		name    string
		sums    []addition
		unknown int
		value   int64
		want    string // empty: nothing is wrong
	}{
		{"in order", []addition{at(1, 0, 1), at(2, 2, 1)}, 0, 2, ""},
		{"at the same time", []addition{at(2, 0, 5), at(1, 1, 5)}, 0, 2, ""},
		{"unknown and applied", []addition{at(1, 0, 1), at(3, 2, 1)}, 1, 3, ""},
		{"unknown and not applied", []addition{at(1, 0, 1), at(2, 2, 1)}, 1, 2, ""},
		{"lost", []addition{at(1, 0, 1), at(1, 2, 1)}, 0, 1, "one of them is lost"},
		{"lost at the end", []addition{at(1, 0, 1), at(2, 2, 1)}, 0, 1, "the counter is at 1"},
		{"applied twice", []addition{at(1, 0, 1), at(3, 2, 1)}, 0, 3, "2 acknowledged additions and 0 of unknown outcome"},
		{"from an old state", []addition{at(2, 0, 1), at(1, 2, 1)}, 0, 2, "ended before"},
	} {
		wrong, _ := (&counter{sums: c.sums, unknown: c.unknown}).audit(c.value)
		if (wrong == "") != (c.want == "") || !strings.Contains(wrong, c.want) {
			t.Errorf("%s: %q, want %q", c.name, wrong, c.want)
		}
	}
}

func TestAuditFindsAResultThatHasChanged(t *testing.T) {
	for total, want := range map[uint32]bool{12: false, 13: true} {
		c := &counter{sums: []addition{{1, 0, 1}, {2, 2, 1}}, tallies: map[int64]tally{1: {Sum: 1, Draw: 5, Total: 5}, 2: {Sum: 2, Draw: 7, Total: total}}}
		if wrong, _ := c.audit(2); (wrong != "") != want {
			t.Errorf("a total of %d: %q", total, wrong)
		}
	}
}

// After a node lost its data, two nodes have its name. The fleet then shows their ids too.
func TestMembersAreFoundByTheNamesOfTheirNodes(t *testing.T) {
	s := view.GroupStatus{Leader: "n3", Members: []view.Member{{Node: "n1@df9472d0c15efb3c", Role: "voter"}, {Node: "n2", Role: "voter"}, {Node: "n3", Role: "leader"}}}
	if got := members(s); !slices.Equal(got, []string{"n1", "n2", "n3"}) {
		t.Errorf("%q", got)
	}
	s.Members[1].Role = "learner"
	if got := members(s); got != nil {
		t.Errorf("a group with a member that has not caught up is whole: %q", got)
	}
}

func TestOutagesOfGroupsWithoutMajorityDoNotCount(t *testing.T) {
	r := &chaos{gaps: map[string][]time.Duration{"kill": {time.Second, 3 * time.Second, 2 * time.Second}}}
	r.report.count("kill")
	a := &availability{group: "g"}
	a.begin(false)
	if _, counts := a.end(); !counts {
		t.Error("the outage of a group with a majority does not count")
	}
	a.excuse()
	if _, counts := a.end(); counts {
		t.Error("the outage of a group that was removed counts")
	}
	r.complete()
	if got, want := r.report.Outages["kill"], (outages{Count: 3, P50: 2, P95: 3, P99: 3, Max: 3}); got != want || r.report.Outages["all"] != want {
		t.Errorf("%+v, want %+v", got, want)
	}
	if b, err := json.Marshal(r.report); err != nil || !bytes.Contains(b, []byte(`"violations":[]`)) {
		t.Errorf("%s, %v", b, err)
	}
}

// No fault of the network may take the majority of all groups.
func TestPartitionsLeaveEachGroupAMajority(t *testing.T) {
	shapes := []func(from, to int) bool{ring}
	for middle := range nodeCount {
		shapes = append(shapes, bridge(middle))
	}
	for i, connected := range shapes {
		cuts := 0
		for a := range nodeCount {
			for b := range a {
				if !connected(a, b) {
					cuts++
				}
				for c := range b {
					if !connected(a, b) && !connected(a, c) && !connected(b, c) {
						t.Errorf("shape %d: no two of the nodes %d, %d and %d reach each other", i, a, b, c)
					}
				}
			}
		}
		if cuts < 4 {
			t.Errorf("shape %d cuts only %d connections", i, cuts)
		}
	}
}
