// Package reconcile brings the groups of a fleet to the state that the catalog wants.
//
// Each node runs one [Reconciler]. It starts and removes members here as its copy of the catalog says, and takes the
// groups that it leads to their targets, one safe step at a time. On the node that leads the catalog it also plans: it
// calls package planner, commits its decisions, and starts leadership transfers.
//
// A reconciler keeps no state that matters. After a restart or an election it finds the same catalog and the groups'
// own configurations, and continues. The caller starts it with [Reconciler.Start] once gossip runs, and reports every
// change of a member to [Reconciler.MemberChanged].
package reconcile

import (
	"context"
	"log/slog"
	"sync/atomic"

	"github.com/raftfleet/raftfleet/cache"
	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/atomics"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/cluster/control"
	"github.com/raftfleet/raftfleet/internal/cluster/events"
	"github.com/raftfleet/raftfleet/internal/cluster/planner"
	"github.com/raftfleet/raftfleet/internal/cluster/replicastatus"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/routing/peers"
	"github.com/raftfleet/raftfleet/internal/routing/router"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/storage/store"
)

// Config has the parts of a node that a Reconciler works with. All are required.
type Config struct {
	ID        ident.NodeID
	Name      string
	Limits    planner.Limits // where the catalog's settings have none
	Log       *slog.Logger
	Exec      *scheduler.Scope
	Store     store.Store
	Calls     *engine.Calls
	Lifecycle *engine.Lifecycle
	Snapshots *engine.Snapshots
	Directory *engine.Directory
	Health    *engine.Health
	Clock     *engine.Clock
	Versions  *engine.Versions
	Client    *rpc.Client
	Peers     *peers.Peers
	Catalog   *catalog.Local
	Router    *router.Router
	Members   *replicastatus.Members
	Control   *control.Control
	Events    *events.Log
	CallTimes *CallTimes
	// CatalogChanged is called with this node's copy after it has changed. It must not block.
	CatalogChanged func(*catalog.Machine)
	// BeforeStart must succeed before members start.
	BeforeStart func(context.Context) error
	// AllRecorded is called when the host has every member that the catalog listed for it before the node started, unless the host
	// has damage.TrustNew.
	AllRecorded func() error
}

// Reconciler does the work of one node.
type Reconciler struct {
	Config
	queue          *queue
	transfers      pendingTransfers
	transferred    atomic.Int64 // see planner.View.Transferred
	silent         silentVoters
	rollCalls      rollCalls
	batches        batchQueue
	joined         joinedBatches
	started        scheduler.Signal // members were started
	startedEmpty   scheduler.Signal // among them were initial members of groups that begin with a state
	hosting        scheduler.Lock   // held to compare members with the catalog, and to start, plant or remove them
	followed       catalog.View     // the view that was compared last; guarded by hosting
	snapshotsFixed atomic.Bool      // an operator limits small snapshots too, so there are no seeds
	plan           atomic.Pointer[planner.Report]
	leadersChanged scheduler.Signal // a member here began or ceased to lead, or its group changed
	caughtUp       atomic.Bool      // the copy of the catalog is newer than the start of this node, see catchUpOnce
	damagedAsked   atomic.Uint32    // see damagedHere
	awaited        atomics.Map      // NodeIDs, see awaitPreferred
	unsuited       atomic.Bool      // some groups stay here because of the builds, see suited
	unhosted       atomics.Map      // GroupIDs whose type the program lacks, so that each is logged once
	deleted        atomics.Map      // GroupIDs, see toDo.deleted
}

// New returns a reconciler that does nothing yet.
func New(c Config) *Reconciler {
	return &Reconciler{
		Config: c, queue: newQueue(), batches: batchQueue{busy: make(map[ident.GroupID]bool)},
		transfers: pendingTransfers{announce: c.Health.AnnounceTransfers}, hosting: scheduler.NewLock(),
	}
}

// Start begins all work. It ends with the scope Config.Exec.
func (r *Reconciler) Start() {
	r.Lifecycle.SetMayLead(r.mayLead)
	r.Exec.Background(r.leadOn)
	r.Exec.Background(r.hostMembers)
	r.Exec.Background(r.catchUpOnce)
	r.Exec.Background(r.fetchFirstStates)
	r.Exec.Background(r.followCatalog)
	r.Exec.Background(r.advanceGroups)
	r.Exec.Background(r.runBatches)
	r.Exec.Background(r.runPlanner)
	r.Exec.Background(r.transferToPreferred)
}

// MemberChanged handles a change of a member on this node. The engine usually calls it on an event loop, so it does not block.
func (r *Reconciler) MemberChanged(info engine.Info) {
	name := info.Name
	if !info.Unloaded || info.Leader == 0 { // else the route is right, and only takes memory
		name = r.nameOf(&info)
	}
	if info.Unloaded || info.Asleep && info.Leader == 0 {
		r.Router.ForgetRoute(name, info.Group) // the next call finds the leader by the member
		return
	}
	if name != "" && info.Leader != 0 && info.Failed == nil && !info.Ended() {
		r.Router.Table.Put(name, cache.Route{Group: info.Group, Type: info.Type, Leader: info.Leader, Term: info.Term})
	}
	if info.Role == consensus.Leader {
		r.queue.report(info.Group, r.Exec.Now())
	}
	r.leadersChanged.Raise()
}

// Leads reports whether this node's member leads a group.
func (r *Reconciler) Leads(g ident.GroupID) bool {
	info, ok := r.Directory.Info(g)
	return ok && info.Role == consensus.Leader
}

// mayStep reports whether the next step of a group is up to this node.
func (r *Reconciler) mayStep(g ident.GroupID) bool {
	info, _ := r.Directory.Info(g)
	return leadsOrWill(&info)
}

// leadsOrWill reports whether a member leads, or will lead again as soon as its quorum is back.
func leadsOrWill(info *engine.Info) bool { return info.Role == consensus.Leader || info.LacksQuorum }

// Unhosted returns the groups that should have a member here, and have none. Either the program lacks their type, or a
// recovered catalog may not know that they were removed.
func (r *Reconciler) Unhosted() (groups []ident.GroupID) {
	r.unhosted.Range(func(g, _ any) bool {
		groups = append(groups, g.(ident.GroupID))
		return true
	})
	c := r.Catalog.CurrentView()
	if c == nil {
		return groups
	}
	r.deleted.Range(func(id, _ any) bool {
		if g, exists := c.GroupByID(id.(ident.GroupID)); exists && g.Unconfirmed {
			groups = append(groups, g.ID)
		} else {
			r.deleted.Delete(id)
		}
		return true
	})
	return groups
}

// Report returns the last report of the planner. It is nil while another node leads the catalog.
func (r *Reconciler) Report() *planner.Report { return r.plan.Load() }
