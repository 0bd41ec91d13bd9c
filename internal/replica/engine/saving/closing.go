package saving

import (
	"cmp"
	"errors"
	"log/slog"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/applier"
	"github.com/raftfleet/raftfleet/internal/replica/engine/residency"
	"github.com/raftfleet/raftfleet/internal/storage/store"
)

// Closing counts the snapshots of a host that is being closed. Set either Over or Step before the first one.
type Closing struct {
	Over <-chan time.Time // ends all waiting
	Step func() bool      // runs a task of a host without goroutines, and reports whether there was one

	done    chan error
	running int
	ended   string // why no more are taken
	unsaved int    // members that may have needed one
}

// NewClosing returns a Closing without snapshots.
func NewClosing() *Closing { return &Closing{done: make(chan error, MaxLarge)} }

// LackDisk notes that the disk takes no more snapshots.
func (s *Closing) LackDisk() { s.ended = "the disk is full or has failed" }

// SaveLoaded takes the snapshot of a member in memory, if that may have run a command since its last one.
func (s *Closing) SaveLoaded(a *applier.Applier) {
	switch {
	case !a.Snapshots.MayHaveRun():
	case a.Busy() != nil || a.StuckSaving():
		s.unsaved++
	case s.Begin(MaxLarge):
		a.Snapshots.SaveApplied(s.Done)
	}
}

// Begin waits until fewer than most snapshots are under way, and counts another one. It returns false if no more are taken.
func (s *Closing) Begin(most int) bool {
	s.wait(most - 1)
	if s.ended != "" {
		s.unsaved++
		return false
	}
	s.running++
	return true
}

// Done ends a snapshot that Begin has counted. Any goroutine may call it.
func (s *Closing) Done(err error) { s.done <- err }

// Finish waits for the snapshots in flight, and warns of the members that have none.
func (s *Closing) Finish(log *slog.Logger) {
	s.wait(0)
	if s.unsaved += s.running; s.unsaved > 0 {
		log.Warn("members have stopped without a new snapshot; the next start runs their last commands again",
			"members", s.unsaved, "reason", cmp.Or(s.ended, "a call of the program is stuck, or a snapshot has failed"))
	}
}

// wait returns when at most so many snapshots are under way, or no more are taken.
func (s *Closing) wait(most int) {
	for s.running > most && s.ended == "" {
		for s.Step != nil && len(s.done) == 0 {
			if !s.Step() {
				s.ended = "they do not end"
				return
			}
		}
		select {
		case <-s.Over:
			s.ended = "the time is over, see Config.SnapshotOnClose"
		case err := <-s.done:
			if s.running--; err != nil && err != applier.ErrNothingNew {
				s.unsaved++
			}
			if errors.Is(err, store.ErrFull) || errors.Is(err, store.ErrFailed) {
				s.LackDisk()
			}
		}
	}
}

// UnloadedWithLog returns the groups whose members were unloaded with entries behind their snapshots.
func UnloadedWithLog(members *residency.Table, snapshots store.Store) (groups []ident.GroupID) {
	logged := make(map[store.Key]uint64)
	v := members.View()
	v.EachUnloaded(func(g ident.GroupID, n *residency.Numbers, c *residency.Common) {
		if !c.Unlogged && n.Tail == 0 { // only objects have tails
			logged[store.Key{Group: g, Member: c.Member}] = n.Index
		}
	})
	v.Close()
	for key, last := range logged {
		if s, found, err := snapshots.SnapshotInfo(key); err == nil && found && s.Index < last {
			groups = append(groups, key.Group)
		}
	}
	slices.Sort(groups)
	return groups
}
