package fleet

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"time"

	"github.com/raftfleet/raftfleet/cache"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/admin/api"
	"github.com/raftfleet/raftfleet/internal/admin/contents"
	"github.com/raftfleet/raftfleet/internal/admin/diagnostics"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/admin/scan"
	"github.com/raftfleet/raftfleet/internal/admin/undo"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/quota"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/cluster/backup"
	"github.com/raftfleet/raftfleet/internal/cluster/backup/series"
	"github.com/raftfleet/raftfleet/internal/cluster/bootstrap"
	"github.com/raftfleet/raftfleet/internal/cluster/control"
	"github.com/raftfleet/raftfleet/internal/cluster/erase"
	"github.com/raftfleet/raftfleet/internal/cluster/events"
	"github.com/raftfleet/raftfleet/internal/cluster/feed"
	"github.com/raftfleet/raftfleet/internal/cluster/homes"
	"github.com/raftfleet/raftfleet/internal/cluster/indexes"
	"github.com/raftfleet/raftfleet/internal/cluster/reconcile"
	"github.com/raftfleet/raftfleet/internal/cluster/replicastatus"
	"github.com/raftfleet/raftfleet/internal/node/certificates"
	"github.com/raftfleet/raftfleet/internal/node/deps"
	"github.com/raftfleet/raftfleet/internal/node/drain"
	"github.com/raftfleet/raftfleet/internal/node/metrics"
	"github.com/raftfleet/raftfleet/internal/node/poster"
	"github.com/raftfleet/raftfleet/internal/node/serve"
	"github.com/raftfleet/raftfleet/internal/replica/coordinator"
	"github.com/raftfleet/raftfleet/internal/replica/crashloop"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/replica/scrub"
	"github.com/raftfleet/raftfleet/internal/routing/admission"
	"github.com/raftfleet/raftfleet/internal/routing/detour"
	"github.com/raftfleet/raftfleet/internal/routing/peers"
	"github.com/raftfleet/raftfleet/internal/routing/router"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/storage/retired"
	"github.com/raftfleet/raftfleet/internal/storage/store"
	"github.com/raftfleet/raftfleet/internal/storage/wal"
)

// Identifiers, which are never used again.
type (
	// FleetID identifies a fleet.
	FleetID = ident.FleetID
	// NodeID identifies a node. It belongs to the data folder.
	NodeID = ident.NodeID
	// GroupID identifies a group. A group that is removed and added again has another one.
	GroupID = ident.GroupID
)

// Node is a running node of a fleet. All its methods are safe for concurrent use.
type Node struct {
	cfg  Config
	exec *scheduler.Scope
	rand func(n int) int
	id   ident.NodeID
	boot uint64
	log  *slog.Logger

	store        store.Store
	wal          *wal.Log
	deaths       *crashloop.Folder // nil without a data folder
	wire         *detour.Wire
	client       *rpc.Client
	host         *engine.Host
	peers        *peers.Peers
	members      *replicastatus.Members
	control      *control.Control
	reconciler   *reconcile.Reconciler
	homes        *homes.Service
	backups      *backup.Schedule // nil if the node makes none
	series       *series.Writer
	scrubber     *scrub.Scrubber
	eraser       *erase.Eraser
	bootstrap    *bootstrap.Bootstrap
	feed         *feed.Feed
	routes       *cache.Table
	inspector    *diagnostics.Inspector
	questions    api.Answers // the functions that answer each question
	router       *router.Router
	courier      *coordinator.Courier
	server       *serve.Server
	poster       *poster.Poster
	contents     *contents.Reader
	scanner      *scan.Scanner
	undoer       *undo.Undoer
	indexes      *indexes.Service
	drainer      *drain.Drainer
	events       *events.Log
	losses       recentLosses
	elections    *events.Log           // won by this node
	reloadFailed atomic.Pointer[error] // of the last reload
	admission    admission.Control
	refusals     quota.Refusals
	outcomes     *metrics.Outcomes
	types        map[string]group.Type
	admin        *httpapi.Server
	metrics      *metrics.Metrics
	certificates *certificates.Set
	stage        atomic.Pointer[string] // what the node does while it opens

	catalog *catalog.Local

	retired  *retired.List
	ready    chan struct{} // closed once Open is done; handlers wait for it
	stopping atomic.Bool   // Shutdown or Close was called
	closing  scheduler.Lock
	closed   chan struct{} // closed when Close is done
	closeErr error

	hasOwnName atomic.Bool // see checkPredecessor
}

// Activate starts a node and makes it active in a zone: it calls Open and then Node.Activate. The node joins a fleet or
// creates one, as described at Config.Join.
func Activate(ctx context.Context, zone string, cfg Config) (*Node, error) {
	n, err := Open(ctx, cfg)
	if err != nil {
		return nil, err
	}
	if err := n.Activate(ctx, zone); err != nil {
		return nil, errors.Join(err, n.Close())
	}
	return n, nil
}

// Open starts a node: it locks the data folder, recovers the log, starts the members that it hosts, and starts to
// gossip. The node is not active yet, so it gets no new members. It can already call groups. A node that only calls
// groups need not be activated.
//
// Reading a large log takes a while. The admin API listens before that, and reports that the process is alive but not
// ready. If ctx ends, Open stops and returns an error.
func Open(ctx context.Context, cfg Config) (*Node, error) { return open(ctx, cfg, nil) }

// OpenWith is like Open, but for the simulator and the test helpers of this module, which have their own disks, and a network and
// clock. Programs use Open.
func OpenWith(ctx context.Context, cfg Config, parts deps.Node) (*Node, error) {
	return open(ctx, cfg, &parts)
}

// ID returns the identity of the node, which is stored in its data folder.
func (n *Node) ID() NodeID { return n.id }

// Name returns the name of the node, see Config.Name.
func (n *Node) Name() string { return n.cfg.Name }

// GossipAddr returns the address of the node's gossip, for Config.Join of other nodes.
func (n *Node) GossipAddr() string { return n.peers.Gossip.Addr() }

// ListenAddr returns the bound address on which the node accepts connections from other nodes. Nodes returns the
// address that others use.
func (n *Node) ListenAddr() string { return n.wire.Addr().String() }

// broken stops the node after its log has failed. A disk that loses writes could make the node break its promises to
// others.
func (n *Node) broken(err error) {
	n.exec.End(fmt.Errorf("fleet: the disk of node %s failed and the node has stopped: %w", n.cfg.Name, err))
}

// Done returns a channel that is closed when the node has stopped, by Close or because of an error; see Err.
func (n *Node) Done() <-chan struct{} { return n.exec.Context().Done() }

// Err returns why the node stopped, or nil while it runs.
func (n *Node) Err() error { return n.exec.Err() }

// leaveTimeout limits each step of Close that involves others: it transfers leaderships, ends requests to the admin
// API, and announces that the node leaves.
const leaveTimeout = 2 * time.Second

// commitTimeout is how long Close waits until followers hear that the entries which they store are committed.
const commitTimeout = 500 * time.Millisecond

// Close stops the node. Everything that was acknowledged is on disk, and the members continue at the next Open. It takes
// snapshots of state machines, so that another build does not run their commands again, see Config.SnapshotOnClose. Close
// may be called more than once. It waits some seconds for hooks, commands and queries that still run. If they do not return,
// the error names them. That also happens if a WhileLeading hook calls Close. It waits for the disk without a limit. A program
// may exit without that: nothing that was acknowledged is lost.
func (n *Node) Close() error {
	n.stopping.Store(true)
	if n.closing.TryLock() { // it is never unlocked, so this happens once
		n.closeErr = n.close()
		close(n.closed)
	}
	_, _ = scheduler.Await(context.Background(), n.exec, n.closed)
	return n.closeErr
}

func (n *Node) close() error {
	var errs []error
	finishTransfers := func() {}
	if n.host != nil {
		n.host.AnnounceStop()
		n.giveUpLeaderships()
		finishTransfers = n.reconciler.KeepTransferring()
		n.router.SendLastReceipts()
		n.host.Effects.Stop()
		if n.cfg.SnapshotOnClose > 0 {
			ctx, cancel := n.exec.WithTimeout(n.exec.Context(), commitTimeout)
			n.host.Lifecycle.ApplyStored(ctx)
			cancel()
		}
	}
	n.exec.End(rpc.ErrClosed)
	if err := n.closeAdmin(); err != nil {
		n.log.Debug("the admin API did not end in time", "error", err)
	}
	// The node serves no calls any more, and its groups elect other leaders only once the host is closed. So that must
	// not wait for gossip.
	left := make(chan error, 1)
	n.exec.Go(func() { left <- n.leaveGossip() })
	errs = append(errs, n.withHookTimeout(n.exec.Wait))
	finishTransfers()
	if n.host != nil {
		errs = append(errs, n.withHookTimeout(n.host.Close))
	}
	if n.wire != nil {
		errs = append(errs, n.wire.Close())
	}
	gossipErr, _ := scheduler.Await(context.Background(), n.exec, left)
	errs = append(errs, gossipErr)
	if n.bootstrap != nil && n.bootstrap.Starts != nil {
		errs = append(errs, n.bootstrap.Starts.Save())
	}
	errs = append(errs, n.deaths.Close())
	if n.wal != nil {
		errs = append(errs, n.wal.Close())
	}
	if n.store != nil {
		errs = append(errs, n.store.Close())
	}
	return errors.Join(errs...)
}

func (n *Node) leaveGossip() error {
	if n.peers == nil || n.peers.Gossip == nil {
		return nil
	}
	if err := n.peers.Gossip.Leave(leaveTimeout); err != nil {
		n.log.Debug("the fleet was not told of the leave", "error", err)
	}
	return n.peers.Gossip.Close()
}

// hookTimeout is how long Close waits for hooks in each of its steps.
const hookTimeout = 5 * time.Second

// withHookTimeout calls end and waits until it returns. If hooks of the program still run after hookTimeout, it returns
// an error that names them, and waits no longer.
func (n *Node) withHookTimeout(end func()) error {
	ended := make(chan struct{})
	n.exec.Go(func() {
		end()
		close(ended)
	})
	for {
		ctx, cancel := n.exec.WithTimeout(context.Background(), hookTimeout)
		_, err := scheduler.Await(ctx, n.exec, ended)
		cancel()
		if err == nil {
			return nil
		}
		if n.host == nil {
			continue
		}
		if hooks := n.host.Lifecycle.RunningHooks(); len(hooks) > 0 {
			err := fmt.Errorf("fleet: node %s was closed although these calls of the program have not returned: %s", n.cfg.Name, strings.Join(hooks, ", "))
			n.log.Error("closed without waiting any longer for calls of the program", "hooks", hooks)
			return err
		}
	}
}
