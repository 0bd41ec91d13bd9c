package main

import (
	"encoding/json"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi/admintest"
)

func TestDoctorSaysInOneLineThatAllIsWell(t *testing.T) {
	s := newStand(t)
	s.node.Do(func(n *admintest.Node) { n.Fleet.Problems, n.Fleet.GroupsWithoutLeader = nil, 0 })
	if out := s.ok("doctor"); out != "all is well: 3 nodes, 2 groups with 6 members, the catalog led by a, 1 move in flight\n" {
		t.Errorf("%q", out)
	}
	s.node.Do(func(n *admintest.Node) { n.Fleet.MovesInFlight, n.Fleet.Nodes[2].State = 0, "draining" })
	if out := s.ok("doctor"); out != "all is well: 3 nodes (1 draining), 2 groups with 6 members, the catalog led by a\n" {
		t.Errorf("%q", out)
	}
	s.node.Do(func(n *admintest.Node) {
		n.Fleet.Nodes[0].State, n.ReadyError = "inactive", errors.New("node a is inactive")
	})
	if out := s.ok("doctor"); !strings.HasPrefix(out, "all is well: 3 nodes") { // an operator has drained the node that is asked
		t.Errorf("%q", out)
	}
	var d diagnosis
	if err := json.Unmarshal([]byte(s.ok("doctor", "-o", "json")), &d); err != nil || !d.Healthy || !strings.HasPrefix(d.Summary, "all is well") || len(d.Checks) != 10 {
		t.Errorf("%+v, %v", d, err)
	}
}

// If the fleet reports a problem of a node, the doctor shows its remedy, and shows it only once.
func TestDoctorRepeatsTheFleetsRemedyForANode(t *testing.T) {
	s := newStand(t)
	s.node.Do(func(n *admintest.Node) {
		n.Fleet.GroupsWithoutLeader = 0
		n.Fleet.Nodes[1].State, n.Fleet.Nodes[1].Alive, n.Fleet.Nodes[1].Reason = "dead", false, "forgotten by an operator"
		n.Fleet.Problems = []view.Problem{{Kind: "node_dead", Thing: "b", Reason: "forgotten by an operator; being replaced", Remedy: "wait"}}
	})
	code, out, errs := s.run("doctor")
	if code != 5 || !strings.Contains(out, "node b\tfailed\tdead: forgotten by an operator; being replaced\twait\n") ||
		strings.Contains(out, "node_dead") || strings.Contains(out, "forget b") || !strings.Contains(errs, "1 of 10 checks failed") {
		t.Errorf("exit %d\n%s%s", code, out, errs)
	}
}

// When many groups stop for the same reason, the cause must not leave the screen.
func TestProblemsThatAreAlikeAreShownOnce(t *testing.T) {
	s := newStand(t)
	s.node.Do(func(n *admintest.Node) {
		n.Fleet.Problems = []view.Problem{{Kind: "no_quorum", Thing: "other", Reason: "b is gone", Remedy: "bring b back"}}
		for _, g := range []string{"g1", "g2", "g3", "g4"} {
			n.Fleet.Problems = append(n.Fleet.Problems, view.Problem{Kind: "no_quorum", Thing: g, Reason: "a is gone", Remedy: "bring a back"})
		}
	})
	if _, out, _ := s.run("doctor"); strings.Count(out, "no_quorum") != 2 || !strings.Contains(out, "no_quorum g1, g2 and 2 more\tfailed\ta is gone\tbring a back\n") {
		t.Errorf("%s", out)
	}
	if out := s.ok("status"); !strings.HasSuffix(out, "no_quorum\tother\tb is gone\tbring b back\t\nno_quorum\tg1, g2 and 2 more\ta is gone\tbring a back\t\n") {
		t.Errorf("%s", out)
	}
}

func TestDoctorTellsWhatTheCatalogMisses(t *testing.T) {
	t.Parallel()
	s := newStand(t)
	s.node.Do(func(n *admintest.Node) {
		n.Fleet.GroupsWithoutLeader, n.Fleet.Catalog.Leader = 0, ""
		n.Fleet.Problems = []view.Problem{{Kind: "catalog_no_leader", Thing: "catalog", Reason: "b and c are not heard", Remedy: "bring back 1 of them"}}
	})
	code, out, errs := s.run("doctor")
	if code != 5 || !strings.Contains(out, "catalog\tfailed\tb and c are not heard\tbring back 1 of them\n") || !strings.Contains(errs, "1 of 10") {
		t.Errorf("exit %d\n%s%s", code, out, errs)
	}
}

func TestANodeThatHasNotJoined(t *testing.T) {
	s := newStand(t)
	s.node.Do(func(n *admintest.Node) {
		n.ReadyError = errors.New("not in a fleet")
		n.Fleet = view.Status{
			Node:     "a",
			Problems: []view.Problem{{Kind: "not_joined", Thing: "a", Reason: "it sees 2 of 3 listed nodes", Remedy: "start the other nodes"}},
			Joining: &view.Joining{State: view.JoiningSearches, Zone: "z1", Join: []string{"h:1", "i:2"}, ListedSeen: 2, ListedWanted: 3,
				Errors: []view.JoinError{{Addr: "i:2", Time: admintest.Began, Reason: "refused"}}},
		}
	})
	want := "FACT\tVALUE\nasked\ta\nstate\tjoining\nfleet\tnone yet\nzone\tz1\njoins\th:1 i:2\nlisted nodes seen\t2; it takes 3 to create a fleet\n\n" +
		"NOT JOINED\tREASON\tTRIED\ni:2\trefused\t2026-01-02T03:04:05Z\n\n" +
		"PROBLEM\tTHING\tREASON\tREMEDY\tSINCE\nnot_joined\ta\tit sees 2 of 3 listed nodes\tstart the other nodes\t\n"
	if out := s.ok("status"); out != want {
		t.Errorf("%s\nwant\n%s", out, want)
	}
	code, out, _ := s.run("doctor")
	if code != 5 || !strings.Contains(out, "not_joined a\tfailed\tit sees 2 of 3 listed nodes\tstart the other nodes\n") || strings.Contains(out, "catalog") {
		t.Errorf("exit %d\n%s", code, out)
	}
	if code, _, errs := s.run("node", "ls"); code != 3 || !strings.Contains(errs, "2 of 3 listed nodes") || !strings.Contains(errs, "try: start the other nodes") {
		t.Errorf("exit %d, %s", code, errs)
	}
}

func TestAGroupWithMoreReplicasThanPlaces(t *testing.T) {
	s := newStand(t)
	for _, c := range []struct {
		replicas, zones, says string
	}{
		{"3", "z1 z2 z3", ""},
		{"1", "z1 z1 z1", ""},
		{"5", "z1 z2 z3", "5 replicas are wanted and only 3 nodes are active"},
		{"2", "z1 - -", "only 1 node is active"},
		{"3", "z1 z1 z1", "all active nodes are in one zone"},
		{"3", "z1 z1 z2", "may take a majority"},
	} {
		s.node.Do(func(n *admintest.Node) {
			n.Groups = nil
			for i, zone := range strings.Fields(c.zones) {
				n.Fleet.Nodes[i].Zone, n.Fleet.Nodes[i].Alive = zone, zone != "-"
			}
		})
		code, out, errs := s.run("group", "add", "new", "--type", "counter", "--replicas", c.replicas)
		if code != 0 || out != "group new is added\n" || (errs == "") != (c.says == "") || !strings.Contains(errs, c.says) || strings.Count(errs, "\n") > 1 {
			t.Errorf("%s in %s: exit %d, stdout %q, stderr %q", c.replicas, c.zones, code, out, errs)
		}
	}
}

func TestAnUnknownOutcomeSaysHowToRepeat(t *testing.T) {
	s := newStand(t)
	s.node.Do(func(n *admintest.Node) {
		n.Fail["CallJSON"] = &httpapi.Error{Message: "add: context deadline exceeded", Kind: httpapi.KindUnknownOutcome, Outcome: httpapi.OutcomeUnknown, CommandID: "7-9"}
	})
	code, out, errs := s.run("call", "orders", "add", "1")
	if code != 7 || out != "" || errs != "fleetctl: add: timeout\n  try: repeat it with --command-id 7-9: it is applied once\n" {
		t.Errorf("exit %d, %q, %q", code, out, errs)
	}
}

func TestForgetSaysHowFarItCame(t *testing.T) {
	s := newStand(t)
	if out := s.ok("node", "forget", "c", "-y", "--force"); out != "node c is forgotten\n" {
		t.Errorf("%q", out)
	}
	a := s.app(io.Discard, io.Discard)
	a.timeout = time.Minute
	defer a.close()
	for want, p := range map[string]view.DrainProgress{
		"the fleet is replacing its 2 members":                     {Members: 2},
		"1 of its 2 members cannot be replaced as things are:\n  ": {Members: 2, Stuck: 1, Blocked: []string{"stock: no node"}},
		"leaves the list with its last member":                     {},
	} {
		s.node.Do(func(n *admintest.Node) { n.Drains = []view.DrainProgress{p} })
		if out := a.forgotten(t.Context(), "b"); !strings.Contains(out, want) {
			t.Errorf("%q, want %q", out, want)
		}
	}
}

func TestErrorsAreInWords(t *testing.T) {
	for from, want := range map[string]string{
		`fleet: add group "g": give 1 to 9: invalid argument`:                                        `add group "g": give 1 to 9`,
		"recover: it needs no recovery: refused":                                                     "recover: it needs no recovery",
		"context deadline exceeded; last: no leader":                                                 "timeout; last: no leader",
		`invalid argument "x" for "--after" flag: strconv.ParseUint: parsing "x": invalid syntax`:    `invalid argument "x" for "--after" flag: invalid syntax`,
		`fleet: set limits: planner: invalid limit: moves is "-3": give 0 or more: invalid argument`: `set limits: moves is "-3": give 0 or more`,
		`the fleet: it is refused`:                                                                   `the fleet: it is refused`,
	} {
		if got := inWords(from); got != want {
			t.Errorf("%q became %q, want %q", from, got, want)
		}
	}
}

func TestArchives(t *testing.T) {
	s := newStand(t)
	s.node.Do(func(n *admintest.Node) {
		n.Kept = []view.Archive{{Name: "old", Type: "kv", GroupID: 5, Removed: admintest.Began}}
	})
	if out := s.ok("archive", "ls"); out != "NAME\tTYPE\tGROUP ID\tREMOVED\nold\tkv\t0000000000000005\t2026-01-02T03:04:05Z\n" {
		t.Errorf("%q", out)
	}
	if code, out, _ := s.run("__complete", "archive", "rm", ""); code != 0 || !strings.HasPrefix(out, "old\n") {
		t.Errorf("exit %d, %q", code, out)
	}
	if code, _, errs := s.run("archive", "rm", "old"); code != 2 || !strings.Contains(errs, "add -y") {
		t.Errorf("exit %d, %q", code, errs)
	}
	if out := s.ok("archive", "rm", "old", "-y"); out != "archive old is dropped\n" {
		t.Errorf("%q", out)
	}
	if code, _, errs := s.run("archive", "rm", "old", "-y"); code != 4 || !strings.Contains(errs, "archive ls") {
		t.Errorf("exit %d, %q", code, errs)
	}
	if out := s.ok("archive", "ls", "-o", "json"); out != "[]\n" {
		t.Errorf("%q", out)
	}
}
