package erase

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// Why a node gives no report.
const (
	noAnswer = "it does not answer, and erases when it returns"
	notBegun = "it has not heard of the erase: activate it"
)

// Request asks for an erase, from any node. It returns the number of one that begins after the call.
func (e *Eraser) Request(ctx context.Context) (number uint64, err error) {
	b, err := e.Router.AtCatalog(ctx, rpc.EncodeRequest(rpc.OpErase, request{Want: true}), true, rpc.ServeTimeout)
	if err == nil {
		err = rpc.DecodeBody(b, &number)
	}
	return number, err
}

func (e *Eraser) want(ctx context.Context) (uint64, error) {
	if e.Catalog.View() == nil {
		return 0, group.ErrNoMember
	}
	c, err := e.current(ctx)
	if err != nil {
		return 0, err
	}
	number := c.Erases().Begun.Number + 1
	_, err = e.Router.ProposeTo(ctx, c.ID(), catalog.WantErase())
	return number, err
}

// Progress asks all nodes how far they are. It needs a copy of the catalog.
func (e *Eraser) Progress(ctx context.Context) (view.Erase, error) {
	c, err := e.current(ctx)
	if err != nil {
		return view.Erase{}, fmt.Errorf("%w: %w", err, rpc.ErrNobodyToAsk)
	}
	s := c.Erases()
	p := view.Erase{Begun: s.Begun.Number, Completed: s.Completed.Number, Running: s.Wanted}
	if all := c.HistoryPolicies(e.Clock.Now()); len(all) > 0 {
		p.History = all
	}
	if p.Completed > 0 {
		p.ErasedBefore = time.Unix(0, s.Completed.Time).UTC()
	}
	if s.Open() {
		all := e.survey(ctx, c, s.Begun)
		p.Nodes, p.Running = describe(c, all), s.Wanted || !all.blocked() || c.Erases() != s
	}
	return p, nil
}

// reports has a report for each node of the catalog.
type reports map[ident.NodeID]report

func (e *Eraser) survey(ctx context.Context, c catalog.View, of catalog.Erase) reports {
	var nodes []ident.NodeID
	for _, n := range c.Nodes() {
		nodes = append(nodes, n.ID)
	}
	all, unswept := make(reports), c.Erases().Unswept
	rpc.AskAll(ctx, e.Client, nodes, rpc.EncodeRequest(rpc.OpErase, request{}), rpc.AskTimeout, func(from ident.NodeID, r report, err error) {
		switch {
		case err != nil:
			r = report{Blocked: noAnswer}
		case r.Erase != of && e.since(of) > blockedAfter:
			r = report{Blocked: notBegun}
		case r.Erase != of:
			r = report{}
		case r.Done && unswept != "":
			r.Done, r.Blocked = false, unswept
		}
		all[from] = r
	})
	return all
}

func (e *Eraser) since(of catalog.Erase) time.Duration {
	return e.Clock.Now().Sub(time.Unix(0, of.Time))
}

func (all reports) done() bool {
	for _, r := range all {
		if !r.Done {
			return false
		}
	}
	return true
}

// blocked reports whether some nodes are blocked, and all others are done.
func (all reports) blocked() bool {
	for _, r := range all {
		if !r.Done && r.Blocked == "" {
			return false
		}
	}
	return !all.done()
}

func describe(c catalog.View, all reports) (nodes []view.NodeErase) {
	names := catalog.NamesOf(c.Nodes())
	for id, r := range all {
		nodes = append(nodes, view.NodeErase{Node: names.Of(id), Done: r.Done, Left: r.Left, Blocked: r.Blocked})
	}
	slices.SortFunc(nodes, func(a, b view.NodeErase) int { return strings.Compare(a.Node, b.Node) })
	return nodes
}

// lead begins and completes erases while this node leads the catalog.
func (e *Eraser) lead(ctx context.Context) {
	for {
		changed, s, wait := e.Catalog.Changed(), e.Erases(), min(e.Every, time.Minute)
		if s.Open() || e.isDue(s) {
			changed, wait = nil, pause
			if info, _ := e.Directory.Info(e.Catalog.Group()); info.Leader == e.Client.Self && e.decide(ctx) != nil {
				wait = time.Second
			}
		}
		if e.Exec.Await(ctx, wait, changed) != nil {
			return
		}
	}
}

// isDue reports whether another erase should begin. A time far in the future is that of a wrong clock.
func (e *Eraser) isDue(s catalog.Erases) bool {
	return s.Wanted || e.isScheduled(s)
}

func (e *Eraser) isScheduled(s catalog.Erases) bool {
	return e.Every > 0 && e.since(s.Begun).Abs() >= e.Every && e.Versions.Assumes(feature.ScheduledErases)
}

var errBlocked = errors.New("the erase is blocked")

// decide takes the next step of the catalog's leader, if there is one.
func (e *Eraser) decide(life context.Context) error {
	ctx, cancel := e.Exec.WithTimeout(life, 2*rpc.ServeTimeout)
	defer cancel()
	c, err := e.current(ctx)
	if err != nil {
		return err
	}
	s := c.Erases()
	record := func(command catalog.Command, kind string, number uint64) error {
		if now := c.Erases(); now.Begun != s.Begun || now.Completed != s.Completed {
			return nil // another node has led meanwhile
		}
		_, err := e.Router.Decide(ctx, c.ID(), command)
		if err == nil && kind != "" {
			e.Events.Add(view.Event{Kind: kind, Detail: fmt.Sprintf("erase %d", number)})
		}
		return err
	}
	if s.Sweeping {
		failure := e.forgetKeys(life)
		ctx, cancel = e.Exec.WithTimeout(life, rpc.ServeTimeout)
		defer cancel()
		return record(catalog.EraseSwept(failure), "", 0)
	}
	if s.Open() {
		switch first := e.survey(ctx, c, s.Begun); {
		case first.done():
			// The nodes have answered at different times. Equal answers show that all were done between the two surveys.
			now, err := e.current(ctx)
			if err != nil || !maps.Equal(first, e.survey(ctx, now, s.Begun)) {
				return err
			}
			return record(s.Begun.Complete(), "erase_completed", s.Begun.Number)
		case !first.blocked():
			return nil
		}
		err = errBlocked
	}
	if !e.isDue(s) && !e.unblocked(life, s) {
		return err
	}
	next := catalog.Erase{Number: s.Begun.Number + 1, Time: e.Clock.Now().UnixNano()}
	// Manual erases put the scheduled one off, so the first erase of each period stands in for it.
	if every := int64(e.Every); e.DropHistory != nil && every > 0 && (e.isScheduled(s) || next.Time/every != s.Begun.Time/every) {
		if err := e.DropHistory(life); err != nil {
			e.Log.Error("the scheduled erase begins although some history was not dropped; the next one tries again", "error", err)
		}
	}
	ctx, cancel = e.Exec.WithTimeout(life, rpc.ServeTimeout)
	defer cancel()
	if e.Indexes.Any(ctx) || s.Unswept != "" {
		return record(next.BeginSweeping(), "erase_begun", next.Number)
	}
	return record(next.Begin(), "erase_begun", next.Number)
}
