package calls_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

// watchCounter returns a channel that gets nil when a watcher of the group has seen the last value. It gets an error if a value
// is not higher than the one before.
func watchCounter(t *testing.T, n *fleet.Node, name string, last int64) <-chan error {
	done := make(chan error, 1)
	began := make(chan struct{})
	go func() {
		once, seen := sync.OnceFunc(func() { close(began) }), int64(-1)
		defer once()
		for value, err := range get.Watch(t.Context(), n, name) {
			once()
			switch {
			case err != nil:
				done <- fmt.Errorf("node %s, after %d: %w", n.Name(), seen, err)
				return
			case value <= seen:
				done <- fmt.Errorf("node %s: %d follows %d", n.Name(), value, seen)
				return
			case value == last:
				done <- nil
				return
			}
			seen = value
		}
	}()
	<-began
	return done
}

// Watchers on all nodes see a group through a change of its leader, a move, and the end of its leader's node.
func TestWatchersOutliveLeadersAndMoves(t *testing.T) {
	t.Parallel()
	skipWaits(t, func(t *testing.T) {
		nodes := startFleet(t, 4, 4)
		caller := nodes[0]
		if err := caller.AddConsensusGroup(t.Context(), "g", 3, counterType); err != nil {
			t.Fatal(err)
		}
		const changes = 4 * 25
		leader := func() *fleet.Node {
			var found *fleet.Node
			eventually(t, "the group has a leader", func() bool {
				s, err := caller.GroupStatus(t.Context(), "g")
				for _, n := range nodes {
					if err == nil && n.Name() == s.Leader {
						found = n
					}
				}
				return found != nil
			})
			return found
		}
		if leader() == caller { // it stays until the end
			for _, m := range nodes[1:] {
				if err := caller.TransferLeader(t.Context(), "g", m.Name()); err == nil {
					break
				}
			}
		}
		victim := leader()
		var watchers []<-chan error
		for _, n := range nodes {
			if n == victim {
				continue
			}
			for range 3 {
				watchers = append(watchers, watchCounter(t, n, "g", changes))
			}
		}
		value := int64(0)
		change := func() {
			for range changes / 4 {
				value++
				mustAdd(t, caller, "g", 1, value)
			}
		}
		change()
		if err := caller.Drain(t.Context(), victim.Name()); err != nil {
			t.Fatal(err)
		}
		change()
		eventually(t, "the members have left the node", func() bool { return membersOf(t, caller, victim.Name()) == 0 })
		change()
		if next := leader(); next != caller {
			if err := caller.TransferLeader(t.Context(), "g", caller.Name()); err != nil {
				t.Fatal(err)
			}
		}
		if err := victim.Close(); err != nil {
			t.Fatal(err)
		}
		change()
		for _, done := range watchers {
			if err := <-done; err != nil {
				t.Error(err)
			}
		}
	})
}

// The nodes that remain get the last value, also if nothing else happens after the end of the leader's node.
func TestTheLastAnswerArrivesAfterTheLeadersNodeEnded(t *testing.T) {
	t.Parallel()
	skipWaits(t, func(t *testing.T) {
		nodes := startFleet(t, 3, 3)
		if err := nodes[0].AddConsensusGroup(t.Context(), "g", 3, counterType); err != nil {
			t.Fatal(err)
		}
		s, err := nodes[0].GroupStatus(t.Context(), "g")
		if err != nil {
			t.Fatal(err)
		}
		var watchers []<-chan error
		var others []*fleet.Node
		for _, n := range nodes {
			if n.Name() != s.Leader {
				watchers = append(watchers, watchCounter(t, n, "g", 2))
				others = append(others, n)
			}
		}
		mustAdd(t, others[0], "g", 1, 1)
		for _, n := range nodes {
			if n.Name() == s.Leader {
				if err := n.Close(); err != nil {
					t.Fatal(err)
				}
			}
		}
		mustAdd(t, others[0], "g", 1, 2)
		for _, done := range watchers {
			if err := <-done; err != nil {
				t.Error(err)
			}
		}
	})
}

// The only member of a group is away for a while. Its watchers wait, and go on.
func TestAWatchSurvivesARestartOfTheNodeThatServesIt(t *testing.T) {
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		f := fleettest.Start(t, 3, counterType)
		if err := f.Node(0).AddConsensusGroup(t.Context(), "g", 1, counterType); err != nil {
			t.Fatal(err)
		}
		leader := f.Leader("g")
		other := f.Node((leader + 1) % 3)
		mustAdd(t, other, "g", 1, 1)
		watcher := watchCounter(t, other, "g", 2)
		f.Stop(leader)
		f.Start(leader)
		mustAdd(t, other, "g", 1, 2)
		if err := <-watcher; err != nil {
			t.Error(err)
		}
	})
}

// All watchers of a query share its answers. Package engine tests that it is computed once for each change.
//
// It runs alone: on a busy machine, its goroutines would keep the nodes of other tests from answering each other.
func TestManyWatchersOfOneNode(t *testing.T) {
	integration.Only(t)
	var queries atomic.Int64
	type page struct{ Lines []string }
	pages := group.Define("page", func() *page { return new(page) })
	write := group.Command(pages, "write", func(p *page, line string) (int, error) {
		p.Lines = append(p.Lines, line)
		return len(p.Lines), nil
	})
	since := group.Query(pages, "since", func(p *page, line int) ([]string, error) {
		queries.Add(1)
		return p.Lines[line:], nil
	})
	patient := fleet.Config{Types: []group.Type{pages}, CallTimeout: 2 * time.Minute} // on busy cores, so many goroutines need seconds to start
	f := fleettest.StartWith(t, patient, patient, patient)
	if err := f.Node(0).AddConsensusGroup(t.Context(), "g", 3, pages); err != nil {
		t.Fatal(err)
	}
	node := f.Node((f.Leader("g") + 1) % 3)
	const changes = 3
	watchers := 10_000
	if testing.Short() { // the race detector needs gigabytes for so many goroutines
		watchers = 1000
	}
	var began, told sync.WaitGroup
	began.Add(watchers)
	for range watchers {
		told.Go(func() {
			once := sync.OnceFunc(began.Done)
			for lines, err := range since.Watch(t.Context(), node, "g", 0) {
				once()
				if err != nil {
					t.Error(err)
				}
				if err != nil || len(lines) == changes {
					return
				}
			}
		})
	}
	began.Wait()
	before := queries.Load()
	for range changes {
		if _, err := write.Call(t.Context(), node, "g", "hello"); err != nil {
			t.Fatal(err)
		}
	}
	told.Wait()
	if n := queries.Load() - before; n > 10*changes { // some more if the leader changes meanwhile
		t.Errorf("the query was computed %d times for %d changes", n, changes)
	}
}

func TestAWatchEndsWithItsGroupAndItsContext(t *testing.T) {
	t.Parallel()
	nodes := startFleet(t, 2, 2)
	if err := nodes[0].AddConsensusGroup(t.Context(), "g", 1, counterType); err != nil {
		t.Fatal(err)
	}
	for _, n := range nodes {
		ctx, cancel := context.WithCancel(t.Context())
		times := 0
		for _, err := range get.Watch(ctx, n, "g") {
			if times++; times == 1 && err == nil {
				cancel()
			} else if !errors.Is(err, context.Canceled) {
				t.Errorf("after its context: %v", err)
			}
		}
		cancel()
		if times != 2 {
			t.Errorf("%d results", times)
		}
	}
	removed := make(chan error, len(nodes))
	for _, n := range nodes {
		began := make(chan struct{})
		go func() {
			for _, err := range get.Watch(t.Context(), n, "g") {
				if err == nil {
					close(began)
					continue
				}
				removed <- err
			}
		}()
		<-began
	}
	if err := nodes[1].RemoveConsensusGroup(t.Context(), "g"); err != nil {
		t.Fatal(err)
	}
	for range nodes {
		if err := <-removed; !errors.Is(err, group.ErrNoGroup) {
			t.Errorf("after the group: %v", err)
		}
	}
	for _, err := range get.Watch(t.Context(), nodes[0], "g") {
		if !errors.Is(err, group.ErrNoGroup) {
			t.Errorf("without a group: %v", err)
		}
	}
}
