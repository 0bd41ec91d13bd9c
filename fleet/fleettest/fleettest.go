// Package fleettest starts a whole fleet in a test:
//
//	func TestOrders(t *testing.T) {
//		f := fleettest.Start(t, 3, orders)
//		err := f.Node(0).AddConsensusGroup(t.Context(), "orders", 3, orders)
//		...
//		f.Stop(f.Leader("orders")) // the others go on
//	}
//
// All nodes run in the process of the test, on loopback, and keep their data in memory. To test a type alone, without waiting for
// anything, use package grouptest.
//
// # Tasks
//
//   - To start a fleet, use [Start]. [StartWith] takes a configuration for each node, and [StartOn] also chooses the network.
//   - To call groups, use [Fleet.Node] or [Fleet.Nodes].
//   - To test a failure, find the [Fleet.Leader], and use [Fleet.Stop] and [Fleet.Start].
//   - To test a rolling deploy, use [Fleet.Deploy].
//   - To fire timers early, use [Fleet.Advance]. To skip all waiting, also for elections, wrap the test in [Synctest].
package fleettest

import (
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/node/deps"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/storage/store"
	"github.com/raftfleet/raftfleet/internal/storage/wal"
	"github.com/raftfleet/raftfleet/internal/testing/memnet"
)

// A Fleet is a fleet for one test. Its methods end the test if they fail, so call them from the goroutine of the test.
type Fleet struct {
	t       testing.TB
	nodes   []*node
	network *memnet.Network   // nil on loopback
	clock   scheduler.Shifted // of the engines. The deadlines of calls stay on the clock of the test
}

// node is one node of the fleet, which may be stopped.
type node struct {
	config fleet.Config
	zone   string
	disk   *disk        // nil if the node has a data folder
	now    *fleet.Node  // the last one that ran
	host   *engine.Host // of now
	runs   bool

	catchingUp bool // it was restarted, and is not known to have caught up since
}

// Start starts a fleet whose nodes have the given types. Each node is in a zone of its own. Start returns when all nodes are
// active and the catalog has its voters, so a fleet of three or more can do without any one node. They are closed when the test ends.
//
// The nodes log to the test: warnings and errors, and more with the flag -v.
func Start(t testing.TB, nodes int, types ...group.Type) *Fleet {
	t.Helper()
	configs := make([]fleet.Config, nodes)
	for i := range configs {
		configs[i].Types = types
	}
	return StartWith(t, configs...)
}

// StartWith is [Start] for nodes that need more than types. It starts a node for each configuration. Fields that are not set
// have values for tests: the nodes are named n0, n1 and so on, and keep their data in memory.
func StartWith(t testing.TB, configs ...fleet.Config) *Fleet {
	t.Helper()
	if inSynctest(t) {
		return StartOn(t, Memory, configs...)
	}
	return StartOn(t, Loopback, configs...)
}

// StartOn is [StartWith] on the given network.
func StartOn(t testing.TB, network Network, configs ...fleet.Config) *Fleet {
	t.Helper()
	if err := network.check(t, configs); err != nil {
		t.Fatalf("fleettest: %v", err)
	}
	if len(configs) == 0 {
		t.Fatal("fleettest: a fleet needs at least one node")
	}
	f, log := &Fleet{t: t}, newLog(t)
	if network == Memory {
		f.network = memnet.New()
	}
	all := make([]int, len(configs))
	for i, c := range configs {
		all[i] = i
		if c.Name == "" {
			c.Name = fmt.Sprintf("n%d", i)
		}
		if c.Logger == nil {
			c.Logger = log
		}
		n := &node{zone: fmt.Sprintf("z%d", i)}
		if c.DataDir == "" {
			c.InMemory, n.disk = true, newDisk(c.Name)
		}
		c.Local = true
		n.config = c
		f.nodes = append(f.nodes, n)
	}
	t.Cleanup(f.close)
	f.Start(all...)
	f.awaitVoters()
	return f
}

// awaitVoters waits until the catalog has as many voters as it will get. At first only the node that has created the fleet votes.
func (f *Fleet) awaitVoters() {
	f.t.Helper()
	for want := min(5, (len(f.nodes)-1)|1); want > 1; time.Sleep(5 * time.Millisecond) {
		s, err := f.Node(0).Status(f.t.Context())
		if err != nil {
			f.t.Fatalf("fleettest: %v", err)
		}
		if len(s.Catalog.Voters) == want {
			return
		}
	}
}

// Node returns a node by its number, from 0 on. After Stop and Start, it is another one.
func (f *Fleet) Node(number int) *fleet.Node { return f.nodes[number].now }

// Nodes returns the nodes that run.
func (f *Fleet) Nodes() []*fleet.Node {
	var all []*fleet.Node
	for _, n := range f.nodes {
		if n.runs {
			all = append(all, n.now)
		}
	}
	return all
}

// Leader returns the number of the node that leads a group. It waits until there is one.
func (f *Fleet) Leader(name string) int {
	f.t.Helper()
	for ; ; time.Sleep(time.Millisecond) {
		ids := make(map[fleet.NodeID]int)
		var ask *fleet.Node
		for i, n := range f.nodes {
			if n.runs {
				ids[n.now.ID()], ask = i, n.now
			}
		}
		if ask == nil {
			f.t.Fatalf("fleettest: no node runs, so nobody leads group %q", name)
		}
		id, _, err := ask.Leader(f.t.Context(), name)
		if i, ok := ids[id]; ok && err == nil {
			return i
		}
		if errors.Is(err, fleet.ErrNoGroup) || f.t.Context().Err() != nil {
			f.t.Fatalf("fleettest: %v", err)
		}
	}
}

// Stop closes nodes. They keep their data. Leaderships move to other nodes first, if there are any.
//
// If a group needs a restarted node to keep its quorum, Stop first waits up to a minute until that node has caught up,
// see [fleet.Node.CaughtUp]. It does not wait if at most half of the nodes will remain.
func (f *Fleet) Stop(numbers ...int) {
	f.t.Helper()
	f.awaitRestarted(numbers)
	if err := f.stop(numbers); err != nil {
		f.t.Fatalf("fleettest: %v", err)
	}
}

// stop closes one node after the other. That takes less time than all at once, when no leader finds a successor.
func (f *Fleet) stop(numbers []int) error {
	var errs []error
	for _, i := range numbers {
		f.nodes[i].runs = false
		errs = append(errs, f.nodes[i].now.Close())
	}
	return errors.Join(errs...)
}

// Start starts nodes that were stopped, with their data. It returns when they are active. That takes more than half of the
// nodes, so start them together if more are stopped.
func (f *Fleet) Start(numbers ...int) {
	f.t.Helper()
	running := len(f.Nodes())
	if 2*(running+len(numbers)) <= len(f.nodes) {
		f.t.Fatalf("fleettest: only %d of %d nodes would run, and a fleet needs more than half: start more of them in one call", running+len(numbers), len(f.nodes))
	}
	for _, i := range numbers {
		n := f.nodes[i]
		if n.runs {
			f.t.Fatalf("fleettest: node %d runs already", i)
		}
		n.catchingUp = n.now != nil
		if err := f.open(i); err != nil {
			f.t.Fatalf("fleettest: start node %d: %v", i, err)
		}
	}
	errs := make([]error, len(numbers))
	var wait sync.WaitGroup
	for k, i := range numbers {
		n := f.nodes[i]
		wait.Go(func() { errs[k] = n.now.Activate(f.t.Context(), n.zone) })
	}
	wait.Wait()
	if err := errors.Join(errs...); err != nil {
		f.t.Fatalf("fleettest: %v", err)
	}
}

// Deploy restarts a node with other types, as a new build of the program would. Define them under the same names, in a function that
// takes the version.
func (f *Fleet) Deploy(number int, types ...group.Type) {
	f.t.Helper()
	if f.nodes[number].runs {
		f.Stop(number)
	}
	f.nodes[number].config.Types = types
	f.Start(number)
}

// open starts a node, which looks for those that run.
func (f *Fleet) open(number int) (err error) {
	n := f.nodes[number]
	c := n.config
	for _, other := range f.Nodes() {
		c.Join = append(c.Join, other.GossipAddr())
	}
	parts := deps.Node{RunsTwice: true, Host: func(c engine.HostConfig) (_ *engine.Host, err error) {
		if c.Exec = &f.clock; inBubble() { // Pebble shares channels between its stores, which two bubbles cannot
			c.Rows.Folder = nil
		}
		n.host, err = engine.NewHost(c)
		return n.host, err
	}}
	if n.disk != nil {
		parts.Storage = func() (store.Store, *wal.Log, error) { return n.disk.open(c.Logger) }
	}
	if f.network != nil {
		parts.Wire, parts.Gossip = f.network.Wire(number), f.network.Gossip(number)
	}
	n.now, err = fleet.OpenWith(f.t.Context(), c, parts)
	n.runs = err == nil
	return err
}

func (f *Fleet) close() {
	var running []int
	for i, n := range f.nodes {
		if n.runs {
			running = append(running, i)
		}
	}
	if err := f.stop(running); err != nil {
		f.t.Errorf("fleettest: %v", err)
	}
	if f.network != nil {
		f.network.Close()
	}
	f.nodes, f.network = nil, nil // package testing keeps f until all tests have ended, but not the nodes and their disks
}
