package erase

import (
	"testing"

	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/storage/store"
	"github.com/raftfleet/raftfleet/internal/storage/wal"
)

// A seed that is on its way may have what its source has erased by now.
func TestHazard290_ANodeIsNotDoneWhileItExpectsSeeds(t *testing.T) {
	data := store.OpenMemory("n")
	log, err := wal.Open(t.TempDir(), wal.Options{Checkpoints: data})
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	host, err := engine.NewHost(engine.HostConfig{Node: 1, Log: log, Store: data})
	if err != nil {
		t.Fatal(err)
	}
	defer host.Close()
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
