package diagnostics

import (
	"fmt"
	"slices"
	"strings"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/cluster/bootstrap"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// A node that has no copy of the catalog, and reaches no node with one, only knows its own state. It says why it has not joined
// a fleet yet.

// NotJoinedError is the error of requests that need a fleet.
type NotJoinedError struct {
	reason, remedy string
}

func (e *NotJoinedError) Error() string { return e.reason }

func (e *NotJoinedError) Unwrap() error { return rpc.ErrNotActive }

// Remedy returns what to do.
func (e *NotJoinedError) Remedy() string { return e.remedy }

// statusAlone returns the status of a node that reaches no copy of the catalog. last is the error of the last node that was
// asked, or nil.
func (in *Inspector) statusAlone(last error) view.Status {
	j, why := in.Joining(last)
	problem := view.Problem{Kind: "not_joined", Thing: in.name(), Reason: why.reason, Remedy: why.remedy}
	if in.catalogFailure() != "" {
		problem.Kind, problem.Thing = "member_failed", catalog.GroupName
	}
	s := view.Status{
		FleetID: in.Peers.Gossip.Self().Fleet, Node: in.name(), Nodes: []view.Node{}, Catalog: view.Catalog{Voters: []string{}},
		Problems: []view.Problem{problem}, Joining: j,
	}
	refused := in.refused()
	s.Problems = slices.Concat(s.Problems, refused.problems(), in.foreignProblems())
	refused.adviseUpgrade(s.Problems)
	return s
}

// catalogFailure returns why this node's member of the catalog failed, for example because another version of the program wrote its data. It
// is empty if the member runs, or if there is none.
func (in *Inspector) catalogFailure() string {
	if info, ok := in.Directory.Info(in.Catalog.Group()); ok && info.Failed != nil {
		return failure(info.Failed)
	}
	return ""
}

// Joining describes the progress of joining a fleet.
func (in *Inspector) Joining(last error) (*view.Joining, *NotJoinedError) {
	self := in.Peers.Gossip.Self()
	j := &view.Joining{State: view.JoiningSearches, Zone: self.Zone, Join: append([]string{}, in.Join...), Errors: []view.JoinError{}}
	switch {
	case self.Fleet != 0:
		j.State = view.JoiningEnters
	case self.Zone == "":
		j.State = view.JoiningNotActivated
	}
	l := in.Bootstrap.Listed()
	if l.Has(in.ID) && !self.JoinOnly {
		j.ListedSeen, j.ListedWanted = len(l.Fresh), l.Majority()
	}
	for _, s := range in.Peers.Gossip.Seeds() {
		if s.Err != nil {
			j.Errors = append(j.Errors, view.JoinError{Addr: s.Addr, Time: s.At.UTC(), Reason: s.Err.Error()})
		}
	}
	return j, in.whyNotJoined(j, self.Fleet, l, last)
}

func (in *Inspector) whyNotJoined(j *view.Joining, fleet ident.FleetID, l *bootstrap.ListedNodes, last error) *NotJoinedError {
	if why := in.catalogFailure(); why != "" {
		return &NotJoinedError{fmt.Sprintf("node %s cannot use its copy of the catalog: %s", in.name(), why), failedRemedy(in.name(), why)}
	}
	var b strings.Builder
	remedy := ""
	switch j.State {
	case view.JoiningEnters:
		fmt.Fprintf(&b, "node %s is of fleet %s and has no copy of its catalog yet", in.name(), fleet)
		remedy = "start the other nodes of the fleet, and check that they and this one reach each other"
	default:
		fmt.Fprintf(&b, "node %s is in no fleet yet", in.name())
		if j.State == view.JoiningNotActivated {
			b.WriteString(" and was not activated")
		}
		if obstacle := in.Bootstrap.Obstacle(); obstacle != nil {
			fmt.Fprintf(&b, "; %s", obstacle.Reason)
			remedy = obstacle.Remedy
			break
		}
		if l.Size == 0 {
			remedy = "activate it: without join addresses it creates a fleet"
			if j.State == view.JoiningSearches {
				fmt.Fprintf(&b, "; %v, and then creates one", bootstrap.ErrListening)
				remedy = "ask again in a moment"
			}
			break
		}
		fmt.Fprintf(&b, "; %v", l.Missing(in.ID))
		remedy = l.Remedy(in.ID)
	}
	if len(j.Join) > 0 {
		fmt.Fprintf(&b, "; it joins %s", joinList(j))
	}
	if last != nil && fleet != 0 { // without a fleet, it cannot ask anybody
		fmt.Fprintf(&b, "; last: %v", in.ExplainUnreached(last))
	}
	if err := in.Peers.Gossip.AddrError(); err != nil {
		return &NotJoinedError{fmt.Sprintf("node %s waits until others can reach it: %v", in.name(), err), addrRemedy}
	}
	return &NotJoinedError{b.String(), remedy}
}

// maxJoinNamed is the maximum number of join addresses in a sentence.
const maxJoinNamed = 5

// joinList lists the join addresses with their errors.
func joinList(j *view.Joining) string {
	why := make(map[string]string)
	for _, e := range j.Errors {
		why[e.Addr] = " (" + e.Reason + ")"
	}
	var named []string
	for i, addr := range j.Join {
		if i == maxJoinNamed {
			named = append(named, fmt.Sprintf("%d more", len(j.Join)-i))
			break
		}
		named = append(named, addr+why[addr])
	}
	return strings.Join(named, ", ")
}
