package storage_test

import (
	"errors"
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/group"
)

// oneSmallFolder gives n1 a volume of 128 MiB.
func oneSmallFolder(t *testing.T) []string {
	dirs := threeFolders(t)
	if err := syscall.Mount("raftfleet", dirs[1], "tmpfs", 0, "size=128M"); err != nil {
		t.Skipf("cannot mount a small volume: %v; run as root", err)
	}
	t.Cleanup(func() { _ = syscall.Unmount(dirs[1], syscall.MNT_DETACH) })
	return dirs
}

func TestAMemberWithoutRoomForTwoCopiesIsReplaced(t *testing.T) {
	s := startScanning(t, oneSmallFolder(t), "g")
	for n := 0; n < 600; n += 10 {
		eventually(t, "there is space", func() bool { return s.write("g", n, n+10, "a") == nil })
	}
	s.AwaitUnloaded("g")
	before := s.memberOn(1, "g")
	s.Stop(1)
	s.Must(s.write("g", 0, 1, ""))
	if err := s.Node(0).Erase(t.Context()); !errors.Is(err, fleet.ErrEraseIncomplete) { // it cuts the log
		t.Fatal(err)
	}
	s.Start(1)
	eventually(t, "the member is replaced", func() bool { m := s.memberOn(1, "g"); return m.MemberID != before.MemberID && m.Role != "learner" })
	s.awaitRows(1, "g", "a", 599)
}

func TestTablesStopGrowingBeforeADiskIsFull(t *testing.T) {
	dirs := oneSmallFolder(t)
	s, rows := startScanning(t, dirs, "g", "small"), 0
	s.Must(os.WriteFile(dirs[1]+"/other", make([]byte, 40<<20), 0o600))
	for refusals := 0; refusals < 20; time.Sleep(50 * time.Millisecond) {
		if err := s.write("g", rows, rows+10, "a"); errors.Is(err, group.ErrNoSpace) {
			refusals++
		} else if rows, refusals = rows+10, 0; err != nil || rows > 900 {
			t.Fatalf("at %d rows: %v", rows, err)
		}
	}
	s.awaitRows(1, "g", "a", rows)
	s.Must(errors.Join(s.write("small", 0, 1, "a"), s.write("g", 0, 1, "b"), s.write("g", 0, rows-10, "")))
	eventually(t, "it grows again", func() bool { return s.write("g", 0, 50, "a") == nil })
	s.awaitRows(1, "g", "a", 60)
}

func TestEmptyingATableFreesAVolumeThatOthersHaveFilled(t *testing.T) {
	s := startScanning(t, oneSmallFolder(t)[1:2], "g")
	s.Must(s.write("g", 0, 200, "a"))
	s.AwaitUnloaded("g")
	if err := os.WriteFile(s.Dirs[0]+"/other", make([]byte, 128<<20), 0o600); !errors.Is(err, syscall.ENOSPC) {
		t.Fatal(err)
	}
	s.Must(s.write("g", 0, 200, ""))
	eventually(t, "the space is free", func() bool { _, size := s.files(0, "*.sst"); return size < 1e6 })
}
