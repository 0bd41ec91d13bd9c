package control

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/cluster/replicastatus"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/replica/watchdog"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// A committed command that no member gets past is skipped as a group is recovered: a new group begins with the state of the most complete
// log, without that command. So all members skip it alike, and those that are away are deleted when they return, whatever they applied.
//
// Unlike a recovery, a skip needs a majority of the voters. They are fenced before their logs are compared, so the chosen log has every
// entry that was committed or ever will be.

// SkipRequest skips commands in the log of a group.
type SkipRequest struct {
	Name    string
	At      []watchdog.Position // ascending, at least one
	Through string              // the name of the node that the operator asked
}

// ReleaseRequest starts the members of a group that their nodes have set aside.
type ReleaseRequest struct{ Name string }

// haltRequest is the body of rpc.OpHalt.
type haltRequest struct {
	Group ident.GroupID
	engine.HaltRequest
}

// halted is a replica, and where it has stopped.
type halted struct {
	Replica
	engine.Halt
}

func (ctl *Recoveries) skipCommands(ctx context.Context, r *SkipRequest) error {
	if len(r.At) == 0 || !slices.IsSorted(r.At) {
		return rpc.ErrMalformedRequest
	}
	g, err := ctl.usedGroup(ctx, r.Name)
	if err != nil {
		return err
	}
	c := ctl.Catalog.Load()
	if c == nil { // the copy is being replaced
		return rpc.ErrNobodyToAsk
	}
	ns := ctl.nodeNames()
	if _, err := skipFrom(ctl.halts(ctx, g, engine.HaltRequest{}), r.At, ns); err != nil {
		return err
	}
	if _, _, err := ctl.groups.chooseMembers(c, r.Name, g.Type, g.Replicas, catalog.Labels{}, "", true); err != nil {
		return err
	}
	ctl.halts(ctx, g, engine.HaltRequest{Stop: true}) // a leader that hangs would cancel the next phase, see Reopen
	how := fmt.Sprintf("an operator skipped %s through node %s", joinPositions(r.At), r.Through)
	ctl.Log.Warn("skipping a command", "group", r.Name, "group_id", g.ID, "how", how)
	err = ctl.replace(ctx, g, how, func(recovering *catalog.Group, use stateUser) error {
		from, err := skipFrom(ctl.halts(ctx, g, engine.HaltRequest{Fence: recovering.PhaseEpoch}), r.At, ns)
		if err != nil {
			return err
		}
		return ctl.states.read(ctx, from.Node, readRequest{Group: g.ID, Recovery: recovering.PhaseEpoch, Skip: r.At}, use)
	}, func(*catalog.Group) error { return nil })
	if err == nil {
		ctl.Events.Add(view.Event{Kind: "command_skipped", Group: g.Name, Detail: how})
	}
	return err
}

func (ctl *Recoveries) usedGroup(ctx context.Context, name string) (*catalog.Group, error) {
	g, err := ctl.Router.GroupNow(ctx, name)
	if err != nil {
		return nil, err
	}
	return g, g.CheckUsed()
}

func joinPositions(all []watchdog.Position) string {
	var texts []string
	for _, p := range all {
		texts = append(texts, p.String())
	}
	return strings.Join(texts, " ")
}

// halts sends a request to every node that may have a replica of a group.
func (ctl *Recoveries) halts(ctx context.Context, g *catalog.Group, r engine.HaltRequest) (found []halted) {
	nodes := nodesOf(slices.Concat(g.Configured(), g.Target, g.Named))
	found = make([]halted, len(nodes))
	rpc.AskAll(ctx, ctl.Client, nodes, rpc.EncodeRequest(rpc.OpHalt, haltRequest{g.ID, r}), rpc.AskTimeout, func(node ident.NodeID, h engine.Halt, err error) {
		one := halted{Replica{Node: node, Err: err, Report: replicastatus.Report{Member: h.Member, Durable: h.Durable, DurableTerm: h.DurableTerm}}, h}
		if err == nil {
			one.Replica.Config, one.Err = consensus.DecodeConfiguration(h.Config)
		}
		if one.Err == nil {
			one.State = Running
		}
		found[slices.Index(nodes, node)] = one
	})
	return found
}

// skipFrom chooses the replica whose log continues without some commands, or refuses.
func skipFrom(found []halted, at []watchdog.Position, ns catalog.Names) (Replica, error) {
	var all Replicas
	var best Replica
	var stops []watchdog.Position
	for _, h := range found {
		if all = append(all, h.Replica); h.State != Running {
			continue
		}
		if h.Passed >= at[0] {
			return refuse("the member on node %s has applied the command at %s, so callers may have seen its result: run that node's build on the other nodes", ns.Of(h.Node), at[0])
		}
		if stops = append(stops, h.At...); best.Node == 0 || h.Report.MoreComplete(best.Report) {
			best = h.Replica
		}
	}
	slices.Sort(stops)
	switch stops = slices.Compact(stops); {
	case best.Node == 0:
		return refuse("none of its members answers: bring back the nodes %s", all.missing(ns))
	case len(stops) == 0:
		return refuse("no member that answers has stopped at a command of the log: see fleetctl doctor")
	case !slices.Contains(stops, at[0]):
		return refuse("its members have stopped at %s, not at %s", joinPositions(stops), at[0])
	}
	if there, of, quorum := all.quorum(&best.Config); !quorum {
		return refuse("%d of %d voters answer, and only a majority has all acknowledged commands: bring back the nodes %s", there, of, all.missing(ns))
	}
	return best, nil
}

func (ctl *Recoveries) releaseGroup(ctx context.Context, r *ReleaseRequest) error {
	g, err := ctl.usedGroup(ctx, r.Name)
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(ctl.halts(ctx, g, engine.HaltRequest{Release: true}), func(h halted) bool { return h.Released }) {
		return fmt.Errorf("no node that answers has set it aside: %w", catalog.ErrRefused)
	}
	return nil
}

func (ctl *Recoveries) serveHalt(ctx context.Context, r haltRequest) (engine.Halt, error) {
	if r.Group.IsCatalog() {
		return engine.Halt{}, fmt.Errorf("the catalog runs no commands of the program: %w", catalog.ErrRefused)
	}
	h, err := ctl.Snapshots.Halt(ctx, r.Group, r.HaltRequest)
	if c := ctl.Catalog.View(); err == nil && c != nil {
		if g, ok := c.GroupByID(r.Group); ok && RecoveryIsOver(g, r.Fence) { // the request came late, and nothing else would end the fence soon
			err = ctl.Unfence(g)
			return engine.Halt{}, errors.Join(fmt.Errorf("the skip was canceled: %w", catalog.ErrRefused), err)
		}
	}
	return h, err
}
