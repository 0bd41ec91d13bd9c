package sim

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/cache"
	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/gossip"
	"github.com/raftfleet/raftfleet/internal/admin/scan"
	"github.com/raftfleet/raftfleet/internal/admin/undo"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/node/deps"
	"github.com/raftfleet/raftfleet/internal/replica/coordinator"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/routing/peers"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/storage/store"
	"github.com/raftfleet/raftfleet/internal/storage/wal"
	"github.com/raftfleet/raftfleet/internal/transport/wire"
)

// machine is a node of a fleet: its configuration, and the parts of its current process.
type machine struct {
	f          *fleetRun
	node       *node
	name, zone string
	identity   ident.FleetID // as the disk has it
	inactive   bool          // it is drained and must not activate itself
	moves      int           // how often its addresses changed
	addrs      addresses     // a cache, since every message looks for its machine

	later map[ident.NodeID]uint64 // the newest start of each other node that it has accepted

	fixedLabels map[string]string // if a script has chosen them

	// of the current process
	api     *fleet.Node // nil while it opens
	scanner *scan.Scanner
	undoer  *undo.Undoer
	wire    *fleetWire
	gossip  *fleetGossip
	ending  bool // it is shutting down
	tasks   []*task

	cancelActivation func() // nil before the first one
}

func (f *fleetRun) newMachine(n *node) *machine {
	m := &machine{f: f, node: n, name: fmt.Sprintf("n%d", n.place), zone: fmt.Sprintf("z%d", n.place%f.plan.zones)}
	if before := f.machines[n.place]; before != nil {
		m.moves = before.moves
	}
	f.machines[n.place] = m
	f.all = append(f.all, m)
	return m
}

func (m *machine) serves() bool {
	n := m.node
	return n.up && !n.disk.dying && m.api != nil && !m.ending && n.pausedUntil <= m.f.now
}

// Addresses belong to a place, after some number of moves. Later another node may answer
// there.
func wireAddr(place, moves int) string   { return fmt.Sprintf("10.0.%d.%d:7000", moves, place+1) }
func gossipAddr(place, moves int) string { return fmt.Sprintf("10.0.%d.%d:7946", moves, place+1) }

func (m *machine) wireAddr() string   { return wireAddr(m.node.place, m.moves) }
func (m *machine) gossipAddr() string { return gossipAddr(m.node.place, m.moves) }

type addresses struct {
	moves        int
	wire, gossip string
}

func (f *fleetRun) machineAt(addr string) *machine {
	for _, m := range f.machines {
		if m.addrs.wire == "" || m.addrs.moves != m.moves {
			m.addrs = addresses{m.moves, m.wireAddr(), m.gossipAddr()}
		}
		if m.addrs.wire == addr || m.addrs.gossip == addr {
			return m
		}
	}
	return nil
}

// config returns the configuration of the program. If the plan has founders, the first
// nodes are the join list of all. Otherwise the first node creates the fleet alone, and the
// others join it. Nobody is told of moves.
func (m *machine) config() fleet.Config {
	p := &m.f.plan
	c := fleet.Config{
		InMemory: true, Name: m.name, Types: m.f.types(m.node), Weight: 1, MemberMemory: p.memory, Labels: m.labels(), Gossip: m.gossipAddr(), Insecure: true,
		Defaults: p.config, CallTimeout: p.callTimeout, PurgeAfter: p.purgeAfter, StabilizationWindow: p.settle,
		Logger: slog.New(slog.DiscardHandler),
	}
	if p.Log != nil {
		c.Logger = slog.New(logTo{m.f, slog.NewTextHandler(p.Log, &slog.HandlerOptions{Level: slog.LevelDebug})})
	}
	if m.f.backupsOf != nil {
		c.Backups = m.f.backupsOf(m.f.zoneOf(m.node), m.node.process)
	}
	switch {
	case p.Platform:
		m.f.platform.adapt(m, &c)
	case p.Runbooks:
		m.f.runbooks.adapt(m, &c)
	case p.founders > 0:
		for i := range p.founders {
			c.Join = append(c.Join, gossipAddr(i, 0))
		}
	case m.node.place > 0:
		c.Join = []string{gossipAddr(0, 0)}
	case m != m.f.all[0]:
		for i := 1; i < p.Size.Nodes; i++ {
			c.Join = append(c.Join, gossipAddr(i, 0))
		}
	}
	return c
}

// begin opens the node in a new process.
func (f *fleetRun) begin(n *node) error {
	m := f.machineOf(n)
	m.api, m.wire, m.gossip, m.ending, m.cancelActivation = nil, nil, nil, false, nil
	p := n.process
	p.Go(func() {
		api, err := fleet.OpenWith(context.Background(), m.config(), m.parts(p))
		if p.ended || n.disk.dying {
			return
		}
		if err != nil {
			if !n.disk.excuses(err) {
				f.violate(Starts, "node %d cannot start: %v", n.id, err)
			}
			n.disk.dying = true
			return
		}
		m.api = api
		f.logf("node %d has opened", n.id)
		if !m.inactive {
			m.activate(p, api)
		}
	})
	return nil
}

// activate activates the node like fleetd: it retries until it succeeds.
func (m *machine) activate(x scheduler.Exec, api *fleet.Node) {
	for {
		ctx, cancel := scheduler.WithTimeout(context.Background(), x, 20*time.Second)
		m.cancelActivation = cancel
		err := api.Activate(ctx, m.zone)
		cancel()
		m.f.logf("node %d activates: %v", m.node.id, err)
		if err == nil || errors.Is(err, rpc.ErrClosed) || m.inactive {
			return
		}
		m.f.result.Counts["not activated yet"]++
		_ = scheduler.Sleep(context.Background(), x, time.Second)
		if m.inactive && m.f.plan.Platform {
			return // the process has had its SIGTERM
		}
	}
}

func (m *machine) parts(p *process) deps.Node {
	f, n := m.f, m.node
	holders, routes := f.plan.holders, cache.New()
	if f.plan.fewHolders() {
		holders = 3
	}
	if f.plan.fewHolders() && !f.plan.countsTrips {
		routes = cache.NewLimited(2)
	}
	return deps.Node{
		Holders: holders, Routes: routes,
		Exec: p, Rand: f.random.IntN, ID: f.draw, Rows: m.rowOptions,
		Scanner:    func(own *scan.Scanner) { m.scanner = own },
		Undoer:     func(own *undo.Undoer) { m.undoer = own },
		Poster:     func(real coordinator.Poster) coordinator.Poster { return f.poster(p, real) },
		AsksItself: func(ctx context.Context, request []byte) { f.delayRead(ctx, p, request) },
		Storage: func() (store.Store, *wal.Log, error) {
			kept := &fleetStorage{n.disk.store, m}
			log, err := n.openLog(kept)
			if !p.ended && !n.disk.dying {
				f.opened(n, err)
			}
			return kept, log, err
		},
		Wire: func(c wire.Config) (rpc.Wire, error) {
			m.wire = newFleetWire(m, c)
			return m.wire, nil
		},
		Host: func(c engine.HostConfig) (*engine.Host, error) {
			c.CarriedHistory = [...]int{0, 1, 300}[(f.plan.Seed+uint64(n.place))%3] // so that replicas also derive the history of small changes
			c.IndexLimits.StepEntries, c.IndexLimits.QueueBytes = f.plan.indexStep, int64(f.plan.indexQueue)
			told := c.OnChange
			c.OnChange = func(i engine.Info) {
				n.changed(i)
				if i.Sealed != 0 {
					f.cutRemoval(i.Name, atSeal)
				}
				told(i)
			}
			broken := c.OnDiskFailure
			c.OnDiskFailure = func(err error) {
				broken(err)
				n.broken(err)
			}
			for i, t := range c.Types {
				c.Types[i] = f.watchCatalog(n, t)
			}
			c.Tick, c.Loops, c.ApplyWorkers, c.Exec, c.Rand, c.Manual = tick, f.plan.loops, 1, p, f.random.IntN, true
			if n.place < f.plan.release4 {
				c.Rules = feature.Release4
			} else if n.place < f.plan.release5 {
				c.Rules = cmp.Or(f.plan.formerRules, feature.Release5)
			}
			h, err := engine.NewHost(c)
			n.host = h
			n.busy()
			return h, err
		},
		Gossip: func(c gossip.Config) (peers.Gossip, error) {
			m.gossip = newFleetGossip(m, c)
			return m.gossip, nil
		},
	}
}

// task is something that is done through a node. It ends when it is done, or when the
// process ends. Then over is called.
type task struct {
	ended bool
	over  func()
}

func (e *task) end() {
	if !e.ended {
		e.ended = true
		e.over()
	}
}

// run does something in the process of a machine.
func (m *machine) run(do func(p *process, api *fleet.Node), over func()) {
	e := &task{over: over}
	m.tasks = append(m.tasks, e)
	p, api := m.node.process, m.api
	p.Go(func() {
		defer e.end()
		do(p, api)
	})
	if len(m.tasks) > 64 {
		m.tasks = slices.DeleteFunc(m.tasks, func(e *task) bool { return e.ended })
	}
}

// crashed is called when a node's process has ended.
func (f *fleetRun) crashed(n *node) {
	m := f.machineOf(n)
	tasks := m.tasks
	m.tasks = nil
	for _, e := range tasks {
		e.end()
	}
}

// close stops the process in order. It starts again later.
func (m *machine) close() {
	n, p, api := m.node, m.node.process, m.api
	m.ending, n.disk.closing = true, true // the current sync ends first, and no other one hangs
	p.Go(func() {
		if !p.wait(func() bool { return !n.inTurn }) {
			return
		}
		err := api.Close()
		m.f.logf("node %d closed: %v", n.id, err)
		n.disk.dying = true
	})
}

// logTo writes the log of a node between the events of the run.
type logTo struct {
	f *fleetRun
	slog.Handler
}

func (l logTo) Handle(ctx context.Context, r slog.Record) error {
	l.f.logf("%s", "log:")
	return l.Handler.Handle(ctx, r)
}

func (l logTo) WithAttrs(a []slog.Attr) slog.Handler { return logTo{l.f, l.Handler.WithAttrs(a)} }
func (l logTo) WithGroup(g string) slog.Handler      { return logTo{l.f, l.Handler.WithGroup(g)} }
