package fleet

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/cache"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/gossip"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/admin/diagnostics"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/cluster/bootstrap"
	"github.com/raftfleet/raftfleet/internal/cluster/consumers"
	"github.com/raftfleet/raftfleet/internal/cluster/events"
	"github.com/raftfleet/raftfleet/internal/cluster/feed"
	"github.com/raftfleet/raftfleet/internal/cluster/indexes"
	"github.com/raftfleet/raftfleet/internal/cluster/indexes/shard"
	"github.com/raftfleet/raftfleet/internal/cluster/reconcile"
	"github.com/raftfleet/raftfleet/internal/node/certificates"
	"github.com/raftfleet/raftfleet/internal/node/deps"
	"github.com/raftfleet/raftfleet/internal/node/machine"
	"github.com/raftfleet/raftfleet/internal/node/metrics"
	"github.com/raftfleet/raftfleet/internal/node/poster"
	"github.com/raftfleet/raftfleet/internal/node/serve"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/routing/detour"
	"github.com/raftfleet/raftfleet/internal/routing/failurerate"
	"github.com/raftfleet/raftfleet/internal/routing/peers"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/state/rsm/program"
	"github.com/raftfleet/raftfleet/internal/storage/retired"
	"github.com/raftfleet/raftfleet/internal/transport/credentials"
	"github.com/raftfleet/raftfleet/internal/transport/wire"
)

var _ wire.Pruner = (*serve.Server)(nil) // the transport looks for this interface only at run time

// open starts a node with the given parts, or with those of this machine if parts is nil.
func open(ctx context.Context, cfg Config, parts *deps.Node) (_ *Node, err error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	if cfg = cfg.withDefaults(); cfg.InMemory && parts == nil {
		cfg.SnapshotOnClose = -1 // there is no next start
	}
	n := &Node{
		cfg: cfg, catalog: new(catalog.Local), log: cfg.Logger.With("node", cfg.Name),
		inspector: new(diagnostics.Inspector),
		types:     make(map[string]group.Type), ready: make(chan struct{}), closing: scheduler.NewLock(), closed: make(chan struct{}),
	}
	n.questions, n.metrics = n.inspector.Questions(), metrics.New(n.ready)
	if cfg.MemberMemory < 1<<20 { // earlier releases took it, so it is no error
		n.log.Warn("Config.MemberMemory (--member-memory) is in bytes, and so small that groups are unloaded and refused all the time: give a size such as 512MiB", "bytes", cfg.MemberMemory)
	}
	if looksLikeURL.MatchString(cfg.Backups.Dir) { // as above
		n.log.Warn("Config.Backups.Dir looks like a URL, but backups go to a local directory of that name",
			"dir", cfg.Backups.Dir)
	}
	if d := cfg.Defaults.WithDefaults(); d.LeaseDrift > 0 && d.LeaseDrift >= d.ElectionTimeout-engine.LeaseMargin { // as above
		n.log.Warn("Config.Defaults.LeaseDrift leaves no time for a lease, so queries still ask the followers: give a smaller drift",
			"drift", d.LeaseDrift, "below", d.ElectionTimeout-engine.LeaseMargin)
	}
	cfg.Types = n.revealTypes(cfg.Types)
	n.cfg.Types = cfg.Types
	n.setStage("reads its data")
	hasFolder := (parts == nil || parts.Storage == nil) && !cfg.InMemory
	parts = parts.Or(machine.Parts(cfg.machine(), n.readingLog(ctx)))
	n.exec, n.rand = scheduler.NewScope(parts.Exec), parts.Rand
	n.outcomes = &metrics.Outcomes{Tally: failurerate.Tally{Now: n.exec.Monotonic}, Exec: n.exec, Catalog: n.catalog, Metrics: n.metrics}
	n.routes = cmp.Or(parts.Routes, cache.New())
	n.outcomes.Routes = n.routes
	n.refusals.Observe = n.outcomes.CountRefusal
	n.events, n.elections = events.New(parts.Exec.Now), events.New(parts.Exec.Now)
	defer func() {
		if err != nil {
			err = errors.Join(err, n.Close())
		}
	}()
	for _, t := range cfg.Types {
		n.types[t.TypeName()] = t
	}
	own, err := machine.BuildOf(append(slices.Clone(cfg.Types), shard.Type))
	if err != nil {
		return nil, err
	}
	n.exec.Background(n.logOpening)
	n.certificates = &certificates.Set{
		Name: cfg.Name, SharedCertificate: cfg.SharedCertificate, TLSFiles: credentials.Files(cfg.TLSFiles), AdminTLSFiles: credentials.Files(cfg.AdminTLSFiles),
		TLS: cfg.TLS, AdminTLS: cfg.AdminTLS, Log: n.log, Now: n.exec.Now, Ready: n.ready, Addr: func() string { return n.peers.Gossip.Self().Wire },
	}
	if err := n.certificates.Open(); err != nil {
		return nil, err
	}
	if err := n.openAdmin(); err != nil {
		return nil, err
	}
	if parts.Admin != nil && n.admin != nil {
		parts.Admin(n.admin.Handler())
	}
	if n.store, n.wal, err = parts.Storage(); err != nil {
		return nil, err
	}
	if hasFolder {
		n.openDeaths()
	}
	identity := n.store.Identity()
	n.id = identity.Node
	n.boot = parts.ID()
	n.peers = peers.New(n.id, n.catalog, n.exec)

	n.feed = &feed.Feed{ID: n.id, Exec: n.exec, Log: n.log, Store: n.store, Catalog: n.catalog}
	n.bootstrap = &bootstrap.Bootstrap{
		ID: n.id, Boot: n.boot, Build: own, Name: cfg.Name, Weight: cfg.Weight, InMemory: cfg.InMemory,
		Labels: maps.Clone(cfg.Labels), Join: cfg.Join, GossipAddr: cfg.Gossip, Local: cfg.Local,
		Folder: cfg.folder(), Restored: cfg.Restored,
		Rand: n.rand, NewID: parts.ID, Log: n.log, Exec: n.exec, Store: n.store, Wal: n.wal, Peers: n.peers, Catalog: n.catalog, Events: n.events,
		Advertise:        func() error { return errors.Join(n.advertiseListen(), n.advertiseAdmin(parts.AdminAddr)) },
		ExplainUnreached: n.inspector.ExplainUnreached,
		Voter:            bootstrap.Voter{Store: n.store}, Entering: scheduler.NewLock(), Fleet: identity.Fleet,
		FleetName: cfg.FleetName, Feed: n.feed, Holders: cmp.Or(parts.Holders, feed.MaxHolders),
		FindsAddress: machine.FindsAddress(cfg.Gossip, cfg.AdvertiseGossip),
	}
	if err := n.bootstrap.OpenName(); err != nil {
		return nil, err
	}
	if err := n.bootstrap.OpenCatalog(); err != nil {
		return nil, err
	}
	if err := n.bootstrap.RecordStart(ctx); err != nil {
		return nil, err
	}
	if n.retired, err = retired.Open(n.store, n.bootstrap.Restored != "", n.log); err != nil {
		return nil, err
	}
	if err := n.openFeed(); err != nil {
		return nil, err
	}
	if err := n.openWire(parts.Wire); err != nil {
		return nil, err
	}
	n.setStage("starts its members")
	if err := n.openHost(parts, hasFolder); err != nil {
		return nil, err
	}
	n.setStage("begins to gossip")
	if err := n.openGossip(parts.Gossip); err != nil {
		return nil, err
	}
	err = n.advertiseAdmin(parts.AdminAddr)
	if err != nil {
		return nil, err
	}
	n.server.Start()
	if n.cfg.Backups.Continuous > 0 {
		n.exec.Background(n.series.Run)
	}
	if n.backups != nil {
		n.exec.Background(n.runBackups)
	}
	if n.host.Maintenance.NeedsScrub() {
		n.scrubber.Start()
	}
	n.exec.Background(n.scrubber.Run)
	n.eraser.Start()
	n.undoer.Start()
	n.indexes.Start()
	close(n.ready)
	n.exec.Background(n.bootstrap.FollowGossip)
	n.exec.Background(n.bootstrap.KeepAddresses)
	n.exec.Background(n.bootstrap.ReturnWhenGivenUp)
	n.exec.Background(n.feed.Run)
	n.exec.Background(n.bootstrap.KeepRole)
	n.reconciler.Start()
	n.exec.Background(n.bootstrap.KeepStarts)
	n.exec.Background(n.bootstrap.KeepBuild)
	visitor := &consumers.Visitor{
		Exec: n.exec, Log: n.log, Catalog: n.catalog, Router: n.router, Events: n.events, Build: n.bootstrap.Build,
		Backlog: n.inspector.ConsumerBacklog,
	}
	n.exec.Background(visitor.Run)
	n.exec.Background(n.bootstrap.ShareRefusals)
	n.exec.Background(n.control.Retirements.Run)
	return n, ctx.Err()
}

func (n *Node) openFeed() error {
	if err := n.feed.Open(n.bootstrap.Restored != ""); err != nil || !n.feed.Unchecked() {
		return err
	}
	removed, err := reconcile.ResetRemovals(n.store) // like the head, they may be ahead of the restored catalog
	if err != nil || !removed {
		return err
	}
	return n.bootstrap.Guard.DoubtUnrecorded() // that catalog may still list the removed members
}

func (n *Node) memberChanged(i engine.Info) {
	n.reconciler.MemberChanged(i)
	if i.Group.IsCatalog() {
		n.feed.StandingChanged.Raise()
	}
}

func (n *Node) openWire(open func(wire.Config) (rpc.Wire, error)) error {
	n.server = &serve.Server{Name: n.cfg.Name, Exec: n.exec, Ready: n.ready}
	direct, err := open(wire.Config{
		Fleet: n.bootstrap.Fleet, Node: n.id, Name: n.cfg.Name, Boot: n.boot, Starts: n.bootstrap.Starts, Gate: n.peers, Resolve: n.peers.Addr,
		TLS: n.certificates.ForNodes(), SharedCertificate: n.cfg.SharedCertificate, NameOf: n.peers.Name, Handler: n.server, Logger: n.log,
		Retired: n.retired, HeardAt: n.peers.HeardAt,
	})
	if err != nil {
		return err
	}
	n.wire = &detour.Wire{Wire: direct, Links: n.peers.Links}
	n.client = &rpc.Client{Self: n.id, Serve: n.server.ServeRare, Wire: n.wire, Exec: n.exec}
	return nil
}

func (n *Node) openHost(parts *deps.Node, hasFolder bool) error {
	types := append(slices.Clone(n.cfg.Types), shard.Type, n.catalog, n.catalog.Recovered())
	n.indexes = &indexes.Service{Exec: n.exec, Ready: n.ready, Catalog: n.catalog}
	var err error
	n.poster = &poster.Poster{Exec: n.exec, Ready: n.ready, Types: n.types}
	if n.courier = n.poster.NewCourier(n.cfg.Tracer != nil); parts.Poster != nil {
		n.courier.Poster = parts.Poster(n.courier.Poster)
	}
	if delay := parts.AsksItself; delay != nil {
		n.client.Serve = func(ctx context.Context, from NodeID, request []byte) ([]byte, error) {
			delay(ctx, request)
			return n.server.ServeRare(ctx, from, request)
		}
	}
	n.host, err = parts.Host(engine.HostConfig{
		Node: n.id, Log: n.wal, Store: n.store, Transport: n.wire.Wire, Links: n.peers.Links, Types: types, Logger: n.log, Caller: hookCaller{n}, Program: n.bootstrap.Build.Number(), MemberMemory: n.cfg.MemberMemory,
		Boot: n.boot, OnTimersLost: n.timersLost,
		OnChange: n.memberChanged, OnElected: n.elected, OnDiskFailure: n.broken, OnSynced: n.bootstrap.Starts.Heard,
		Build: n.bootstrap.Build, Builds: n.catalog.Builds, History: n.catalog.HistoryPolicy, Indexes: n.indexes, SaveOnClose: n.cfg.SnapshotOnClose, SlowCall: n.cfg.SlowCallThreshold,
		BeforeSubmit: n.bootstrap.Guard.Vouch, Deaths: n.deaths, OnErrands: n.courier.Changed, OnDirect: n.courier.Direct, Rows: n.rowOptions(parts),
		Courier:     n.courier,
		OnRenewHold: n.courier.RenewHold, Fleet: n.catalog, NameOf: n.catalog.NameOf,
		Retired: n.retired, OnOtherRetired: func(node NodeID) { n.control.Retirements.FetchFrom(node) },
		PassReceipts: func(leader NodeID, g GroupID, ids []group.CommandID) { n.router.SendReceipts(leader, g, ids) },
		Unreached:    func() (failed, lost []ident.NodeID) { return n.peers.Unreached(n.wire.Peers()) },
	})
	if err != nil {
		return err
	}
	n.build(hasFolder)
	n.router.RunsTwice = parts.RunsTwice
	n.tie()
	if parts.Scanner != nil {
		parts.Scanner(n.scanner)
	}
	if parts.Undoer != nil {
		parts.Undoer(n.undoer)
	}
	if err := n.bootstrap.MarkSetBack(); err != nil {
		return err
	}
	// The wire starts only now, because its handler passes messages to the host.
	if err := n.wire.Start(); err != nil {
		return err
	}
	if err := n.host.Lifecycle.Resume(); err != nil {
		return err
	}
	return n.bootstrap.ResumeCatalog()
}

// elected notes that this node has become the leader of a group.
func (n *Node) elected(i engine.Info) {
	if i.Term > 1 { // the first term needs no election
		n.metrics.Elections.Inc()
	}
	n.elections.Add(view.Event{Kind: "leader_elected", Node: n.cfg.Name, Group: i.Name, Detail: fmt.Sprintf("in term %d", i.Term)})
}

func (n *Node) openGossip(open func(gossip.Config) (peers.Gossip, error)) (err error) {
	g, err := open(gossip.Config{
		Meta: gossip.Meta{
			Fleet: n.bootstrap.Fleet, Node: n.id, Boot: n.boot, Name: n.cfg.Name, State: gossip.StateInactive,
			ProtocolMin: wire.ProtocolMin, ProtocolMax: wire.ProtocolMax, List: bootstrap.ListID(n.cfg.Join),
			FleetName: n.cfg.FleetName, JoinOnly: n.cfg.JoinOnly,
		},
		Bind: n.cfg.Gossip, Advertise: n.cfg.AdvertiseGossip, Join: n.cfg.Join, Keys: n.cfg.Keys,
		Local: n.cfg.Local, Logger: n.log, OnChange: n.peers.Changes.Raise, LastAddr: n.bootstrap.LastAddress(),
	})
	if err != nil {
		return err
	}
	n.peers.Start(g)
	return n.advertiseListen()
}

// Open reads the node's data, which can take long. The admin API already listens then, so that a probe sees that the
// process is alive and does not kill it.

// openingLogInterval is how often a node logs what it does while it opens.
const openingLogInterval = 3 * time.Second

// setStage records what the node does while it opens.
func (n *Node) setStage(stage string) { n.stage.Store(&stage) }

// Opening returns an error that says what the node does while it opens, and nil once it is open. Until then the admin
// API answers only health checks.
func (n *Node) Opening() error {
	select {
	case <-n.ready:
		return nil
	default:
	}
	return httpapi.NewError(httpapi.KindUnavailable, "ask again in a moment", fmt.Errorf("fleet: node %s is opening: it %s", n.cfg.Name, *n.stage.Load()))
}

// readingLog returns a function that the log calls after each segment that it has read. The function ends the reading
// when ctx has ended.
func (n *Node) readingLog(ctx context.Context) func(read, total int) error {
	return func(read, total int) error {
		n.setStage(fmt.Sprintf("has read %d of %d segments of its log", read, total))
		return context.Cause(ctx)
	}
}

// logOpening regularly logs what the node does, until it is open.
func (n *Node) logOpening(ctx context.Context) {
	for n.exec.Await(ctx, openingLogInterval, n.ready) == nil && n.Opening() != nil {
		n.log.Info("the node is opening: it " + *n.stage.Load())
	}
}

// gossipHost returns an address with the host at which other nodes reach this one. If the configuration has a name
// there, it returns the name, since the address behind it may change.
func (n *Node) gossipHost() string {
	if n.cfg.AdvertiseGossip != "" {
		return n.cfg.AdvertiseGossip
	}
	return n.peers.Gossip.Addr()
}

// advertiseListen announces where this node accepts connections.
func (n *Node) advertiseListen() error {
	bound := n.wire.Addr().String()
	addr := machine.Reachable(bound, n.gossipHost())
	if n.cfg.AdvertiseListen != "" {
		addr = machine.Advertised(n.cfg.AdvertiseListen, bound)
	}
	if machine.OutOfReach(n.peers.Gossip.Addr(), addr) {
		n.log.Warn("other machines hear of this node and cannot connect to it: it gossips beyond loopback and listens on loopback: give it a listen address that they reach (--listen, Config.Listen)",
			"gossip", n.peers.Gossip.Addr(), "listen", addr)
	}
	if err := n.peers.Gossip.UpdateMeta(func(m *gossip.Meta) { m.Wire = addr }); err != nil {
		return err
	}
	for _, p := range n.certificates.Problems() {
		n.log.Warn("a certificate of this node needs to be replaced", "reason", p.Reason)
	}
	return nil
}

// revealTypes returns the types with the definitions that their wrappers hide.
func (n *Node) revealTypes(types []group.Type) []group.Type {
	revealed := make([]group.Type, len(types))
	for i, t := range types {
		var warning string
		if revealed[i], warning = program.Reveal(t); warning != "" {
			n.log.Warn(warning)
		}
	}
	return revealed
}
