// Package control carries out what operators ask of a fleet: it adds, updates, removes and recovers groups, drains and forgets
// nodes, transfers leaderships, and changes settings.
//
// [Deps.Do] takes a [Request] on any node and returns when it is done or refused. The work needs the catalog, so a node
// without it forwards the request to an active node. A task that takes several steps records in the catalog what it is about
// to do. If its node crashes, the planner finishes the task or cancels it, see [Removals.FinishAbandoned].
//
// Each job, such as [Groups], [Backups] or [Recoveries], is a type with its own state. [New] builds them, and [Deps] has what they share.
//
// The caller passes the requests that other nodes send for these tasks to [Control.Serve].
package control

import (
	"context"
	"encoding/binary"
	"fmt"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/cluster/planner"
	"github.com/raftfleet/raftfleet/internal/replica/coordinator"
	"github.com/raftfleet/raftfleet/internal/replica/effects"
	"github.com/raftfleet/raftfleet/internal/routing/router"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
)

// Config is what New needs beside the Deps. All fields are required.
type Config struct {
	Start    uint64         // counts the processes of the node
	Limits   planner.Limits // where the catalog's settings have none
	Rate     int64          // bytes per second of all states that backups read and that new groups begin with; no limit unless positive
	TempDir  string         // see backup.Chain
	Types    map[string]group.Type
	Defaults group.Config // of groups that are added without a configuration
	Courier  *coordinator.Courier
	Follower Follower
}

// A Follower keeps this node on the newest catalog.
type Follower interface {
	// FollowCatalog makes this node, and soon all others, follow the catalog that replaced the one before.
	FollowCatalog(ident.GroupID) error
	// FollowNewest asks the other nodes whether there is such a catalog.
	FollowNewest(context.Context)
}

// Control has one type for each job, and passes requests to them.
type Control struct {
	*Deps
	Cuts            *Cuts
	States          *States
	Groups          *Groups
	Effects         *Effects
	Configs         *Configs
	Removals        *Removals
	Recoveries      *Recoveries
	Retirements     *Retirements
	CatalogRecovery *CatalogRecovery
	Backups         *Backups
	Restores        *Restores
	Nodes           *Nodes
	Balancing       *Balancing
}

// New builds the jobs. Each uses only those that are built before it.
func New(d *Deps, c Config) *Control {
	ctl := &Control{Deps: d, Effects: &Effects{d}, Nodes: &Nodes{d}, Balancing: &Balancing{d}}
	ctl.Cuts = &Cuts{Deps: d, start: c.Start}
	ctl.States = &States{Deps: d, cuts: ctl.Cuts, rate: c.Rate}
	ctl.Groups = &Groups{Deps: d, states: ctl.States, limits: c.Limits, types: c.Types, defaults: c.Defaults}
	ctl.Configs = &Configs{Deps: d, groups: ctl.Groups}
	ctl.Removals = &Removals{Deps: d, groups: ctl.Groups, effects: ctl.Effects, courier: c.Courier}
	ctl.Recoveries = &Recoveries{Deps: d, groups: ctl.Groups, states: ctl.States}
	ctl.Retirements = &Retirements{Deps: d}
	ctl.CatalogRecovery = &CatalogRecovery{Deps: d, follower: c.Follower}
	ctl.Backups = &Backups{Deps: d, types: c.Types, cuts: ctl.Cuts, states: ctl.States, courier: c.Courier, purgeAfter: c.Limits.PurgeAfter}
	ctl.Restores = &Restores{Deps: d, groups: ctl.Groups, removals: ctl.Removals, tempDir: c.TempDir}
	return ctl
}

// Request is one task. Exactly one field is set.
type Request struct {
	Add      *AddRequest      `msgpack:"a,omitempty"`
	Place    *AddRequest      `msgpack:"q,omitempty"`
	Begin    *BeginRequest    `msgpack:"b,omitempty"`
	Update   *UpdateRequest   `msgpack:"u,omitempty"`
	Remove   *RemoveRequest   `msgpack:"r,omitempty"`
	Recover  *RecoverRequest  `msgpack:"x,omitempty"`
	Skip     *SkipRequest     `msgpack:"k,omitempty"`
	Release  *ReleaseRequest  `msgpack:"e,omitempty"`
	State    *StateRequest    `msgpack:"s,omitempty"`
	Forget   *ForgetRequest   `msgpack:"f,omitempty"`
	Settings *SettingsRequest `msgpack:"l,omitempty"`
	Effects  *effects.Change  `msgpack:"t,omitempty"`
	Config   *ConfigRequest   `msgpack:"c,omitempty"`
	Reuse    *ReuseRequest    `msgpack:"n,omitempty"`
	Cut      *CutRequest      `msgpack:"p,omitempty"`
	Commits  *view.Selection  `msgpack:"o,omitempty"`
	Follow   *view.FollowRule `msgpack:"h,omitempty"`
	Rivals   *RivalsRequest   `msgpack:"v,omitempty"`
	Long     *LongCut         `msgpack:"long,omitempty"`
	Small    *SmallRequest    `msgpack:"small,omitempty"`
	Journal  *JournalRequest  `msgpack:"journal,omitempty"`

	PlanRecovery bool `msgpack:"y,omitempty"`
	ShortTurn    bool `msgpack:"turn,omitempty"` // asks for a turnReport

	// Within is how long the caller waits for a task that may take long, 0 if it does not say.
	Within time.Duration `msgpack:"w,omitempty"`
}

// movesState reports whether the task takes as long as the state of a group moves.
func (r *Request) movesState() bool {
	return r.Recover != nil || r.Skip != nil || r.Add != nil && r.Add.Restore
}

// Do carries out a task. It retries while no node with the catalog answers, unless the task may have been carried out
// already and is not safe to repeat.
func (ctl *Deps) Do(ctx context.Context, r Request) error {
	repeatable := r.Add == nil && r.Remove == nil && r.Recover == nil && r.Skip == nil && r.Release == nil
	if r.Remove != nil && ctl.Catalog.Subscribes() {
		if err := ctl.pinRemoval(ctx, r.Remove); err != nil {
			return err
		}
		repeatable = r.Remove.Group != 0
	}
	_, err := ctl.forward(ctx, r, repeatable)
	return err
}

// mayTakeLong reports whether a holder should work on a task for as long as the caller waits. Such a request cannot go
// through a relay.
func (ctl *Deps) mayTakeLong(r *Request) bool {
	waitsForGroups := r.Remove != nil || r.Release != nil || r.Effects != nil
	return r.movesState() || waitsForGroups && ctl.Catalog.Subscribes() && len(ctl.Health.Links().Relayed()) == 0
}

// forward has a node with the catalog serve a request.
func (ctl *Deps) forward(ctx context.Context, r Request, repeatable bool) ([]byte, error) {
	op, timeout := rpc.OpForward, rpc.ServeTimeout
	if ctl.mayTakeLong(&r) {
		op, timeout = rpc.OpForwardMove, rpc.MoveTimeout
		if at, ok := ctx.Deadline(); ok {
			r.Within = at.Sub(ctl.Exec.Now())
		}
		if r.Within > time.Hour { // that time is for the state, and not to wait for a catalog without a quorum
			if err := ctl.reachCatalog(ctx); err != nil {
				return nil, err
			}
		}
	}
	return ctl.Router.AtCatalog(ctx, rpc.EncodeRequest(op, r), repeatable, timeout)
}

// reachCatalog returns an error if the catalog does not answer soon.
func (ctl *Deps) reachCatalog(ctx context.Context) error {
	ctx, cancel := ctl.Exec.WithTimeout(ctx, 3*rpc.ServeTimeout)
	defer cancel()
	if _, err := ctl.encodedConfig(ctx, ""); err != nil && ctx.Err() != nil { // any answer will do
		return fmt.Errorf("the catalog does not answer (%v): %w", err, rpc.ErrNobodyToAsk)
	}
	return nil
}

// do carries out a task on a node that has the catalog.
func (ctl *Control) do(ctx context.Context, r Request) error {
	if ctl.Catalog.Subscribes() {
		return router.ErrNoTable
	}
	release, err := ctl.Router.Role.HoldTable(ctx)
	if err != nil {
		return err
	}
	defer release()
	c := ctl.Catalog.Load()
	if c == nil {
		return fmt.Errorf("node %s: %w", ctl.Name, group.ErrNoMember)
	}
	switch {
	case r.Add != nil && r.Add.Restore:
		return ctl.Groups.restoreGroup(ctx, *r.Add)
	case r.Remove != nil:
		return ctl.Removals.removeGroup(ctx, r.Remove)
	case r.Recover != nil:
		return ctl.Recoveries.recoverGroup(ctx, r.Recover)
	case r.Skip != nil:
		return ctl.Recoveries.skipCommands(ctx, r.Skip)
	case r.Release != nil:
		return ctl.Recoveries.releaseGroup(ctx, r.Release)
	case r.State != nil:
		return ctl.Nodes.setNodeState(ctx, c, r.State)
	case r.Forget != nil:
		return ctl.Nodes.forgetNode(ctx, c, r.Forget)
	case r.Follow != nil:
		return ctl.Balancing.setFollowRule(ctx, r.Follow)
	case r.Settings != nil:
		return ctl.Balancing.changeSettings(ctx, r.Settings)
	}
	return rpc.ErrMalformedRequest
}

// Serve answers a request of another node, or of this one: a task that it forwards, or a step of a task that only this node's
// member of a group can take.
func (ctl *Control) Serve(ctx context.Context, from ident.NodeID, request []byte) ([]byte, error) {
	switch op := rpc.Operation(request[0]); op {
	case rpc.OpForward, rpc.OpForwardMove:
		var r Request
		if err := rpc.DecodeBody(request[1:], &r); err != nil {
			return nil, err
		}
		if r.Within > 0 {
			limited, cancel := ctl.Exec.WithTimeout(ctx, r.Within)
			defer cancel()
			ctx = limited
		}
		switch {
		case r.Add != nil && !r.Add.Restore:
			if ctl.Catalog.Load() == nil {
				return nil, fmt.Errorf("node %s: %w", ctl.Name, group.ErrNoMember)
			}
			return rpc.Encoded(ctl.Groups.addGroup(ctx, r.Add))
		case r.Place != nil:
			return rpc.Encoded(ctl.Groups.placeGroup(ctx, r.Place))
		case r.Begin != nil:
			return rpc.Encoded(ctl.Groups.beginGroups(ctx, r.Begin))
		case r.Reuse != nil:
			return rpc.Encoded(ctl.Groups.claimName(ctx, r.Reuse))
		case r.Effects != nil:
			return rpc.Encoded(ctl.Effects.changeEffects(ctx, *r.Effects))
		case r.Update != nil:
			return ctl.Configs.updateGroup(ctx, *r.Update)
		case r.Commits != nil:
			return rpc.Encoded(ctl.Backups.serveCommits(ctx, *r.Commits))
		case r.Cut != nil:
			return rpc.Encoded(ctl.Cuts.serveCut(ctx, *r.Cut), nil)
		case r.Long != nil:
			ctl.Cuts.serveLong(*r.Long)
			return rpc.Encoded(true, nil)
		case r.Small != nil:
			return ctl.States.answerSmall(ctx, r.Small)
		case r.Journal != nil:
			return ctl.Backups.serveJournal(ctx, r.Journal)
		case r.ShortTurn:
			return rpc.Encoded(ctl.Backups.reportTurns(nil), nil)
		case r.Rivals != nil:
			return rpc.Encoded(ctl.CatalogRecovery.serveRivals(ctx, *r.Rivals), nil)
		case r.PlanRecovery:
			return rpc.Encoded(ctl.CatalogRecovery.PlanCatalogRecovery(ctx))
		case r.Config != nil:
			return ctl.Configs.serveConfig(ctx, r.Config)
		}
		return nil, ctl.do(ctx, r)
	case rpc.OpChangeEffects:
		return rpc.Handle(request[1:], rpc.With(ctx, ctl.Effects.serveEffects))
	case rpc.OpRecoverCatalog:
		return rpc.Perform(ctx, request[1:], ctl.CatalogRecovery.RecoverCatalog)
	case rpc.OpReadState:
		return rpc.Perform(ctx, request[1:], func(ctx context.Context, r readRequest) error { return ctl.States.serveRead(ctx, from, r) })
	case rpc.OpSettle:
		return rpc.Handle(request[1:], rpc.With(ctx, ctl.Removals.serveSettle))
	case rpc.OpBacksUp:
		if len(request) > 1 {
			return rpc.Encoded(ctl.Backups.hasTurn(), nil)
		}
		return rpc.Encoded(ctl.Cuts.backups.Load() > 0, nil)
	case rpc.OpHalt:
		return rpc.Handle(request[1:], rpc.With(ctx, ctl.Recoveries.serveHalt))
	case rpc.OpTransfer:
		return rpc.Perform(ctx, request[1:], ctl.Balancing.serveTransfer)
	default:
		g, body, err := rpc.DecodeGroup(request)
		if err != nil {
			return nil, err
		}
		switch {
		case op == rpc.OpConfigure:
			c, err := rsm.DecodeConfig(body)
			if err != nil {
				return nil, err
			}
			return nil, ctl.Exec.Outcome(ctx, func(done func(error)) { ctl.Calls.Configure(g, c, done) })
		case op == rpc.OpLife:
			life, err := ctl.Calls.Life(ctx, g)
			return binary.LittleEndian.AppendUint64(nil, life), err
		case op == rpc.OpSeal && len(body) == 8:
			return nil, ctl.Removals.serveSeal(ctx, g, binary.LittleEndian.Uint64(body))
		}
		return nil, rpc.ErrMalformedRequest
	}
}
