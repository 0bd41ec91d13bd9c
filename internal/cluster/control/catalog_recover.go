package control

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/routing/router"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// CatalogRecovery replaces a catalog that has lost its quorum.
type CatalogRecovery struct {
	*Deps
	follower Follower
}

// A catalog without a quorum cannot be replaced by one of its own commands, as other groups are. So the node with the most complete
// copy starts a new group for it, of which it is the only voter, and which begins with that copy (package catalog, recovered.go).
// From the moment when this node records that it follows the new catalog, all nodes that talk to it do the same (package bootstrap,
// recovered.go). If the node crashes before that, nothing has changed. Of several recoveries at the same time only one gets so far
// (catalog_recover_rivals.go).

// CatalogRecoverRequest recovers a catalog that has lost the majority of its voters for good.
type CatalogRecoverRequest struct {
	Through string // the name of the node that the operator asked
	// IgnoreSilent also recovers it if a node that gossip hears does not say what it has. What only that node has is lost.
	IgnoreSilent bool
	// WithoutCopy also recovers it if no copy is left, see catalog_recover_head.go.
	WithoutCopy bool `msgpack:",omitempty"`
	// Chosen is set when another node found that this one has the most complete copy.
	Chosen bool
}

// RecoverCatalog recovers the catalog, on this node or on another one with a more complete copy.
func (ctl *CatalogRecovery) RecoverCatalog(ctx context.Context, r CatalogRecoverRequest) error {
	var found Replicas
	from, of, err := ctl.catalogSurvivor(ctx, r, &found)
	switch {
	case err != nil:
		return fmt.Errorf("recover the catalog: %w", err)
	case from.Node == ctl.ID:
		return ctl.recoverCatalogHere(ctx, of, found, r)
	case r.Chosen:
		return fmt.Errorf("node %s has a more complete copy of the catalog: try again: %w", from.Node, catalog.ErrRefused)
	}
	r.Chosen = true
	_, err = ctl.Client.AskFor(ctx, from.Node, rpc.EncodeRequest(rpc.OpRecoverCatalog, r), rpc.ServeTimeout)
	if err == nil {
		ctl.follower.FollowNewest(ctx)
	}
	return err
}

// PlanCatalogRecovery says what RecoverCatalog would do.
func (ctl *CatalogRecovery) PlanCatalogRecovery(ctx context.Context) (view.CatalogRecovery, error) {
	ns := ctl.nodeNames()
	var v view.CatalogRecovery
	var found Replicas
	from, _, err := ctl.catalogSurvivor(ctx, CatalogRecoverRequest{}, &found)
	if err != nil {
		v.Refused = strings.TrimSuffix(err.Error(), ": "+catalog.ErrRefused.Error())
	} else if ctl.Catalog.Subscribes() && from.Node != ctl.ID { // only that node can list the groups
		request := rpc.EncodeRequest(rpc.OpForward, Request{PlanRecovery: true})
		return rpc.Decoded[view.CatalogRecovery](ctl.Client.AskFor(ctx, from.Node, request, rpc.ServeTimeout))
	} else {
		v.Node = ns.Of(from.Node)
	}
	states := map[ReplicaState]string{Running: view.CopyThere, Missing: view.CopyMissing, Failed: view.CopyFailed, Unreachable: view.CopyUnreachable, Unknown: view.CopySilent}
	newest, _ := found.newest()
	answers := make(map[ident.NodeID]bool)
	for _, r := range found {
		answers[r.Node] = r.answered()
		if r.State == Missing && ctl.subscribes(r.Node) {
			continue
		}
		voter := slices.ContainsFunc(slices.Concat(newest.Voters, newest.Outgoing), func(m consensus.Member) bool { return ident.NodeID(m.Node) == r.Node })
		v.Copies = append(v.Copies, view.CatalogCopy{Node: ns.Of(r.Node), State: states[r.State], Voter: voter, Term: r.Report.DurableTerm, Index: r.Report.Durable})
	}
	slices.SortFunc(v.Copies, func(a, b view.CatalogCopy) int { return cmp.Compare(a.Node, b.Node) })
	c := ctl.Catalog.Load()
	if c == nil {
		return v, ctx.Err()
	}
	for g := range c.EachGroup() {
		there := 0
		for _, m := range g.Configured() {
			if answers[m.Node] {
				there++
			}
		}
		if 2*there > len(g.Configured()) || g.Phase == catalog.Archived || g.Phase == catalog.Loading {
			continue
		}
		if v.WithoutMajorityCount++; len(v.WithoutMajority) < maxGroupsNamed {
			v.WithoutMajority = append(v.WithoutMajority, g.Name)
		}
	}
	return v, ctx.Err()
}

const maxGroupsNamed = 100

// catalogSurvivor asks all nodes for their copies of the catalog, and chooses the most complete one. found gets all answers.
func (ctl *CatalogRecovery) catalogSurvivor(
	ctx context.Context, asked CatalogRecoverRequest, found *Replicas,
) (from Replica, of ident.GroupID, err error) {
	ctl.follower.FollowNewest(ctx)
	of = ctl.Catalog.Group()
	// The member knows all others, also if this node has no copy yet: after a restart it may have to wait for a leader.
	s, err := ctl.Directory.Status(ctx, of)
	v := ctl.Catalog.View()
	subscribes := v != nil && v.Partial() && v.ID() == of
	if err != nil && !subscribes {
		return from, of, fmt.Errorf("node %s has no copy of the catalog, or waits for a new one: ask another node: %w", ctl.Name, catalog.ErrRefused)
	}
	nodes := ctl.Peers.Active()
	for _, m := range s.Core.Config.All() {
		if id := ident.NodeID(m.Node); !slices.Contains(nodes, id) {
			nodes = append(nodes, id)
		}
	}
	if subscribes {
		for _, n := range v.Nodes() {
			if n.HoldsTable() && !slices.Contains(nodes, n.ID) {
				nodes = append(nodes, n.ID)
			}
		}
	}
	all := ctl.replicasOn(ctx, of, nodes, func(catalog.Member) bool { return true })
	*found = slices.Clone(all)
	if err := ctx.Err(); err != nil {
		return from, of, err // a node that did not answer in time may be alive
	}
	if ctl.Catalog.Group() != of {
		return from, of, errRecoveredAlready
	}
	if asked.IgnoreSilent {
		for i := range all {
			if all[i].State == Unknown {
				all[i].State = Unreachable
			}
		}
	}
	if subscribes && !all.haveState() && !slices.ContainsFunc(all, func(r Replica) bool { return r.State == Unknown }) {
		from, err = ctl.newestHead(ctx, v, asked.WithoutCopy)
		return from, of, err
	}
	if from, err = all.Survivor(ctl.nodeNames()); err != nil {
		return from, of, err
	}
	for _, r := range all {
		if r.Node == ctl.ID && r.State == Running && !from.Report.MoreComplete(r.Report) {
			from = r // no need to ask another node
		}
	}
	return from, of, nil
}

var errRecoveredAlready = fmt.Errorf("the catalog was recovered already, and this node gets a copy of the new one: %w", catalog.ErrRefused)

// recoverCatalogHere replaces a catalog by one that begins with this node's copy. found is what the nodes said about theirs.
func (ctl *CatalogRecovery) recoverCatalogHere(ctx context.Context, of ident.GroupID, found Replicas, r CatalogRecoverRequest) error {
	own, _ := ctl.Directory.Info(of)
	hasCopy := found.haveState() || !r.WithoutCopy
	if v := ctl.Catalog.View(); !hasCopy && v != nil {
		me, _ := v.Node(ctl.ID)
		own.Member = me.Member
	}
	id := of.NextCatalog(ident.RecoveryBits(own.Member, ctl.Draw()))
	if id == 0 {
		return fmt.Errorf("the catalog was recovered %d times, which is the limit: %w", ident.MaxRecoveries, catalog.ErrRefused)
	}
	if c := ctl.Catalog.View(); c != nil {
		if wait := aheadOfClock(id.FirstGroup(c.NextGroup()), ctl.Clock.Now()); wait > 0 && !ctl.Exec.Sleep(ctx, wait) {
			return fmt.Errorf("recover the catalog: %w", cmp.Or(ctx.Err(), engine.ErrStopped))
		}
	}
	rules := ctl.highestRules(ctx) // before the new catalog starts, whose own rules are still the first
	ctl.Versions.Inherit(id, rules)
	err := ctl.Lifecycle.Start(engine.Spec{
		Group: id, Member: catalog.FirstMember, Name: catalog.GroupName, Type: catalog.RecoveredTypeName, Config: rsm.EncodeConfig(catalog.GroupConfig),
		InitialVoters: []engine.Peer{{Member: catalog.FirstMember, Node: ctl.ID}}, Created: ctl.Clock.Now().UnixNano(),
	})
	if err != nil {
		return errors.Join(fmt.Errorf("start the new catalog: %w", err), ctl.Lifecycle.Destroy(id))
	}
	if err := ctl.excludeRivals(ctx, of, id, found, r.IgnoreSilent); err != nil {
		return errors.Join(fmt.Errorf("recover the catalog: %w", err), ctl.Lifecycle.Destroy(id))
	}
	ctl.Log.Warn("recovering the catalog", "from", of, "to", id, "asked_through", r.Through)
	if !hasCopy {
		return ctl.recoverFromHead(ctx, of, id, r)
	}
	s, stream, err := ctl.Snapshots.ExportUnsafe(ctx, of, uint64(id))
	if err != nil {
		return errors.Join(fmt.Errorf("read this node's copy of the catalog: %w", err), ctl.Lifecycle.Destroy(id))
	}
	ctl.Versions.Inherit(id, max(rules, s.Rules)) // after a restart, the copy may not have applied them again
	state, err := rsm.MachineState(stream)
	if err == nil {
		err = ctl.loadCatalog(ctx, id, catalog.Position{Catalog: of, Index: s.Index}, state)
	}
	if err = errors.Join(err, stream.Close()); err == nil && ctl.Catalog.Group() == of {
		err = ctl.follower.FollowCatalog(id)
	}
	switch followed := ctl.Catalog.Group(); {
	case followed == of: // nothing has changed for any other node
		return errors.Join(fmt.Errorf("start the new catalog: %w", err), ctl.Snapshots.Unfence(of, uint64(id)), ctl.Lifecycle.Destroy(id))
	case followed != id: // by a node that this one did not reach
		return fmt.Errorf("recover the catalog: %w", errRecoveredAlready)
	case err != nil:
		return err
	}
	ctl.Events.Add(view.Event{Kind: "catalog_recovered", Node: ctl.Name, Detail: fmt.Sprintf("by an operator through node %s, from the copy on node %s at index %d of term %d", r.Through, ctl.Name, s.Index, s.Term)})
	return nil
}

// highestRules returns the highest cluster version that any reachable node has seen. The surviving copy of the catalog
// may be from before the last upgrade.
func (ctl *CatalogRecovery) highestRules(ctx context.Context) uint8 {
	rules, request := ctl.Versions.FleetRules(), rpc.EncodeRequest(rpc.OpFind, []string{})
	rpc.AskAll(ctx, ctl.Client, ctl.Peers.Active(), request, time.Second, func(_ ident.NodeID, f router.Found, _ error) {
		rules = max(rules, f.Rules)
	})
	return rules
}

// loadCatalog gives a new catalog on this node the state of the previous one.
func (ctl *CatalogRecovery) loadCatalog(ctx context.Context, id ident.GroupID, from catalog.Position, state io.Reader) error {
	size := uint64(0)
	for {
		part, err := io.ReadAll(io.LimitReader(state, catalog.MaxPart))
		if err != nil {
			return err
		}
		if len(part) == 0 {
			return ctl.proposeHere(ctx, id, &catalog.RecoverCatalog{ID: id, Size: size, From: from, Node: ctl.ID})
		}
		if err := ctl.proposeHere(ctx, id, &catalog.LoadPart{At: size, Part: part}); err != nil {
			return err
		}
		size += uint64(len(part))
	}
}

// proposeHere replicates a command in a catalog that only this node knows.
func (ctl *CatalogRecovery) proposeHere(ctx context.Context, id ident.GroupID, command catalog.Command) error {
	b, err := catalog.Encode(command)
	if err != nil {
		return err
	}
	for tries := 0; ; tries++ {
		var answer []byte
		err := ctl.Exec.Outcome(ctx, func(done func(error)) {
			ctl.Calls.Propose(id, engine.Proposal{Body: b}, func(result []byte, err error) {
				answer = result
				done(err)
			})
		})
		if err == nil {
			if answer, err = protocol.DecodeResult(answer); err == nil {
				_, err = catalog.DecodeAnswer(answer)
			}
			return err
		}
		if !router.Retriable(err) {
			return err
		}
		if err := ctl.Router.Backoff(ctx, tries, err); err != nil {
			return err
		}
	}
}
