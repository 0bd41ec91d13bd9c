// Package bootstrap brings a node into a fleet and keeps it there.
//
// A fresh node looks for the fleet at its join addresses (find.go). If there is none, the listed nodes choose one that
// creates it (create.go, vote.go). Activate registers this process as the node (identity.go), gives it a copy of the
// catalog, and has the catalog list it as active. While the node runs, it reports changes of its addresses
// (addresses.go), and enters the fleet again if the fleet declared it dead (given_up.go).
package bootstrap

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/gossip"
	"github.com/raftfleet/raftfleet/internal/base/binfmt"
	"github.com/raftfleet/raftfleet/internal/base/errortable"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/cluster/events"
	"github.com/raftfleet/raftfleet/internal/cluster/feed"
	"github.com/raftfleet/raftfleet/internal/data/appversion"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/replica/engine/damage"
	"github.com/raftfleet/raftfleet/internal/replica/engine/liveness"
	"github.com/raftfleet/raftfleet/internal/routing/peers"
	"github.com/raftfleet/raftfleet/internal/routing/router"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/storage/incarnation"
	"github.com/raftfleet/raftfleet/internal/storage/rollback"
	"github.com/raftfleet/raftfleet/internal/storage/store"
	"github.com/raftfleet/raftfleet/internal/storage/wal"
	"github.com/raftfleet/raftfleet/placement"
)

// ErrNoFleet is returned when none of the join addresses led to a fleet in time.
var ErrNoFleet = errortable.ErrNoFleet

// Bootstrap brings a node into a fleet: it finds the fleet or creates one with other nodes, and registers this process
// as the node. While the node runs, Bootstrap keeps its addresses in the catalog up to date, and enters the fleet again
// if the fleet declared the node dead.
type Bootstrap struct {
	ID        ident.NodeID
	Boot      uint64            // a number drawn for this process
	Build     *appversion.Build // of this process
	Name      string
	Weight    int
	InMemory  bool
	Labels    map[string]string
	Join      []string
	FleetName string
	// FindsAddress says that the node's gossip address comes from DNS or from the machine's routes.
	FindsAddress bool
	GossipAddr   string // where gossip was told to listen
	Local        bool
	Folder       string // for messages
	Restored     string // Config.Restored; empty if it was applied to this folder before
	Rand         func(n int) int
	NewID        func() uint64
	Log          *slog.Logger
	Exec         *scheduler.Scope
	Store        store.Store
	Wal          *wal.Log
	Wire         rpc.Wire
	Lifecycle    *engine.Lifecycle
	Snapshots    *engine.Snapshots
	Directory    *engine.Directory
	Versions     *engine.Versions
	Client       *rpc.Client
	Peers        *peers.Peers
	Catalog      *catalog.Local
	Router       *router.Router
	Events       *events.Log
	Feed         *feed.Feed
	Holders      int // how many nodes hold the table
	// Advertise tells others this node's addresses, after they changed.
	Advertise func() error
	// ExplainUnreached adds to an error why other nodes cannot be connected to.
	ExplainUnreached func(error) error

	Guard    *rollback.Guard // set by RecordStart
	Starts   *incarnation.Tracker
	Voter    Voter
	Entering scheduler.Lock // held to create, enter or leave a fleet; guards the fields below
	Fleet    ident.FleetID
	zone     string
	renewed  time.Time // see renewPause

	drainedAt  atomic.Int64  // of the operator's drain under which Activate returned last, see ActivatedDrained
	entered    atomic.Bool   // see Entered
	enrolling  atomic.Bool   // see MayBeListed
	nameStored atomic.Bool   // see nameKey
	discarded  atomic.Uint64 // the member of the catalog that discardAhead has given up

	activations  activations
	skipsDNSWait atomic.Bool // the deadline of Activate leaves no time for listenForDNS
	failedVote   atomic.Pointer[error]

	role         role
	lastRestored string // the last Config.Restored of this folder

	following  sync.Mutex // held to follow another catalog, and to start or delete copies; guards replaced
	replaced   bool       // the node has a member of a former catalog
	superseded atomic.Pointer[Superseded]
}

// Activate lets the node get members of groups, see fleet.Node.Activate.
func (b *Bootstrap) Activate(ctx context.Context, zone string) error {
	ctx, end := b.beginActivation(ctx)
	defer end()
	if err := b.Entering.Lock(ctx, b.Exec); err != nil {
		return fmt.Errorf("fleet: activate node %s: it is being activated already: %w", b.Name, err)
	}
	defer b.Entering.Unlock()
	if b.Exec.Context().Err() != nil {
		return b.Exec.Err()
	}
	if b.zone != "" && b.zone != zone {
		return fmt.Errorf("fleet: node %s is active in zone %q, not %q: deactivate it first", b.Name, b.zone, zone)
	}
	if err := b.Peers.Gossip.UpdateMeta(func(m *gossip.Meta) { m.Zone = zone }); err != nil {
		return fmt.Errorf("fleet: zone %q: %w", zone, err)
	}
	if b.Fleet == 0 {
		if err := b.findFleet(ctx); err != nil {
			return err
		}
	}
	if err := b.takePart(ctx, zone); err != nil {
		return fmt.Errorf("fleet: activate node %s in fleet %s: %w", b.Name, b.Fleet, b.ExplainUnreached(err))
	}
	b.entered.Store(true)
	if me := b.listed(); me.Drained() {
		b.zone = zone
		b.drainedAt.Store(me.DrainedAt)
		b.tellState()
		return nil
	}
	if b.zone != zone {
		b.zone = zone
		b.Events.Add(view.Event{Kind: "node_active", Node: b.Name, Detail: "activated in zone " + zone})
	}
	return b.Peers.Gossip.UpdateMeta(func(m *gossip.Meta) { m.State = gossip.StateActive })
}

// Entered reports whether this process has entered the fleet. Until then, its copy of the catalog may be as old as its last run.
func (b *Bootstrap) Entered() bool { return b.entered.Load() }

// MayBeListed reports whether this process has sent its registration, whether or not it has got the answer.
func (b *Bootstrap) MayBeListed() bool { return b.enrolling.Load() }

// adopt records that this node belongs to a fleet. It never belongs to another one.
func (b *Bootstrap) adopt(fleet ident.FleetID) error {
	identity := b.Store.Identity()
	identity.Fleet = fleet
	if err := b.Store.SetIdentity(identity); err != nil {
		return fmt.Errorf("fleet: record that the node belongs to fleet %s: %w", fleet, err)
	}
	b.storeName()
	b.Wire.SetFleet(fleet)
	b.Fleet = fleet
	return b.Peers.Gossip.UpdateMeta(func(m *gossip.Meta) { m.Fleet = fleet })
}

// takePart enters the fleet, unless the catalog already lists the node as active in the zone.
func (b *Bootstrap) takePart(ctx context.Context, zone string) error {
	if b.zone == zone && b.isListed(zone) {
		// If the node registers again, the catalog records that it was gone. But if the fleet has forgotten the node,
		// its copy of the catalog gets no more changes, and the node must register. So the list counts only if the copy
		// is known to be up to date.
		asking, cancel := b.Exec.WithTimeout(ctx, rpc.AskTimeout)
		err := b.Router.AwaitCopy(asking)
		cancel()
		if err == nil && b.isListed(zone) {
			return nil
		}
	}
	if err := b.enter(ctx, zone); err != nil {
		return err
	}
	return b.confirmAmongAccepted(ctx)
}

// confirmAmongAccepted keeps Activate from succeeding with the help of nodes that are refused a moment later, at their first heartbeat. That
// can happen only while the catalog has the rules of a refused release. The rules of a recovered catalog may be low for other reasons.
func (b *Bootstrap) confirmAmongAccepted(ctx context.Context) error {
	if b.Catalog.Group() != ident.Catalog || feature.Accepts(feature.Version(b.Versions.RulesOf(ident.Catalog))) {
		return nil
	}
	for waited := time.Duration(0); waited < 2*liveness.NodeTimeout && b.Versions.AwaitsHeartbeats(); waited += liveness.HeartbeatInterval {
		if !b.Exec.Sleep(ctx, liveness.HeartbeatInterval) {
			return fmt.Errorf("wait for the heartbeats of the other nodes: %w", context.Cause(ctx))
		}
	}
	return b.Router.AwaitCopy(ctx)
}

// listed returns this node as its copy of the catalog has it, or the zero value.
func (b *Bootstrap) listed() (me catalog.Node) {
	if c := b.Catalog.CurrentView(); c != nil {
		me, _ = c.Node(b.ID)
	}
	return me
}

// isListed reports whether this node's copy of the catalog lists it in a zone, as active or as drained by an operator.
func (b *Bootstrap) isListed(zone string) bool {
	me := b.listed()
	return me.Zone == zone && (me.State == placement.Active || me.Drained() && me.State != placement.Dead && me.Member != 0)
}

// ActivatedDrained reports whether Activate has returned under the operator's drain that the node has now, and the node has not begun to
// leave since.
func (b *Bootstrap) ActivatedDrained(me *catalog.Node) bool {
	return me.Drained() && me.State != placement.Dead && b.drainedAt.Load() == me.DrainedAt
}

// Leaving records that the node has begun to drain itself.
func (b *Bootstrap) Leaving() { b.drainedAt.Store(0) }

// enter registers the node, gives it its copy of the catalog, and waits until
// the catalog lists it as active, unless an operator has drained it. If the catalog is recovered meanwhile, it begins again with the new one. It also does so if
// its member turns out to be damaged, unless that is a new one already.
func (b *Bootstrap) enter(ctx context.Context, zone string) error {
	for {
		of, renewed := b.Catalog.Group(), b.renewed
		err := b.enterCatalog(ctx, of, zone)
		if info, _ := b.Directory.Info(of); ctx.Err() == nil && errors.Is(err, consensus.ErrDiverged) && b.renewed.Equal(renewed) && (b.isAhead(info) || b.isDamaged(of)) {
			continue // the next attempt decides about a member that was restored ahead of the fleet, or replaces it
		}
		foundLate := err != nil && ctx.Err() == nil && b.renewed.Equal(renewed) && b.isDamaged(of) && damage.Is(err)
		if !foundLate && !errors.Is(err, errReplaced) {
			return err
		}
	}
}

var errReplaced = errors.New("the catalog was recovered meanwhile")

func (b *Bootstrap) enterCatalog(ctx context.Context, of ident.GroupID, zone string) error {
	self := b.Peers.Gossip.Self()
	register := &catalog.RegisterNode{ID: b.ID, Name: b.Name, Zone: zone, Weight: b.Weight, Labels: placement.LabelsOf(b.Labels), InMemory: b.InMemory, Wire: self.Wire, Admin: self.Admin, Gossip: b.Peers.Gossip.Addr()}
	info, hosted := b.Directory.Info(of)
	if hosted && info.Failed == nil {
		// If the fleet declared this node dead, its member may still be a voter of the catalog, perhaps the only one
		// that has all entries. So the node asks to keep that member.
		register.Has = info.Member
	}
	renew := b.needsNewMember(of)
	b.enrolling.Store(true)
	me, err := b.register(ctx, of, register)
	if err == nil && renew && !me.Subscribes && (!hosted || info.Member == me.Member) {
		me, err = b.renewMember(ctx, of, register)
	}
	if b.Catalog.Group() != of {
		return errReplaced
	}
	if err != nil {
		return err
	}
	if me.Subscribes || b.Feed.Unchecked() {
		if err := b.subscribe(ctx, of); err != nil {
			return err
		}
	}
	if hosted && !me.Subscribes && info.Member != me.Member {
		// The fleet declared this node dead and gave it another member. The old one cannot continue.
		b.Catalog.Drop(of)
		if err := b.Lifecycle.Destroy(of); err != nil {
			return err
		}
		hosted = false
	}
	if !hosted && !me.Subscribes {
		if err := b.hostCatalog(ctx, of, me.Member); err != nil {
			return err
		}
	}
	for {
		changed := b.Catalog.Changed()
		// Once this node's copy of the catalog has the registration, it is new enough. The node gets members only when its build is
		// known, see KeepBuild.
		if b.Catalog.Group() != of {
			return errReplaced
		}
		if info, _ := b.Directory.Info(of); b.isAhead(info) && !me.Subscribes {
			if err := b.discardAhead(ctx, info); errors.Is(err, errNewerBackup) {
				return err
			} else if err == nil {
				return info.Failed
			}
		} else if c := b.Catalog.CurrentView(); c != nil {
			node, ok := c.Node(b.ID)
			registered := node.Member == me.Member || me.Subscribes && node.Member > me.Member // see SetRole
			if ok && registered && node.Zone == zone && !b.mustPublish(c) {
				drained := me.State == placement.Draining || me.State == placement.Inactive // only an operator's drain outlasts a registration
				if drained || me.State == placement.Active && (node.State == placement.Active || node.Drained()) {
					return errors.Join(b.Router.AwaitCopy(ctx), b.dropReplaced())
				}
				if me.State != placement.Active {
					if me, err = b.becomeActive(ctx, of, me, register); err != nil {
						return err
					}
					continue
				}
			}
		}
		info, _ := b.Directory.Info(of)
		if !me.Subscribes && (damage.Is(info.Failed) || errors.Is(info.Failed, binfmt.ErrUnknownVersion)) {
			return info.Failed // the copy changes no more
		}
		if err := b.Exec.Await(ctx, damageCheck, changed); err != nil {
			return fmt.Errorf("wait for a copy of the catalog: %w", err)
		}
	}
}

// becomeActive changes the node's state in the catalog to active, for instance from joining or suspect, and returns the
// node as it is then. A node that was gone keeps the members that it still has. The planner gives it new ones only
// after it has stayed for a while.
func (b *Bootstrap) becomeActive(ctx context.Context, of ident.GroupID, me *catalog.Node, register *catalog.RegisterNode) (*catalog.Node, error) {
	set := &catalog.SetNodeState{ID: b.ID, To: placement.Active, IfState: []placement.State{me.State}}
	result, err := b.Router.Retry(ctx, func(ctx context.Context) ([]byte, error) { return b.Router.Propose(ctx, set) })
	if err == nil {
		return set.Result(result)
	}
	if !errors.Is(err, catalog.ErrStateMoved) {
		return nil, err
	}
	// The planner has changed the state meanwhile. Registering again returns the node as it is now.
	return b.register(ctx, of, register)
}

// hostCatalog starts this node's member of the catalog. The catalog's leader adds the member as a learner, because the
// node is registered.
func (b *Bootstrap) hostCatalog(ctx context.Context, of ident.GroupID, member ident.MemberID) error {
	var last error = rpc.ErrNobodyToAsk
	for {
		changed := b.Peers.Changed()
		if b.Catalog.Group() != of {
			return errReplaced
		}
		for _, id := range b.Router.Holders() {
			body, err := b.Client.Ask(ctx, id, rpc.EncodeRequest(rpc.OpEnter, enterRequest{b.ID}))
			if err != nil {
				last = err
				continue
			}
			var r engine.Spec
			if err := rpc.DecodeBody(body, &r); err != nil {
				return err
			}
			if r.Group != of {
				last = fmt.Errorf("node %s follows catalog %s, and this node %s", id, r.Group, of)
				continue
			}
			r.Member = member
			return b.startCopy(r)
		}
		if err := b.Exec.Await(ctx, 200*time.Millisecond, changed); err != nil {
			return fmt.Errorf("%w; last: %w", err, last)
		}
	}
}

// ServeEnter answers rpc.OpEnter with the description of this node's member of the catalog. All members begin alike.
func (b *Bootstrap) ServeEnter() (engine.Spec, error) {
	spec, ok := b.Directory.Spec(b.Catalog.Group())
	if !ok {
		return spec, rpc.ErrNotActive
	}
	return spec, nil
}

// Left records, here and in gossip, that the node is no longer active in the fleet.
func (b *Bootstrap) Left(ctx context.Context) error {
	if err := b.Entering.Lock(ctx, b.Exec); err != nil {
		return err
	}
	defer b.Entering.Unlock()
	b.zone = ""
	return b.Peers.Gossip.UpdateMeta(func(m *gossip.Meta) { m.State = gossip.StateInactive })
}

// FollowGossip runs until ctx ends. On a node without a fleet, it adopts the fleet that gossip finds, so that the node
// can call groups before it is activated. It also copies the node's state from the catalog into gossip when it changes,
// for instance after a drain.
func (b *Bootstrap) FollowGossip(ctx context.Context) {
	for {
		heard, changed := b.Peers.Changed(), b.Catalog.Changed()
		var wait time.Duration
		if b.Peers.Gossip.Self().Fleet == 0 && b.Obstacle() != nil {
			wait = max(b.listensFor(), 0) // the decision may change when the node has listened long enough
		}
		b.meetFleet()
		b.tellState()
		if b.Exec.Await(ctx, wait, heard, changed) != nil {
			return
		}
	}
}

// meetFleet adopts the fleet that gossip found at the join addresses, unless the node is in a fleet or has begun to
// create one.
func (b *Bootstrap) meetFleet() {
	if len(b.Join) == 0 || !b.Entering.TryLock() {
		return // there is nothing to find, or Activate finds it
	}
	defer b.Entering.Unlock()
	if b.Fleet != 0 {
		return
	}
	if begun, _ := b.Store.Get(creatingKey); len(begun) == 8 {
		return
	}
	if fleet, _ := b.decide(); fleet != 0 {
		if err := b.adopt(fleet); err != nil {
			b.Log.Error("the fleet that was met could not be joined", "fleet", fleet, "error", err)
		}
	}
}

// tellState copies the state of this node from the catalog into gossip.
func (b *Bootstrap) tellState() {
	c := b.Catalog.View()
	if c == nil {
		return
	}
	node, ok := c.Node(b.ID)
	if !ok {
		return
	}
	state := gossip.StateInactive
	switch node.State {
	case placement.Active, placement.Suspect:
		state = gossip.StateActive
	case placement.Draining:
		state = gossip.StateDraining
	}
	if self := b.Peers.Gossip.Self(); self.State == state || self.State == gossip.StateLeaving {
		return
	}
	if err := b.Peers.Gossip.UpdateMeta(func(m *gossip.Meta) { m.State, m.Zone = state, node.Zone }); err != nil {
		b.Log.Warn("gossip was not told of the node's state", "state", state, "error", err)
	}
}

type enterRequest struct{ Node ident.NodeID }

// WasActivated reports whether this process or an earlier one has given the node a part in the fleet.
func (b *Bootstrap) WasActivated() bool {
	_, hosted := b.Directory.Info(b.Catalog.Group())
	return hosted || b.Catalog.Subscribes() || b.Feed.Unchecked()
}
