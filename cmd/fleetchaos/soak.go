//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/admin/api"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/daemon/localfleet"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

const (
	// soakRate is the default of --rate in a soak.
	soakRate, leastSoakRate = 20, 10
	// soakSamples is how often a long soak measures.
	soakSamples = 360
	// shortestSoak is the shortest one whose series are judged. Before that, logs and caches are still filling up.
	shortestSoak = 30 * time.Minute
	// The first survivors nodes are never restarted, so that nothing hides what leaks in their processes.
	survivors = 3
	customers = 10
	// leastSnapshots is how many sizes of the catalog a soak must see.
	leastSnapshots = 4
	// One in failOneIn visits of each kind may fail, because of the faults.
	failOneIn = 20
)

// soakFaults are the faults of a soak, and whether each restarts a node.
var soakFaults = map[string]bool{
	"kill": true, "stop": true, "freeze": false, "isolate": false, "split": false, "one-way": false, "ring": false, "bridge": false, "link": false,
	"gossip": false, "data": false, "loss": false, "delay": false, "slow-disk": false, "hanging-disk": false, "drain": false,
}

var (
	heapGauge      = gauge{"heap", "MiB", 1, 0.03}
	residentGauge  = gauge{"resident memory", "MiB", 4, 0.05}
	goroutineGauge = gauge{"goroutines", "", 4, 0}
	fileGauge      = gauge{"open files", "", 2, 0}
	diskGauge      = gauge{"disk", "MiB", 2, 0.05}
	catalogGauge   = gauge{"catalog snapshot", "KiB", 4, 0.05}
	groupGauge     = gauge{"groups", "", 8, 0.05}
	backupGauge    = gauge{"backup", "KiB", 32, 0.05}
	latencyGauge   = gauge{"latency", "ms", 2, 0.2}
)

func (s *settings) sampleEvery() time.Duration { return max(s.duration/soakSamples, 3*time.Second) }

// A soak runs a steady load for a long time, and fails if anything keeps growing.
type soak struct {
	*chaos
	through group.Caller

	visitsMu sync.Mutex
	took     map[string][]float64 // ms, since the last sample, by kind of visit
	outcomes map[string]*outcomes
}

// outcomes counts the visits of one kind, or backups.
type outcomes struct {
	Kind   string `json:"kind"`
	Count  int    `json:"count"`
	Failed int    `json:"failed"`
	Last   string `json:"last_error,omitempty"`
}

func (o *outcomes) allowed() int { return max(2, o.Count/failOneIn) }

// runSoak runs customers, backups and faults, and judges what it has measured meanwhile.
func (r *chaos) runSoak(ctx context.Context) error {
	through, err := remoteClient(r.nodes...)
	if err != nil {
		return err
	}
	defer through.Close()
	s := &soak{chaos: r, through: through, took: make(map[string][]float64), outcomes: make(map[string]*outcomes)}
	if err := s.openShops(ctx); err != nil {
		return fmt.Errorf("open the shops: %w", err)
	}
	r.began = time.Now()
	ctx, cancel := context.WithTimeout(ctx, r.settings.duration)
	defer cancel()
	var all sync.WaitGroup
	for i := range uint64(customers) {
		all.Go(func() { s.keepVisiting(ctx, rand.New(rand.NewPCG(r.settings.seed, 1<<62|i))) })
	}
	all.Go(func() { s.keepBackingUp(ctx) })
	all.Go(func() { s.keepSampling(ctx) })
	all.Go(func() { s.keepAuditing(ctx) })
	s.keepFailing(ctx)
	all.Wait()
	r.report.Seconds = time.Since(r.began).Seconds()
	s.judge()
	return nil
}

// openShops creates the shops, and waits until their indexes and history can be read.
func (s *soak) openShops(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 2*repairLimit)
	defer cancel()
	random := rand.New(rand.NewPCG(s.settings.seed, 1<<61))
	for i := range shopCount {
		if err := insist(ctx, func() error { return s.newVisit(random, i).command(ctx) }); err != nil {
			return err
		}
	}
	return insist(ctx, func() error {
		v := s.newVisit(random, 0)
		return errors.Join(v.fillCart(ctx), v.lookUp(ctx), v.readPast(ctx))
	})
}

func (s *soak) newVisit(random *rand.Rand, shop int) visit {
	return visit{s.through, random, shopName(shop), shopName(shop + 1 + random.IntN(shopCount-1)), fmt.Sprintf("%016x", random.Uint64())}
}

func (s *soak) keepVisiting(ctx context.Context, random *rand.Rand) {
	var mix []int
	for i, kind := range visitKinds {
		mix = append(mix, slices.Repeat([]int{i}, kind.weight)...)
	}
	interval := customers * time.Second / time.Duration(s.settings.rate)
	for ctx.Err() == nil {
		kind, began := visitKinds[mix[random.IntN(len(mix))]], time.Now()
		visiting, cancel := context.WithTimeout(context.Background(), 4*callTimeout)
		s.note(kind.name, began, kind.do(s.newVisit(random, random.IntN(shopCount)), visiting))
		cancel()
		pause(ctx, interval/2+time.Duration(random.Int64N(int64(interval)+1))-time.Since(began))
	}
}

func (s *soak) note(kind string, began time.Time, err error) {
	s.visitsMu.Lock()
	defer s.visitsMu.Unlock()
	if s.outcomes[kind] == nil {
		s.outcomes[kind] = &outcomes{Kind: kind}
	}
	o := s.outcomes[kind]
	if o.Count++; err != nil {
		o.Failed, o.Last = o.Failed+1, err.Error()
		return
	}
	s.operations.Add(1)
	s.took[kind] = append(s.took[kind], float64(time.Since(began))/float64(time.Millisecond))
}

// keepBackingUp makes full backups. Their size is that of the live data.
func (s *soak) keepBackingUp(ctx context.Context) {
	for i := 0; ctx.Err() == nil; i++ {
		began, size := time.Now(), int64(0)
		limited, cancel := context.WithTimeout(context.Background(), repairLimit)
		err := s.nodes[i%survivors].Client().Backup(limited, view.Selection{}, nil, func(from io.Reader) (err error) {
			size, err = io.Copy(io.Discard, from)
			return err
		})
		cancel()
		if s.note("backup", began, err); err == nil {
			s.record("", backupGauge, float64(size)/(1<<10))
		}
		pause(ctx, 4*s.settings.sampleEvery())
	}
}

// keepAuditing checks now and then that no coin is lost, and that timers, messages and consumers have not stopped.
func (s *soak) keepAuditing(ctx context.Context) {
	var before shop
	for pause(ctx, time.Minute); ctx.Err() == nil; pause(ctx, time.Minute) {
		var now shop
		limited, cancel := context.WithTimeout(context.Background(), repairLimit)
		err := insist(limited, func() (err error) {
			now, err = sumShops(limited, s.through)
			return err
		})
		cancel()
		switch {
		case err != nil:
			s.violation(fmt.Sprintf("the shops cannot be read for %s: %v", repairLimit, err), "")
			continue
		case now.Coins != 0:
			s.violation(fmt.Sprintf("the coins of all shops add up to %d, and not to 0", now.Coins), "")
		case now.Reminders <= before.Reminders || now.Sweeps <= before.Sweeps || now.Checkouts <= before.Checkouts || now.Consumed <= before.Consumed:
			s.violation(fmt.Sprintf("something has stopped: in a minute, the shops have gone from %+v to %+v", before, now), "")
		}
		before = now
	}
}

// keepFailing causes a fault every three minutes, and more often in a short run.
func (s *soak) keepFailing(ctx context.Context) {
	enabled := slices.DeleteFunc(s.settings.enabledFaults(), func(f fault) bool { _, has := soakFaults[f.name]; return !has })
	random := rand.New(rand.NewPCG(s.settings.seed, 0))
	for i := 0; ; i++ {
		if pause(ctx, min(3*time.Minute, s.settings.duration/5)); ctx.Err() != nil {
			return
		}
		if i%len(enabled) == 0 { // so that each kind has its turn
			random.Shuffle(len(enabled), func(a, b int) { enabled[a], enabled[b] = enabled[b], enabled[a] })
		}
		f, next := enabled[i%len(enabled)], &step{run: s.chaos, random: random, faulty: make(map[*localfleet.Node]bool)}
		if soakFaults[f.name] {
			next.spared = survivors
		}
		s.step(next, []fault{f}, nil)
	}
}

func (s *soak) keepSampling(ctx context.Context) {
	every, warm := s.settings.sampleEvery(), false
	for pause(ctx, every); ctx.Err() == nil; pause(ctx, every) {
		for i, n := range s.nodes {
			s.sampleNode(n, i < survivors)
		}
		s.sampleFleet(ctx)
		if !warm && time.Since(s.began) > s.settings.duration/4 {
			warm = true
			for _, n := range s.nodes[:survivors] {
				if err := keepProfiles(n.Dir, ".warm"); err != nil {
					fmt.Fprintln(s.errs, "fleetchaos:", err)
				}
			}
		}
	}
}

// sampleNode leaves out what a fault keeps it from measuring. See judge for how much may be missing.
func (s *soak) sampleNode(n *localfleet.Node, survives bool) {
	var volume syscall.Statfs_t
	if syscall.Statfs(n.Dir, &volume) == nil {
		s.record(n.Name, diskGauge, float64(volume.Blocks-volume.Bfree)*float64(volume.Bsize)/(1<<20))
	}
	if v, err := readVitals(n.Dir); survives && err == nil && time.Since(v.At) < 2*s.settings.sampleEvery() {
		s.record(n.Name, heapGauge, float64(v.Heap)/(1<<20))
		s.record(n.Name, residentGauge, float64(v.Resident)/(1<<20))
		s.record(n.Name, goroutineGauge, float64(v.Goroutines))
		s.record(n.Name, fileGauge, float64(v.OpenFiles))
	}
}

func (s *soak) sampleFleet(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	if status, err := localfleet.StatusOf(ctx, s.nodes[0]); err == nil {
		s.record("", groupGauge, float64(status.Groups+status.GroupsLingering))
	}
	if status, err := httpapi.Ask(ctx, s.nodes[0].Client(), api.GroupStatus, api.About{Group: catalog.GroupName}); err == nil && status.SnapshotSize > 0 {
		s.record("", catalogGauge, float64(status.SnapshotSize)/(1<<10))
	}
	s.visitsMu.Lock()
	defer s.visitsMu.Unlock()
	for kind, took := range s.took {
		s.record(kind, latencyGauge, quantile(took, 0.5))
	}
	clear(s.took)
}

func (s *soak) record(of string, g gauge, value float64) {
	name := g.name
	if of != "" {
		name += " of " + of
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	i := slices.IndexFunc(s.report.Series, func(t *timeSeries) bool { return t.Name == name })
	if i < 0 {
		i, s.report.Series = len(s.report.Series), append(s.report.Series, &timeSeries{Name: name, Unit: g.unit, gauge: g})
	}
	s.report.Series[i].Values = append(s.report.Series[i].Values, value)
}

// judge runs when everything else has ended.
func (s *soak) judge() {
	for _, kind := range slices.Sorted(maps.Keys(s.outcomes)) {
		o := s.outcomes[kind]
		if s.report.Outcomes = append(s.report.Outcomes, *o); o.Failed > o.allowed() {
			s.violation(fmt.Sprintf("%d of %d calls of the kind %s have failed, and at most %d may; the last: %s", o.Failed, o.Count, kind, o.allowed(), o.Last), "")
		}
	}
	for _, n := range s.nodes {
		if !n.Running() {
			s.violation(fmt.Sprintf("node %s has ended by itself", n.Name), "")
		}
	}
	series := s.report.Series
	slices.SortFunc(series, func(a, b *timeSeries) int { return strings.Compare(a.Name, b.Name) })
	if s.report.Seconds < shortestSoak.Seconds() {
		fmt.Fprintf(s.errs, "fleetchaos: growth is judged only in a soak of at least %s\n", shortestSoak)
		return
	}
	for _, g := range []gauge{heapGauge, residentGauge, goroutineGauge, fileGauge, diskGauge, catalogGauge, groupGauge, backupGauge, latencyGauge} {
		if !slices.ContainsFunc(series, func(t *timeSeries) bool { return t.gauge == g }) {
			s.violation(fmt.Sprintf("there is no sample of %q", g.name), "")
		}
	}
	for _, t := range series {
		if t.Grows = t.gauge.keepsGrowing(t.Values); t.Grows {
			s.violation(fmt.Sprintf("%s keeps growing: the medians of the four quarters are %.1f %s", t.Name, levels(t.Values, 4, 0.5), t.Unit), "")
		} else if len(t.Values) < leastSamples {
			s.violation(fmt.Sprintf("%s has only %d samples, and a judgment needs %d", t.Name, len(t.Values), leastSamples), "")
		} else if snapshots := len(slices.Compact(slices.Clone(t.Values))); t.gauge == catalogGauge && snapshots < leastSnapshots {
			s.violation(fmt.Sprintf("the catalog has taken only %d snapshots, and a judgment needs %d", snapshots, leastSnapshots), "")
		}
	}
}
