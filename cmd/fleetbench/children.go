package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/rpc"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"time"

	"github.com/raftfleet/raftfleet/group"
)

// process is a child as its parent sees it.
type process struct {
	name   string
	dir    string
	gossip string
	zone   string // empty if it has its own
	cmd    *exec.Cmd
	client *rpc.Client
}

// children are the processes of one measured fleet.
type children struct {
	all        []*process
	dir        string
	progress   io.Writer
	memory     Memory
	admin      bool
	lease      bool
	rtt        time.Duration
	keep       time.Duration
	shops      *ShopBuild
	background BackgroundBuild
	used       int // groups
	zones      int // see options
}

// startChildren starts the processes one after another, and returns when all are in the
// fleet that the first one creates.
func startChildren(ctx context.Context, o *options, progress io.Writer) (*children, error) {
	dir, err := os.MkdirTemp(o.Dir, "fleetbench-")
	if err != nil {
		return nil, fmt.Errorf("make a folder for the data: %w; see --dir", err)
	}
	c := &children{dir: dir, progress: progress, memory: o.memory, admin: o.admin, lease: o.Lease, rtt: o.RTT, keep: o.keep, shops: o.shopBuild}
	c.zones, c.background = o.zones, o.background
	began := time.Now()
	for i := range o.Processes {
		name := fmt.Sprintf("n%d", i+1)
		if _, err := c.launch(ctx, name, filepath.Join(dir, name), c.addresses()); err != nil {
			c.stop()
			return nil, err
		}
	}
	if _, err := ask[bool](ctx, c.first(), "AwaitComplete", o.Processes); err != nil {
		c.stop()
		return nil, err
	}
	c.say("%d processes, started in %s", o.Processes, time.Since(began).Round(time.Millisecond))
	return c, nil
}

func (c *children) say(format string, args ...any) { fmt.Fprintf(c.progress, format+"\n", args...) }

func (c *children) first() *process { return c.all[0] }

func (c *children) addresses() (all []string) {
	for _, p := range c.all {
		all = append(all, p.gossip)
	}
	return all
}

// launch starts one process and returns when its node is active.
func (c *children) launch(ctx context.Context, name, dir string, join []string) (*process, error) {
	p, err := c.spawn(name, dir)
	if err == nil {
		p.gossip, err = ask[string](ctx, p, "Open", OpenArgs{
			Name: name, Dir: dir, Join: join, Memory: c.memory, Admin: c.admin, Lease: c.lease, RTT: c.rtt, Keep: c.keep, Shops: c.shops,
			Zone: p.zone, Background: c.background,
		})
	}
	return p, err
}

// spawn starts one process, without a node.
func (c *children) spawn(name, dir string) (*process, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	p := &process{name: name, dir: dir, cmd: exec.Command(self, childCommand)}
	if c.zones > 0 {
		p.zone = fmt.Sprintf("zone-%d", len(c.all)%c.zones+1)
	}
	p.cmd.Stderr = os.Stderr
	p.cmd.SysProcAttr = ownProcessGroup() // so that signals of the terminal reach only the parent
	in, err := p.cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	out, err := p.cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := p.cmd.Start(); err != nil {
		return nil, err
	}
	p.client = rpc.NewClient(stream{out, in})
	c.all = append(c.all, p)
	return p, nil
}

// ask calls a method of a child. A child that does not answer before ctx ends is killed.
func ask[R any](ctx context.Context, p *process, method string, arg any) (R, error) {
	var r R
	call := p.client.Go(childCommand+"."+method, arg, &r, make(chan *rpc.Call, 1))
	var err error
	select {
	case <-call.Done:
		err = call.Error
	case <-ctx.Done():
		p.cmd.Process.Kill()
		err = context.Cause(ctx)
	}
	if err != nil {
		err = fmt.Errorf("%s of process %s: %w", method, p.name, err)
	}
	return r, err
}

// askAll calls a method of all children at the same time.
func askAll[R any](ctx context.Context, c *children, method string, arg func(i int) any) ([]R, error) {
	results, errs := make([]R, len(c.all)), make([]error, len(c.all))
	var wg sync.WaitGroup
	for i, p := range c.all {
		wg.Go(func() { results[i], errs[i] = ask[R](ctx, p, method, arg(i)) })
	}
	wg.Wait()
	return results, errors.Join(errs...)
}

// addGroups adds groups of a type, and returns how many a second, and how many of the used ones a second had a leader.
func (c *children) addGroups(ctx context.Context, o *options, typ group.Type) (added, used float64, err error) {
	took, err := ask[Added](ctx, c.first(), "Add", AddArgs{Groups: o.Groups, Used: o.Used, Replicas: min(3, len(c.all)), Type: typ.TypeName()})
	if c.used = o.Used; err == nil {
		c.say("%d groups, added in %s; %d of them, used in %s", o.Groups, took.Add.Round(time.Millisecond), o.Used, took.Use.Round(time.Millisecond))
	}
	return float64(o.Groups) / took.Add.Seconds(), float64(o.Used) / max(took.Use, time.Microsecond).Seconds(), err
}

// addSpread adds groups of a type, and moves leaders until all processes lead equally many of them.
func (c *children) addSpread(ctx context.Context, o *options, typ group.Type) error {
	if _, _, err := c.addGroups(ctx, o, typ); err != nil {
		return err
	}
	began := time.Now()
	leaders, err := ask[[]int](ctx, c.first(), "Spread", len(c.all))
	if err == nil {
		c.say("leaders %v, spread in %s", leaders, time.Since(began).Round(time.Millisecond))
	}
	return err
}

// kill ends one process at once and forgets it.
func (c *children) kill(p *process) {
	p.cmd.Process.Kill()
	p.cmd.Wait()
	for i := range c.all {
		if c.all[i] == p {
			c.all = append(c.all[:i:i], c.all[i+1:]...)
			return
		}
	}
}

// stop kills all processes and removes their data.
func (c *children) stop() {
	for _, p := range c.all {
		p.cmd.Process.Kill()
	}
	for _, p := range c.all {
		p.cmd.Wait()
	}
	os.RemoveAll(c.dir)
}
