package calls_test

import (
	"context"
	"encoding/json"
	"math/rand/v2"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/group/kv"
	"github.com/raftfleet/raftfleet/group/lock"
	"github.com/raftfleet/raftfleet/group/queue"
	"github.com/raftfleet/raftfleet/internal/testing/linearizable"
	"github.com/raftfleet/raftfleet/internal/testing/seed"
)

// Clients call groups while leaders change and nodes stop. All answers must be those of one copy of the state, which gets the
// calls one after another.
func TestTypesAreLinearizable(t *testing.T) {
	t.Parallel()
	f := fleettest.Start(t, 3, kv.Type, lock.Type, queue.Type)
	seed := seed.Of(t)
	ctx, fail := context.WithCancelCause(t.Context())
	defer fail(nil)
	models := linearizable.Models()
	clients := make([][]*linearizable.Client, len(models))
	for i, m := range models {
		name := m.Type.TypeName()
		if err := f.Node(0).AddConsensusGroup(ctx, name, 3, m.Type); err != nil {
			t.Fatal(err)
		}
		for k := range 4 {
			node := f.Node(k % 2)
			clients[i] = append(clients[i], &linearizable.Client{Number: k,
				Random: rand.New(rand.NewPCG(seed, uint64(10*i+k))),
				Call: func(operation string, query bool, argument, result any) linearizable.Outcome {
					o := linearizable.Outcome{Began: time.Now(), Known: true}
					body, err := json.Marshal(argument)
					if err == nil {
						body, err = group.CallJSON(ctx, node, m.Type, name, operation, body, query)
					}
					if err == nil {
						err = json.Unmarshal(body, result)
					}
					if err != nil {
						fail(err)
						o.Known = false
					}
					return o
				}})
		}
	}
	// during calls groups while fault runs.
	during := func(fault func()) {
		var wait sync.WaitGroup
		for i, m := range models {
			for _, c := range clients[i] {
				wait.Go(func() {
					for enough := len(c.History) + 100; len(c.History) < enough && ctx.Err() == nil; {
						m.Work(c)
					}
				})
			}
		}
		fault()
		wait.Wait()
	}
	for range 2 {
		during(func() {
			for _, m := range models {
				if err := f.Node(0).TransferLeader(ctx, m.Type.TypeName(), "n2"); err != nil {
					t.Error(err)
				}
			}
		})
		during(func() { f.Stop(2) })
		during(func() { f.Start(2) })
	}
	if err := context.Cause(ctx); err != nil {
		t.Fatal(err)
	}
	for i, m := range models {
		t.Run(m.Type.TypeName(), func(t *testing.T) { expectLinearizable(t, m, clients[i]) })
	}
}

func expectLinearizable(t *testing.T, m linearizable.Model, clients []*linearizable.Client) {
	var history []porcupine.Operation
	for _, c := range clients {
		history = append(history, c.History...)
	}
	verdict := m.Check(history, 0)
	t.Logf("%d calls", len(history))
	if verdict.Result == porcupine.Ok {
		return
	}
	path := filepath.Join(t.ArtifactDir(), m.Type.TypeName()+".html")
	if err := verdict.Picture(path); err != nil {
		t.Error(err)
	}
	t.Errorf("the answers are not those of one copy of the state: see %s (run the test with -artifacts to keep it)", path)
}
