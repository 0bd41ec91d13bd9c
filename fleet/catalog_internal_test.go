package fleet

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// At its end, Activate waits until this node's copy of the catalog has everything that was committed. If ctx ends
// first, the error says what it waited for.
func TestALaggingCopyOfTheCatalogIsWaitedFor(t *testing.T) {
	t.Parallel()
	open := func(name string, join ...string) *Node {
		n, err := Activate(t.Context(), "zone-"+name, Config{Name: name, InMemory: true, Local: true, Join: join, Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			if err := n.Close(); err != nil {
				t.Error(err)
			}
		})
		return n
	}
	first := open("n1")
	second := open("n2", first.GossipAddr())
	// While this lock is held, the copy stops at the next entry that it applies.
	lag := &second.catalog.Changes
	lag.Lock()
	locked := true
	defer func() {
		if locked {
			lag.Unlock()
		}
	}()
	for _, key := range []string{"a", "b", "c"} {
		if _, err := first.router.Propose(t.Context(), &catalog.SetSettings{Settings: map[string]string{key: "set"}}); err != nil {
			t.Fatal(err)
		}
	}
	for limit := 100 * time.Millisecond; ; limit *= 2 { // a busy machine may need all of it to ask the leader
		soon, cancel := context.WithTimeout(t.Context(), limit)
		err := second.router.AwaitCopy(soon)
		cancel()
		if !errors.Is(err, context.DeadlineExceeded) {
			t.Fatalf("a copy that lags: %v", err)
		}
		if strings.Contains(err.Error(), "copy of the catalog") {
			break
		}
	}
	lag.Unlock()
	locked = false
	if err := second.router.AwaitCopy(t.Context()); err != nil {
		t.Fatal(err)
	}
	settings := second.catalog.Load().Settings()
	if settings["a"] != "set" || settings["b"] != "set" || settings["c"] != "set" {
		t.Errorf("the copy lacks what was committed: %v", settings)
	}
}

// A node that was declared dead while it was away has an old copy of the catalog. Perhaps none of the nodes in it has
// the catalog any more. The node still finds the present ones.
func TestTheCatalogIsFoundFromAnOldCopy(t *testing.T) {
	t.Parallel()
	nodes := activateSome(t, 2)
	first, second := nodes[0], nodes[1]
	old := catalog.New()
	catalogApplier(t, old)(&catalog.RegisterNode{ID: second.id, Name: "n2", Zone: "z", Weight: 1})
	now := second.catalog.Swap(old)
	defer second.catalog.Swap(now)
	if r, err := second.router.LocateCatalog(); err != nil || !slices.Contains(r.Members, first.id) {
		t.Errorf("asked would be %v, not node %s that has the catalog; %v", r.Members, first.id, err)
	}
}

// A decision of the planner is committed only by the node on which the planner ran. If another node leads by then, the
// planner there has made its own decisions.
func TestAPlannerDecidesOnlyWhereItLeads(t *testing.T) {
	t.Parallel()
	nodes := activateSome(t, 2)
	set := func(key string) *catalog.SetSettings {
		return &catalog.SetSettings{Settings: map[string]string{key: "set"}}
	}
	if _, err := nodes[1].router.Decide(t.Context(), nodes[0].catalog.Group(), set("elsewhere")); !errors.Is(err, engine.ErrNotLeader) {
		t.Errorf("a node that does not lead: %v", err)
	}
	if _, err := nodes[0].router.Decide(t.Context(), nodes[0].catalog.Group(), set("here")); err != nil {
		t.Error(err)
	}
	if err := nodes[1].router.CatchUp(t.Context()); err != nil {
		t.Fatal(err)
	}
	if settings := nodes[1].catalog.Load().Settings(); settings["here"] != "set" || settings["elsewhere"] != "" {
		t.Errorf("decided: %v", settings)
	}
}
