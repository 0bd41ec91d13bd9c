package engine

import (
	"sync"
	"sync/atomic"

	"github.com/raftfleet/raftfleet/internal/replica/engine/applier"
	"github.com/raftfleet/raftfleet/internal/replica/engine/durable"
	"github.com/raftfleet/raftfleet/internal/replica/engine/workers"
)

// maxSaving is how many members of a node with large states may wait for the snapshot before they are unloaded. Each of them may have a file open.
// Of those with small states, savingShares times as many may. Event loops that look at the same time may each add one more.
const (
	maxSaving    = 64
	savingShares = 32
)

// A saver writes what sleeping members need on the disk before they are unloaded, and limits how many wait for that. Any goroutine may use it.
type saver struct {
	workers *workers.Pool
	manual  bool         // see HostConfig.Manual
	shares  atomic.Int64 // of the members that wait
}

func (s *saver) hasRoom() bool { return s.shares.Load() < maxSaving*savingShares }

// saveIdle runs a write which records that a member has nothing to do, so that a restart leaves it on disk. It is for a member whose newest snapshot
// does not say so. It calls neither function while the member takes a snapshot.
func (s *saver) saveIdle(sn *applier.Snapshots, write func() error, then func()) {
	release := sn.HoldSnapshots() // that also keeps the member from being unloaded meanwhile
	if release == nil {
		return
	}
	s.shares.Add(1)
	save := func() {
		release(write())
		s.shares.Add(-1)
		then()
	}
	s.workers.Push(func() {
		if s.manual {
			save()
		} else {
			s.workers.Go(save) // so that many share a transaction
		}
	})
}

// saveLast makes a member take the snapshot that it needs before it is unloaded.
func (s *saver) saveLast(sn *applier.Snapshots) {
	shares := int64(savingShares)
	if sn.StateBytes()+sn.SnapshotSize() > 0 { // else nothing is known of the state
		shares = min(shares, 1+(max(sn.StateBytes(), sn.SnapshotSize())+sn.LogBytes())/(durable.LongSnapshot/8))
	}
	s.shares.Add(shares)
	var once sync.Once
	sn.WantSnapshot(func(error) { once.Do(func() { s.shares.Add(-shares) }) })
}
