package diagnostics

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/base/budget"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// backgroundReport is a view.Background that has no names yet.
type backgroundReport struct {
	Work       []string
	GivesWay   bool
	CatchingUp []ident.NodeID
	Remaining  time.Duration
}

// reportBackground returns nil if no work is running.
func reportBackground(b engine.Background) *backgroundReport {
	if len(b.Running) == 0 {
		return nil
	}
	r := &backgroundReport{GivesWay: b.GivesWay(), CatchingUp: b.CatchingUp, Remaining: b.Remaining}
	for _, w := range b.Running {
		r.Work = append(r.Work, w.String())
	}
	return r
}

func viewBackground(reports map[ident.NodeID]*backgroundReport, ns catalog.Names) (all []view.Background) {
	for node, r := range reports {
		if r != nil {
			all = append(all, view.Background{
				Node: ns.Of(node), Work: r.Work, GivesWay: r.GivesWay,
				CatchingUp: ns.AllOf(r.CatchingUp), CatchUpSeconds: r.Remaining.Round(time.Millisecond).Seconds(),
			})
		}
	}
	slices.SortFunc(all, func(a, b view.Background) int { return cmp.Compare(a.Node, b.Node) })
	return all
}

// overloadProblems says what the calls of an overloaded node wait for. Work within the budget has been cut to its
// minimum by then, but moves, restores and index builds are outside it.
func overloadProblems(node string, o budget.Overload) []view.Problem {
	const top = "fleetctl top"
	var reason, remedy string
	switch {
	case o.Wait > 0 && o.Wait >= o.Sync:
		reason = fmt.Sprintf("calls wait about %s for a CPU", o.Wait.Round(10*time.Millisecond))
		remedy = "give it more CPU"
	case o.Sync > 0:
		reason = fmt.Sprintf("commands wait about %s for each sync of its log", o.Sync.Round(10*time.Millisecond))
		remedy = "give it a faster disk"
	default:
		return nil
	}
	return []view.Problem{{
		Kind: "node_overloaded", Thing: node, Reason: "it has been overloaded for 30 s or more: " + reason,
		Remedy: remedy + ", add nodes, or send fewer calls; to see the busiest groups: " + top, Command: top,
	}}
}
