package engine

import (
	"io"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/durable"
)

// slow is a sum that writes its snapshots in place. The test decides how long that takes.
type slow struct {
	sum
	t       *testing.T
	began   chan struct{} // gets one when a snapshot is half written
	goOn    chan struct{} // closed when it may be finished
	writing atomic.Bool
}

func (s *slow) Apply(meta group.Meta, b []byte) ([]byte, error) {
	if s.writing.Load() {
		s.t.Error("a command was applied while the state was being written")
	}
	return s.sum.Apply(meta, b)
}

func (s *slow) SnapshotInPlace() (func(io.Writer) error, bool, error) {
	return func(w io.Writer) error {
		s.writing.Store(true)
		defer s.writing.Store(false)
		_, err := w.Write(number(s.n))
		for range 2 {
			if err == nil {
				_, err = w.Write(make([]byte, durable.LongSnapshot))
			}
		}
		s.began <- struct{}{}
		<-s.goOn
		return err
	}, true, nil
}

// As many groups write a long snapshot as there are apply workers. Only their own commands wait. Other groups continue.
func TestLongSnapshotsHoldUpNoOtherGroup(t *testing.T) {
	inBubble(t, testLongSnapshotsHoldUpNoOtherGroup)
}

func testLongSnapshotsHoldUpNoOtherGroup(t *testing.T) {
	groups := runtime.GOMAXPROCS(0)
	began, goOn := make(chan struct{}, 100), make(chan struct{})
	c := newCluster(t, 1, sumType, group.RawType("slow", func() group.Machine { return &slow{t: t, began: began, goOn: goOn} }))
	c.stuckAfter = time.Hour // else the workers would get substitutes later, for being slow
	c.restartAll()
	release := sync.OnceFunc(func() { close(goOn) })
	t.Cleanup(release)
	config := quick
	config.SnapshotLeast, config.SnapshotMost = 1, 1 // a snapshot at the first entry
	for g := range groups {
		c.add(ident.GroupID(100+g), "slow", config, 1)
		c.command(ident.GroupID(100+g), Proposal{Body: number(1)})
		<-began
	}
	c.add(g1, "sum", quick, 1)
	c.command(g1, Proposal{Body: number(1)})

	waits, last := make(chan error, 1), must[Status](t)(c.host(1).Directory.Status(t.Context(), 100)).Core.Last
	c.host(1).Calls.Propose(100, Proposal{Body: number(1)}, func(_ []byte, err error) { waits <- err })
	c.eventually("the command is committed", func() bool { return len(waits) > 0 || c.host(1).member(100).applierHas(last+1) })
	for range 3 { // workers take their tasks in order
		c.command(g1, Proposal{Body: number(1)})
	}
	select {
	case err := <-waits:
		t.Fatalf("a command did not wait for the snapshot: %v", err)
	default:
	}
	release()
	if err := <-waits; err != nil {
		t.Error(err)
	}
}

func TestTheSizeIncludesTheLogUntilItsSnapshotIsDurable(t *testing.T) {
	inBubble(t, testTheSizeIncludesTheLogUntilItsSnapshotIsDurable)
}

func testTheSizeIncludesTheLogUntilItsSnapshotIsDurable(t *testing.T) {
	began, goOn := make(chan struct{}, 100), make(chan struct{})
	c := newCluster(t, 1, group.RawType("slow", func() group.Machine { return &slow{t: t, began: began, goOn: goOn} }))
	release := sync.OnceFunc(func() { close(goOn) })
	t.Cleanup(release)
	config := quick
	config.SnapshotLeast, config.SnapshotMost = 4096, 4096
	c.add(g1, "slow", config, 1)
	c.command(g1, Proposal{Body: number(1)})
	c.host(1).Calls.Propose(g1, Proposal{Body: make([]byte, 4096)}, func([]byte, error) {}) // it fails, but fills the log
	<-began
	status := func() Status { return must[Status](t)(c.host(1).Directory.Status(t.Context(), g1)) }
	if size := status().Load.Bytes; size < 4096 {
		t.Errorf("the group has %d bytes while its snapshot is written", size)
	}
	release()
	c.eventually("the snapshot has replaced the log", func() bool {
		s := status()
		return s.SnapshotSize > durable.LongSnapshot && s.Load.Bytes < s.SnapshotSize+4096
	})
}
