package erase

import (
	"slices"
	"testing"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/storage/store"
	"github.com/raftfleet/raftfleet/internal/storage/wal"
)

var blank = group.Define("blank", func() *int { return new(int) })

func newHost(t *testing.T) *engine.Host {
	data := store.OpenMemory("n")
	log, err := wal.Open(t.TempDir(), wal.Options{Checkpoints: data})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { log.Close() })
	host, err := engine.NewHost(engine.HostConfig{Node: 1, Log: log, Store: data, Types: []group.Type{blank}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { host.Close() })
	return host
}

// A seed that is on its way may have what its source has erased by now.
func TestHazard290_ANodeIsNotDoneWhileItExpectsSeeds(t *testing.T) {
	host := newHost(t)
	e := &Eraser{Maintenance: &host.Maintenance, report: report{Done: true}}
	done := func() bool {
		answer, err := e.Serve(t.Context(), rpc.EncodeRequest(rpc.OpErase, request{})[1:])
		if err != nil {
			t.Fatal(err)
		}
		return answer.(report).Done
	}
	end := host.Lifecycle.ExpectSeeds()
	if done() {
		t.Error("it is done while it expects seeds")
	}
	end()
	if !done() {
		t.Error("it is not done, although no member has arrived")
	}
}

// A recovered catalog numbers new members from a multiple of 2^32.
func TestAnEraseListsTheMembersOfARecoveredCatalog(t *testing.T) {
	const g = 4
	host := newHost(t)
	r := run{Eraser: &Eraser{
		Maintenance: &host.Maintenance, Directory: &host.Directory, Exec: scheduler.NewScope(scheduler.System),
	}, below: g + 1}
	var want []member
	for _, id := range []ident.MemberID{1 << 36, 1<<36 + 3, 2<<36 + 3} { // each replaces the one before
		spec := engine.Spec{Group: g, Member: id, Name: "g", Type: blank.TypeName(), Config: rsm.EncodeConfig(group.Config{})}
		if err := host.Lifecycle.Start(spec); err != nil {
			t.Fatal(err)
		}
		r.list(catalog.New())
		r.list(catalog.New())
		if want = append(want, member{group: g, id: id}); !slices.Equal(r.left, want) {
			t.Fatalf("the erase has listed %v, want %v", r.left, want)
		}
		if err := host.Lifecycle.Destroy(g); err != nil {
			t.Fatal(err)
		}
	}
}
