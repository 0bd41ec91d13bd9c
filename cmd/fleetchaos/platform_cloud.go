//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/raftfleet/raftfleet/internal/admin/api"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/daemon/localfleet"
	"github.com/raftfleet/raftfleet/internal/testing/platform"
)

const readinessEvery = 250 * time.Millisecond

// cloud implements platform.Cloud with fleetd processes. Each machine has a loopback address in the network namespace
// of the test. The join names are in an /etc/hosts that only the test and its nodes see. Go caches that file for 5 s,
// which stands in for the TTL of a DNS record.
type cloud struct {
	run   *platformRun
	ctx   context.Context
	dir   string
	hosts *os.File
	err   error    // ends the run at the next Sleep
	left  []string // the nodes that have exited with 0

	crashedAt atomic.Pointer[time.Time]
	watchers  sync.WaitGroup

	mu        sync.Mutex // only the platform's goroutine changes processes, so it reads them without the lock
	processes map[*platform.Machine]*daemon
}

// daemon is one process of a machine.
type daemon struct {
	name       string
	cmd        *exec.Cmd
	client     *httpapi.Client
	running    context.Context // ends after the process
	ready      atomic.Bool
	terminated atomic.Pointer[time.Time]
	killed     atomic.Bool
}

func newCloud(ctx context.Context, r *platformRun, dir string) (*cloud, error) {
	if err := errors.Join(keepMountsPrivate(), raiseLoopback()); err != nil {
		return nil, fmt.Errorf("set up the namespaces of this process: %w: run it as root", err)
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	hosts, err := os.OpenFile(filepath.Join(dir, "hosts"), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return nil, fmt.Errorf("%w: give an empty directory as --dir", err)
	}
	if err := syscall.Mount(hosts.Name(), "/etc/hosts", "", syscall.MS_BIND, ""); err != nil {
		return nil, errors.Join(fmt.Errorf("mount a private /etc/hosts: %w: run it as root", err), hosts.Close())
	}
	return &cloud{run: r, ctx: ctx, dir: dir, hosts: hosts, processes: make(map[*platform.Machine]*daemon)}, nil
}

// raiseLoopback brings up the only interface of a new network namespace.
func raiseLoopback() error {
	socket, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(socket)
	request, err := unix.NewIfreq("lo")
	if err != nil {
		return err
	}
	request.SetUint16(unix.IFF_UP)
	return unix.IoctlIfreq(socket, unix.SIOCSIFFLAGS, request)
}

// close kills all processes. It may be called twice.
func (c *cloud) close() {
	for _, p := range c.processes {
		p.kill()
	}
	c.watchers.Wait()
	c.hosts.Close()
}

func (p *daemon) kill() {
	p.killed.Store(true)
	_ = p.cmd.Process.Kill() // it may have ended
	<-p.running.Done()
}

func machineIP(address int) string { return fmt.Sprint("127.0.1.", address+1) }
func joinName(i int) string        { return fmt.Sprintf("seed-%d.fleet.test", i+1) }

func (c *cloud) dataDir(m *platform.Machine) string { return filepath.Join(c.dir, m.String()) }

// flags returns the settings of the runbook.
func (c *cloud) flags(m *platform.Machine) []string {
	var join []string
	for i := range platform.JoinNames {
		join = append(join, fmt.Sprint(joinName(i), ":", gossipPort))
	}
	ip := machineIP(m.Address)
	return []string{
		"run", "--name", m.String(), "--zone", fmt.Sprint("z", m.Zone+1), "--data", c.dataDir(m),
		"--gossip", fmt.Sprint(ip, ":", gossipPort), "--listen", ip + ":7947", "--admin", adminAddr(m),
		"--join", strings.Join(join, ","),
		"--leave-on-shutdown", "--drain-timeout", (c.run.settings.grace - platform.StopMargin).String(),
		"--purge-after", "1m",
		"--fleet", "chaos", fmt.Sprint("--join-only=", !m.Founder),
	}
}

func adminAddr(m *platform.Machine) string { return machineIP(m.Address) + ":7900" }

// ready returns the processes to which a load balancer would send calls.
func (c *cloud) ready() (ready []*daemon) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, p := range c.processes {
		if p.ready.Load() && p.terminated.Load() == nil {
			ready = append(ready, p)
		}
	}
	return ready
}

// Now and the following exported methods implement platform.Cloud.
func (c *cloud) Now() time.Duration { return time.Since(c.run.began) }

func (c *cloud) Sleep(d time.Duration) error {
	pause(c.ctx, d)
	return errors.Join(c.err, c.ctx.Err())
}

func (c *cloud) Start(m *platform.Machine) {
	if err := c.start(m); err != nil {
		c.err = fmt.Errorf("start node %v: %w", m, err)
	}
}

func (c *cloud) start(m *platform.Machine) error {
	log, err := os.OpenFile(c.dataDir(m)+".log", os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	defer log.Close()
	p := &daemon{name: m.String(), cmd: exec.Command(c.run.settings.fleetd, c.flags(m)...)}
	if p.client, err = httpapi.NewClient(adminAddr(m), httpapi.ClientOptions{}); err != nil {
		return err
	}
	p.client.KeepConnections(crowdWorkers)
	p.cmd.Stdout, p.cmd.Stderr, p.cmd.SysProcAttr = log, log, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := p.cmd.Start(); err != nil {
		return err
	}
	running, ended := context.WithCancel(context.Background())
	p.running = running
	c.watchers.Go(p.probeReadiness)
	c.watchers.Go(func() {
		defer ended()
		c.awaitExit(p, log.Name())
	})
	c.mu.Lock()
	defer c.mu.Unlock()
	c.processes[m] = p
	return nil
}

func (p *daemon) probeReadiness() {
	defer p.client.Close()
	defer p.ready.Store(false)
	for ; p.running.Err() == nil; pause(p.running, readinessEvery) {
		ctx, cancel := context.WithTimeout(p.running, callTimeout)
		p.ready.Store(p.client.Ready(ctx) == nil)
		cancel()
	}
}

// awaitExit checks how a process ends. Every node has room and the full grace period, so every leave must succeed.
func (c *cloud) awaitExit(p *daemon, log string) {
	err, r := p.cmd.Wait(), c.run
	var took time.Duration
	if at := p.terminated.Load(); at != nil {
		took = time.Since(*at)
	}
	r.record(func() { r.step.SlowestStop = max(r.step.SlowestStop, took.Seconds()) })
	if err != nil && !p.killed.Load() {
		r.violation(fmt.Sprintf("node %s ends with %v", p.name, err), localfleet.LastLines(log, 5))
	}
}

func (c *cloud) Ready(m *platform.Machine) bool { return c.processes[m].ready.Load() }

func (c *cloud) Terminate(m *platform.Machine, _ time.Duration) {
	p, now := c.processes[m], time.Now()
	p.terminated.Store(&now)
	_ = p.cmd.Process.Signal(syscall.SIGTERM) // if the process has ended, awaitExit reports that
}

func (c *cloud) Kill(m *platform.Machine) {
	p, now := c.processes[m], time.Now()
	if at := p.terminated.Load(); at != nil && now.Sub(*at) > c.run.settings.grace-time.Second {
		c.run.violation(fmt.Sprintf("node %v has not exited at the end of its grace period", m), "")
	} else {
		c.crashedAt.Store(&now)
		c.run.record(func() { c.run.report.count("kill") })
		c.run.progress(fmt.Sprintf("kill %v", m))
	}
	p.kill()
}

func (c *cloud) Exited(m *platform.Machine) (exited, success bool) {
	p := c.processes[m]
	if p == nil { // it could not be started
		return true, false
	}
	exited = p.running.Err() != nil
	return exited, exited && p.cmd.ProcessState.Success()
}

func (c *cloud) Expendable(m *platform.Machine) bool {
	ready := c.ready()
	if len(ready) == 0 {
		return false
	}
	ctx, cancel := context.WithTimeout(c.ctx, callTimeout)
	defer cancel()
	check, err := httpapi.Ask(ctx, ready[0].client, api.Check, api.About{Node: m.String()})
	return err == nil && !check.Critical
}

func (c *cloud) Discard(m *platform.Machine) {
	if _, success := c.Exited(m); success {
		c.left = append(c.left, m.String())
	} else {
		c.run.progress(fmt.Sprintf("discard the disk of %v, which has not left", m))
	}
	c.err = errors.Join(c.err, os.RemoveAll(c.dataDir(m)))
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.processes, m)
}

// Publish overwrites the file in place, because it is mounted. All its versions have the same size.
func (c *cloud) Publish(addresses [platform.JoinNames]int) {
	text := []byte("127.0.0.1 localhost\n")
	for i, address := range addresses {
		text = fmt.Appendf(text, "%-15s %s\n", machineIP(address), joinName(i))
	}
	_, err := c.hosts.WriteAt(text, 0)
	c.err = errors.Join(c.err, err)
}
