package bootstrap

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"time"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/raftfleet/raftfleet/gossip"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/cluster/events"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/routing/peers"
	"github.com/raftfleet/raftfleet/internal/routing/router"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/storage/store"
	"github.com/raftfleet/raftfleet/internal/storage/wal"
)

// oneOther is the gossip of a node that hears only one other.
type oneOther struct{ peers.Gossip }

func (oneOther) Members() []gossip.Member {
	return []gossip.Member{{Meta: gossip.Meta{Node: 2, Fleet: 1, State: gossip.StateActive}, Alive: true}}
}

// formerVoter is the wire to a node that answers each request with answer.
type formerVoter struct {
	rpc.Wire
	answer func() ([]byte, error)
}

func (v formerVoter) Call(context.Context, ident.NodeID, []byte) ([]byte, error) { return v.answer() }

// A node asks a former voter for a copy of the catalog. Before the answer arrives, it learns that the catalog was recovered. It starts no
// member of the former catalog then: the node has fenced those that it had, and would keep this one.
func TestHazard65_NoMemberOfAFormerCatalogStarts(t *testing.T) {
	data := store.OpenMemory("n")
	log, err := wal.Open(t.TempDir(), wal.Options{Checkpoints: data})
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	c, x := new(catalog.Local), scheduler.NewScope(scheduler.System)
	host, err := engine.NewHost(engine.HostConfig{Node: 1, Log: log, Store: data, Types: []group.Type{c}, Manual: true})
	if err != nil {
		t.Fatal(err)
	}
	defer host.Close()
	b := &Bootstrap{ID: 1, Store: data, Log: slog.New(slog.DiscardHandler), Exec: x, Lifecycle: &host.Lifecycle, Snapshots: &host.Snapshots, Directory: &host.Directory, Versions: &host.Versions, Catalog: c, Events: events.New(time.Now), Peers: peers.New(1, c, x)}
	other := formerVoter{answer: func() ([]byte, error) {
		answer, err := msgpack.Marshal(&engine.Spec{Group: ident.Catalog, Member: 1, Name: catalog.GroupName, Type: catalog.TypeName, Config: rsm.EncodeConfig(catalog.GroupConfig), InitialVoters: []engine.Peer{{Member: 1, Node: 2}}})
		return rpc.AnswerBody(answer), errors.Join(err, b.FollowCatalog(ident.Catalog.NextCatalog(7)))
	}}
	b.Peers.Start(oneOther{})
	b.Router = &router.Router{Catalog: c, Peers: b.Peers}
	b.Client = &rpc.Client{Self: 1, Wire: other, Exec: x}
	if err := b.hostCatalog(t.Context(), ident.Catalog, 5); !errors.Is(err, errReplaced) {
		t.Errorf("the node does not begin again with the new catalog: %v", err)
	}
	if infos := host.Directory.Infos(); len(infos) != 0 {
		t.Errorf("the node has a member of the former catalog: %+v", infos)
	}
}
