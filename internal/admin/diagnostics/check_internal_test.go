package diagnostics

import (
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/cluster/replicastatus"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// While a group moves from nodes 1, 2, 3 to 4, 5, 6, it needs a majority of each set.
func TestCheckOfChangingVoters(t *testing.T) {
	g := &catalog.Group{Membership: &catalog.Membership{Progress: new(catalog.Progress)}}
	for _, n := range []ident.NodeID{1, 2, 3} {
		g.Target = append(g.Target, catalog.Member{ID: ident.MemberID(n), Node: n})
	}
	var r replicastatus.Report
	for _, m := range []struct {
		node ident.NodeID
		role string
	}{{4, "leader"}, {5, "voter"}, {6, "voter"}, {1, "outgoing"}, {2, "outgoing"}, {3, "outgoing"}} {
		r.Members = append(r.Members, replicastatus.Member{Node: m.node, Role: m.role})
	}
	all := []ident.NodeID{1, 2, 3, 4, 5, 6}
	for _, c := range []struct {
		what                    string
		report                  replicastatus.Report
		gone                    []ident.NodeID
		without                 ident.NodeID
		critical, withoutQuorum bool
	}{
		{"all are there", r, nil, 1, false, false},
		{"one of the old is gone", r, []ident.NodeID{1}, 2, true, false},
		{"one of the old is gone, and one of the new goes", r, []ident.NodeID{1}, 4, false, false},
		{"one of the new is gone", r, []ident.NodeID{6}, 5, true, false},
		{"most of the old are gone", r, []ident.NodeID{1, 2}, 3, false, true},
		{"most of the old are gone, and one of the new", r, []ident.NodeID{1, 2, 6}, 5, false, true},
		{"nobody reports", replicastatus.Report{}, []ident.NodeID{1}, 2, true, false},
	} {
		q := quorumCheck{without: c.without, answers: make(map[ident.NodeID]bool), names: catalog.Names{}}
		for _, n := range all {
			q.answers[n] = true
		}
		for _, n := range c.gone {
			q.answers[n] = false
		}
		q.add("g", nil, nil, changingVoters(g, c.report)...)
		if d := q.done(); d.Critical != c.critical || d.WithoutQuorum > 0 != c.withoutQuorum {
			t.Errorf("%s: %+v", c.what, d)
		}
	}
	// Learners do not vote.
	r = replicastatus.Report{Members: []replicastatus.Member{{Node: 1, Role: "leader"}, {Node: 2, Role: "learner"}}}
	g.Target = g.Target[:2]
	q := quorumCheck{without: 2, answers: map[ident.NodeID]bool{1: true, 2: true}, names: catalog.Names{}}
	if q.add("g", nil, nil, changingVoters(g, r)...); q.done().Critical {
		t.Errorf("a learner was counted: %+v", q.result)
	}
}

// Groups whose members have failed count as without a quorum, and their status does not say to wait for an election.
func TestFailedMembersDoNotCount(t *testing.T) {
	failure := []view.Problem{{Kind: "member_failed", Thing: "g"}}
	table := leaderTable{problems: map[ident.NodeID][]view.Problem{1: failure, 2: failure}}
	q := quorumCheck{without: 3, answers: map[ident.NodeID]bool{1: true, 2: true, 3: true}, names: catalog.Names{}}
	q.add("g", table.failed("g"), nil, []ident.NodeID{1, 2, 3})
	q.add("other", table.failed("other"), nil, []ident.NodeID{1, 2, 3})
	if d := q.done(); d.WithoutQuorum != 1 || d.Critical {
		t.Errorf("%+v", d)
	}
	g := &catalog.Group{Name: "g", Membership: &catalog.Membership{Target: []catalog.Member{{ID: 1, Node: 1}, {ID: 2, Node: 2}, {ID: 3, Node: 3}}, Progress: new(catalog.Progress)}}
	p := new(Inspector).leaderlessProblem(g, catalog.Names{1: "a", 2: "b"}, table)
	if p.Kind != "no_leader" || !strings.Contains(p.Reason, "2 of 3 members have failed, on nodes a, b") || strings.Contains(p.Remedy, "election") {
		t.Errorf("%+v", p)
	}
}

// A voter that is far behind does not count. If the group needed it, the group would stop until the voter has caught
// up, so a node that the group needs instead must not be stopped yet.
func TestCheckDoesNotCountOnALaggingVoter(t *testing.T) {
	member := func(id int) consensus.Member { return consensus.Member{ID: consensus.MemberID(id), Node: uint64(id)} }
	s := &consensus.Status{ID: 3, Last: 2000, Config: consensus.Configuration{
		Voters: []consensus.Member{member(1), member(2), member(3)}, Learners: []consensus.Member{member(4)},
	}}
	match := func(id int, match uint64, answers bool) {
		s.Members = append(s.Members, consensus.MemberStatus{ID: consensus.MemberID(id), Match: match, RecentlyActive: answers})
	}
	match(1, 600, true)
	match(2, 1990, true)
	match(4, 1, true)
	late := laggingVoters(s)
	if len(late) != 1 || late[1] != 1400 {
		t.Fatalf("lagging are %v", late)
	}
	voters := []ident.NodeID{1, 2, 3}
	for without, critical := range map[ident.NodeID]bool{1: false, 2: true, 3: true} {
		q := quorumCheck{without: without, answers: map[ident.NodeID]bool{1: true, 2: true, 3: true}, names: catalog.Names{1: "a"}}
		q.add("g", nil, late, voters)
		if d := q.done(); d.Critical != critical || d.WithoutQuorum != 0 || critical && !strings.Contains(d.Groups[0].Reason, "a lacks 1400 entries") {
			t.Errorf("without node %d: %+v", without, d)
		}
	}
	s.Members[0] = consensus.MemberStatus{ID: 1, Match: 1999} // it has not answered lately
	if late = laggingVoters(s); len(late) != 1 || late[1] != 0 || !late.has(1) {
		t.Errorf("lagging are %v", late)
	}
}

func TestLaggingVotersTravel(t *testing.T) {
	want := map[ident.GroupID]lagging{ident.Catalog: {1: 0, 7: 1 << 60}, 1 << 63: {2: 5}}
	b, err := msgpack.Marshal(want)
	if err != nil {
		t.Fatal(err)
	}
	var got map[ident.GroupID]lagging
	if err := rpc.DecodeBody(b, &got); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("%v, %v", got, err)
	}
}

// The work for a check depends on the groups that may be at risk, and not on how many members the node has.
func TestACheckLooksAtGroupsInDoubtOnly(t *testing.T) {
	c := catalogOf(t, append(nodesIn(5), groupOn("safe", 1, 2, 3), groupOn("elsewhere", 2, 3, 4), groupOn("alone", 1), groupOn("late", 1, 2, 3),
		groupOn("failed", 1, 2, 3), groupOn("gone", 1, 2, 5))...)
	for _, g := range c.AllGroups() { // they have reached their targets
		report := &catalog.Report{Group: g.ID, Index: 9, Epoch: g.Epoch}
		for i, id := range g.TargetNodes() {
			report.Members = append(report.Members, catalog.Member{ID: ident.MemberID(i + 1), Node: id})
		}
		b, err := catalog.Encode(report)
		if err == nil {
			_, err = c.Apply(c.Index()+1, int64(time.Hour), b)
			c.AppliedUpTo(c.Index() + 1)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	behind, _ := c.Group("late")
	late := map[ident.GroupID]lagging{behind.ID: {2: 1000}}
	var names []string
	for _, g := range inDoubt(c, 1, late, map[string]bool{"failed": true}, map[ident.NodeID]bool{1: true, 2: true, 3: true, 4: true}, nil) {
		names = append(names, g.Name)
	}
	if got := strings.Join(names, " "); got != "alone failed gone late" {
		t.Error(got)
	}
}
