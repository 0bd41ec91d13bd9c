// Package saving writes the snapshots of members that leave the memory, because they are unloaded or their node closes.
// It limits how many of those snapshots are in flight.
//
// Any goroutine may use a Saver. A Closing belongs to the goroutine that closes the node.
package saving

import (
	"sync"
	"sync/atomic"

	"github.com/raftfleet/raftfleet/internal/replica/engine/applier"
	"github.com/raftfleet/raftfleet/internal/replica/engine/durable"
	"github.com/raftfleet/raftfleet/internal/replica/engine/workers"
)

// MaxLarge is how many members of a node with large states may wait for the snapshot before they are unloaded. Each of
// them may have a file open.
// Of those with small states, savingShares times as many may. Event loops that look at the same time may each add one more.
const (
	MaxLarge     = 64
	savingShares = 32
)

// A Saver writes what sleeping members need on the disk before they are unloaded, and limits how many wait for that. Any goroutine may use it.
type Saver struct {
	Workers *workers.Pool
	Manual  bool         // no goroutines are started
	shares  atomic.Int64 // of the members that wait
}

// HasRoom reports whether another member may wait for a write.
func (s *Saver) HasRoom() bool { return s.shares.Load() < MaxLarge*savingShares }

// SaveIdle runs a write which records that a member has nothing to do, so that a restart leaves it on disk. It is for a member whose newest snapshot
// does not say so. It calls neither function while the member takes a snapshot.
func (s *Saver) SaveIdle(sn *applier.Snapshots, write func() error, then func()) {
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
	s.Workers.Push(func() {
		if s.Manual {
			save()
		} else {
			s.Workers.Go(save) // so that many share a transaction
		}
	})
}

// SaveLast makes a member take the snapshot that it needs before it is unloaded.
func (s *Saver) SaveLast(sn *applier.Snapshots) {
	shares := int64(savingShares)
	if sn.StateBytes()+sn.SnapshotSize() > 0 { // else nothing is known of the state
		shares = min(shares, 1+(max(sn.StateBytes(), sn.SnapshotSize())+sn.LogBytes())/(durable.LongSnapshot/8))
	}
	s.shares.Add(shares)
	var once sync.Once
	sn.WantSnapshot(func(error) { once.Do(func() { s.shares.Add(-shares) }) })
}
