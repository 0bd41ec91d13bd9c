package reconcile

import (
	"strconv"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// A step names nodes and not members: operators never see member ids anywhere else.
func TestAChangeOfMembersNamesNodes(t *testing.T) {
	cfg := &consensus.Configuration{
		Voters:   []consensus.Member{{ID: 11, Node: 1}, {ID: 12, Node: 2}, {ID: 13, Node: 3}},
		Learners: []consensus.Member{{ID: 14, Node: 4}, {ID: 15, Node: 5}},
	}
	ns := catalog.Names{1: "a1", 2: "a2", 3: "b1", 4: "b2", 5: "c1"}
	for _, c := range []struct {
		promote, remove, demote []consensus.MemberID
		want                    string
	}{
		{[]consensus.MemberID{14, 15}, []consensus.MemberID{12}, []consensus.MemberID{13}, "promote b2, c1; remove a2; demote b1"},
		{nil, []consensus.MemberID{14}, nil, "remove b2"},
	} {
		if got := describeChange(cfg, c.promote, c.remove, c.demote, ns.Of); got != c.want {
			t.Errorf("%q, want %q", got, c.want)
		}
	}
}

// All members were heard lately, but only some have stored the entry of the roll call. Member 1 leads, 1 to 3 vote, 4 and 5 learn.
func TestHazard150_AChangeOfVotersWaitsForTheNewMajority(t *testing.T) {
	type list = []consensus.MemberID
	for _, c := range []struct {
		name           string
		target, stored list
		catalog, want  bool
	}{
		{"to two, of which one is dead", list{1, 2}, list{3, 4, 5}, false, false},
		{"to two, without the dead one", list{1, 2}, list{2}, false, true},
		{"to one, which is dead", list{2}, list{3}, false, false},
		{"a dead voter is replaced", list{1, 2, 4}, list{2, 4}, false, true},
		{"a dead learner would replace a voter", list{1, 2, 4}, list{2, 3}, false, false},
		{"a group grows beside a dead voter", list{1, 2, 3, 4, 5}, list{2, 4, 5}, false, true},
		{"the catalog grows beside a dead voter", list{1, 2, 3, 4, 5}, list{2, 4, 5}, true, false},
		{"the catalog grows", list{1, 2, 3, 4, 5}, list{2, 3, 4, 5}, true, true},
	} {
		_, s, _ := catalogOn(t, 5, 3)
		s.Last++
		for _, id := range c.stored {
			s.Members[id-1].Match = s.Last
		}
		to := target{sizedByNodes: c.catalog}
		for _, id := range c.target {
			to.voters = append(to.voters, consensus.Member{ID: id, Node: uint64(id)})
		}
		all := func(ident.NodeID) bool { return true }
		next := nextStep(s, to, 1, all, all, ident.NodeID.String)
		if next.kind != stepChange || next.voters == nil || next.answered(s, s.Last) != c.want {
			t.Errorf("%s: %v needs answers from %v, and has them: %v", c.name, next, next.voters, !c.want)
		}
	}
}

func TestARollCallCountsForOneChangeAndNotForLong(t *testing.T) {
	var calls rollCalls
	made := rollCall{basis: rollCallBasis{2, 7, 3}, voters: []consensus.MemberID{1, 2}, index: 9, at: time.Unix(1, 0)}
	calls.add(1, made)
	if index, ok := calls.find(1, made); !ok || index != 9 {
		t.Errorf("the same change finds index %d, %v", index, ok)
	}
	for name, change := range map[string]func(*rollCall){
		"another term":   func(c *rollCall) { c.basis.term++ },
		"another target": func(c *rollCall) { c.basis.epoch++ },
		"other voters":   func(c *rollCall) { c.voters = []consensus.MemberID{1, 3} },
		"a later time":   func(c *rollCall) { c.at = c.at.Add(rollCallLife) },
	} {
		wanted := made
		change(&wanted)
		if _, ok := calls.find(1, wanted); ok {
			t.Errorf("it counts for %s", name)
		}
	}
}

func TestHazard150_TheEntryThatAddsLearnersIsARollCall(t *testing.T) {
	var calls rollCalls
	calls.add(1, rollCall{basis: rollCallBasis{2, 7, 3}, at: time.Unix(1, 0), addsLearners: true})
	next := rollCall{basis: rollCallBasis{2, 9, 3}, voters: []consensus.MemberID{1, 2}, at: time.Unix(1, 1)}
	if index, ok := calls.find(1, next); !ok || index != 9 {
		t.Errorf("the voters must have stored index %d, %v; want 9", index, ok)
	}
	for name, change := range map[string]func(*rollCall){
		"another term":           func(c *rollCall) { c.basis.term++ },
		"another target":         func(c *rollCall) { c.basis.epoch++ },
		"the same configuration": func(c *rollCall) { c.basis.configIndex = 7 },
		"a later time":           func(c *rollCall) { c.at = c.at.Add(learnersCallLife) },
	} {
		wanted := next
		change(&wanted)
		if _, ok := calls.find(1, wanted); ok {
			t.Errorf("it counts for %s", name)
		}
	}
}

// Member 1 leads, 1 to 3 vote, and 4 to 6 learn.
func TestAHurriedLeaderLeavesWithTheOthersIfNoVoterStays(t *testing.T) {
	const all, others = "promote 4, 5, 6; remove 1, 2, 3", "promote 4, 5, 6; remove 2, 3"
	for _, c := range []struct {
		target  []consensus.MemberID
		hurried bool
		unfit   ident.NodeID
		want    string
	}{
		{[]consensus.MemberID{4, 5, 6}, true, 0, all},
		{[]consensus.MemberID{4, 5, 6}, false, 0, others},
		{[]consensus.MemberID{4, 5, 6}, true, 5, others},
		{[]consensus.MemberID{3, 5, 6}, true, 0, "node 3: this node leaves the group"},
	} {
		_, s, _ := catalogOn(t, 6, 3)
		to := target{hurried: c.hurried}
		for _, id := range c.target {
			to.voters = append(to.voters, consensus.Member{ID: id, Node: uint64(id)})
		}
		fit := func(id ident.NodeID) bool { return id != c.unfit }
		next := nextStep(s, to, 1, fit, fit, func(id ident.NodeID) string { return strconv.Itoa(int(id)) })
		if next.reason != c.want {
			t.Errorf("%+v: the step is %q", c, next)
		}
	}
}
