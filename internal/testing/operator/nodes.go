package operator

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/node/deps"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/storage/rowstore"
	"github.com/raftfleet/raftfleet/internal/storage/store"
	"github.com/raftfleet/raftfleet/internal/storage/vfs"
	"github.com/raftfleet/raftfleet/internal/storage/wal"
	"github.com/raftfleet/raftfleet/internal/testing/crashkv"
	"github.com/raftfleet/raftfleet/internal/testing/memnet"
)

// unloadTime is long enough for an idle object to be unloaded.
const unloadTime = 5 * time.Second

// A node keeps its disk in memory, where it outlasts a deploy.
type node struct {
	running atomic.Pointer[fleet.Node]
	admin   *http.Server
	addr    string

	store store.Store
	log   *vfs.Memory
	rows  crashkv.Folder
}

type keptStore struct{ store.Store }

func (keptStore) Close() error { return nil }

// startFleet starts an empty fleet. If it is hurried, it returns before the fleet has recorded its global indexes.
func (r *run) startFleet(hurried bool) {
	r.network = memnet.New()
	for i := range r.nodes {
		r.nodes[i] = &node{store: store.OpenMemory(fmt.Sprint("n", i)), log: vfs.NewMemory()}
		r.startNode(i, r.build)
	}
	if !hurried {
		time.Sleep(5 * time.Second) // until the catalog has its voters
	}
}

func (r *run) stopFleet() {
	for _, n := range r.nodes {
		if n != nil && n.running.Load() != nil {
			r.stopNode(n)
		}
	}
	r.network.Close()
}

func (r *run) startNode(i int, b build) {
	n, log := r.nodes[i], slog.New(slog.DiscardHandler)
	c := fleet.Config{
		Name: fmt.Sprint("n", i), InMemory: true, Insecure: true, Logger: log, Registerer: prometheus.NewRegistry(),
		Defaults: group.Config{SleepAfter: time.Second, UnloadAfter: time.Second},
	}
	for _, name := range typeNames {
		c.Types = append(c.Types, b[name].Type)
	}
	for _, other := range r.nodes {
		if other != nil && other != n && other.running.Load() != nil {
			c.Join = append(c.Join, other.running.Load().GossipAddr())
		}
	}
	opened, err := fleet.OpenWith(r.ctx, c, deps.Node{
		Storage: func() (store.Store, *wal.Log, error) {
			l, err := wal.Open("wal", wal.Options{FS: n.log, SegmentBytes: 4 << 20, Checkpoints: n.store, Logger: log})
			return keptStore{n.store}, l, err
		},
		Rows: func(defaults rowstore.Options) rowstore.Options {
			if r.seed%3 != 0 {
				return defaults
			}
			return n.rows.Options(r.seed, uint64(i))
		},
		Host: func(c engine.HostConfig) (*engine.Host, error) {
			c.Loops = 1
			return engine.NewHost(c)
		},
		Wire: r.network.Wire(i), Gossip: r.network.Gossip(i),
		Admin: func(h http.Handler) {
			l, server := r.network.ListenAdmin(i), &http.Server{Handler: r.watching(h)}
			n.admin, n.addr = server, l.Addr().String()
			r.background.Go(func() { _ = server.Serve(l) }) // it ends with an error when it is closed
		},
	})
	r.must(err)
	n.running.Store(opened)
	ctx, cancel := context.WithTimeout(r.ctx, patience)
	defer cancel()
	r.must(opened.Activate(ctx, fmt.Sprint("z", i)))
}

func (r *run) stopNode(n *node) {
	n.admin.Close()
	if err := n.running.Load().Close(); err != nil {
		r.t.Errorf("closing a node: %v", err)
	}
}

func (r *run) redeploy(i int, b build) {
	r.stopNode(r.nodes[i])
	r.startNode(i, b)
	time.Sleep(time.Second)
}

// anyNode may be called from any goroutine.
func (r *run) anyNode() *fleet.Node { return r.nodes[rand.IntN(len(r.nodes))].running.Load() }

func (r *run) dial(ctx context.Context, _, addr string) (net.Conn, error) {
	return r.network.Dial(ctx, memnet.Callers, addr)
}

// A trigger acts in the middle of a command, at its nth POST that is no dry run of an edit.
type trigger struct {
	left  atomic.Int32
	after bool // once the node has handled the request, instead of before
	act   func()
}

func (r *run) atRequest(nth int, after bool, act func()) {
	t := &trigger{after: after, act: act}
	t.left.Store(int32(nth))
	r.trigger.Store(t)
}

func (r *run) watching(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		t := r.trigger.Load()
		switch {
		case t == nil || request.Method != http.MethodPost || isDryRun(request) || t.left.Add(-1) != 0:
		case t.after:
			defer t.act()
		default:
			t.act()
		}
		h.ServeHTTP(w, request)
	})
}

func isDryRun(request *http.Request) bool {
	if !strings.HasSuffix(request.URL.Path, "/edit") {
		return false
	}
	body, _ := io.ReadAll(request.Body) // after an error, the node gets a body that is cut short
	request.Body = io.NopCloser(bytes.NewReader(body))
	return bytes.Contains(body, []byte(`"dry_run":true`))
}
