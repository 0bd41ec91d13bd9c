package fleet

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/gossip"
	"github.com/raftfleet/raftfleet/internal/admin/contents"
	"github.com/raftfleet/raftfleet/internal/admin/dataedit"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/admin/scan"
	"github.com/raftfleet/raftfleet/internal/admin/statejson"
	"github.com/raftfleet/raftfleet/internal/admin/undo"
	"github.com/raftfleet/raftfleet/internal/base/quote"
	"github.com/raftfleet/raftfleet/internal/node/adminapi"
	"github.com/raftfleet/raftfleet/internal/node/machine"
	"github.com/raftfleet/raftfleet/internal/routing/router"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/placement"
)

// adminNode is the node as package adminapi sees it.
type adminNode struct{ *Node }

func (n adminNode) Router() *router.Router       { return n.router }
func (n adminNode) UniqueKeys() dataedit.Indexes { return n.indexes }
func (n adminNode) Scanner() *scan.Scanner       { return n.scanner }
func (n adminNode) Undoer() *undo.Undoer         { return n.undoer }

func (n adminNode) GroupState(ctx context.Context, name string, allow func(typeName string) error) (view.GroupState, error) {
	v, err := n.contents.State(ctx, name, allow)
	if errors.Is(err, statejson.ErrTooLarge) {
		err = httpapi.NewError(httpapi.KindRefused, "fleetctl query "+quote.Operand(name)+" OP", err)
	}
	return v, err
}

func (n adminNode) GroupRows(ctx context.Context, name string, f view.RowFilter, allow func(typeName string) error) (view.GroupRows, error) {
	v, err := n.contents.Rows(ctx, name, f, allow)
	if errors.Is(err, contents.ErrNoTable) {
		err = httpapi.NewError(httpapi.KindNotFound, "fleetctl group rows "+quote.Operand(name), err)
	}
	return v, err
}

// Note adds an event.
func (n adminNode) Note(e view.Event) { n.events.Add(e) }

// Ready returns an error if the node should get no new work: it has not joined a fleet, the catalog has no leader that it can reach, its disk has hung
// for a second, its data was deleted, or the node is draining. Ready checks the disk in the background, at most every 5 s, so
// a later call reports what it finds.
// A node whose disk is full, that is slow, or that reaches some nodes only through others, stays ready: it passes calls on.
// A node that only calls groups, and so was never activated, is ready while it hears an active node.
// A node that an operator has drained is ready again once Activate has returned, as after a restart, so that rolling updates go on.
// Ready also fails as soon as [Node.Shutdown] or [Node.Close] is called.
func (n *Node) Ready() error {
	if n.stopping.Load() && n.Live() == nil {
		return fmt.Errorf("fleet: node %s is stopping", n.cfg.Name)
	}
	return n.health(false)
}

// CaughtUp returns nil if the node is healthy and its replicas have caught up since it started, so that a deploy may
// stop the next node. The admin API serves it as /caughtupz. Use it as the readiness probe where readiness decides
// which process may stop, as in Kubernetes.
//
// It returns the errors of [Node.Ready], except that a draining or drained node passes. It also returns an error until
// each of the node's replicas has been within 250 entries of its leader, and while groups without redundancy wait for a
// replica on this node. Until then, a call asks all nodes, at most once a second and for at most 4 s. Later calls are
// as cheap as Ready and ignore lag, unless one of them finds the node unhealthy, after which it must catch up again.
func (n *Node) CaughtUp(ctx context.Context) error {
	if err := n.Opening(); err != nil {
		return err
	}
	if err := n.health(true); err != nil {
		n.inspector.FellBehind()
		return err
	}
	if n.onlyCalls() {
		return n.checkPredecessor(ctx)
	}
	if err := n.inspector.CaughtUp(ctx); err != nil {
		return fmt.Errorf("fleet: node %s has not caught up: %w", n.cfg.Name, err)
	}
	return nil
}

// health makes the checks that Ready and CaughtUp share.
func (n *Node) health(allowDrain bool) error {
	if err := n.Live(); err != nil {
		return err
	}
	if err := n.Opening(); err != nil {
		return err
	}
	n.host.Maintenance.ProbeDisk()
	if n.host.Health.DiskHangs() {
		return fmt.Errorf("fleet: the disk of node %s hangs: a write to its log has been running for more than a second", n.cfg.Name)
	}
	if n.host.Maintenance.FilesRemoved() {
		return fmt.Errorf("fleet: files in the data directory of node %s were deleted; keep it running, and see fleetctl doctor", n.cfg.Name)
	}
	c := n.catalog.View()
	if c == nil {
		if n.onlyCalls() && len(n.peers.Active()) > 0 {
			return nil
		}
		_, why := n.inspector.Joining(nil)
		return fmt.Errorf("fleet: %w", why)
	}
	if !n.inspector.ReachesCatalog() {
		return errors.New("fleet: the catalog has no leader, or this node is cut off from it")
	}
	me, ok := c.Node(n.id)
	if ok && allowDrain && (me.State == placement.Draining || me.State == placement.Inactive) {
		return nil
	}
	if !ok || (me.State != placement.Active && me.State != placement.Suspect && !n.bootstrap.ActivatedDrained(&me)) {
		return fmt.Errorf("fleet: node %s is %s", n.cfg.Name, me.State)
	}
	return nil
}

// checkPredecessor fails if a node that nobody has activated seems to replace one whose replicas are missing.
func (n *Node) checkPredecessor(ctx context.Context) error {
	if n.hasOwnName.Load() {
		return nil
	}
	ctx, cancel := n.exec.WithTimeout(ctx, rpc.AskTimeout)
	defer cancel()
	nodes, err := n.Nodes(ctx)
	if err != nil {
		return fmt.Errorf("fleet: node %s cannot tell whether it replaces another one: %w", n.cfg.Name, err)
	}
	nodes = slices.DeleteFunc(nodes, func(other view.Node) bool {
		return other.Name != n.cfg.Name && !strings.HasPrefix(other.Name, n.cfg.Name+"@")
	})
	if slices.ContainsFunc(nodes, func(other view.Node) bool { return !other.Alive && other.Members > 0 }) {
		return fmt.Errorf("fleet: node %s replaces one whose replicas are missing, and is not active yet", n.cfg.Name)
	}
	n.hasOwnName.Store(len(nodes) == 0)
	return nil
}

// onlyCalls reports whether the node has found a fleet, and nobody has activated it, in this process or an earlier one.
func (n *Node) onlyCalls() bool {
	self := n.peers.Gossip.Self()
	return self.Fleet != 0 && self.Zone == "" && !n.bootstrap.WasActivated()
}

// Live returns an error if the process should be restarted.
func (n *Node) Live() error { return n.Err() }

// openAdmin starts the admin API, if it is configured. Its metrics are also there for a program that only has a Registerer.
func (n *Node) openAdmin() error {
	if n.cfg.Admin == "" && n.cfg.Registerer == nil {
		return nil
	}
	served := &adminapi.Node{Backend: adminNode{n}, Caller: n, Name: n.cfg.Name, GroupTypes: n.types, Reads: n.questions}
	server, err := httpapi.NewServer(served, httpapi.Options{
		Addr: n.cfg.Admin, Token: n.cfg.AdminToken, AllowedHosts: n.cfg.AdminHosts, TLS: n.certificates.ForAdmin(), Logger: n.log, MaxWatches: n.cfg.AdminMaxWatches, Refusals: &n.refusals,
		Registerer: n.cfg.Registerer, Collectors: n.metrics.Collectors(), GroupMetrics: n.cfg.GroupMetrics, Profiles: n.cfg.AdminProfiles,
		OnUndelivered: n.outcomes.Retract, ReliesOnVoters: n.inspector.ReliesOnVoters,
		FleetName: func() string { return cmp.Or(n.bootstrap.NameOfFleet(), n.cfg.FleetName) },
	})
	if err != nil {
		return err
	}
	n.admin = server
	if n.cfg.Admin == "" {
		return nil
	}
	if err := server.Start(); err != nil {
		return fmt.Errorf("fleet: Config.Admin: %w", err)
	}
	return nil
}

// advertiseAdmin announces the address of the admin API. Without Config.Admin, that is addr, which may be empty.
func (n *Node) advertiseAdmin(addr string) error {
	if n.cfg.Admin != "" {
		addr = machine.Reachable(n.admin.Addr(), n.gossipHost())
	}
	if addr == "" {
		return nil
	}
	return n.peers.Gossip.UpdateMeta(func(m *gossip.Meta) { m.Admin = addr })
}

func (n *Node) closeAdmin() error {
	if n.admin == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), leaveTimeout)
	defer cancel()
	return n.admin.Shutdown(ctx)
}

// AdminAddr returns the address of the admin API. It is empty if there is none.
func (n *Node) AdminAddr() string {
	if n.admin == nil {
		return ""
	}
	return n.admin.Addr()
}

// joinGrace is how long a request waits for a node that has restarted and is about to rejoin its fleet.
const joinGrace = 2 * time.Second

// AwaitFleet waits briefly until this node or a reachable one has a copy of the catalog. A node that has never joined a fleet does
// not wait.
func (n adminNode) AwaitFleet(ctx context.Context) error {
	for began := n.exec.Now(); ; {
		changed, heard := n.catalog.Changed(), n.peers.Changed()
		if n.catalog.View() != nil || len(n.peers.Active()) > 0 {
			return nil
		}
		if err := n.Err(); err != nil {
			return adminapi.APIError(err)
		}
		_, why := n.inspector.Joining(nil)
		left := joinGrace - n.exec.Now().Sub(began)
		if n.peers.Gossip.Self().Fleet == 0 || left <= 0 {
			return adminapi.APIError(why)
		}
		if err := n.exec.Await(ctx, left, changed, heard); err != nil {
			return adminapi.APIError(fmt.Errorf("%w; %w", err, why))
		}
	}
}
