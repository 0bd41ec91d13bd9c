package control

import (
	"context"
	"encoding/binary"
	"errors"
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/gossip"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/routing/peers"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/storage/store"
	"github.com/raftfleet/raftfleet/internal/storage/wal"
)

// rivalNode is the gossip and the wire of a node that knows only node 2. That gives these answers in turn, and none for nil.
type rivalNode struct {
	heard   bool
	answers [][]ident.GroupID
	third   ident.GroupID // the catalog that node 3 hosts, which only node 2 reaches; 0 if there is no node 3
}

type rivalGossip struct {
	peers.Gossip
	*rivalNode
}

func (g rivalGossip) Member(ident.NodeID) (gossip.Member, bool) {
	return gossip.Member{Meta: gossip.Meta{Node: 2, Fleet: 1, State: gossip.StateActive}, Alive: g.heard}, true
}

func (g rivalGossip) Members() []gossip.Member {
	m, _ := g.Member(2)
	return []gossip.Member{m}
}

type rivalWire struct {
	rpc.Wire
	*rivalNode
}

func (w rivalWire) Call(_ context.Context, _ ident.NodeID, request []byte) ([]byte, error) {
	if rpc.Operation(request[0]) == rpc.OpForward {
		var behind []catalogsOnNode
		if w.third != 0 {
			behind = append(behind, catalogsOnNode{Node: 3, Followed: ident.Catalog, Hosted: w.third})
		}
		b, err := rpc.Encoded(behind, nil)
		return rpc.AnswerBody(b), err
	}
	ids := w.answers[0]
	if w.answers = w.answers[1:]; ids == nil {
		return nil, errors.New("lost on the way")
	}
	b := []byte{0}
	for _, id := range ids {
		b = binary.LittleEndian.AppendUint64(b, uint64(id))
	}
	return rpc.AnswerBody(b), nil
}

func TestHazard65_ARecoveryGoesOnOnlyWithoutRivals(t *testing.T) {
	const of = ident.Catalog
	lower, own, higher := of.NextCatalog(1<<40), of.NextCatalog(2<<40), of.NextCatalog(3<<40)
	type answers = [][]ident.GroupID // the catalog that is followed, and the highest one with a member
	for name, c := range map[string]struct {
		before       ReplicaState
		heard, force bool
		here, third  ident.GroupID
		answers      answers
		refused      string
	}{
		"no rival":                     {before: Running, answers: answers{{of, of}}},
		"one that follows a rival":     {before: Running, answers: answers{{lower, 0}}, refused: "recovered already"},
		"no rival behind a node":       {before: Running, third: of, answers: answers{{of, of}}},
		"a rival behind a node":        {before: Running, third: higher, answers: answers{{of, of}}, refused: "under way"},
		"a higher rival":               {before: Running, answers: answers{{of, higher}}, refused: "under way"},
		"a rival on the same node":     {before: Running, here: higher, answers: answers{{of, of}}, refused: "under way"},
		"a lower rival that gives up":  {before: Running, answers: answers{{of, lower}, {of, of}}},
		"a lower rival that was first": {before: Running, answers: answers{{of, lower}, {lower, lower}}, refused: "recovered already"},
		"a node that falls silent":     {before: Running, force: true, answers: answers{nil}, refused: "does not say"},
		"a node that is lost":          {before: Unreachable, answers: answers{nil}},
		"a node that is heard again":   {before: Unreachable, heard: true, answers: answers{nil}, refused: "does not say"},
		"a silent node":                {before: Unknown, heard: true, force: true, answers: answers{nil}},
		"a silent node that speaks":    {before: Unknown, heard: true, force: true, answers: answers{{of, higher}}, refused: "under way"},
	} {
		t.Run(name, func(t *testing.T) {
			data := store.OpenMemory("n")
			log, err := wal.Open(t.TempDir(), wal.Options{Checkpoints: data})
			if err != nil {
				t.Fatal(err)
			}
			defer log.Close()
			local, x := new(catalog.Local), scheduler.NewScope(scheduler.System)
			host, err := engine.NewHost(engine.HostConfig{Node: 1, Log: log, Store: data, Types: []group.Type{local}})
			if err != nil {
				t.Fatal(err)
			}
			defer host.Close()
			for _, id := range []ident.GroupID{own, c.here} {
				if id == 0 {
					continue
				}
				err := host.Lifecycle.Start(engine.Spec{
					Group: id, Member: 1, Name: catalog.GroupName, Type: catalog.TypeName,
					Config:        rsm.EncodeConfig(catalog.GroupConfig),
					InitialVoters: []engine.Peer{{Member: 1, Node: 1}},
				})
				if err != nil {
					t.Fatal(err)
				}
			}
			other := &rivalNode{heard: c.heard, answers: c.answers, third: c.third}
			ctl := &CatalogRecovery{follower: follower{}, Deps: &Deps{
				ID: 1, Exec: x,
				Calls: &host.Calls, Lifecycle: &host.Lifecycle, Snapshots: &host.Snapshots, Directory: &host.Directory, Health: &host.Health, Clock: &host.Clock, Versions: &host.Versions, EffectRunner: host.Effects,
				Catalog: local, Peers: peers.New(1, local, x), Client: &rpc.Client{Self: 1, Wire: rivalWire{rivalNode: other}, Exec: x},
			}}
			ctl.Peers.Start(rivalGossip{rivalNode: other})
			err = ctl.excludeRivals(t.Context(), of, own, Replicas{{Node: 1, State: Running}, {Node: 2, State: c.before}}, c.force)
			if c.refused == "" && err != nil || c.refused != "" && (!errors.Is(err, catalog.ErrRefused) || !strings.Contains(err.Error(), c.refused)) {
				t.Errorf("got %v, want a refusal with %q", err, c.refused)
			}
			if len(other.answers) > 0 {
				t.Errorf("it has not waited for the answers %v", other.answers)
			}
		})
	}
}

type follower struct{ Follower }

func (follower) FollowCatalog(ident.GroupID) error { return nil }
