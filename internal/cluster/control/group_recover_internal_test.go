package control

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/cluster/replicastatus"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// Of two remaining members, the one whose log ends in the later term is chosen, however long the other log is.
func TestHazard38_RecoveryPrefersTheLaterTerm(t *testing.T) {
	old, late := replicastatus.Report{DurableTerm: 3, Durable: 900}, replicastatus.Report{DurableTerm: 4, Durable: 20}
	longer := replicastatus.Report{DurableTerm: 4, Durable: 21}
	for _, c := range []struct {
		r, than replicastatus.Report
		want    bool
	}{{late, old, true}, {old, late, false}, {longer, late, true}, {late, longer, false}, {late, late, false}} {
		if got := c.r.MoreComplete(c.than); got != c.want {
			t.Errorf("%d@%d before %d@%d: %t", c.r.Durable, c.r.DurableTerm, c.than.Durable, c.than.DurableTerm, got)
		}
	}
}

// configured returns a configuration. Each member has the same number as its node.
func configured(voters, outgoing, learners []int) consensus.Configuration {
	list := func(ids []int) (out []consensus.Member) {
		for _, id := range ids {
			out = append(out, consensus.Member{ID: consensus.MemberID(id), Node: uint64(id)})
		}
		return out
	}
	return consensus.Configuration{Voters: list(voters), Outgoing: list(outgoing), Learners: list(learners)}
}

// answering returns the answer of a member with the same number as its node. Its log ends at index, in term 2.
func answering(id int, index uint64, c consensus.Configuration) Replica {
	return Replica{Node: ident.NodeID(id), State: Running, Config: c, Report: replicastatus.Report{Member: ident.MemberID(id), Durable: index, DurableTerm: 2}}
}

func lacking(id int, state ReplicaState) Replica {
	return Replica{Node: ident.NodeID(id), State: state, Err: errors.New("why it does not answer")}
}

func TestTheSurvivorOfARecovery(t *testing.T) {
	before := configured([]int{1, 2, 3}, nil, nil)
	learns := configured([]int{1, 2, 3}, nil, []int{4})
	joint := configured([]int{1, 2, 4}, []int{1, 2, 3}, nil)
	leaves := configured([]int{1, 2, 4}, nil, []int{3})
	after := configured([]int{1, 2, 4}, nil, nil)
	leads := answering(4, 9, after)
	leads.Report.Leader = 4
	follows := answering(4, 9, after)
	follows.Report.Leader = 1
	later := answering(1, 3, before)
	later.Report.DurableTerm = 3
	older := answering(2, 9, before)
	for name, c := range map[string]struct {
		found   Replicas
		want    ident.NodeID
		refused string
	}{
		"one of three":                                   {Replicas{lacking(1, Unreachable), lacking(2, Unreachable), answering(3, 5, before)}, 3, ""},
		"the later term":                                 {Replicas{later, answering(2, 9, configured([]int{1, 2, 3, 4, 5}, nil, nil)), lacking(3, Unreachable)}, 0, "majority"},
		"the later term of two in five":                  {Replicas{withConfig(later, configured([]int{1, 2, 3, 4, 5}, nil, nil)), withConfig(older, configured([]int{1, 2, 3, 4, 5}, nil, nil))}, 1, ""},
		"who follows one that is gone":                   {Replicas{lacking(1, Unreachable), lacking(2, Unreachable), answering(3, 5, learns), follows}, 4, ""},
		"not who left, its log being shorter":            {Replicas{lacking(1, Unreachable), lacking(2, Unreachable), answering(3, 5, before), answering(4, 9, after)}, 4, ""},
		"not who left and knows it":                      {Replicas{lacking(1, Unreachable), lacking(2, Unreachable), answering(3, 9, after), answering(4, 7, leaves)}, 4, ""},
		"who is leaving, its log being longer":           {Replicas{lacking(1, Unreachable), lacking(2, Unreachable), answering(3, 9, leaves), answering(4, 7, joint)}, 3, ""},
		"a learner that has more than the voter":         {Replicas{lacking(1, Unreachable), lacking(2, Unreachable), answering(3, 5, before), answering(4, 9, learns)}, 4, ""},
		"a voter before a learner that has as much":      {Replicas{lacking(1, Unreachable), lacking(2, Unreachable), answering(3, 9, leaves), answering(4, 9, leaves)}, 4, ""},
		"one of two whose other member failed":           {Replicas{answering(1, 5, before), lacking(2, Failed), lacking(3, Unreachable)}, 1, ""},
		"joint, with one majority":                       {Replicas{lacking(1, Unreachable), answering(2, 9, joint), answering(3, 5, joint), lacking(4, Unreachable)}, 2, ""},
		"joint, with both":                               {Replicas{answering(1, 9, joint), answering(2, 9, joint), lacking(3, Unreachable), lacking(4, Unreachable)}, 0, "2 of 4 voters are there"},
		"a majority that is not the reported one":        {Replicas{lacking(1, Unreachable), answering(2, 9, after), lacking(3, Unreachable), answering(4, 9, after)}, 0, "2 of 3 voters are there"},
		"a majority, one of it only beginning":           {Replicas{answering(1, 1, before), lacking(2, Missing), lacking(3, Unreachable)}, 0, "never starts its member"},
		"one that begins and would be no majority":       {Replicas{answering(1, 9, after), lacking(2, Unreachable), lacking(3, Missing), lacking(4, Unreachable)}, 1, ""},
		"one that leads":                                 {Replicas{lacking(1, Unreachable), lacking(2, Unknown), lacking(3, Unreachable), leads}, 0, "leads it"},
		"one that is alive and silent":                   {Replicas{lacking(1, Unreachable), lacking(2, Unknown), answering(3, 5, before)}, 0, "does not say what it has"},
		"nobody":                                         {Replicas{lacking(1, Unreachable), lacking(2, Failed), lacking(3, Unreachable)}, 0, "nothing to recover from"},
		"nobody but who left":                            {Replicas{lacking(1, Unreachable), lacking(2, Unreachable), answering(3, 9, after), lacking(4, Unreachable)}, 0, "have left the group"},
		"nobody but one that does not know that it left": {Replicas{lacking(1, Unreachable), lacking(2, Unreachable), answering(3, 5, before), lacking(4, Unreachable)}, 3, ""},
	} {
		t.Run(name, func(t *testing.T) {
			got, err := c.found.Survivor(nil)
			switch {
			case c.refused != "":
				if !errors.Is(err, catalog.ErrRefused) || !strings.Contains(fmt.Sprint(err), c.refused) {
					t.Errorf("taken is the member on node %s, %v; want a refusal: %s", got.Node, err, c.refused)
				}
			case err != nil || got.Node != c.want:
				t.Errorf("taken is the member on node %s, %v; want that on %s", got.Node, err, c.want)
			}
		})
	}
}

// While the state of the survivor moves, other members may return.
func TestARecoveryEndsIfMembersReturn(t *testing.T) {
	five := configured([]int{1, 2, 3, 4, 5}, nil, nil)
	from := answering(1, 5, five)
	for name, c := range map[string]struct {
		back    Replicas
		refused string
	}{
		"none":                      {Replicas{lacking(2, Unreachable), lacking(3, Unreachable)}, ""},
		"one that has less":         {Replicas{answering(2, 4, five), lacking(3, Unreachable)}, ""},
		"one that has more":         {Replicas{answering(2, 6, five), lacking(3, Unreachable)}, "more complete"},
		"a majority":                {Replicas{answering(2, 4, five), answering(3, 4, five)}, "majority"},
		"one that does not say yet": {Replicas{lacking(2, Unknown), lacking(3, Unreachable)}, "does not say"},
	} {
		found := append(Replicas{from, lacking(4, Unreachable), lacking(5, Unreachable)}, c.back...)
		if err := found.stillLost(from, nil); (err == nil) != (c.refused == "") || !strings.Contains(fmt.Sprint(err), c.refused) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func withConfig(c Replica, config consensus.Configuration) Replica {
	c.Config = config
	return c
}

// As long as a recovery may still be committed, its survivor must not continue.
func TestOnlyARecoveryThatCannotHappenAnyMoreIsDecided(t *testing.T) {
	for err, want := range map[error]bool{
		&catalog.Refusal{Sentinel: catalog.ErrNoNode, Detail: "n"}: false,
		&catalog.Refusal{Sentinel: catalog.ErrLimit, Detail: "n"}:  false,
		group.ErrOverloaded:   false,
		errors.New("timeout"): true,
	} {
		if got := undecided(err); got != want {
			t.Errorf("%v: undecided %t", err, got)
		}
	}
}

// A group may have served before the catalog was recovered. So it is removed as one without state only if it can never have had one.
func TestHazard87_AGroupIsRemovedOnlyIfItNeverHadAState(t *testing.T) {
	first := []catalog.Member{{ID: 1, Node: 1}, {ID: 2, Node: 2}, {ID: 3, Node: 3}}
	empty := func(id int) Replica { return answering(id, 0, consensus.Configuration{}) }
	has := answering(3, 1, configured([]int{1, 2, 3}, nil, nil))
	has.Report.Commit = 1
	for _, c := range []struct {
		what  string
		found Replicas
		lacks bool
	}{
		{"most members are empty", Replicas{empty(1), empty(2), lacking(3, Unreachable)}, true},
		{"one member has the state", Replicas{empty(1), empty(2), has}, false},
		{"it may have moved to nodes that the catalog does not know", Replicas{lacking(1, Missing), lacking(2, Missing), lacking(3, Missing), lacking(4, Missing)}, false},
		{"it may have moved, and one member is left that never had the state", Replicas{lacking(1, Missing), lacking(2, Missing), empty(3)}, false},
		{"members are being loaded and say nothing yet", Replicas{{Node: 1, State: Running}, {Node: 2, State: Running}, {Node: 3, State: Running}}, false},
		{"a member has failed", Replicas{empty(1), lacking(2, Failed), lacking(3, Missing)}, false},
		{"empty members joined later", Replicas{empty(1), empty(4), empty(5), lacking(2, Unreachable)}, false},
	} {
		if got := c.found.lackState(first); got != c.lacks {
			t.Errorf("%s: it lacks its state: %t", c.what, got)
		}
	}
}

// A learner that has got nothing yet knows no voters. Operators must be told to give up, and not to wait.
func TestAReplicaWithoutAStateIsNoMajority(t *testing.T) {
	found := Replicas{lacking(1, Unreachable), lacking(2, Unreachable), answering(3, 0, consensus.Configuration{})}
	if _, err := found.Survivor(nil); !strings.Contains(fmt.Sprint(err), "nothing to recover from") {
		t.Errorf("the refusal is: %v", err)
	}
}
