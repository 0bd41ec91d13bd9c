package model

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/http"
	"sync"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/client"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/admin/scan"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/node/deps"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/storage/rowstore"
	"github.com/raftfleet/raftfleet/internal/storage/store"
	"github.com/raftfleet/raftfleet/internal/storage/vfs"
	"github.com/raftfleet/raftfleet/internal/storage/wal"
	"github.com/raftfleet/raftfleet/internal/testing/crashkv"
	"github.com/raftfleet/raftfleet/internal/testing/memnet"
)

// Client and HTTP run cases through package client and through the JSON API. Three nodes run with their own goroutines, connections and admin API, on a
// network in memory and a clock that skips all waiting. So a seed gives the same history, but not always the same run.
var (
	Client = throughAdmin("client", false)
	HTTP   = throughAdmin("http", true)
)

func throughAdmin(name string, json bool) Target {
	features := All&^(Builds|Restores|LongWaits) | Bursts | Creation | Finishes
	if !json {
		features |= Functions | Delays
	}
	start := func(app *App, seed uint64, use func(System)) (err error) {
		enter, err := memnet.PrepareBubble()
		if err != nil {
			return err
		}
		inBubble(func(ctx context.Context, background *sync.WaitGroup) {
			enter()
			s := &nodes{ctx: ctx, background: background, network: memnet.New(), json: json, seed: seed}
			s.defaults = group.Config{SleepAfter: time.Second, UnloadAfter: time.Second}
			if seed%3 == 2 {
				s.defaults.LeaseDrift = 100 * time.Millisecond
			}
			defer s.network.Close()
			defer s.close()
			if err = s.start(app); err == nil {
				use(s)
			}
		})
		return err
	}
	return Target{Name: name, Features: features, Slack: 100 * time.Millisecond, Start: start}
}

type nodes struct {
	ctx        context.Context
	background *sync.WaitGroup
	network    *memnet.Network

	json     bool
	seed     uint64
	defaults group.Config // of groups
	all      []*fleet.Node
	admins   []string
	scanners []*scan.Scanner
	client   *client.Client
	http     *http.Client
	calls    int
	ends     []func() error
}

func (s *nodes) start(app *App) (err error) {
	for i := range Nodes {
		if err := s.startNode(i, app); err != nil {
			return err
		}
	}
	dial := func(ctx context.Context, _, addr string) (net.Conn, error) {
		return s.network.Dial(ctx, memnet.Callers, addr)
	}
	s.http = &http.Client{Transport: &http.Transport{DialContext: dial}}
	config := client.Config{Addresses: s.admins, Dial: dial}
	if !s.json && s.seed%2 == 1 { // the client must find the other nodes, and sometimes has no room for all
		config.Addresses, config.Direct, config.MaxLearnedNodes = s.admins[:1], true, int(s.seed/2%2)
	}
	if s.client, err = client.New(config); err != nil {
		return err
	}
	s.ends = append(s.ends, s.client.Close)
	time.Sleep(10 * time.Second) // until the catalog has its voters
	return nil
}

func (s *nodes) startNode(i int, app *App) error {
	log := slog.New(slog.DiscardHandler)
	c := fleet.Config{
		Name: fmt.Sprint("n", i), InMemory: true, Insecure: true, Types: app.Types(true), Logger: log, Registerer: prometheus.NewRegistry(), SnapshotOnClose: -1,
		Defaults: s.defaults,
	}
	if i > 0 {
		c.Join = []string{s.all[0].GossipAddr()}
	}
	admin := s.network.ListenAdmin(i)
	n, err := fleet.OpenWith(s.ctx, c, deps.Node{
		Exec: scheduler.System, Rand: rand.IntN, ID: func() uint64 { return rand.Uint64() | 1 },
		Storage: func() (store.Store, *wal.Log, error) {
			kept := store.OpenMemory(c.Name)
			l, err := wal.Open("wal", wal.Options{FS: vfs.NewMemory(), SegmentBytes: 4 << 20, Checkpoints: kept, Logger: log})
			return kept, l, err
		},
		Rows: func(defaults rowstore.Options) rowstore.Options {
			if !app.RowsOnDisk(s.seed) {
				return defaults
			}
			return new(crashkv.Folder).Options(s.seed, uint64(i))
		},
		Wire: s.network.Wire(i),
		Host: func(c engine.HostConfig) (*engine.Host, error) {
			c.Loops = 1
			return engine.NewHost(c)
		},
		Gossip:    s.network.Gossip(i),
		Scanner:   func(own *scan.Scanner) { s.scanners = append(s.scanners, own) },
		AdminAddr: admin.Addr().String(),
		Admin: func(h http.Handler) {
			l, server := admin, &http.Server{Handler: h}
			s.admins, s.ends = append(s.admins, l.Addr().String()), append(s.ends, server.Close)
			s.background.Go(func() { _ = server.Serve(l) }) // it ends with an error when it is closed
		},
	})
	if err != nil {
		return err
	}
	s.all, s.ends = append(s.all, n), append(s.ends, n.Close)
	if i >= Nodes {
		return nil // it only calls
	}
	ctx, cancel := context.WithTimeout(s.ctx, time.Minute)
	defer cancel()
	return n.Activate(ctx, fmt.Sprint("z", i))
}

func (s *nodes) close() {
	for i := len(s.ends) - 1; i >= 0; i-- {
		_ = s.ends[i]() // the case is over
	}
}

// port returns the way through the next node.
func (s *nodes) port() Port {
	s.calls++
	p := NodePort(s.all[s.calls%Nodes])
	p.Scan = s.scanners[s.calls%Nodes].Scan
	p.Sleep = func(_ context.Context, d time.Duration) { time.Sleep(d) }
	if s.json {
		p.web = &web{s.http, "http://" + s.admins[s.calls%Nodes]}
	} else {
		p.Caller = s.client
	}
	return p
}

// NodePort returns the way through a node.
func NodePort(n *fleet.Node) Port {
	p := Port{Caller: n, node: n, Add: func(ctx context.Context, name string, replicas int, t group.Type) (bool, error) {
		err := n.AddConsensusGroup(ctx, name, replicas, t)
		if errors.Is(err, fleet.ErrGroupExists) {
			return false, nil
		}
		return true, err
	}}
	p.RetryTimers = func(ctx context.Context) error {
		_, err := n.RetryTimers(ctx, view.FailingTimerFilter{})
		return err
	}
	return p
}

func (s *nodes) Now() time.Time       { return time.Now() }
func (s *nodes) Wait(d time.Duration) { time.Sleep(d); synctest.Wait() }

func (s *nodes) Err() (err error) {
	for _, n := range s.all {
		err = errors.Join(err, n.Err())
	}
	return err
}

func (s *nodes) Do(jobs ...Job) {
	ctx, cancel := context.WithTimeout(s.ctx, 45*time.Second)
	defer cancel()
	var all sync.WaitGroup
	for _, job := range jobs {
		p := s.port()
		all.Go(func() { job(ctx, p) })
	}
	all.Wait()
}

func (s *nodes) Go(job func(context.Context, Port) bool) {
	p := s.port()
	s.background.Go(func() {
		for !job(s.ctx, p) && s.ctx.Err() == nil {
			time.Sleep(100 * time.Millisecond)
		}
	})
}

func (s *nodes) Disturb(what Deed, name string, seed uint64) {
	r := rand.New(rand.NewPCG(seed, 0))
	ctx, cancel := context.WithTimeout(s.ctx, 30*time.Second)
	defer cancel()
	switch n := s.all[r.IntN(Nodes)]; what {
	case Fault:
		for range 1 + r.IntN(2) {
			s.fault(r)
		}
	case Congest:
		s.network.CongestCallers(congestionTime)
	case Unload:
		s.Wait(5 * time.Second)
	case Transfer:
		_ = n.TransferLeader(ctx, name, n.Name()) // there may be no such member
	case Move:
		for _, replicas := range []int{1, 3} {
			_ = n.SetReplicas(ctx, name, replicas) // there may be no such group
			s.Wait(4 * time.Second)
		}
	}
}

// fault delays the requests to a node, or its answers, or all between it and the other nodes. Or it breaks the callers' connections during the next call.
func (s *nodes) fault(r *rand.Rand) {
	node, long := r.IntN(Nodes), pick(r, time.Second, 5*time.Second, 15*time.Second, 30*time.Second)
	switch r.IntN(4) {
	case 0:
		s.network.Hold(memnet.Callers, node, long)
	case 1:
		s.network.Hold(node, memnet.Callers, long)
	case 2:
		for other := range Nodes {
			s.network.Hold(node, other, long)
			s.network.Hold(other, node, long)
		}
	default:
		time.AfterFunc(time.Duration(r.IntN(3000))*time.Microsecond, s.network.CutCallers)
	}
}
