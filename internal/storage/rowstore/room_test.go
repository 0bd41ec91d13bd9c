package rowstore

import (
	"bytes"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/storage/store"
)

// volume has 8 GiB, so tables stop growing at 2 GiB.
type volume struct {
	Folder
	free int64
}

func (v volume) Space() (total, free int64) { return 8 << 30, v.free }

type discardedSnapshot struct{ store.SnapshotWriter }

func (discardedSnapshot) Write(b []byte) (int, error) { return len(b), nil }
func (discardedSnapshot) Abort()                      {}

func TestANegligibleCopyIsRefusedOnlyIfItMayStopTables(t *testing.T) {
	for _, c := range []struct {
		free, size int64
		refused    bool
	}{
		{2400 << 20, 3 << 20, false},
		{2200 << 20, 3 << 20, true},
		{2200 << 20, 1 << 20, false},
		{2050 << 20, 2 << 10, true},
		{1 << 30, 1 << 20, false},
		{1 << 30, 3 << 20, true},
	} {
		s := New(Config{Options: Options{Folder: volume{free: c.free}}, Exec: scheduler.System})
		s.sets[store.Key{Group: 1}] = nil // the node has rows
		_, _, err := s.Receive(t.Context(), store.Key{Group: 2}, discardedSnapshot{}, bytes.NewReader(make([]byte, c.size)), true)
		if errors.Is(err, errNoRoomToMove) != c.refused || err != nil && !c.refused {
			t.Errorf("%d bytes with %d MiB free: %v", c.size, c.free>>20, err)
		}
	}
}

// A copy is given up because the rows of the member's predecessor are not freed yet. That leaves the node without any set, so each further attempt
// creates the first one. The pause must end although the leader keeps trying.
func TestAttemptsDuringAPauseDoNotProlongIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk, k := &volume{free: 2 << 30}, store.Key{Group: 2}
		s := New(Config{Options: Options{Folder: disk}, Exec: scheduler.System})
		attempt := func() error { // as Receive does it
			if err := s.admitMove(k, 0, 0, false); err != nil {
				return err
			}
			s.sets[k] = nil
			defer delete(s.sets, k)
			return s.admitMove(k, 8<<20, 1<<30, true)
		}
		if err := attempt(); !errors.Is(err, errNoRoomToMove) {
			t.Fatalf("without room: %v", err)
		}
		disk.free = 7 << 30
		for range refusalPause / time.Second {
			if attempt() == nil {
				t.Fatal("a copy is admitted during the pause")
			}
			time.Sleep(time.Second)
		}
		if err := attempt(); err != nil {
			t.Fatalf("after the pause: %v", err)
		}
	})
}

func TestACopyThatATightVolumeAdmitsDoesNotStopItsGroup(t *testing.T) {
	s, reserve := &Store{}, Reserve(1<<40)
	s.config.SpillBytes = DefaultSpillBytes
	for size := int64(1); size < 1<<30; size *= 2 {
		if admitted := AdmitsCopy(reserve, reserve/2, size); admitted == s.StopsForOthers(size) {
			t.Errorf("a copy of %d bytes is admitted, and stops its group: both are %v", size, admitted)
		}
	}
}

func TestTheLogOfALearnerIsReleasedBeforeTablesStop(t *testing.T) {
	if level := LevelOf(8<<30, 2<<30+64<<20); level == Tight || level.KeepsLogFor(true) {
		t.Errorf("64 MiB above the limit, the level is %d", level)
	}
	for level, want := range map[Level][2]bool{Ample: {true, true}, Scarce: {true, true}, Short: {false, true}, Tight: {false, false}} {
		if got := [2]bool{level.KeepsLogFor(false), level.KeepsLogFor(true)}; got != want {
			t.Errorf("level %d keeps the log for a voter and a learner: %v", level, got)
		}
	}
}
