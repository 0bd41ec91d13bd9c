package incarnation

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"sync"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/storage/store"
	_ "github.com/raftfleet/raftfleet/internal/testing/seed"
	"github.com/raftfleet/raftfleet/internal/transport/wire"
)

// folder is a node's data folder: its store, and the length of its log.
type folder struct {
	t      testing.TB
	kept   map[string][]byte
	synced uint64

	catalog ident.GroupID // that the node follows
}

func newFolder(t testing.TB) *folder { return &folder{t: t, kept: make(map[string][]byte)} }

// copied returns a copy of the folder as it is now.
func (f *folder) copied() *folder {
	c := newFolder(f.t)
	c.synced = f.synced
	for k, v := range f.kept {
		c.kept[k] = v
	}
	return c
}

// process is one process that was started with a folder.
type process struct {
	*Tracker
	id     ident.NodeID
	folder *folder
	boot   uint64
	count  uint64
	told   string // why it was refused, if it was
	dead   bool
	// unreachable: gossip hears it, and it does not answer.
	unreachable bool
}

var values uint64

// clock is the monotonic time of all processes.
var clock int64

// registered is the start that the catalog has registered in these tests.
var registered ident.Start

// storeOf is a store with the contents of a folder.
type storeOf struct {
	store.Store
	f *folder
}

func (s storeOf) Get(key string) ([]byte, error) {
	if v, ok := s.f.kept[key]; ok {
		return v, nil
	}
	return nil, store.ErrNotFound
}

func (s storeOf) Put(key string, value []byte) error {
	if value == nil {
		delete(s.f.kept, key)
	} else {
		s.f.kept[key] = value
	}
	return nil
}

func (f *folder) start(id ident.NodeID, others func() []*process) *process {
	f.t.Helper()
	values++
	p := &process{id: id, folder: f, boot: values}
	b, err := Open(Config{
		Store: storeOf{f: f}, Synced: func() uint64 { return f.synced }, Now: time.Now, Monotonic: func() int64 { return clock }, Logger: slog.New(slog.NewTextHandler(io.Discard, nil)),
		Catalog: func() ident.GroupID { return max(f.catalog, ident.Catalog) }, Follow: func(id ident.GroupID) error { f.catalog = id; return nil },
		Value: func() uint64 { values++; return values },
		Registered: func(node ident.NodeID) ident.Start {
			if node != 2 {
				return ident.Start{}
			}
			return registered
		},
		Elsewhere: func(_ context.Context, node ident.NodeID, start ident.Start, boot uint64) (string, error) {
			if others != nil {
				for _, o := range others() {
					if own, _ := o.Own(); o.id == node && !o.dead && own == start && o.boot != boot {
						if o.unreachable {
							return "", errors.New("it does not answer")
						}
						return "elsewhere", nil
					}
				}
			}
			return "", nil
		},
		Refused: func(_ ident.NodeID, reason string) { p.told = reason },
	}, false)
	if err != nil {
		f.t.Fatal(err)
	}
	p.Tracker = b
	return p
}

func (p *process) claim(r wire.Recall) wire.Claim {
	p.count++
	start, synced := p.Own()
	c := wire.Claim{Node: p.id, Boot: p.boot, Start: start, Recalled: r, Synced: synced, Count: p.count, Catalog: p.Catalog()}
	c.Shown, c.Ended = p.Show(r.Number)
	return c
}

// meets makes p judge another process.
func (p *process) meets(o *process) error {
	return p.Judge(context.Background(), o.claim(p.Recall(o.id)))
}

func refused(t testing.TB, err error) {
	t.Helper()
	if !errors.Is(err, wire.ErrIdentity) {
		t.Fatalf("got %v, want a refusal", err)
	}
}

func taken(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// register registers a process in the catalog until the end of the test.
func register(t *testing.T, p *process) {
	registered, _ = p.Own()
	t.Cleanup(func() { registered = ident.Start{} })
}

// A node that was away while the catalog was recovered follows the new one before it accepts a connection.
// It never goes back.
func TestHazard65_ANodeFollowsTheHighestCatalog(t *testing.T) {
	away, there := newFolder(t), newFolder(t)
	there.catalog = ident.Catalog.NextCatalog(7)
	p, q := away.start(1, nil), there.start(2, nil)
	taken(t, q.meets(p))
	if q.Catalog() != there.catalog || p.Catalog() != ident.Catalog {
		t.Fatal("a node follows the former catalog")
	}
	taken(t, p.meets(q))
	if p.Catalog() != there.catalog {
		t.Fatal("a node has met one that follows a recovered catalog, and does not follow it")
	}
}

// If two processes start with copies of a folder, the second one is accepted by no node that knows the first. It stops
// as soon as the catalog has registered the first.
func TestHazard54_TwoCopiesOfAFolder(t *testing.T) {
	observer := newFolder(t).start(1, nil)
	f := newFolder(t)
	taken(t, observer.meets(f.start(2, nil)))
	copied := f.copied()
	first, second := f.start(2, nil), copied.start(2, nil)
	taken(t, observer.meets(first))
	if err := observer.meets(second); err == nil || errors.Is(err, wire.ErrIdentity) {
		t.Fatalf("got %v, want one that may pass", err)
	}
	clock += int64(finalAfter) + 1
	refused(t, observer.meets(second)) // the catalog may have no leader
	register(t, first)
	refused(t, observer.meets(copied.start(2, nil))) // however often it tries
	taken(t, observer.meets(f.start(2, nil)))
}

// A node that accepted the copy first accepts the process that is registered in the catalog, and then refuses the copy.
func TestHazard54_TheCatalogDecidesBetweenCopies(t *testing.T) {
	observer := newFolder(t).start(1, nil)
	f := newFolder(t)
	copied := f.copied()
	first, second := f.start(2, nil), copied.start(2, nil)
	taken(t, observer.meets(second))
	register(t, first)
	taken(t, observer.meets(first))
	refused(t, observer.meets(second))
}

func TestHazard54_ACopyWhileTheNodeRuns(t *testing.T) {
	var all []*process
	observer := newFolder(t).start(1, func() []*process { return all })
	f := newFolder(t)
	original := f.start(2, nil)
	taken(t, observer.meets(original))
	all = append(all, original)
	refused(t, observer.meets(f.copied().start(2, nil)))
	original.dead = true
	taken(t, observer.meets(f.start(2, nil)))
}

// A node that cannot reach the original does not accept a copy, which would then vote besides the original. It accepts
// the original again as soon as it reaches it, and a restarted process as soon as gossip no longer hears the old one.
func TestHazard54_ACopyWhileTheNodeCannotBeReached(t *testing.T) {
	var all []*process
	observer := newFolder(t).start(1, func() []*process { return all })
	f := newFolder(t)
	original := f.start(2, nil)
	taken(t, observer.meets(original))
	all = append(all, original)
	original.unreachable = true
	for range 2 {
		clock += int64(finalAfter) + 1
		if err := observer.meets(f.copied().start(2, nil)); err == nil || errors.Is(err, wire.ErrIdentity) {
			t.Fatalf("got %v, want one that may pass", err)
		}
	}
	taken(t, observer.meets(original))
	original.dead = true
	taken(t, observer.meets(f.start(2, nil)))
}

// If a folder is set back to an earlier state of the same start, its start still matches, but its log was too short. So
// the process is refused, even if the log has grown since.
func TestHazard54_AFolderThatIsSetBack(t *testing.T) {
	home := newFolder(t)
	observer := home.start(1, nil)
	f := newFolder(t)
	p := f.start(2, nil)
	f.synced = 10
	taken(t, observer.meets(p))
	older := f.copied()
	f.synced = 20
	observer.Heard(2, p.boot, 20)
	observer.Heard(2, p.boot, 1<<64-1) // no log is so long
	back := older.start(2, nil)
	refused(t, observer.meets(back))
	older.synced = 1000
	refused(t, observer.meets(back))
	refused(t, observer.meets(older.start(2, nil)))
	taken(t, observer.Save())
	refused(t, home.start(1, nil).meets(older.start(2, nil))) // a node that restarts still remembers
	taken(t, observer.meets(f.start(2, nil)))
}

// A machine that is set back together with its memory continues the same process from an earlier point.
func TestHazard54_AMachineThatIsSetBack(t *testing.T) {
	observer := newFolder(t).start(1, nil)
	f := newFolder(t)
	p := f.start(2, nil)
	f.synced = 10
	taken(t, observer.meets(p))
	twin := *p
	taken(t, observer.meets(p))
	refused(t, observer.meets(&twin)) // its next handshake has the same number
	f.synced = 9
	refused(t, observer.meets(p))
}

// A node may restart as often as it likes. It is always accepted, even if other nodes restart too or miss some of its
// starts.
func TestANodeIsAlwaysTaken(t *testing.T) {
	rapid.Check(t, func(r *rapid.T) {
		folders := []*folder{newFolder(t), newFolder(t), newFolder(t)}
		running := make([]*process, len(folders))
		for i, f := range folders {
			running[i] = f.start(ident.NodeID(i+1), nil)
		}
		for range rapid.IntRange(1, 600).Draw(r, "steps") {
			i, j := rapid.IntRange(0, 2).Draw(r, "node"), rapid.IntRange(0, 2).Draw(r, "other")
			switch rapid.IntRange(0, 4).Draw(r, "what") {
			case 0:
				running[i] = folders[i].start(running[i].id, nil)
			case 1:
				folders[i].synced += uint64(rapid.IntRange(0, 3).Draw(r, "more"))
			case 2:
				running[j].Heard(running[i].id, running[i].boot, folders[i].synced)
			case 3:
				taken(t, running[j].Save())
			case 4:
				if err := running[j].meets(running[i]); i != j && err != nil {
					r.Fatalf("node %d does not take node %d: %v", j+1, i+1, err)
				}
			}
		}
	})
}

// Nodes that restart dial each other at the same time. A process is accepted by both handshakes, although the first one changes
// what is known of its node. A copy of its folder is not.
func TestHazard54_HandshakesThatCross(t *testing.T) {
	observer := newFolder(t).start(1, nil)
	f := newFolder(t)
	taken(t, observer.meets(f.start(2, nil)))
	copied := f.copied()
	p, other := f.start(2, nil), copied.start(2, nil)
	dialed, accepted, ofCopy := p.claim(observer.Recall(2)), p.claim(observer.Recall(2)), other.claim(observer.Recall(2))
	taken(t, observer.Judge(t.Context(), accepted))
	taken(t, observer.Judge(t.Context(), dialed))
	if observer.Judge(t.Context(), ofCopy) == nil {
		t.Fatal("a copy of the folder was accepted")
	}
}

// Two copies of a folder start at the same time. The one that loses may end without another handshake, so a node that has met both
// must report it, however their handshakes overlap.
func TestACopyIsReportedAfterItsOnlyHandshake(t *testing.T) {
	for name, meet := range map[string]func(t *testing.T, observer, winner *process, ofLoser wire.Claim){
		"the winner is accepted first": func(t *testing.T, observer, winner *process, ofLoser wire.Claim) {
			taken(t, observer.meets(winner))
			_ = observer.Judge(t.Context(), ofLoser)
		},
		"the winner is accepted while the loser is judged": func(t *testing.T, observer, winner *process, ofLoser wire.Claim) {
			elsewhere := observer.c.Elsewhere
			observer.c.Elsewhere = func(context.Context, ident.NodeID, ident.Start, uint64) (string, error) {
				observer.c.Elsewhere = elsewhere
				return "", observer.meets(winner)
			}
			_ = observer.Judge(t.Context(), ofLoser)
		},
		"the loser is accepted first": func(t *testing.T, observer, winner *process, ofLoser wire.Claim) {
			taken(t, observer.Judge(t.Context(), ofLoser))
			register(t, winner)
			taken(t, observer.meets(winner))
		},
	} {
		t.Run(name, func(t *testing.T) {
			observer, f := newFolder(t).start(1, nil), newFolder(t)
			taken(t, observer.meets(f.start(2, nil)))
			loser, winner := f.copied().start(2, nil), f.start(2, nil)
			ofLoser := loser.claim(observer.Recall(2))
			ofLoser.Addr = "loser:1"
			meet(t, observer, winner, ofLoser)
			taken(t, observer.meets(winner))
			if got := observer.Refusals(); got[2].Addr != ofLoser.Addr {
				t.Fatalf("the refusals are %+v, want one of the loser", got)
			}
		})
	}
}

func TestAThousandRestartsWhileOthersAreAway(t *testing.T) {
	observer := newFolder(t).start(1, nil)
	f := newFolder(t)
	taken(t, observer.meets(f.start(2, nil)))
	for range 1000 {
		f.start(2, nil)
	}
	taken(t, observer.meets(f.start(2, nil)))
}

// A process ends during a handshake, and its claim is judged after the next process of its node was accepted. That is no copy, and
// nothing is reported. A process that still answers then is refused.
func TestALateHandshakeOfAnEndedProcessIsNoCopy(t *testing.T) {
	observer := newFolder(t).start(1, nil)
	f := newFolder(t)
	taken(t, observer.meets(f.start(2, nil)))
	ended := f.start(2, nil)
	late := ended.claim(observer.Recall(2))
	next := f.start(2, nil)
	taken(t, observer.meets(next))
	register(t, next)
	if err := observer.Judge(t.Context(), late); err == nil || len(observer.Refusals()) != 0 {
		t.Fatalf("the late claim gave %v and the refusals %v, want an error and no refusal", err, observer.Refusals())
	}
	refused(t, observer.meets(ended))
	if len(observer.Refusals()) != 1 {
		t.Fatal("a process that runs beside a newer one is not reported")
	}
}

// slowStore holds up the first write.
type slowStore struct {
	store.Store
	writing, release chan struct{}
	first            sync.Once
}

func (s *slowStore) Put(key string, value []byte) error {
	s.first.Do(func() { close(s.writing); <-s.release })
	return s.Store.Put(key, value)
}

// A process opens several connections at once. None is accepted before its start is durable.
func TestHazard54_ASecondConnectionWaitsForTheSave(t *testing.T) {
	observer, p := newFolder(t).start(1, nil), newFolder(t).start(2, nil)
	disk := &slowStore{Store: observer.c.Store, writing: make(chan struct{}), release: make(chan struct{})}
	observer.c.Store = disk
	accepted := make(chan error, 2)
	go func() { accepted <- observer.meets(p) }()
	<-disk.writing
	go func() { accepted <- observer.meets(p) }()
	select {
	case err := <-accepted:
		t.Fatalf("a connection was judged before the start was saved: %v", err)
	case <-time.After(50 * time.Millisecond):
	}
	close(disk.release)
	taken(t, errors.Join(<-accepted, <-accepted))
}
