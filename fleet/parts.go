package fleet

import (
	"cmp"
	"context"
	"io"
	"maps"
	"path/filepath"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/admin/contents"
	"github.com/raftfleet/raftfleet/internal/admin/diagnostics"
	"github.com/raftfleet/raftfleet/internal/admin/scan"
	"github.com/raftfleet/raftfleet/internal/admin/statejson"
	"github.com/raftfleet/raftfleet/internal/admin/undo"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/cluster/backup"
	"github.com/raftfleet/raftfleet/internal/cluster/control"
	"github.com/raftfleet/raftfleet/internal/cluster/erase"
	"github.com/raftfleet/raftfleet/internal/cluster/homes"
	"github.com/raftfleet/raftfleet/internal/cluster/indexes"
	"github.com/raftfleet/raftfleet/internal/cluster/indexes/shard"
	"github.com/raftfleet/raftfleet/internal/cluster/reconcile"
	"github.com/raftfleet/raftfleet/internal/cluster/replicastatus"
	"github.com/raftfleet/raftfleet/internal/node/deps"
	"github.com/raftfleet/raftfleet/internal/node/drain"
	"github.com/raftfleet/raftfleet/internal/node/metrics"
	"github.com/raftfleet/raftfleet/internal/node/poster"
	"github.com/raftfleet/raftfleet/internal/node/serve"
	"github.com/raftfleet/raftfleet/internal/replica/scrub"
	"github.com/raftfleet/raftfleet/internal/routing/router"
	"github.com/raftfleet/raftfleet/internal/storage/incarnation"
	"github.com/raftfleet/raftfleet/internal/storage/rowstore"
	"github.com/raftfleet/raftfleet/internal/storage/rowstore/pebblekv"
	"github.com/raftfleet/raftfleet/internal/storage/store"
)

// build creates the parts of a node above its host. Each gets only parts that exist already. Nothing runs yet.
func (n *Node) build(hasFolder bool) {
	n.admission.Delay = n.cfg.OverloadDelay
	n.router = &router.Router{
		ID: n.id, Name: n.cfg.Name, Tracer: n.cfg.Tracer, Exec: n.exec, Rand: n.rand, Log: n.log,
		Calls: &n.host.Calls, Directory: &n.host.Directory, Health: &n.host.Health, Clock: &n.host.Clock, Versions: &n.host.Versions,
		Wire: n.wire, Client: n.client, Peers: n.peers, Catalog: n.catalog,
		Timeout: n.cfg.CallTimeout, Table: n.routes, Transactions: n.courier.Traces,
		Histories: undo.Declared(n.types),
		Build:     n.bootstrap.Build, OnConflict: n.metrics.CountConflict, Retired: n.retired,
	}
	n.members = &replicastatus.Members{
		Snapshots: &n.host.Snapshots, Directory: &n.host.Directory,
		Client: n.client, Peers: n.peers, Route: n.router.Table.Get}
	n.homes = &homes.Service{
		Policy: homes.NewPolicy(n.catalog, n.types), ID: n.id, Limits: n.cfg.limits(), Log: n.log, Exec: n.exec, Client: n.client, Router: n.router, Events: n.events,
	}
	start, _ := n.bootstrap.Starts.Own()
	hosted := maps.Clone(n.types)
	hosted[shard.Type.TypeName()] = shard.Type
	n.control = control.New(&control.Deps{
		ID: n.id, Boot: n.boot, Name: n.cfg.Name, Log: n.log, Exec: n.exec,
		Calls: &n.host.Calls, Lifecycle: &n.host.Lifecycle, Snapshots: &n.host.Snapshots, Directory: &n.host.Directory, Health: &n.host.Health, Clock: &n.host.Clock, Versions: &n.host.Versions, EffectRunner: n.host.Effects,
		Client: n.client,
		Peers:  n.peers, Catalog: n.catalog, Router: n.router, Members: n.members, Events: n.events, Draw: n.bootstrap.NewID, Following: n.homes.Policy,
		Retired: n.retired,
	}, control.Config{
		Start: start.Number, Limits: n.cfg.limits(), Rate: n.cfg.Backups.Rate, TempDir: n.tempDir(), Courier: n.courier, Follower: n.bootstrap,
		Types: hosted, Defaults: n.cfg.Defaults,
	})
	n.reconciler = reconcile.New(reconcile.Config{
		ID: n.id, Name: n.cfg.Name, Limits: n.cfg.limits(), Log: n.log, Exec: n.exec, Store: n.store,
		Calls: &n.host.Calls, Lifecycle: &n.host.Lifecycle, Snapshots: &n.host.Snapshots, Directory: &n.host.Directory, Health: &n.host.Health, Clock: &n.host.Clock, Versions: &n.host.Versions,
		Client: n.client,
		Peers:  n.peers, Catalog: n.catalog, Router: n.router, Members: n.members, Control: n.control, Events: n.events,
		CallTimes: &n.metrics.Times, AllRecorded: n.bootstrap.AllRecorded, CatalogChanged: n.homes.Notice,
		BeforeStart: n.feed.Save,
	})
	n.contents = &contents.Reader{Router: n.router, Client: n.client, States: n.control.States, Types: n.types}
	n.scanner = &scan.Scanner{Exec: n.exec, Calls: &n.host.Calls, Router: n.router, Client: n.client, Types: n.types, Draw: n.bootstrap.NewID}
	n.undoer = &undo.Undoer{Exec: n.exec, Events: n.events, Router: n.router, Scanner: n.scanner, Maintenance: &n.host.Maintenance, Indexes: n.indexes}
	n.drainer = &drain.Drainer{
		ID: n.id, Name: n.cfg.Name, Exec: n.exec, Log: n.log, Directory: &n.host.Directory, Peers: n.peers, Catalog: n.catalog, Router: n.router,
		Nodes: n.control.Nodes, Bootstrap: n.bootstrap, Questions: n.questions,
	}
	n.series = n.newSeriesWriter()
	if b := n.cfg.Backups; b.store() != nil && b.Every > 0 {
		n.backups = &backup.Schedule{
			Dir: b.Dir, Store: b.Store, Encrypter: b.Encrypter, Every: b.Every, Keep: b.Keep, Node: n.cfg.Name, Exec: n.exec, Log: n.log, Fleet: n.control.Backups.Fleet,
			Create: func(ctx context.Context, w io.Writer) (view.Backup, error) {
				return n.Backup(ctx, w, view.BackupOptions{})
			},
		}
	}
	n.scrubber = &scrub.Scrubber{Every: cmp.Or(n.cfg.ScrubEvery, 24*time.Hour), Exec: n.exec, Maintenance: &n.host.Maintenance, Directory: &n.host.Directory, Store: n.store, Log: n.log}
	if n.cfg.InMemory {
		n.scrubber.Every = -1
	}
	n.eraser = &erase.Eraser{
		Boot: n.boot, Every: max(n.cfg.EraseEvery, 0), Exec: n.exec, Log: n.log, Events: n.events, Store: n.store, Wal: n.wal,
		Maintenance: &n.host.Maintenance, Directory: &n.host.Directory, Clock: &n.host.Clock, Versions: &n.host.Versions, Client: n.client, Router: n.router, Catalog: n.catalog, Indexes: n.indexes,
	}
	if prefix := n.cfg.EraseHistoryPrefix; n.cfg.EraseHistory {
		n.eraser.DropHistory = func(ctx context.Context) error { return n.DropHistory(ctx, prefix) }
	}
	if hasFolder {
		n.eraser.Calls, n.eraser.RemoveDamagedRows = filepath.Join(n.cfg.DataDir, store.CallsName), n.rowFolder().RemoveDamaged
	}
}

// tie closes the cycles between the parts: it is the only place that gives a part one that was created after it. It runs before the
// wire and the members start.
func (n *Node) tie() {
	// A call may have to create its group, which takes calls of the catalog.
	n.router.Groups = n.control.Groups
	// The stored head is read before the host starts, and the router reaches the table through the feed.
	n.feed.Directory, n.feed.Versions, n.feed.Router = &n.host.Directory, &n.host.Versions, n.router
	n.router.Feed, n.router.Role = n.feed, n.bootstrap

	// The host and the courier read the list of retired groups, and must also hear when it grows.
	n.retired.OnAdded = func(groups []GroupID) {
		n.courier.CancelRetired()
		n.host.Snapshots.FenceRetired(groups)
	}
	// The reconciler asks members for their status, which includes its next step.
	n.members.NextStep = n.reconciler.DescribeStep
	// The bootstrap decides the identity with which the wire opens, and later joins the fleet through it.
	n.bootstrap.Wire, n.bootstrap.Client, n.bootstrap.Router = n.wire, n.client, n.router
	n.bootstrap.Lifecycle, n.bootstrap.Snapshots, n.bootstrap.Directory, n.bootstrap.Versions = &n.host.Lifecycle, &n.host.Snapshots, &n.host.Directory, &n.host.Versions
	// The host hands its messages to the courier, which posts them through the router.
	n.poster.Parts = poster.Parts{Calls: &n.host.Calls, Clock: &n.host.Clock, Router: n.router, Control: n.control, Indexes: n.indexes}
	// The host confirms claims through the indexes, whose shards are groups that it hosts.
	n.indexes.Parts = indexes.Parts{Log: n.log, Rand: n.rand, Router: n.router, Control: n.control, Effects: n.host.Effects, Events: n.events, Types: n.types, ShowValue: statejson.Value}
	// A group that begins with a state reserves its keys in the indexes, whose keeper adds groups.
	n.control.Groups.Indexes = n.indexes
	// The wire needs its handler when it is created, and most parts need the wire.
	n.server.Parts = serve.Parts{
		Deliver: n.host.Messages, Outdated: n.host.Obsolete, Calls: &n.host.Calls, Snapshots: &n.host.Snapshots, Reports: &n.host.Reports, Health: &n.host.Health, Clock: &n.host.Clock,
		Catalog: n.catalog, Router: n.router, Detours: n.wire, Members: n.members, Control: n.control, Reconciler: n.reconciler,
		Bootstrap: n.bootstrap, Homes: n.homes, Scrubber: n.scrubber, Eraser: n.eraser, Inspector: n.inspector, Scanner: n.scanner, Indexes: n.indexes, Questions: n.questions,
	}
	// The admin API listens before the log is read, so the metrics and the inspector exist before what they show.
	n.metrics.Sources = metrics.Sources{
		Reports: &n.host.Reports, Health: &n.host.Health, Clock: &n.host.Clock, Effects: n.host.Effects,
		Wal: n.wal, Courier: n.courier, Backups: n.backups, Scrubber: n.scrubber, Eraser: n.eraser, Indexes: n.indexes, Inspector: n.inspector,
		Groups: n.control.Groups, Types: n.cfg.Types, MemberMemory: n.cfg.MemberMemory, InMemory: n.cfg.InMemory,
		Series: n.series,
	}
	*n.inspector = diagnostics.Inspector{
		ID: n.id, Name: n.cfg.Name, Folder: n.cfg.folder(), Join: n.cfg.Join, TLS: n.certificates.ForNodes() != nil, NodeLimits: n.cfg.limits(), Exec: n.exec,
		Store: n.store, Wal: n.wal, Wire: n.wire,
		Directory: &n.host.Directory, Reports: &n.host.Reports, Health: &n.host.Health, Clock: &n.host.Clock, Versions: &n.host.Versions, EffectRunner: n.host.Effects,
		Client: n.client, Peers: n.peers, Catalog: n.catalog, Router: n.router,
		Members: n.members, Following: n.homes.Policy, Courier: n.courier, Indexes: n.indexes, Reconciler: n.reconciler, Bootstrap: n.bootstrap, Events: n.events, Elections: n.elections,
		NodeProblems: func() []view.Problem {
			return slices.Concat(n.certificates.Problems(), n.reloadProblems(), n.settingProblems(), n.backupProblems(), n.inspector.RestoreProblems())
		}, Planning: scheduler.NewLock(), Refusals: &n.refusals, Conflicts: &n.metrics.Conflicts, Outcomes: &n.outcomes.Tally, EraseProgress: n.eraser.Progress,
		TokensDigest: n.tokensDigest, Credentials: n.certificates.Public, Started: n.exec.Monotonic(), Types: n.types,
		Retired: n.retired, ContinuousBackup: n.series.Status,
	}
}

// runBackups makes the regular backups, once the node is in a fleet.
func (n *Node) runBackups(ctx context.Context) {
	for n.catalog.View() == nil {
		changed := n.catalog.Changed()
		if n.catalog.View() == nil && n.exec.Await(ctx, 0, changed) != nil {
			return
		}
	}
	n.backups.Run(ctx)
}

func (n *Node) backupProblems() []view.Problem {
	if n.backups == nil {
		return n.series.Problems()
	}
	return append(n.series.Problems(), n.backups.Problems()...)
}

// rowFolder is where a node with a data folder keeps large tables.
func (n *Node) rowFolder() *pebblekv.Folder {
	return &pebblekv.Folder{Dir: filepath.Join(n.cfg.DataDir, "rows"), CacheBytes: n.cfg.MemberMemory / 4, Log: n.log, MayRebuild: func() bool {
		others, err := incarnation.CountPeers(n.store)
		return err == nil && others >= 2
	}}
}

func (n *Node) rowOptions(parts *deps.Node) rowstore.Options {
	o := rowstore.Options{CopyRate: n.cfg.CopyRate}
	if folder := n.rowFolder(); !n.cfg.InMemory {
		o.Folder, o.CacheBytes = folder, folder.CacheBytes
	}
	if parts.Rows != nil {
		return parts.Rows(o)
	}
	return o
}
