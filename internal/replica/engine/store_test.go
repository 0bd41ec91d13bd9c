package engine

import (
	"errors"
	"fmt"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/raftfleet/raftfleet/internal/storage/store"
	"github.com/raftfleet/raftfleet/internal/testing/crashfs"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

// troubled is a store that cannot commit snapshots for some time.
type troubled struct {
	store.Store
	trouble atomic.Pointer[error]
	refused atomic.Int64
}

func (s *troubled) CreateSnapshot(k store.Key) (store.SnapshotWriter, error) {
	w, err := s.Store.CreateSnapshot(k)
	return &troubledWriter{w, s}, err
}

type troubledWriter struct {
	store.SnapshotWriter
	s *troubled
}

func (w *troubledWriter) Commit(snapshot store.Snapshot) error {
	if err := w.s.trouble.Load(); err != nil {
		w.s.refused.Add(1)
		return fmt.Errorf("commit: %w", *err)
	}
	return w.SnapshotWriter.Commit(snapshot)
}

// troubledCluster returns a cluster with a group on three nodes. One of them has a troubled store.
func troubledCluster(t *testing.T) (*cluster, *troubled) {
	c := newCluster(t, 3, blobType)
	s := &troubled{Store: c.nodes[3].store}
	c.stop(3)
	c.nodes[3].store = s
	c.start(3)
	c.add(g1, "blob", quick, 1, 2, 3)
	return c, s
}

var largeCommand = Proposal{Body: make([]byte, 64<<10)}

// If the disk is full, a received snapshot waits for space. The member continues.
func TestSnapshotIsInstalledOnceThereIsSpace(t *testing.T) {
	inBubble(t, testSnapshotIsInstalledOnceThereIsSpace)
}

func testSnapshotIsInstalledOnceThereIsSpace(t *testing.T) {
	integration.Only(t)
	c, s := troubledCluster(t)
	c.command(g1, largeCommand)
	c.cutOff(3, true)
	for range 40 {
		c.command(g1, largeCommand)
	}
	s.trouble.Store(&store.ErrFull)
	c.cutOff(3, false)
	c.eventually("a snapshot is refused twice", func() bool { return s.refused.Load() >= 2 })
	s.trouble.Store(nil)
	c.eventually("the member catches up", func() bool { return c.local(3, g1) == 41 })
}

// A node whose store has failed cannot shrink its log any more. So it stops, and other nodes lead.
func TestFailedStoreEndsItsNode(t *testing.T) { inBubble(t, testFailedStoreEndsItsNode) }

func testFailedStoreEndsItsNode(t *testing.T) {
	c, s := troubledCluster(t)
	c.eventually("the node leads", func() bool {
		done := make(chan error, 1)
		c.host(c.leader(g1)).Lifecycle.Transfer(g1, 3, func(err error) { done <- err })
		return <-done == nil
	})
	s.trouble.Store(&store.ErrFailed)
	for range 40 {
		c.command(g1, largeCommand)
	}
	c.eventually("another node leads", func() bool { return c.leader(g1) != 3 })
	if info, _ := c.host(3).Directory.Info(g1); info.Failed == nil {
		t.Fatal("the member goes on")
	}
}

// A log can fail in the background, while it prepares a segment. The node must not wait for its next write to notice that.
func TestAnIdleNodeNoticesThatItsLogHasFailed(t *testing.T) {
	inBubble(t, testAnIdleNodeNoticesThatItsLogHasFailed)
}

func testAnIdleNodeNoticesThatItsLogHasFailed(t *testing.T) {
	c := newCluster(t, 0, sumType)
	n := &testNode{c: c, id: 1, fs: crashfs.New(), store: store.OpenMemory("1")}
	started := make(chan struct{})
	var segments atomic.Int64
	n.fs.SetFault(func(op crashfs.Op) error {
		if op.Kind != "create" || segments.Add(1) == 1 {
			return nil
		}
		<-started
		return syscall.EIO
	})
	c.nodes[1] = n
	c.start(1)
	close(started)
	c.eventually("the node stops", n.host.Health.failed.Load)
	delete(c.nodes, 1)
	n.host.Close()
	close(n.inbox)
	if err := n.log.Close(); !errors.Is(err, syscall.EIO) {
		t.Errorf("the log closes with %v", err)
	}
}
