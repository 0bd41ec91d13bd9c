package reconcile

import (
	"io"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/storage/store"
	"github.com/raftfleet/raftfleet/internal/storage/wal"
)

type noState struct{}

func (noState) Apply(group.Meta, []byte) ([]byte, error) { return nil, nil }
func (noState) Query([]byte) ([]byte, error)             { return nil, nil }
func (noState) Restore(io.Reader) error                  { return nil }
func (noState) Snapshot() (func(io.Writer) error, error) {
	return func(io.Writer) error { return nil }, nil
}

// unreadable is a store whose snapshots cannot be read any more, once that is set.
type unreadable struct {
	store.Store
	now atomic.Bool
}

func (u *unreadable) OpenSnapshot(k store.Key) (store.Snapshot, io.ReadCloser, error) {
	if u.now.Load() {
		return store.Snapshot{}, nil, store.ErrCorrupt
	}
	return u.Store.OpenSnapshot(k)
}

// leadAlone starts a group whose only member is on this node, and has to move to another one. It returns when reached is true.
func leadAlone(t *testing.T, config group.Config, reached func(engine.Info) bool) (*Reconciler, *catalog.Machine, ident.GroupID, *unreadable) {
	data := &unreadable{Store: store.OpenMemory("n")}
	log, err := wal.Open(t.TempDir(), wal.Options{Checkpoints: data})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { log.Close() })
	ready := make(chan struct{}, 1000)
	host, err := engine.NewHost(engine.HostConfig{
		Node: 1, Log: log, Store: data, Types: []group.Type{group.RawType("t", func() group.Machine { return noState{} })},
		OnChange: func(info engine.Info) {
			if reached(info) {
				ready <- struct{}{}
			}
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(host.Close)
	c, _, apply := catalogOn(t, 2, 1)
	apply(&catalog.AddGroup{Name: "g", Type: "t", Replicas: 1, Members: []ident.NodeID{1}, Config: rsm.EncodeConfig(config)})
	g, _ := c.Group("g")
	apply(&catalog.SetTargets{Targets: []catalog.Target{{Group: g.ID, IfEpoch: g.Epoch, Members: []ident.NodeID{2}}}})
	g, _ = c.Group("g")
	if err := host.Lifecycle.Start(specOf(g, g.First()[0])); err != nil {
		t.Fatal(err)
	}
	<-ready
	local := new(catalog.Local)
	local.Swap(c)
	return New(Config{ID: 1, Calls: &host.Calls, Lifecycle: &host.Lifecycle, Snapshots: &host.Snapshots, Directory: &host.Directory, Health: &host.Health, Clock: &host.Clock, Versions: &host.Versions, Exec: scheduler.NewScope(scheduler.System), Catalog: local}), c, g.ID, data
}

// A sleeping leader does not lead while it has no quorum, so this node looks for another leader of the group. When the quorum is back, it
// leads again without an election, and nobody else would tell this node to change the group's members.
func TestHazard71_ALeaderWhoseQuorumReturnsGoesOn(t *testing.T) {
	r, c, g, _ := leadAlone(t, group.Config{}, func(info engine.Info) bool { return info.Role == consensus.Leader })
	if did := r.ask(c, g, true); did != askNeedless {
		t.Errorf("the group is asked to elect a leader, and has one: %d", did)
	}
	if ready, _ := r.queue.take(time.Now()); len(ready) != 1 || ready[0].group != g {
		t.Errorf("nobody changes its members: %v", ready)
	}
}

// The data of an unloaded leader cannot be read. It must fail, so that others can lead and change the members.
func TestHazard71_AnUnreadableLeaderFailsWhenItsGroupMustMove(t *testing.T) {
	r, _, g, data := leadAlone(t, group.Config{SleepAfter: 50 * time.Millisecond, UnloadAfter: time.Millisecond}, func(info engine.Info) bool { return info.Unloaded })
	data.now.Store(true)
	r.Advance(t.Context(), g)
	for {
		if info, _ := r.Directory.Info(g); info.Failed != nil {
			return
		}
		time.Sleep(time.Millisecond)
	}
}

// A recovered catalog does not know a group whose member here cannot be read. Until the node has told of it, no group of the fleet can begin.
func TestHazard107_AnUnreadableMemberFailsSoThatTheCatalogHearsOfIt(t *testing.T) {
	r, _, g, data := leadAlone(t, group.Config{SleepAfter: 50 * time.Millisecond, UnloadAfter: time.Millisecond}, func(info engine.Info) bool { return info.Unloaded })
	data.now.Store(true)
	info, _ := r.Directory.Info(g)
	if err := r.adopt(t.Context(), []engine.Info{info}, new(formerNames)); err == nil {
		t.Error("the catalog was told of members that nobody can read")
	}
	for deadline := time.Now().Add(30 * time.Second); info.Failed == nil; info, _ = r.Directory.Info(g) {
		if time.Now().After(deadline) {
			t.Fatal("the member stays unloaded, so the catalog never hears of it")
		}
		time.Sleep(time.Millisecond)
	}
}

// The only voter of a group may remove itself in a batch, and its report may be lost. Then only the node of the new member can finish the move.
func TestHazard305_ANodeLooksAgainAtAMemberThatHasNotStarted(t *testing.T) {
	r, c, g, _ := leadAlone(t, group.Config{}, func(info engine.Info) bool { return info.Role == consensus.Leader })
	if err := r.Lifecycle.Destroy(g); err != nil {
		t.Fatal(err)
	}
	for node, want := range map[ident.NodeID]ask{2: askLater, 3: askNeedless} {
		if r.ID = node; r.ask(c, g, false) != want {
			t.Errorf("node %d has no member, and does not answer %d", node, want)
		}
	}
}
