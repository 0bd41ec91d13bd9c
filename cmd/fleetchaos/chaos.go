//go:build linux

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/admin/api"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/daemon/localfleet"
	"github.com/raftfleet/raftfleet/internal/testing/linearizable"
)

const (
	nodeCount, zoneCount = 5, 3
	// groupsOfType is the number of counters and of kv groups, which are always there. Half as many series use locks, and queues.
	groupsOfType = 8
	replicas     = 3
	// purgeAfter is how long a node is gone before its members are replaced. It is short, so that wiped nodes are replaced soon.
	purgeAfter = 3 * time.Second
	// repairLimit is how long anything may take after a fault.
	repairLimit = time.Minute
	// wholeLimit is how long to wait for the full number of members before the next fault.
	wholeLimit = 20 * time.Second
)

// chaos is one run.
type chaos struct {
	settings *settings
	errs     io.Writer
	began    time.Time
	over     context.Context // ends when clients should stop

	fleet    *localfleet.Fleet
	nodes    []*localfleet.Node
	network  *network
	counters []*counter
	crowd    []*counter
	resting  []*resting
	watched  []*availability // the groups that are always there and busy
	types    map[string]string
	clients  int
	failures failures

	ended     chan *round
	leftovers chan leftover

	operations, unknown, loads atomic.Int64

	backups               []byte // the newest one, and those that it is based on
	copies, removedCopies int    // groups that were restored

	mu     sync.Mutex
	report report
	gaps   map[string][]time.Duration // by fault
}

// run starts a fleet, runs the test and returns its report.
func run(ctx context.Context, s *settings, errs io.Writer) (_ *report, err error) {
	r := &chaos{settings: s, errs: errs, network: new(network), types: make(map[string]string), gaps: make(map[string][]time.Duration),
		ended: make(chan *round, checksWaiting), leftovers: make(chan leftover, leftoversWaiting)}
	r.report.Seed = s.seed
	if err := keepMountsPrivate(); err != nil {
		return nil, fmt.Errorf("make the mounts of this process private: %w: run it as root", err)
	}
	dir := s.dir
	if dir == "" {
		if dir, err = os.MkdirTemp("", "fleetchaos-"); err != nil {
			return nil, err
		}
	}
	for i := range nodeCount {
		data := filepath.Join(dir, fmt.Sprint("n", i+1))
		if err := mountVolume(data); err != nil {
			return nil, err
		}
		if i%2 == 1 { // so that every fault can bring an object to another build
			if err := os.WriteFile(newerFile(data), nil, 0o600); err != nil {
				return nil, err
			}
		}
	}
	starting, cancel := context.WithTimeout(ctx, repairLimit)
	defer cancel()
	var flags []string
	if s.soak {
		flags = []string{"--vitals", s.sampleEvery().String()}
	}
	r.fleet, err = localfleet.Start(starting, localfleet.Config{
		Binary: "/proc/self/exe", Dir: dir, Nodes: nodeCount, Zones: zoneCount, PurgeAfter: purgeAfter, DefaultTimeouts: true, Flags: flags,
		Host: func() (localfleet.Host, error) { return r.network.Add() },
	})
	if err != nil {
		return nil, fmt.Errorf("%w; the logs of the nodes are in %s", err, dir)
	}
	defer r.fleet.Close()
	r.nodes = r.fleet.Nodes()
	r.network.nodes = r.nodes
	if s.roundTrip > 0 {
		r.network.apply(zoneDelay(r.nodes, s.roundTrip))
	}
	fmt.Fprintf(errs, "fleetchaos: seed %d; the logs of the nodes are in %s\n", s.seed, dir)
	if s.soak {
		err = r.runSoak(ctx)
	} else if err = r.addGroups(starting); err == nil {
		r.test(ctx)
	}
	if err != nil {
		return nil, fmt.Errorf("%w; the logs of the nodes are in %s", err, dir)
	}
	r.checkProbes()
	r.complete()
	r.report.Logs = dir
	if len(r.report.Violations) == 0 && s.dir == "" {
		r.fleet.Close()
		r.report.Logs = ""
		for _, n := range r.nodes {
			syscall.Unmount(n.Dir, syscall.MNT_DETACH) // otherwise the folder cannot be removed
		}
		os.RemoveAll(dir)
	}
	return &r.report, nil
}

// addGroups adds the groups that are always there.
func (r *chaos) addGroups(ctx context.Context) error {
	var wait sync.WaitGroup
	errs := make([]error, 2*groupsOfType+restingGroups)
	add := func(i int, name, typ string) {
		r.types[name] = typ
		wait.Go(func() { errs[i] = r.nodes[i%len(r.nodes)].Client().AddGroup(ctx, name, typ, replicas, false) })
	}
	for i := range restingGroups {
		g := &resting{group: fmt.Sprint("resting-", i+1), large: i%2 == 0}
		r.resting = append(r.resting, g)
		add(2*groupsOfType+i, g.group, "kv")
	}
	for i := range 2 * groupsOfType {
		name, typ := fmt.Sprint("counter-", i/2+1), "counter"
		if i%2 == 1 {
			name, typ = fmt.Sprint("kv-", i/2+1), "kv"
		}
		a := &availability{group: name}
		r.watched = append(r.watched, a)
		if typ == "counter" {
			c := &counter{target: target{group: name, watch: a}, object: i%4 == 2, tallies: make(map[int64]tally)}
			if r.counters = append(r.counters, c); c.object {
				typ = tallyType
			}
		}
		add(i, name, typ)
	}
	wait.Wait()
	return errors.Join(errors.Join(errs...), r.addFull(ctx), r.addCrowd(ctx))
}

// test runs clients and faults.
func (r *chaos) test(ctx context.Context) {
	r.began = time.Now()
	over, stop := context.WithCancel(context.Background())
	defer stop()
	r.over = over
	r.callCrowd(ctx, stop)
	faultsBegan := time.Now()
	var all []*series
	for _, m := range linearizable.Models() {
		for i := range groupsOfType {
			s := &series{model: m, name: fmt.Sprintf("%s-%d", m.Type.TypeName(), i+1)}
			for _, a := range r.watched {
				if a.group == s.name {
					s.watch = a
				}
			}
			if s.watch != nil || i < groupsOfType/2 {
				all = append(all, s)
			}
		}
	}
	roaming := min(crowdClients, len(r.crowd))
	r.clients = nodeCount * (len(all) + len(r.counters) + roaming)
	var clients, checks sync.WaitGroup
	number := uint64(0)
	for k, n := range r.nodes {
		for _, s := range all {
			c := r.newClient(n, number)
			clients.Go(func() { c.work(s, k) })
			number++
		}
		for _, counter := range r.counters {
			c := r.newClient(n, number)
			clients.Go(func() { c.add(counter) })
			number++
		}
		for range roaming {
			clients.Go(r.newClient(n, number).roam)
			number++
		}
	}
	for i, g := range r.resting {
		c := r.newClient(r.nodes[i%nodeCount], number)
		clients.Go(func() { c.visit(g) })
		number++
	}
	for _, n := range r.nodes {
		clients.Go(r.newClient(n, number).callFull)
		number++
	}
	clients.Go(r.checkStatuses)
	clients.Go(r.runBank)
	checks.Go(r.check)
	for range cleaners {
		checks.Go(r.newClient(r.nodes[0], number).cleanUp)
		number++
	}

	limited, cancel := context.WithTimeout(ctx, r.settings.duration)
	defer cancel()
	defer context.AfterFunc(over, cancel)()
	r.inject(limited)
	stop()
	clients.Wait()
	r.report.Seconds = time.Since(faultsBegan).Seconds()
	close(r.ended)
	checks.Wait()
	reading, cancel := context.WithTimeout(context.Background(), r.limit())
	defer cancel()
	r.auditAll(reading)
	r.report.Loads = r.loads.Load()
}

func (s *settings) enabledFaults() (enabled []fault) {
	for _, f := range faults {
		if len(s.faults) == 0 || slices.Contains(s.faults, f.name) {
			enabled = append(enabled, f)
		}
	}
	return enabled
}

// inject causes faults until ctx ends.
func (r *chaos) inject(ctx context.Context) {
	enabled := r.settings.enabledFaults()
	for i := uint64(0); ; i++ {
		random := rand.New(rand.NewPCG(r.settings.seed, i<<32))
		whole := r.awaitWhole(ctx)
		pause(ctx, time.Duration(random.Int64N(int64(time.Second/2))))
		if ctx.Err() != nil {
			return
		}
		s := &step{run: r, random: random, faulty: make(map[*localfleet.Node]bool)}
		chosen := []fault{enabled[random.IntN(len(enabled))]}
		if second := enabled[random.IntN(len(enabled))]; random.IntN(3) == 0 && !chosen[0].alone && !second.alone && second.name != chosen[0].name {
			chosen = append(chosen, second)
		}
		r.step(s, chosen, whole)
	}
}

// step causes faults, waits until all groups serve again, and records for how long they did not.
func (r *chaos) step(s *step, chosen []fault, whole map[string][]string) {
	ctx, cancel := context.WithTimeout(context.Background(), r.limit())
	defer cancel()
	var whats, kinds []string
	var acts []func(context.Context) error
	for _, f := range chosen {
		what, do := f.plan(s)
		whats, kinds, acts = append(whats, what), append(kinds, f.name), append(acts, do)
	}
	what, kind := strings.Join(whats, "; "), kinds[0]
	if len(kinds) > 1 {
		kind = combined
	}
	r.progress(what)
	for _, a := range r.watched {
		serving := 0
		for _, member := range whole[a.group] {
			if !s.faulty[r.fleet.Node(member)] {
				serving++
			}
		}
		a.begin(serving <= replicas/2)
	}
	var wait sync.WaitGroup
	for i, act := range acts {
		later := time.Duration(i) * s.between(0, 2*time.Second)
		wait.Go(func() {
			pause(ctx, later)
			if err := act(ctx); err != nil {
				r.violation(fmt.Sprintf("%s: %v", whats[i], err), "")
			}
		})
	}
	wait.Wait()
	repaired := time.Now()
	late := repaired.Add(repairLimit)
	for _, a := range r.watched {
		for !a.since(repaired) {
			if time.Now().After(late) {
				r.violation(fmt.Sprintf("group %s acknowledges nothing for %s after the end of this fault: %s", a.group, repairLimit, what), "")
				break
			}
			time.Sleep(10 * time.Millisecond)
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, name := range kinds {
		r.report.count(name)
	}
	if len(kinds) > 1 {
		r.report.count(combined)
	}
	for _, a := range r.watched {
		gap, counts := a.end()
		if counts && gap >= outage {
			r.gaps[kind] = append(r.gaps[kind], gap)
			if gap > 2*time.Second {
				fmt.Fprintf(r.errs, "%s group %s was unavailable for %.1f s: %s\n", time.Now().Format("15:04:05"), a.group, gap.Seconds(), what)
			}
		}
	}
}

// awaitWhole waits until all groups have all their members, and returns the members of those that do.
func (r *chaos) awaitWhole(ctx context.Context) map[string][]string {
	ctx, cancel := context.WithTimeout(ctx, wholeLimit)
	defer cancel()
	found := make([][]string, len(r.watched))
	var wait sync.WaitGroup
	for i, a := range r.watched {
		wait.Go(func() {
			for ; ctx.Err() == nil; pause(ctx, 100*time.Millisecond) {
				n := r.nodes[rand.IntN(len(r.nodes))]
				if s, err := httpapi.Ask(ctx, n.Client(), api.GroupStatus, api.About{Group: a.group}); err == nil {
					if found[i] = members(s); found[i] != nil {
						return
					}
				}
			}
		})
	}
	wait.Wait()
	whole := make(map[string][]string)
	for i, a := range r.watched {
		whole[a.group] = found[i]
	}
	return whole
}

// awaitSpare waits until every group keeps a majority without a node. Groups that were just created on first use may still lack the
// member of the node that was wiped last, and would lose their state.
func (r *chaos) awaitSpare(ctx context.Context, n *localfleet.Node) error {
	return insist(ctx, func() error {
		id, err := r.idOf(ctx, n)
		if err != nil {
			return err
		}
		c, err := httpapi.Ask(ctx, r.nodes[rand.IntN(len(r.nodes))].Client(), api.Check, api.About{Node: id})
		if err == nil && c.Critical {
			err = fmt.Errorf("%d groups would lose their majority without node %s", c.AtRisk, n.Name)
		}
		return err
	})
}

// idOf returns the id of a node. Its name is not enough, since the fleet still lists the nodes with that name that were wiped.
func (r *chaos) idOf(ctx context.Context, n *localfleet.Node) (string, error) {
	s, err := r.fleet.Status(ctx)
	if err != nil {
		return "", err
	}
	for _, listed := range s.Nodes {
		if localfleet.Named(listed, n.Name) && listed.State != "dead" && listed.State != "suspect" {
			return listed.ID.String(), nil
		}
	}
	return "", fmt.Errorf("node %s is not active", n.Name)
}

// mostLag is how many entries a member may be behind the leader while clients write.
const mostLag = 500

// members returns the nodes of a group's members, or nil if one of them is missing or late.
func members(s view.GroupStatus) (nodes []string) {
	for _, m := range s.Members {
		if m.Unresponsive || m.Failed != "" || m.Lag > mostLag || m.Role != "leader" && m.Role != "voter" {
			return nil
		}
		name, _, _ := strings.Cut(m.Node, "@") // of a node whose data was deleted, the fleet shows the id too
		nodes = append(nodes, name)
	}
	if s.Leader == "" || len(nodes) != replicas {
		return nil
	}
	return nodes
}

// readd removes a group with its state and adds it again.
func (r *chaos) readd(ctx context.Context, group string, through *httpapi.Client) error {
	if err := remove(ctx, group, true, through); err != nil {
		return err
	}
	return insist(ctx, func() error {
		err := through.AddGroup(ctx, group, r.types[group], replicas, true)
		if httpapi.KindOf(err) == httpapi.KindExists {
			return nil
		}
		return err
	})
}

func remove(ctx context.Context, group string, keep bool, through *httpapi.Client) error {
	return insist(ctx, func() error {
		err := httpapi.RemoveGroup.Send(ctx, through, group, httpapi.RemoveBody{Keep: keep})
		if httpapi.KindOf(err) == httpapi.KindNotFound {
			return nil // an earlier attempt did it
		}
		return err
	})
}

// insist repeats an act until it succeeds. If ctx ends first, it returns the last error from before.
func insist(ctx context.Context, act func() error) (last error) {
	for {
		err := act()
		switch {
		case err == nil:
			return nil
		case ctx.Err() != nil:
			return cmp.Or(last, err)
		}
		last = err
		pause(ctx, 100*time.Millisecond)
	}
}
