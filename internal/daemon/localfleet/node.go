package localfleet

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/admin/api"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/daemon/ports"
)

// Poll is the interval at which states are polled.
const Poll = 50 * time.Millisecond

// Node is one node of a fleet. Its process may run or not.
type Node struct {
	Name, Zone                        string
	Dir                               string // its data
	Log                               string // log file of all its processes
	GossipAddr, ListenAddr, AdminAddr string
	Host                              Host   // nil unless Config.Host is set
	Binary                            string // for the next processes, Config.Binary by default

	fleet    *Fleet
	client   *httpapi.Client
	ownFlags []string // see Config.NodeFlags

	mu      sync.Mutex
	join    []string // in addition to the join list of the fleet
	process *process // the last one, nil before the first
	paused  bool
}

var errRunning = errors.New("it runs already")

// flags returns the flags of the next process. The caller holds n.mu.
func (n *Node) flags() []string {
	c := n.fleet.config
	join := slices.Clone(n.join)
	if !c.OneSeed || n != n.fleet.Nodes()[0] {
		join = append(join, n.fleet.join...)
	}
	flags := []string{
		"run", "--name", n.Name, "--zone", n.Zone, "--data", n.Dir, "--gossip", n.GossipAddr, "--listen", n.ListenAddr, "--admin", n.AdminAddr,
		"--stabilization-window", "500ms", "--purge-after", c.PurgeAfter.String(),
		"--drain-timeout", c.DrainTimeout.String(),
	}
	if !c.DefaultTimeouts {
		flags = append(flags, "--local")
	}
	if len(join) > 0 {
		flags = append(flags, "--join", strings.Join(join, ","))
	}
	return slices.Concat(flags, n.ownFlags, c.Flags)
}

// AlsoJoin adds join addresses for the next processes.
func (n *Node) AlsoJoin(gossip ...string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.join = append(n.join, gossip...)
}

// Start starts the node's process with its existing data. Use AwaitActive to wait until the
// node can be used.
func (n *Node) Start() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.process != nil && n.process.running() {
		return fmt.Errorf("localfleet: start node %s: %w", n.Name, errRunning)
	}
	start := startChild
	if n.Host != nil {
		start = n.Host.Start
	}
	p, err := startProcess(cmp.Or(n.Binary, n.fleet.config.Binary), n.flags(), n.Log, start)
	if err != nil {
		return fmt.Errorf("localfleet: start node %s: %w", n.Name, err)
	}
	n.process, n.paused = p, false
	return nil
}

// AwaitActive waits until the node is active. It returns an error if the process or ctx
// ends first.
func (n *Node) AwaitActive(ctx context.Context) error {
	var last error
	for {
		if last = n.Client().Ready(ctx); last == nil {
			return nil
		}
		p := n.current()
		if p == nil {
			return fmt.Errorf("localfleet: node %s was never started", n.Name)
		}
		select {
		case <-p.done:
			return fmt.Errorf("localfleet: node %s ended before it was active: %w; the end of %s:\n%s", n.Name, p.err, n.Log, LastLines(n.Log, 10))
		case <-ctx.Done():
			return fmt.Errorf("localfleet: node %s is not active: %w; last: %w; the end of %s:\n%s", n.Name, ctx.Err(), last, n.Log, LastLines(n.Log, 10))
		case <-time.After(Poll):
		}
	}
}

// Groups returns all groups, as this node knows them.
func (n *Node) Groups(ctx context.Context) ([]view.Group, error) {
	var all []view.Group
	for after := ""; ; after = all[len(all)-1].Name {
		page, err := httpapi.Ask(ctx, n.Client(), api.ListGroups, api.About{After: after, Limit: httpapi.MaxGroupsListed})
		if all = append(all, page...); err != nil || len(page) < httpapi.MaxGroupsListed {
			return all, err
		}
	}
}

// Client returns a client of this node. The fleet closes it.
func (n *Node) Client() *httpapi.Client { return n.client }

// NewClient returns another client of this node, with its own connections. The caller closes it.
func (n *Node) NewClient() (*httpapi.Client, error) {
	o := httpapi.ClientOptions{DialTimeout: time.Second}
	if n.Host != nil {
		o.Dial = n.Host.Dial
	}
	return httpapi.NewClient(n.AdminAddr, o)
}

func (n *Node) current() *process {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.process
}

// PID returns the process id; 0 if the node does not run.
func (n *Node) PID() int {
	if p := n.current(); p != nil && p.running() {
		return p.pid()
	}
	return 0
}

// Running reports whether the node's process runs and is not paused.
func (n *Node) Running() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.process != nil && n.process.running() && !n.paused
}

// Ended returns a channel that is closed when the current process has ended.
func (n *Node) Ended() <-chan struct{} {
	if p := n.current(); p != nil {
		return p.done
	}
	ended := make(chan struct{})
	close(ended)
	return ended
}

// Kill sends SIGKILL and waits until the process has ended.
func (n *Node) Kill() {
	if p := n.current(); p != nil {
		p.kill()
	}
}

// Stop sends SIGTERM, or Ctrl+Break on Windows, and waits until the process has ended. If ctx ends first, the process
// still runs. A nonzero exit code is an error.
func (n *Node) Stop(ctx context.Context) error {
	p := n.current()
	if p == nil {
		return nil
	}
	if err := p.terminate(); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return fmt.Errorf("localfleet: stop node %s: %w", n.Name, err)
	}
	select {
	case <-p.done:
	case <-ctx.Done():
		return fmt.Errorf("localfleet: stop node %s: %w; the end of %s:\n%s", n.Name, ctx.Err(), n.Log, LastLines(n.Log, 10))
	}
	if p.err != nil {
		return fmt.Errorf("localfleet: stop node %s: it ended with %w; the end of %s:\n%s", n.Name, p.err, n.Log, LastLines(n.Log, 10))
	}
	return nil
}

// Signal sends a signal to the process, which must have been started.
func (n *Node) Signal(s syscall.Signal) error { return n.current().signal(s) }

// Restart kills the process if it runs, starts the node again with its data, and waits
// until it is active.
func (n *Node) Restart(ctx context.Context) error {
	n.Kill()
	if err := n.Start(); err != nil {
		return err
	}
	return n.AwaitActive(ctx)
}

// Move gives a stopped node other addresses for gossip and for other nodes. The join list
// does not change, so the nodes must find each other by what they remember.
func (n *Node) Move() (err error) {
	if n.PID() != 0 {
		return fmt.Errorf("localfleet: move node %s: %w: kill it first", n.Name, errRunning)
	}
	if n.GossipAddr, err = ports.Free(); err != nil {
		return err
	}
	n.ListenAddr, err = ports.Free()
	return err
}

// Wipe deletes the data of a stopped node. When it starts again, it is a new node with the
// same name.
func (n *Node) Wipe() error {
	if n.PID() != 0 {
		return fmt.Errorf("localfleet: wipe node %s: %w: kill it first", n.Name, errRunning)
	}
	// The folder itself stays, since a volume may be mounted on it.
	entries, err := os.ReadDir(n.Dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, e := range entries {
		err = errors.Join(err, os.RemoveAll(filepath.Join(n.Dir, e.Name())))
	}
	if err != nil {
		return fmt.Errorf("localfleet: wipe node %s: %w", n.Name, err)
	}
	return nil
}

// Named reports whether a node is shown with a name, or was started with it. After it lost its data, the fleet lists two nodes that were.
func Named(n view.Node, name string) bool {
	own, _, _ := strings.Cut(n.Name, "@")
	return n.Name == name || own == name
}
