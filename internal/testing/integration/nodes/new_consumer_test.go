package nodes_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/testing/testbed"
)

// exports is a type in two builds. Only the second has a consumer.
type exports struct {
	*testing.T
	without, with *group.Definition[int]
	pay           *group.Operation0[int, group.Position]

	mu       sync.Mutex
	exported map[string]bool
}

func newExports(t *testing.T) *exports {
	e := &exports{T: t, exported: make(map[string]bool)}
	define := func() (*group.Definition[int], *group.StreamOf[string]) {
		payers := group.DefineObject("payer", func() *int { return new(int) }).OnDemand(group.OnDemand{})
		events := group.Stream[string](payers, "events")
		e.pay = group.Command0WithMeta(payers, "pay", func(m group.Meta, _ *int) (group.Position, error) {
			return events.In(m).Append("paid")
		})
		return payers, events
	}
	var events *group.StreamOf[string]
	e.without, _ = define()
	e.with, events = define()
	group.Consume(events, "export", func(_ context.Context, _ group.Caller, name string, _ []group.Item[string]) error {
		e.mu.Lock()
		defer e.mu.Unlock()
		e.exported[name] = true
		return nil
	})
	return e
}

// add gives some new objects an item each, and lets them leave the memory.
func (e *exports) add(n *fleet.Node, prefix string, count int) {
	for i := range count {
		_, err := e.pay.Call(testbed.WithTime(e.T), n, fmt.Sprint(prefix, i))
		testbed.NoErrors(e.T, err)
	}
	time.Sleep(3 * time.Minute)
}

func (e *exports) await(count int) {
	e.Helper()
	testbed.Eventually(e.T, fmt.Sprint(count, " objects are exported"), func() bool {
		e.mu.Lock()
		defer e.mu.Unlock()
		return len(e.exported) == count
	})
}

// awaitStatus returns the first status whose new consumer passes a test. That is zero if there is none.
func (e *exports) awaitStatus(n *fleet.Node, what string, ok func(view.NewConsumer) bool) (s view.Status) {
	e.Helper()
	testbed.Eventually(e.T, what, func() bool {
		var err error
		s, err = n.Status(testbed.WithTime(e.T))
		return err == nil && len(s.Nodes) > 0 && ok(append(s.NewConsumers, view.NewConsumer{})[0])
	})
	return s
}

func (e *exports) awaitFinished(n *fleet.Node) {
	e.Helper()
	e.awaitStatus(n, "the visits are over", func(c view.NewConsumer) bool { return c.Name == "" })
}

func TestHazard484_ANewConsumerReachesIdleObjectsAlsoAfterARollback(t *testing.T) {
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		e := newExports(t)
		f := fleettest.Start(t, 3, e.without)
		deploy := func(typ group.Type, nodes ...int) {
			for _, i := range nodes {
				f.Deploy(i, typ)
				time.Sleep(10 * time.Second)
			}
		}
		e.add(f.Node(0), "first/", 10)
		backup, _ := testbed.BackUp(t, f.Node(0), view.BackupOptions{})
		deploy(e.with, 0)
		e.awaitStatus(f.Node(0), "the consumer waits for two nodes", func(c view.NewConsumer) bool {
			return c.Name == "export" && slices.Equal(c.Lacking, []string{"n1", "n2"})
		})
		deploy(e.with, 1, 2)
		e.await(10)
		e.awaitFinished(f.Node(0))
		time.Sleep(15 * time.Second) // much less than UnloadAfter
		if s, err := f.Node(0).GroupStatus(testbed.WithTime(t), "first/9"); err != nil || !s.Unloaded {
			t.Errorf("an object stays in memory after its visit: %+v, %v", s, err)
		}

		deploy(e.without, 0) // one node is enough to keep new streams from having the consumer
		e.add(f.Node(1), "second/", 10)
		deploy(e.with, 0)
		e.await(20)
		e.awaitFinished(f.Node(0))

		// The state of this object is older than the consumer.
		one := view.Selection{Names: []string{"first/0"}}
		testbed.Restored(t, f.Node(0), view.RestoreOptions{Selection: one, As: "copy"}, backup)
		e.await(21)
	})
}

func TestHazard484_AVisitPassesAStuckObjectAndOutlastsTheCatalogsLeader(t *testing.T) {
	withSubscribers(t, func(f *subscribingFleet) {
		e := newExports(f.T)
		deploy := func(typ group.Type, nodes ...int) {
			f.added = []group.Type{typ}
			for _, i := range nodes {
				f.stop(i)
				f.open(i)
				time.Sleep(10 * time.Second)
			}
		}
		deploy(e.without, 5, 4, 3, 2, 1, 0)
		onLast := fleet.WithPlacement(group.Placement{Require: map[string]string{"node": "n5"}})
		testbed.NoErrors(f.T, f.nodes[0].AddConsensusGroup(testbed.WithTime(f.T), "alone/0", 1, e.without, onLast))
		e.add(f.nodes[4], "alone/", 1)
		e.add(f.nodes[4], "payer/", 10)

		deploy(e.with, 5, 4, 3, 2, 1)
		f.stop(5)
		deploy(e.with, 0)
		waits := func(c view.NewConsumer) bool {
			return c.Done == 10 && c.Total == 11 && c.Missed == 1 && strings.Contains(c.Failure, "alone/0")
		}
		s := e.awaitStatus(f.nodes[4], "only one object is missed", waits)
		e.await(10)

		leader := int(s.Catalog.Leader[1] - '0')
		f.stop(leader)
		time.Sleep(10 * time.Second)
		f.open(leader)
		testbed.AwaitProblem(f.T, f.nodes[4], "consumer_incomplete")
		later := e.awaitStatus(f.nodes[4], "the next leader has the same progress", waits)
		if was, is := s.NewConsumers[0].FailingSince, later.NewConsumers[0].FailingSince; !is.Equal(was) {
			f.Errorf("the visit has failed since %v, and then since %v: it has started over", was, is)
		}
		f.open(5)
		e.await(11)
		e.awaitFinished(f.nodes[4])
	})
}

func TestHazard484_ANewConsumerGetsTheItemsThatARewindHadHidden(t *testing.T) {
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		e := newExports(t)
		e.without.KeepHistory(time.Hour)
		e.with.KeepHistory(time.Hour)
		f := fleettest.Start(t, 1, e.without)
		before := f.Now()
		time.Sleep(time.Second)
		e.add(f.Node(0), "payer/", 1)
		paid := f.Now()
		time.Sleep(time.Second)
		testbed.Rewind(t, f.Node(0), view.RewindOptions{Type: "payer", To: before})
		f.Deploy(0, e.with)
		time.Sleep(time.Minute)
		testbed.Rewind(t, f.Node(0), view.RewindOptions{Type: "payer", To: paid})
		e.await(1)
	})
}
