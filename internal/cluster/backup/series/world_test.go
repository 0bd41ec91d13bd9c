package series

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/cluster/backup"
)

type fault string

const (
	writesFail   fault = "writes fail"
	writesLand   fault = "writes land after their error"
	listsFail    fault = "listings fail"
	opensFail    fault = "reads fail"
	removalsFail fault = "some removals fail"
	linksFail    fault = "links fail"
	basesFail    fault = "bases fail"
	linksStall   fault = "links stall"
	groupMissing fault = "a group is missing"
	restoring    fault = "a restore is incomplete"
	catalogDown  fault = "the catalog is down"
)

var (
	faults = []fault{writesFail, writesLand, listsFail, opensFail, removalsFail, linksFail, basesFail,
		linksStall, groupMissing, restoring, catalogDown}

	errFault = errors.New("a planted fault")
)

// A world is a fleet and its stores, in the virtual time of a test.
type world struct {
	interval, window, tick time.Duration
	late                   sync.WaitGroup

	mu       sync.Mutex
	rand     *rand.Rand
	fleet    Fleet
	skew     time.Duration
	faults   map[fault]bool
	nodes    []*node
	links    map[string]*truth // by ID
	idle     bool
	noGroups bool
	story    []string
	violated string
}

// truth is what really happened to a link, by the test's own clock.
type truth struct {
	start, end time.Time
	catalog    ident.GroupID
	consistent bool
}

type node struct {
	*world
	id     ident.NodeID
	bucket *bucket
	writer *Writer // nil while the node is down
	stop   func()
	frozen *Fleet // what a node sees while it is cut off from the catalog
	holder bool
	cutOff bool // from its store
	// hangOnce takes the place of the next write.
	hangOnce func(context.Context)
}

type bucket struct {
	objects map[string][]byte
	lists   int
	lost    time.Time // when a file was last deleted behind the writer's back
}

func newWorld(seed uint64, nodes int, shared bool) *world {
	w := &world{
		interval: 10 * time.Second, window: time.Hour, rand: rand.New(rand.NewPCG(seed, 1)),
		fleet:  Fleet{History: backup.History{Fleet: 1}, Catalog: 1, Upgraded: true, Active: true},
		faults: make(map[fault]bool), links: make(map[string]*truth),
	}
	for i := range nodes {
		n := &node{world: w, id: ident.NodeID(i + 1), bucket: &bucket{objects: make(map[string][]byte)}, holder: true}
		if shared && i > 0 {
			n.bucket = w.nodes[0].bucket
		}
		w.nodes = append(w.nodes, n)
	}
	return w
}

func (w *world) do(change func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	change()
}

func (w *world) tell(format string, args ...any) {
	w.story = append(w.story, time.Now().Format("15:04:05 ")+fmt.Sprintf(format, args...))
}

func (w *world) violate(format string, args ...any) {
	w.tell(format, args...)
	if w.violated == "" {
		w.violated = strings.Join(w.story, "\n")
	}
}

func (w *world) has(f fault) (has bool) {
	w.do(func() { has = w.faults[f] })
	return has
}

func (w *world) startAll() {
	for _, n := range w.nodes {
		if n.writer == nil {
			n.start()
		}
	}
}

func (w *world) stopAll() {
	for _, n := range w.nodes {
		if n.writer != nil {
			n.stop()
		}
	}
	w.late.Wait()
}

func (n *node) newWriter(scope *scheduler.Scope) *Writer {
	return &Writer{
		Store: n, Interval: n.interval, Window: n.window, Node: n.id, Name: fmt.Sprint("n", int(n.id)), Exec: scope,
		Log: slog.New(slog.DiscardHandler), Now: n.now, NewID: n.newID, WriteLink: n.writeLink, Fleet: n.see, Gone: n.gone,
		Swap: n.swap, buffer: 100, tick: n.tick, readParent: readParent,
	}
}

func (n *node) start() {
	scope := scheduler.NewScope(bubble{scheduler.System})
	writer := n.newWriter(scope)
	n.do(func() { n.writer = writer })
	n.stop = func() {
		scope.End(context.Canceled)
		scope.Wait()
		n.do(func() { n.writer = nil })
	}
	scope.Background(writer.Run)
}

func (w *world) now() (now time.Time) {
	w.do(func() { now = time.Now().Add(w.skew) })
	return now
}

func (w *world) newID() (id string) {
	w.do(func() { id = fmt.Sprintf("%016x", w.rand.Uint64()) })
	return id
}

func (n *node) see() (f Fleet) {
	n.do(func() {
		if f = n.fleet; n.frozen != nil {
			f = *n.frozen
		}
		if f.Holder = n.holder; n.faults[restoring] {
			f.Unfit = string(restoring)
		}
	})
	return f
}

func (w *world) gone(id ident.NodeID) (gone bool) {
	w.do(func() { gone = w.nodes[id-1].writer == nil })
	return gone
}

func (n *node) swap(_ context.Context, old, next string) (err error) {
	n.do(func() {
		if n.faults[catalogDown] || n.frozen != nil || n.fleet.Setting != old {
			err = errFault
		} else {
			n.fleet.Setting = next
		}
	})
	return err
}

func (n *node) writeLink(
	ctx context.Context, to io.Writer, id string, on *backup.Parent,
) (link backup.Link, err error) {
	took, size := time.Second, 20
	made := &truth{start: time.Now(), catalog: n.see().Catalog}
	n.do(func() {
		n.links[id] = made
		link.ID, link.Groups, link.Parent = id, 5, &backup.Parent{Head: backup.Head{ID: id}}
		switch {
		case n.noGroups:
			link.Groups = 0
		case on == nil:
			took, size = 5*time.Second, 300
		case n.idle:
			link.Empty = true
		case n.rand.IntN(5) == 0:
			size = 300
		}
		if n.faults[linksStall] {
			took = time.Duration(n.rand.Int64N(int64(3 * time.Hour)))
		}
		if n.faults[linksFail] || (on == nil && n.faults[basesFail]) {
			err = errFault
		}
		if on != nil {
			link.Base = on.Head.ID
			if n.links[link.Base].catalog != made.catalog {
				n.violate("increment %s is based on a file of another catalog", id)
			}
		}
	})
	for end := time.Now().Add(took); time.Now().Before(end) && (took < time.Minute || n.has(linksStall)); {
		if err := scheduler.Sleep(ctx, scheduler.System, min(time.Until(end), time.Minute)); err != nil {
			return link, err
		}
	}
	n.do(func() {
		if n.faults[groupMissing] {
			link.Missing = []view.MissingGroup{{Group: "g", Error: "no quorum"}}
		}
		made.end, made.consistent = time.Now(), on != nil && !n.faults[groupMissing] && !n.faults[restoring]
	})
	if err == nil {
		_, err = fmt.Fprintf(to, "%-*s", size, id+link.Base)
	}
	return link, err
}

func readParent(from io.Reader) (*backup.Parent, error) {
	b, err := io.ReadAll(from)
	return &backup.Parent{Head: backup.Head{ID: string(b[:16])}}, err
}

func (b *bucket) sizes() map[string]int64 {
	sizes := make(map[string]int64, len(b.objects))
	for name, content := range b.objects {
		sizes[name] = int64(len(content))
	}
	return sizes
}

func (b *bucket) listing(series string) *Listing {
	for _, l := range Split(b.sizes()) {
		if l.Series == series {
			return l
		}
	}
	return newListing(series, nil)
}

// The methods below make a node its own view.BackupStore.

func (n *node) String() string { return "bucket" }

func (n *node) Clean(context.Context, func(string) bool) error { return nil }

func (n *node) Write(ctx context.Context, name string, write func(io.Writer) error) (err error) {
	var hang func(context.Context)
	n.do(func() { hang, n.hangOnce = n.hangOnce, nil })
	if hang != nil {
		hang(ctx)
		return ctx.Err()
	}
	var content bytes.Buffer
	if err := write(&content); err != nil {
		return err
	}
	n.do(func() {
		_, exists := n.bucket.objects[name]
		switch {
		case n.faults[writesFail], n.cutOff:
			err = errFault
		case exists:
			err = fs.ErrExist
		case n.faults[writesLand]:
			delay := time.Duration(n.rand.Int64N(int64(20 * time.Second)))
			err = errFault
			n.late.Go(func() {
				time.Sleep(delay)
				n.do(func() { n.land(name, content.Bytes()) })
			})
		default:
			n.land(name, content.Bytes())
		}
	})
	return err
}

func (n *node) land(name string, content []byte) {
	f, ok := Parse(name)
	switch {
	case !ok:
		n.violate("%s cannot be parsed", name)
	case f.IsPoint() && !n.links[f.ID].consistent:
		n.violate("%s is no point", name)
	case f.Kind != Mark && string(bytes.TrimSpace(content)) != f.ID+f.Parent:
		n.violate("%s has the content %q", name, content)
	}
	n.bucket.objects[name] = content
}

func (n *node) Open(_ context.Context, name string) (r io.ReadCloser, err error) {
	n.do(func() {
		content, exists := n.bucket.objects[name]
		if r = io.NopCloser(bytes.NewReader(content)); n.faults[opensFail] || n.cutOff {
			err = errFault
		} else if !exists {
			err = fs.ErrNotExist
		}
	})
	return r, err
}

func (n *node) List(ctx context.Context) (sizes map[string]int64, err error) {
	n.do(func() {
		n.bucket.lists++
		if sizes = n.bucket.sizes(); n.faults[listsFail] || n.cutOff {
			sizes, err = nil, errFault
		}
	})
	return sizes, errors.Join(err, scheduler.Sleep(ctx, scheduler.System, 1500*time.Millisecond))
}

func (n *node) Remove(_ context.Context, name string) (err error) {
	f, _ := Parse(name)
	own := NameOf(n.see().History)
	n.do(func() {
		if n.cutOff || (n.faults[removalsFail] && n.rand.IntN(4) == 0) {
			err = errFault
			return
		}
		if f.Series != own && time.Since(n.links[f.ID].start) < n.window {
			n.violate("%s of another series is removed", name)
		}
		delete(n.bucket.objects, name)
	})
	return err
}

// bubble has a monotonic clock that is positive in virtual time, which begins before the process did.
type bubble struct{ scheduler.Exec }

func (bubble) Monotonic() int64 { return time.Now().UnixNano() }
