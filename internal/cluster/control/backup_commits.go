package control

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/cluster/backup"
	"github.com/raftfleet/raftfleet/internal/replica/coordinator"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
)

// A transaction is acknowledged when its coordinator has decided, and its participants hear of that later. One that is restored without the
// coordinator drops its lock. So before its cut, a backup has each node finish the commits that are open in its members. Both sides of a transaction
// do that, since either may be out of reach.

const (
	// commitsTimeout allows for an overloaded fleet, because an increment that gives up is no point.
	commitsTimeout = 10 * time.Second
	commitsAtOnce  = 256
	// mostNamed is how many groups a warning names.
	mostNamed = 10
)

// openCommits is what finishCommits has left.
type openCommits struct {
	participants []string
	unchecked    []ident.NodeID // they have not answered
}

// finishCommits lets the selected groups apply the transactions that were committed before the call.
func (ctl *Backups) finishCommits(ctx context.Context, selected view.Selection) (left openCommits) {
	selected.Type = "" // a coordinator knows only names
	request := rpc.EncodeRequest(rpc.OpForward, Request{Commits: &selected})
	rpc.AskAll(ctx, ctl.Client, append(ctl.Peers.Active(), ctl.ID), request, commitsTimeout+time.Second, func(node ident.NodeID, names []string, err error) {
		if left.participants = append(left.participants, names...); err != nil {
			left.unchecked = append(left.unchecked, node)
		}
	})
	return left
}

// serveCommits is one node's part of finishCommits. It returns the participants that are left, or an error if it could
// not look at all members.
func (ctl *Backups) serveCommits(ctx context.Context, selected view.Selection) (left []string, err error) {
	ctx, cancel := ctl.Exec.WithTimeout(ctx, commitsTimeout)
	defer cancel()
	open, err := ctl.findCommits(ctx)
	open = slices.DeleteFunc(open, func(o coordinator.OpenCommit) bool { return !selected.Has(o.Name, "") })
	left = make([]string, len(open))
	_ = ctl.Exec.Each(len(open), commitsAtOnce, func(i int) error {
		for open[i].Finish(ctx, ctl.courier.Poster) != nil {
			if !ctl.Exec.Sleep(ctx, settlePause) {
				left[i] = open[i].Name
				break
			}
		}
		return nil
	})
	return slices.DeleteFunc(left, func(name string) bool { return name == "" }), err
}

// findCommits looks at the members that may have a lock or a decision. For one that is busy, the other members and the
// other side remain. But a node that cannot load a member may have missed all of them, so that is an error.
func (ctl *Backups) findCommits(ctx context.Context) (open []coordinator.OpenCommit, err error) {
	groups := ctl.Directory.MayHaveCommits()
	var mu sync.Mutex
	err = ctl.Exec.Each(len(groups), commitsAtOnce, func(i int) error {
		return ctl.Calls.ReadAnyLedger(ctx, groups[i], func(s *rsm.State) {
			some := ctl.courier.OpenCommits(groups[i], s)
			mu.Lock()
			defer mu.Unlock()
			open = append(open, some...)
		})
	})
	return open, err
}

// judgeCommits adds the open commits to a verdict. The backup lacks nothing because of them if all groups are restored together.
func (ctl *Backups) judgeCommits(v *backup.Verdict, left openCommits, c cut) {
	var who []string
	if names := slices.Compact(slices.Sorted(slices.Values(left.participants))); len(names) > mostNamed {
		who = append(who, fmt.Sprintf("the groups %q and %d more", names[:mostNamed], len(names)-mostNamed))
	} else if len(names) > 0 {
		who = append(who, fmt.Sprintf("the groups %q", names))
	}
	for _, node := range c.hosts {
		if c.told[node] && slices.Contains(left.unchecked, node) { // the others are down, or checkCut names them
			who, v.Disturbed = append(who, "groups on node "+ctl.nodeNames().Of(node)), true
		}
	}
	if len(who) > 0 {
		v.Unconfirmed = append(v.Unconfirmed, strings.Join(who, ", ")+
			" may not have heard that a transaction is committed, and lose their part if they are restored without its coordinator")
	}
}
