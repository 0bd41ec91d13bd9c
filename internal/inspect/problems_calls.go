package inspect

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/catalog"
	"github.com/raftfleet/raftfleet/internal/ident"
	"github.com/raftfleet/raftfleet/internal/outcomes"
	"github.com/raftfleet/raftfleet/internal/quote"
)

const (
	callsFailing = "calls_failing"
	timersLate   = "timers_late"
	memoryShort  = "memory_short"
)

// stopsGroup has the kinds of problems that say why a group serves neither calls nor timers.
var stopsGroup = []string{"no_leader", "no_quorum", "call_stuck", "state_mismatch", "removal_pending", "transaction_waiting"}

// explained reports whether other problems say already why the calls of a group fail.
func explained(f *outcomes.Failing, others []view.Problem) bool {
	return slices.ContainsFunc(others, func(p view.Problem) bool {
		switch {
		case f.Cause == outcomes.Disk && p.Kind == "disk_full", f.Cause == outcomes.Memory && p.Kind == memoryShort:
			return true
		case p.Thing != f.Group:
			return false
		}
		return slices.Contains(stopsGroup, p.Kind)
	})
}

// withoutExplainedTimers leaves out the late timers of groups that serve nothing.
func withoutExplainedTimers(problems []view.Problem) []view.Problem {
	stopped := make(map[string]bool)
	for _, p := range problems {
		if slices.Contains(stopsGroup, p.Kind) {
			stopped[p.Thing] = true
		}
	}
	return slices.DeleteFunc(problems, func(p view.Problem) bool { return p.Kind == timersLate && stopped[p.Thing] })
}

// callProblems makes one problem for each group whose calls fail at some nodes, unless it is explained by others or has no leader.
func callProblems(byNode map[ident.NodeID][]outcomes.Failing, ns catalog.Names, now time.Time, others []view.Problem, leaderless []*catalog.Group) (out []view.Problem) {
	type sum struct {
		outcomes.Failing
		nodes []string
		most  int64 // failures at the node whose cause is shown
	}
	sums := make(map[string]*sum)
	for _, node := range slices.Sorted(maps.Keys(byNode)) {
		for _, f := range byNode[node] {
			if explained(&f, others) {
				continue
			}
			s := sums[f.Group]
			if s == nil {
				s = &sum{Failing: outcomes.Failing{Group: f.Group}}
				sums[f.Group] = s
			}
			if f.Failed > s.most {
				s.most, s.Cause, s.Error = f.Failed, f.Cause, f.Error
			}
			s.Failed, s.Calls, s.For, s.nodes = s.Failed+f.Failed, s.Calls+f.Calls, max(s.For, f.For), append(s.nodes, ns.Of(node))
		}
	}
	for _, g := range leaderless { // only some of them are named in others
		delete(sums, g.Name)
	}
	worst := slices.SortedFunc(maps.Values(sums), func(a, b *sum) int { return cmp.Or(cmp.Compare(b.Failed, a.Failed), cmp.Compare(a.Group, b.Group)) })
	for i, s := range worst {
		p := view.Problem{Kind: callsFailing, Thing: cmp.Or(s.Group, "groups"), Since: now.Add(-s.For).UTC().Truncate(time.Second)}
		p.Remedy, p.Command = remedyOfCalls(s.Cause, s.Group)
		slices.Sort(s.nodes)
		switch at := first(s.nodes, 3); {
		case i == maxProblems:
			p.Thing, p.Reason = "groups", fmt.Sprintf("most calls of %s fail, such as those of %q: %s", count(len(worst)-i, "more group"), s.Group, firstLine(s.Error))
			return append(out, p)
		case s.Group == "":
			p.Reason = fmt.Sprintf("%s of various groups failed at %s in the last 30 s: %s", count(int(s.Failed), "call"), at, firstLine(s.Error))
		default:
			p.Reason = fmt.Sprintf("%d of its %s at %s failed in the last 30 s: %s", s.Failed, count(int(s.Calls), "call"), at, firstLine(s.Error))
		}
		out = append(out, p)
	}
	return out
}

// remedyOfCalls has a remedy for every cause, also for those of a later release. The group may be empty.
func remedyOfCalls(cause outcomes.Cause, group string) (remedy, command string) {
	const top = "fleetctl top"
	show, messages := top, "fleetctl message ls"
	if group != "" {
		show, messages = "fleetctl group show "+quote.Operand(group), messages+" "+quote.Operand(group)
	}
	switch cause {
	case outcomes.Pending:
		return "let its effects succeed or cancel them, or spread its timers over more groups; see what it holds: " + show, show
	case outcomes.Messages:
		return "get its receivers back to work, or send fewer messages; see which ones wait: " + messages, messages
	case outcomes.Keys:
		return "raise the limit or shorten the time with KeepKeys, or spread the calls over more groups; keys expire by themselves", ""
	case outcomes.Groups:
		return "remove groups of this type, or raise MaxGroups or MaxLingering in its OnDemand", ""
	case outcomes.Sessions:
		return "call it from fewer processes, or raise MaxSessions or shorten SessionTTL in its configuration", ""
	case outcomes.StateSize:
		return "delete data in it, split it, or raise the type's MaxStateBytes", ""
	case outcomes.TableLimit:
		return "let each call read or change less; if its tables are full, delete rows or raise the type's MaxTableBytes; see their sizes: " + show, show
	case outcomes.Index:
		return "finish the deploy, wait until the index is built, or remove its duplicates; see its state: " + show, show
	case outcomes.Bug:
		return "deploy a fix; the log of its leader's node has the details, and a test with package grouptest finds the fault", ""
	case outcomes.Build:
		return "finish the deploy or take it back, so that all nodes run a build that can serve it; see docs/change.md", ""
	case outcomes.Transaction:
		return "get the other groups of its transactions back to work, or run fewer transactions on it at a time; see which one holds it: " + show, show
	case outcomes.Disk:
		return "free space on the disks of its nodes; see which they are: " + show, show
	case outcomes.Memory:
		return moreMemory, ""
	case outcomes.Overload:
		return "call it less often, make its commands faster, or spread its work over more groups or nodes; see the load, and who is refused: " + top, top
	case outcomes.Share:
		return "send it fewer or smaller requests at a time, or spread them over more nodes; see who is refused: " + top, top
	case outcomes.NoAnswer:
		return "check that its members work and that these nodes reach its leader, then its load and the callers' timeouts: " + show, show
	}
	return "fix what the error names; see its members: " + show, show
}
