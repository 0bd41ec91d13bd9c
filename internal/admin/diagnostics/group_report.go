package diagnostics

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/effects"
	"github.com/raftfleet/raftfleet/internal/replica/engine/applier"
	"github.com/raftfleet/raftfleet/internal/routing/failurerate"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// about leaves the items of one group, or all if only is empty.
func about[T any](only string, items []T, groupOf func(T) string) []T {
	return slices.DeleteFunc(items, func(item T) bool { return only != "" && groupOf(item) != only })
}

func thingOf(p view.Problem) string            { return p.Thing }
func calledGroup(f failurerate.Failing) string { return f.Group }

// groupReport is the part of a report that is about one group. It also has what the whole report leaves out because many groups have the same problem.
func (in *Inspector) groupReport(name string) report {
	return report{
		Problems: about(name, in.groupProblems(name), thingOf),
		Calls:    about(name, in.Outcomes.Failing(), calledGroup),
	}
}

// addReported adds the problems that the nodes report about a group. It asks all nodes, since any of them may call the group.
func (in *Inspector) addReported(ctx context.Context, v *view.GroupStatus, ns catalog.Names) {
	problems, calls := make(map[ident.NodeID][]view.Problem), make(map[ident.NodeID][]failurerate.Failing)
	request := append([]byte{byte(rpc.OpReport)}, v.Name...)
	askAll(ctx, in, request, func() report { return in.groupReport(v.Name) }, func(node ident.NodeID, r report, err error) {
		if err == nil {
			problems[node], calls[node] = r.Problems, r.Calls
		}
	})
	for _, node := range slices.Sorted(maps.Keys(problems)) {
		for _, p := range problems[node] {
			failed := p.Kind == "member_failed" && slices.ContainsFunc(v.Members, func(m view.Member) bool { return m.Failed != "" && m.Node == ns.Of(node) })
			if !failed && !slices.Contains(v.Problems, p) {
				v.Problems = append(v.Problems, p)
			}
		}
	}
	v.Problems = withoutFutileWaits(withoutExplainedTimers(v.Problems))
	v.Problems = append(v.Problems, callProblems(calls, ns, in.Exec.Now(), v.Problems, nil)...)
}

// groupProblems returns the problems of groups that only this node can know: of one group, or of all if only is empty.
func (in *Inspector) groupProblems(only string) []view.Problem {
	return slices.Concat(
		in.memberStateProblems(only), effectProblems(in.EffectRunner.FailingIn(effects.Filter{Group: only})), in.stuckEffectProblems(only),
		in.errandProblems(only), in.timerProblems(only), in.troubleProblems(only), in.bugProblems(only), in.tableProblems(only),
		in.failingTimerProblems(only),
	)
}

// viewLedger returns nil if the leader has not said what the ledger has.
func viewLedger(l *applier.PendingLedger, group string) *view.Ledger {
	if l == nil {
		return nil
	}
	v := &view.Ledger{Keys: l.Keys, MaxKeys: l.MaxKeys, Messages: l.Messages, Receivers: []view.Receiver{}, Decisions: l.Decisions}
	for _, r := range l.Receivers {
		v.Receivers = append(v.Receivers, view.Receiver{Group: r.To, Operation: r.Operation, Messages: r.Messages})
	}
	if l.Lock != "" {
		v.Lock = &view.TransactionLock{Transaction: l.Lock, Coordinator: cmp.Or(l.Coordinator, group), Since: l.LockedAt.UTC()}
		v.Lock.Hold = l.Coordinator == group // the lock of a coordinator names none
	}
	return v
}
