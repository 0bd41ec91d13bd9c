package storage_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/storage/rowstore"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

type (
	scanRow struct {
		N     int
		Label string
		Bytes []byte
	}
	// scanBatch writes rows of 100 kB, or deletes them if there is no label.
	scanBatch struct {
		From, To int
		Label    string
	}
)

func newScanRow(n int, label string) scanRow {
	return scanRow{n, label, append(marked(label, 0), marked(fmt.Sprint(label, n), 100_000)[40:]...)}
}

var (
	scans    = group.DefineObject("scans", func() *int { return new(int) })
	scanRows = group.Table(scans, "rows", func(r scanRow) int { return r.N })
	_        = group.Index(scanRows, "mark", func(r scanRow) string { return string(r.Bytes[:60]) })
	scanPut  = group.CommandWithMeta(scans, "put", func(m group.Meta, _ *int, b scanBatch) (_ group.None, err error) {
		for n := b.From; n < b.To && err == nil; n++ {
			if b.Label == "" {
				_, err = scanRows.In(m).Delete(n)
			} else {
				err = scanRows.In(m).Put(newScanRow(n, b.Label))
			}
		}
		return group.None{}, err
	})
	scanCount = group.QueryWithMeta(scans, "count", func(m group.Meta, _ *int, label string) (n int, _ error) {
		for r, err := range scanRows.In(m).All() {
			if err == nil && bytes.Equal(r.Bytes, newScanRow(r.N, label).Bytes) {
				n++
			}
		}
		return n, nil
	})
)

// scanning is a fleet whose tables go to the disk.
type scanning struct{ *erasing }

func startScanning(t *testing.T, dirs []string, names ...string) scanning {
	return startCopying(t, 0, dirs, names...)
}

func startCopying(t *testing.T, copyRate int64, dirs []string, names ...string) scanning {
	var configs []fleet.Config
	for _, dir := range dirs {
		configs = append(configs, fleet.Config{DataDir: dir, CopyRate: copyRate, Types: []group.Type{scans}, Defaults: group.Config{SleepAfter: time.Second, UnloadAfter: time.Second}})
	}
	s := scanning{&erasing{Fleet: fleettest.StartWith(t, configs...), T: t, Dirs: dirs}}
	for _, name := range names {
		s.Must(s.Node(0).AddConsensusGroup(t.Context(), name, len(dirs), scans))
	}
	return s
}

// scanningTurns limits how many of these tests run at a time. They compute rather than wait, and would starve the heartbeats of all
// fleets in the process.
var scanningTurns = make(chan struct{}, 2)

func threeFolders(t *testing.T) []string {
	integration.Only(t)
	t.Parallel()
	scanningTurns <- struct{}{}
	t.Cleanup(func() { <-scanningTurns })
	return []string{t.TempDir(), t.TempDir(), t.TempDir()}
}

func (s scanning) write(name string, from, to int, label string) (err error) {
	for ; from < to && err == nil; from += 10 {
		_, err = scanPut.Call(withTime(s.T), s.Node(0), name, scanBatch{from, min(from+10, to), label})
	}
	return err
}

func (s scanning) awaitRows(node int, name, label string, want int) {
	s.T.Helper()
	if n, err := scanCount.Call(withTime(s.T), s.Node(node), name, label); err != nil || n != want {
		s.T.Fatalf("%s has %d rows, want %d: %v", name, n, want, err)
	}
	eventually(s.T, "the member has all rows", func() bool {
		n, err := scanCount.Call(s.T.Context(), s.Node(node), name, label, group.Local())
		return err == nil && n == want
	})
}

func (s scanning) files(node int, pattern string) (names []string, size int64) {
	names, _ = filepath.Glob(filepath.Join(s.Dirs[node], "rows", pattern))
	for _, name := range names {
		if info, err := os.Stat(name); err == nil {
			size += info.Size()
		}
	}
	return names, size
}

// rot damages the files that have some bytes.
func (s scanning) rot(node int, pattern, with string) {
	s.T.Helper()
	names, _ := s.files(node, pattern)
	damaged := 0
	for _, name := range names {
		if b, _ := os.ReadFile(name); bytes.Contains(b, []byte(with)) {
			f, err := os.OpenFile(name, os.O_WRONLY, 0)
			s.Must(err)
			_, err = f.WriteAt([]byte("rotten"), int64(len(b)/8))
			s.Must(errors.Join(err, f.Close()))
			damaged++
		}
	}
	if damaged == 0 {
		s.T.Fatalf("none of the files %q contains %q", names, with)
	}
}

// flushRows puts all rows into Pebble's files. Until a member's second snapshot, they may be only in the first one and in the log.
func (s scanning) flushRows() { s.Must(s.Node(0).Erase(s.T.Context())) }

func (s scanning) memberOn(node int, name string) (m view.Member) {
	eventually(s.T, "the node has a member", func() bool {
		status, _ := s.Node(0).GroupStatus(s.T.Context(), name)
		return slices.ContainsFunc(status.Members, func(o view.Member) bool { m = o; return o.Node == s.Node(node).Name() })
	})
	return m
}

func TestRowsOnDiskGiveSpaceBackAndAreErased(t *testing.T) {
	s := startScanning(t, threeFolders(t), "g", "removed")
	s.Must(s.write("g", 0, 10, "live"))
	if s.AwaitUnloaded("g"); slices.ContainsFunc(s.Dirs, func(dir string) bool { _, err := os.Stat(dir + "/rows"); return err == nil }) {
		t.Error("a small table has opened the store")
	}
	s.Must(errors.Join(s.write("g", 10, 20, "overwritten"), s.write("g", 20, 21, "last"), s.write("g", 21, 150, "deleted"), s.write("removed", 0, 100, "removed")))
	s.flushRows()
	s.Expect([]string{s.Dirs[1] + "/rows"}, "live", "overwritten", "last", "deleted", "removed")
	s.Must(errors.Join(s.write("g", 21, 150, ""), s.Node(0).RemoveConsensusGroup(t.Context(), "removed")))
	eventually(t, "the space is free", func() bool { _, size := s.files(1, "*.sst"); return size < 5e6 })

	s.Must(errors.Join(s.write("g", 10, 20, "live"), s.write("g", 20, 21, "")))
	s.AwaitUnloaded("g")
	s.Stop(2) // its store loses these changes
	s.Start(2)
	s.Must(errors.Join(os.Mkdir(s.Dirs[0]+"/rows.damaged", 0o700), os.WriteFile(s.Dirs[0]+"/rows.damaged/1.sst", marked("set aside", 9), 0o600)))
	s.Must(s.Node(2).Erase(t.Context()))
	s.Expect(s.Dirs, "live")
	s.awaitRows(2, "g", "live", 20)
	s.Stop(0, 1, 2)
	for node := range s.Dirs {
		names, _ := s.files(node, "*.sst")
		decoded := t.TempDir()
		for _, name := range names {
			s.Must(os.WriteFile(filepath.Join(decoded, filepath.Base(name)), s.decodeTable(name), 0o600))
		}
		s.Expect([]string{decoded}, "live")
	}
}

// decodeTable returns all keys and values in a file of Pebble, also tombstones and hidden versions.
func (s scanning) decodeTable(name string) (all []byte) {
	b, err := os.ReadFile(name)
	s.Must(err)
	table, err := sstable.NewMemReader(b, pebble.DefaultOptions().MakeReaderOptions())
	s.Must(err)
	defer table.Close()
	it, err := table.NewIter(sstable.NoTransforms, nil, nil, sstable.AssertNoBlobHandles)
	s.Must(err)
	for kv := it.First(); kv != nil; kv = it.Next() {
		value, _, err := kv.Value(nil)
		s.Must(err)
		all = append(append(all, kv.K.UserKey...), value...)
	}
	s.Must(it.Close())
	return all
}

// expectRebuilt harms the member of g on n1. Its rows have the label "g" before and after that.
func expectRebuilt(t *testing.T, harm func(scanning)) {
	s := startScanning(t, threeFolders(t), "g", "other")
	s.Must(s.write("g", 0, 100, "g"))
	s.flushRows() // otherwise the member may lose nothing with its store
	s.AwaitUnloaded("g")
	before := s.memberOn(1, "g")
	harm(s)
	eventually(t, "the member is replaced", func() bool { m := s.memberOn(1, "g"); return m.MemberID != before.MemberID && m.Role != "learner" })
	s.awaitRows(1, "g", "g", 100)
}

func TestAScrubFindsDamagedRowsOfOneMember(t *testing.T) {
	expectRebuilt(t, func(s scanning) {
		s.Must(s.write("other", 0, 100, "other"))
		s.flushRows()
		s.rot(1, "*.sst", "MARK<g>")
		s.Must(s.Node(0).Scrub(t.Context(), "n1"))
		eventually(t, "the scrub finds one", func() bool { p, _ := s.Node(0).ScrubProgress(t.Context(), "n1"); return p.Damaged == 1 && !p.Running })
	})
}

func TestALeaderAnswersNothingFromDamagedRows(t *testing.T) {
	expectRebuilt(t, func(s scanning) {
		s.flushRows()
		s.Stop(1)
		s.Start(1)
		eventually(t, "n1 leads", func() bool { return s.Node(0).TransferLeader(t.Context(), "g", "n1") == nil })
		s.rot(1, "*.sst", "MARK<g>")
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute) // Pebble first searches the block for a flipped bit
		defer cancel()
		if n, err := scanCount.Call(ctx, s.Node(1), "g", "g"); n != 100 || err != nil {
			t.Errorf("%d rows, want 100: %v", n, err)
		}
	})
}

func TestARowStoreThatDoesNotOpenIsRebuilt(t *testing.T) {
	expectRebuilt(t, func(s scanning) {
		s.Stop(1)
		s.rot(1, "MANIFEST-*", "")
		s.Start(1)
	})
}

func TestARowStoreThatIsMissingIsRebuilt(t *testing.T) {
	integration.OnlyMore(t)
	expectRebuilt(t, func(s scanning) {
		s.Stop(1)
		s.Must(os.RemoveAll(s.Dirs[1] + "/rows"))
		s.Start(1)
	})
}

func TestRowsThatWereSetBackAreRebuilt(t *testing.T) {
	expectRebuilt(t, func(s scanning) {
		folder, older := s.Dirs[1]+"/rows", t.TempDir()+"/rows"
		s.Must(s.write("g", 0, 100, "older"))
		s.AwaitUnloaded("g")
		s.Stop(1)
		s.Must(os.CopyFS(older, os.DirFS(folder)))
		s.Start(1)
		s.Must(s.write("g", 0, 100, "between"))
		s.awaitRows(1, "g", "between", 100)
		s.Must(s.write("g", 0, 100, "g"))
		s.AwaitUnloaded("g")
		s.Stop(1)
		s.Must(errors.Join(os.RemoveAll(folder), os.Rename(older, folder)))
		s.Start(1)
	})
}

func TestAMemberThatWasAwayGetsTheLogAndNoCopy(t *testing.T) {
	s := startScanning(t, threeFolders(t), "g")
	s.Must(s.write("g", 0, 150, "a"))
	s.awaitRows(2, "g", "a", 150)
	s.AwaitUnloaded("g")
	s.Stop(2)
	names, _ := s.files(2, "*.sst")
	set := s.decodeTable(names[0])[:rowstore.PrefixBytes]
	s.Must(s.write("g", 150, 300, "a"))
	time.Sleep(4 * time.Second) // the leader would be unloaded
	s.Start(2)
	s.awaitRows(2, "g", "a", 300)
	s.AwaitUnloaded("g")
	s.Stop(2)
	if names, _ = s.files(2, "*.sst"); slices.ContainsFunc(names, func(name string) bool { return !bytes.HasPrefix(s.decodeTable(name), set) }) {
		t.Error("it has got all rows again")
	}
}

// Its first member has all rows while the others receive them. The group has no name yet, so no command can delete them.
func TestAnEraseWaitsForTheCopyOfAnInterruptedRestore(t *testing.T) {
	if !integration.More() {
		t.Skip("such a group is removed after a minute: set RAFTFLEET_MORE=1")
	}
	s, old, ctx := startCopying(t, 1<<20, threeFolders(t)), startScanning(t, []string{t.TempDir()}), t.Context()
	s.Must(old.Node(0).AddConsensusGroup(ctx, "g", 3, scans))
	s.Must(old.write("g", 0, 150, "copy"))
	var backup bytes.Buffer
	_, err := old.Node(0).Backup(ctx, &backup, view.BackupOptions{})
	s.Must(err)
	restored, asked := make(chan error, 1), s.Node(0)
	go func() { _, err := asked.Restore(ctx, &backup, view.RestoreOptions{}); restored <- err }()
	eventually(t, "all members have some rows", func() bool {
		return !slices.ContainsFunc(s.Dirs, func(dir string) bool { _, err := os.Stat(dir + "/rows"); return err != nil })
	})
	if s.Stop(0, 1, 2); <-restored == nil {
		t.Fatal("the restore has ignored CopyRate")
	}
	s.Expect(s.Dirs, "copy")
	s.Start(0, 1, 2)
	s.Must(s.Node(1).Erase(ctx))
	s.Expect(s.Dirs)
}

func TestAMemberShowsThatItReceivesRows(t *testing.T) {
	s := startCopying(t, 2<<20, threeFolders(t))
	s.Must(s.Node(2).Deactivate(t.Context(), nil))
	s.Must(s.Node(0).AddConsensusGroup(t.Context(), "g", 3, scans))
	s.Must(s.write("g", 0, 120, "a"))
	s.AwaitUnloaded("g")
	s.Must(s.Node(2).Activate(t.Context(), "other"))
	eventually(t, "it receives, and its move is not blocked", func() bool {
		moves, _ := s.Node(0).Moves(t.Context(), 0)
		return s.memberOn(2, "g").Copy != nil && slices.ContainsFunc(moves, func(m view.Move) bool {
			return m.Group == "g" && m.Blocked == "" && strings.HasSuffix(m.Step, "receives the state") && m.Copy != nil && m.Copy.Sent <= m.Copy.Size
		})
	})
	eventually(t, "it votes", func() bool { m := s.memberOn(2, "g"); return !m.Receiving && m.Role != "learner" })
	s.awaitRows(2, "g", "a", 120)
}

// The copy is older than the delete, so the new member gets the deleted rows too.
func TestAnEraseDuringACopyReachesTheNewMember(t *testing.T) {
	s := startCopying(t, 2<<20, threeFolders(t))
	s.Must(s.Node(2).Deactivate(t.Context(), nil))
	s.Must(s.Node(0).AddConsensusGroup(t.Context(), "g", 3, scans))
	s.Must(s.write("g", 0, 10, "deleted"))
	s.Must(s.write("g", 10, 130, "kept"))
	s.AwaitUnloaded("g")
	s.Must(s.Node(2).Activate(t.Context(), "other"))
	eventually(t, "it has some rows", func() bool { _, err := os.Stat(s.Dirs[2] + "/rows"); return err == nil })
	s.Must(s.write("g", 0, 10, ""))
	s.Must(s.Node(0).Erase(t.Context()))
	s.awaitRows(2, "g", "kept", 120)
	s.Expect(s.Dirs, "kept")
}
