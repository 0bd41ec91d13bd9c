package erase

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/budget"
	"github.com/raftfleet/raftfleet/internal/base/calloption"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/replica/engine/damage"
	"github.com/raftfleet/raftfleet/internal/replica/engine/erasure"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

const (
	// pageMembers is how many members share their requests to other nodes.
	pageMembers = 2048
	// parallelMembers is how many are worked on at a time. Their snapshots share syncs.
	parallelMembers = 32
)

// member is a member of this node whose snapshot or log may have deleted data.
type member struct {
	group ident.GroupID
	id    ident.MemberID
	goal  uint64 // its group had committed nothing above it when the erase began; 0 while unknown
	saved uint64 // its snapshot has reached it, and it is at least goal; 0 before that
	cut   uint64 // see erasure.Eraser.SaveFrom
}

var (
	errRemoved    = errors.New("it was removed or has ended, and its member is not deleted yet")
	errLoading    = errors.New("it is being restored or recovered, or is a copy that an interrupted attempt has left")
	errNoMajority = errors.New("most of its voters do not answer")
)

// advanceAll takes the next steps of all members that are left. It returns why the first one is still left.
func (r *run) advanceAll(ctx context.Context, c catalog.View) (first error) {
	var kept []member
	unseen, silent := len(r.left), make(map[ident.NodeID]bool)
	for page := range slices.Chunk(r.left, pageMembers) {
		if !r.goesOn(ctx) {
			return context.Canceled
		}
		var errs []error
		err := r.Maintenance.Budget().Do(ctx, budget.Erases, func() error {
			errs = r.findGoals(ctx, page, silent)
			return r.Exec.Each(len(page), parallelMembers, func(i int) error {
				errs[i] = r.advance(ctx, c, &page[i], errs[i])
				return nil
			})
		})
		if err != nil {
			return err
		}
		for i, err := range errs {
			if err == nil {
				r.progressed()
			} else if kept = append(kept, page[i]); first == nil {
				info, _ := r.Directory.Info(page[i].group)
				first = fmt.Errorf("group %q: %w", info.Name, err)
			}
		}
		if unseen -= len(page); !r.stalls() {
			r.publish(len(kept)+unseen, "")
		}
	}
	r.left = kept
	return first
}

// advance returns nil if a member has nothing old any more, or is gone. noGoal is its error of findGoals.
func (r *run) advance(ctx context.Context, c catalog.View, m *member, noGoal error) (err error) {
	info, _ := r.Directory.Info(m.group)
	g, exists := c.GroupByID(m.group)
	switch {
	case info.Member != m.id:
		return nil
	case !exists:
		return errRemoved
	case g.Phase == catalog.Loading:
		return errLoading
	case info.Failed != nil:
		return info.Failed
	case m.goal == 0:
		err = noGoal
	case m.saved == 0:
		m.saved, err = r.Maintenance.SaveFrom(ctx, m.group, m.goal, g.Phase == catalog.Archived, &m.cut)
	}
	switch {
	case err == nil:
		return r.Maintenance.CompactTo(ctx, m.group, m.saved)
	case errors.Is(err, protocol.ErrEnded) && g.Phase == catalog.Archived:
		return nil
	case errors.Is(err, erasure.ErrBehind), damage.Is(err): // a damaged member fails when it is loaded, and is rebuilt
		r.Maintenance.SeekLeader(m.group)
	case errors.Is(err, erasure.ErrKeepsCopy) && r.Clock.Cut()%2 == 0:
		r.endCut(ctx, g)
	}
	return err
}

// endCut sends a group an empty request. Any request tells it that the backup is over.
func (r *run) endCut(ctx context.Context, g *catalog.Group) {
	ctx, cancel := r.Exec.WithTimeout(ctx, rpc.AskTimeout)
	defer cancel()
	nothing := protocol.Chores(nil)
	nothing.Cut = r.Clock.Cut()
	_, _ = r.Router.Command(ctx, r.Exec.Now(), g.Name, nothing.Encode(), func(calloption.Options) calloption.Options {
		return calloption.Options{Request: true, Group: g.ID}
	})
}

// findGoals asks the voters how far their logs go. Unlike a read index, that wakes no group. A goal may be an entry that is never committed, so it asks
// again until the member is saved, and keeps the lowest. It asks no node in silent, and adds those that do not answer.
func (r *run) findGoals(ctx context.Context, page []member, silent map[ident.NodeID]bool) []error {
	errs, own := make([]error, len(page)), make([]consensus.Status, len(page))
	_ = r.Exec.Each(len(page), parallelMembers, func(i int) error {
		if page[i].saved == 0 {
			s, err := r.Directory.Status(ctx, page[i].group)
			own[i], errs[i] = s.Core, err
		}
		return nil
	})
	places := make(map[ident.NodeID][]int)
	for i := range own {
		for _, v := range own[i].Config.Voters {
			if node := ident.NodeID(v.Node); !silent[node] {
				places[node] = append(places[node], i)
			}
		}
	}
	nodes := slices.Sorted(maps.Keys(places))
	answers := make([][]engine.LogEnd, len(nodes))
	_ = r.Exec.Each(len(nodes), parallelMembers, func(n int) error {
		var ask request
		for _, i := range places[nodes[n]] {
			ask.LogEnds = append(ask.LogEnds, page[i].group)
		}
		b, err := r.Client.Ask(ctx, nodes[n], rpc.EncodeRequest(rpc.OpErase, ask))
		if err != nil || rpc.DecodeBody(b, &answers[n]) != nil || len(answers[n]) != len(ask.LogEnds) {
			answers[n] = nil
		}
		return nil
	})
	ends := make([][]engine.LogEnd, len(page))
	for n, node := range nodes {
		silent[node] = answers[n] == nil
		for at, end := range answers[n] {
			i := places[node][at]
			ends[i] = append(ends[i], end)
		}
	}
	for i := range page {
		if goal, err := goalOf(&own[i], ends[i]); err != nil {
			errs[i] = cmp.Or(errs[i], err)
		} else {
			page[i].goal = min(goal, cmp.Or(page[i].goal, goal))
		}
	}
	return errs
}

// goalOf returns an index above which a group has committed nothing. Each entry after a committed configuration, up to and including the
// next configuration, is committed only when a majority of its voters has it.
func goalOf(own *consensus.Status, ends []engine.LogEnd) (goal uint64, _ error) {
	if own.Commit < own.ConfigIndex || slices.ContainsFunc(ends, func(e engine.LogEnd) bool { return e.Config > own.ConfigIndex }) {
		return 0, erasure.ErrBehind
	}
	answers := 0
	for _, v := range own.Config.Voters {
		if i := slices.IndexFunc(ends, func(e engine.LogEnd) bool { return e.Member == ident.MemberID(v.ID) }); i >= 0 {
			goal, answers = max(goal, ends[i].Last), answers+1
		}
	}
	if 2*answers <= len(own.Config.Voters) {
		return 0, errNoMajority
	}
	return max(goal, own.Commit), nil
}
