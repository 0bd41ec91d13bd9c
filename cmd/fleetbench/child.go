package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/rpc"
	"os"
	"os/signal"
	"path/filepath"
	"runtime/debug"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/group"
)

// childCommand runs this program as a child: one node of the measured fleet. Its parent
// calls the child's exported methods by package net/rpc, over standard input and output.
// The child ends when its standard input does, so it never outlives its parent.
const childCommand = "child-of-fleetbench"

// types are those of all measured groups.
var types = []group.Type{
	bankType, vaultType, tallyType, visitorsType, pageType, alarmsType, noticeType, tenantType, counterType,
	accountTypes["machine"].Type, accountTypes["object"].Type, accountTypes["timed"].Type,
}

// child is one node and what it measures.
type child struct {
	ctx   context.Context // ends when the parent is gone
	node  *fleet.Node
	dir   string
	end   func() error // stops the profiles that Begin started
	pacer pacer
	peak  atomic.Int64 // see Usage.Peak
}

// stream connects parent and child. Its Close closes the direction that it writes to.
type stream struct {
	io.Reader
	io.WriteCloser
}

// untilEnd calls end when the reader ends.
type untilEnd struct {
	io.Reader
	end func()
}

func (r untilEnd) Read(b []byte) (int, error) {
	n, err := r.Reader.Read(b)
	if err != nil {
		r.end()
	}
	return n, err
}

// closeLimit bounds how long a child may take to end when its parent is gone.
const closeLimit = 5 * time.Second

// runChild serves the parent. When the parent is gone, nobody else cleans up, so the child
// removes its folder.
func runChild(ctx context.Context, in io.Reader, out io.WriteCloser) error {
	signal.Ignore(syscall.SIGPIPE) // an answer to a parent that is gone must not end the process
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	c := &child{ctx: ctx}
	server := rpc.NewServer()
	if err := server.RegisterName(childCommand, c); err != nil {
		return err
	}
	go server.ServeConn(stream{untilEnd{in, cancel}, out})
	<-ctx.Done()
	time.AfterFunc(closeLimit, func() { // in case something hangs
		c.removeData()
		os.Exit(1)
	})
	if c.node != nil {
		c.node.Close()
	}
	c.removeData()
	return nil
}

// removeData removes the child's folder, and the folder of all children once it is empty.
func (c *child) removeData() {
	if c.dir != "" {
		os.RemoveAll(c.dir)
		os.Remove(filepath.Dir(c.dir))
	}
}

// OpenArgs are the arguments of Open.
type OpenArgs struct {
	Name, Dir  string
	Zone       string // empty for a zone of its own
	Join       []string
	Gossip     string // the address; empty for any
	Memory     Memory
	Admin      bool
	Lease      bool
	RTT        time.Duration
	Keep       time.Duration // the window of the banks' history
	Shops      *ShopBuild    // nil for a node without shops
	Background BackgroundBuild
}

// Memory limits a process. 0 means the default.
type Memory struct {
	ProcessMB   int64 `json:"memory_mb"`
	MemberBytes int64 `json:"-"` // the node's MemberMemory; by default a quarter of ProcessMB
	WatchPeak   bool  `json:"-"` // also without ProcessMB
}

// limitMemory sets the process up as a node does in a container, and watches its peak.
func (c *child) limitMemory(m Memory) (members int64) {
	if m.ProcessMB != 0 {
		debug.SetMemoryLimit(m.ProcessMB << 20 / 10 * 9)
	}
	if m.ProcessMB != 0 || m.WatchPeak {
		go func() {
			for sleep(c.ctx, 50*time.Millisecond) == nil {
				all, files := residentBytes()
				c.peak.Store(max(c.peak.Load(), all-files))
			}
		}()
	}
	return cmp.Or(m.MemberBytes, m.ProcessMB<<20/4)
}

// Peak returns what the process has used.
func (c *child) Peak(collect bool, used *Usage) error {
	*used = usageNow(collect)
	used.Peak = c.peak.Load()
	return nil
}

// Open makes the process an active node and returns its gossip address.
func (c *child) Open(o OpenArgs, gossip *string) (err error) {
	c.dir = o.Dir
	admin := ""
	if o.Admin {
		admin = "127.0.0.1:0"
	}
	var defaults group.Config
	if o.Lease {
		defaults.LeaseDrift = 100 * time.Millisecond
	}
	if o.Keep != 0 {
		bankType.KeepHistory(o.Keep)
	}
	if own := o.Background.types(); own != nil {
		types = own
	}
	all := types
	if o.Shops != nil {
		all = newShops(*o.Shops).types()
	}
	c.node, err = activate(c.ctx, cmp.Or(o.Zone, "zone-"+o.Name), o.RTT, fleet.Config{
		DataDir: o.Dir, Name: o.Name, Join: o.Join, Gossip: o.Gossip, Types: all, MemberMemory: c.limitMemory(o.Memory),
		Registerer: elections, Admin: admin, Defaults: defaults, Backups: o.Background.Continuous.backups(),
		Logger: slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn})),
	})
	if err == nil {
		*gossip = c.node.GossipAddr()
	}
	return err
}

// Close closes the node.
func (c *child) Close(_ bool, _ *bool) error {
	err := c.node.Close()
	c.node = nil
	return err
}

// Begin starts profiles, and returns what the process has used.
func (c *child) Begin(p Profiles, used *Usage) (err error) {
	*used = usageNow(false)
	c.end, err = p.begin()
	return err
}

// End stops the profiles that Begin started, and returns what the process has used.
func (c *child) End(_ bool, used *Usage) error {
	*used = usageNow(true)
	return c.end()
}

// AwaitComplete waits until that many nodes are active and the catalog has as many voters
// as it can have.
func (c *child) AwaitComplete(processes int, _ *bool) error {
	voters := 1
	switch {
	case processes >= 5:
		voters = 5
	case processes >= 3:
		voters = 3
	}
	for {
		s, err := c.node.Status(c.ctx)
		if err != nil {
			return err
		}
		active := 0
		for _, n := range s.Nodes {
			if n.State == "active" && n.Alive {
				active++
			}
		}
		if active == processes && len(s.Catalog.Voters) >= voters {
			return nil
		}
		if err := sleep(c.ctx, 50*time.Millisecond); err != nil {
			return fmt.Errorf("%d of %d nodes are active and the catalog's voters are %v: %w", active, processes, s.Catalog.Voters, err)
		}
	}
}
