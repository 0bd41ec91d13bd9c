package wal

import (
	"bytes"
	"errors"
	"io/fs"
	"math/rand/v2"
	"strings"
	"syscall"
	"testing"

	"github.com/raftfleet/raftfleet/internal/testing/crashfs"
	"github.com/raftfleet/raftfleet/internal/testing/fuzzseeds"
)

const indexPath = "wal/" + indexName

// An indexedLog saves its index often, while random batches are written between the steps of a save.
type indexedLog struct {
	*Log
	t     testing.TB
	fs    *crashfs.FS
	want  naive
	rand  *rand.Rand
	clock int64
	term  uint64
}

func newIndexedLog(t testing.TB, seed uint64) *indexedLog {
	x := &indexedLog{t: t, fs: crashfs.New(), want: naive{}, rand: rand.New(rand.NewPCG(seed, 1))}
	must(t, x.open())
	return x
}

func (x *indexedLog) open() (err error) {
	manual := &Manual{Monotonic: func() int64 { return x.clock }, Random: x.rand.Uint64}
	x.Log, err = Open("wal", Options{FS: x.fs, SegmentBytes: small, IndexEvery: 100, Manual: manual})
	return err
}

// write writes batches. Each also gives a new member an entry, which keeps old segments in use.
func (x *indexedLog) write(batches int) {
	for range batches {
		x.term++
		b, m := x.NewBatch(), Member{Group: 100 + x.term, ID: 1}
		x.want.step(x.rand, b, x.term)
		x.want[m] = naiveLog{entries: entries(1, 1, x.term, 2000)}
		b.Append(m, nil, x.want[m].entries)
		must(x.t, x.Submit(b, true, nil))
		x.clock += int64(copyPause)
		for did := true; did; {
			did, _ = x.Turn()
		}
	}
}

// saveIndex runs one save to its end.
func (x *indexedLog) saveIndex() {
	x.index.owed = true
	for x.keepIndex(); x.index.saving != nil; x.keepIndex() {
		x.clock += int64(copyPause)
	}
}

// reopen reports whether the saved index was used.
func (x *indexedLog) reopen() bool {
	x.t.Helper()
	must(x.t, x.open())
	if d := x.want.differs(x.Log); d != "" {
		x.t.Fatal(d)
	}
	return x.index.readFrom != 0
}

func (x *indexedLog) file(name string) []byte {
	f, err := x.fs.Open(name)
	must(x.t, err)
	defer f.Close()
	size, err := f.Size()
	must(x.t, err)
	b := make([]byte, size)
	_, err = f.ReadAt(b, 0)
	must(x.t, err)
	return b
}

func (x *indexedLog) putFile(name string, b []byte) {
	f, err := x.fs.Create(name)
	must(x.t, err)
	_, err = f.WriteAt(b, 0)
	must(x.t, errors.Join(err, f.Sync(), f.Close()))
}

func (x *indexedLog) hasIndex() bool {
	f, err := x.fs.Open(indexPath)
	if err == nil {
		f.Close()
	}
	return !errors.Is(err, fs.ErrNotExist)
}

func TestOpenAppliesOnlyTheRecordsAfterTheSavedIndex(t *testing.T) {
	for seed := range uint64(8) {
		x := newIndexedLog(t, seed)
		for life := range 4 {
			x.write(300 + x.rand.IntN(50))
			before := x.Stats()
			closeLog(t, x.Log)
			if !x.reopen() || x.applied.records > 300 {
				t.Fatalf("seed %d, life %d: %d records were applied, with %+v", seed, life, x.applied.records, x.index)
			}
			if after := x.Stats(); after.LiveBytes != before.LiveBytes || after.Segments != before.Segments {
				t.Fatalf("seed %d, life %d: the log had %+v, and has %+v", seed, life, before, after)
			}
		}
		x.write(1)
		x.saveIndex() // completes a save that has begun
		x.saveIndex()
		closeLog(t, x.Log)
		if !x.reopen() || x.applied.records != 0 {
			t.Fatalf("seed %d: %d records were applied although the index has all", seed, x.applied.records)
		}
		closeLog(t, x.Log)
	}
}

func TestASavedIndexMayReferToSegmentsThatAreFreeByNow(t *testing.T) {
	x := newIndexedLog(t, 1)
	x.write(400)
	x.options.IndexEvery = 1 << 30
	x.write(shardCount) // completes a save that has begun
	first, b := x.firstSegment(), x.NewBatch()
	for m := range x.want {
		if m.Group >= 100 && m.Group%8 != 0 {
			b.Delete(m)
			delete(x.want, m)
		}
	}
	must(t, x.Submit(b, true, nil))
	for x.firstSegment() < first+2 {
		x.write(1)
	}
	closeLog(t, x.Log)
	if !x.reopen() {
		t.Fatal("the index was not used")
	}
	closeLog(t, x.Log)
}

// The checkpoint is newer than the segments, as when only the log's folder is put back from a copy.
func TestAnIndexThatNeedsAFreedSegmentIsNotUsed(t *testing.T) {
	x := newIndexedLog(t, 7)
	x.write(300)
	closeLog(t, x.Log)
	must(t, x.saveCheckpoint(x.firstSegment()+1))
	err := x.open()
	if err == nil {
		defer x.Close()
	}
	if err == nil && x.index.readFrom != 0 || err != nil && !errors.Is(err, ErrCorrupt) {
		t.Fatalf("the index was used, or Open failed in another way than without it: %v", err)
	}
}

// Two histories end with the same batch at the same place, but have stored different votes before it.
func TestAnIndexDoesNotFitAHistoryThatOnlyEndsAlike(t *testing.T) {
	x, voter := newIndexedLog(t, 8), Member{Group: 50, ID: 1}
	x.options.IndexEvery = -1
	x.write(3)
	closeLog(t, x.Log)
	copied := x.fs.Clone()
	var lost []byte
	for _, vote := range []uint64{2, 3} {
		x.fs = copied.Clone()
		must(t, x.open())
		for _, m := range []Member{voter, {Group: 51, ID: 1}} {
			x.want[m] = naiveLog{state: State{Term: 1}}
			if m == voter {
				x.want[m] = naiveLog{state: State{Term: 1, Vote: vote}}
			}
			b := x.NewBatch()
			b.Append(m, new(x.want[m].state), nil)
			must(t, x.Submit(b, true, nil))
			x.Turn()
		}
		if lost == nil {
			x.saveIndex()
			lost = x.file(indexPath)
		}
		closeLog(t, x.Log)
	}
	x.putFile(indexPath, lost)
	x.reopen()
	closeLog(t, x.Log)
}

func TestAFailedSaveLeavesNoFile(t *testing.T) {
	for _, kind := range []string{"create", "write", "sync", "rename"} {
		x := newIndexedLog(t, 9)
		x.fs.SetFault(func(op crashfs.Op) error {
			if op.Kind == kind && strings.Contains(op.Name, indexName) {
				return syscall.EIO
			}
			return nil
		})
		x.write(3)
		x.saveIndex()
		_, temps, err := listSegments(x.fs, "wal")
		if err != nil || len(temps) > 0 || x.hasIndex() || x.index.readFrom != 0 {
			t.Errorf("a failed %s leaves %v and %+v: %v", kind, temps, x.index, err)
		}
		closeLog(t, x.Log)
	}
}

func TestAnErasureLeavesNoOlderIndex(t *testing.T) {
	for batches := 140; batches < 200; batches += 7 { // some end during a save
		x := newIndexedLog(t, 10)
		x.write(batches)
		if !x.hasIndex() {
			t.Fatalf("no index was saved after %d batches", batches)
		}
		x.options.IndexEvery = -1
		e, err := x.Erase()
		for left := 1; err == nil && left > 0; left, err = e.Step() {
			x.clock += int64(copyPause)
			x.Turn()
		}
		if err != nil || x.hasIndex() || x.index.saving != nil {
			t.Errorf("after %d batches, the erasure leaves %+v: %v", batches, x.index, err)
		}
		closeLog(t, x.Log)
	}
}

func TestADamagedIndexIsRemoved(t *testing.T) {
	x := newIndexedLog(t, 2)
	x.write(300)
	closeLog(t, x.Log)
	whole := x.file(indexPath)
	for at := 0; at < len(whole); at += 8 * 29 { // an item begins at a multiple of 8, so none of these is padding
		flipped := bytes.Clone(whole)
		flipped[at] ^= 0x10
		for _, damaged := range [][]byte{flipped, whole[:at]} {
			x.putFile(indexPath, damaged)
			if x.reopen() || x.hasIndex() {
				t.Fatalf("an index with damage at %d of %d bytes was used or kept", at, len(damaged))
			}
			closeLog(t, x.Log)
		}
	}
}

// The folder is put back from a copy and continues, and then gets the index of the lost history.
func TestTheIndexOfAnotherHistoryIsNotUsed(t *testing.T) {
	for seed := range uint64(20) {
		x := newIndexedLog(t, seed)
		x.write(300)
		x.options.IndexEvery = 1 << 30
		x.write(shardCount)
		closeLog(t, x.Log)
		copied, want := x.fs.Clone(), x.want.clone()

		x.reopen()
		x.write(1)
		x.saveIndex()
		closeLog(t, x.Log)
		lost := x.file(indexPath)

		x.fs, x.want = copied, want
		x.reopen()
		x.options.IndexEvery = 1 << 30
		x.write(int(seed % 3))
		closeLog(t, x.Log)
		x.putFile(indexPath, lost)
		if x.reopen() || x.hasIndex() {
			t.Fatalf("seed %d: the index was used or kept", seed)
		}
		closeLog(t, x.Log)
	}
}

func TestASavedIndexHidesNoSegmentThatLacksItsEnd(t *testing.T) {
	x := newIndexedLog(t, 3)
	x.write(300)
	oldest := x.segments[0]
	closeLog(t, x.Log)
	name := "wal/" + segmentName(oldest.number)
	b := x.file(name)
	clear(b[oldest.end/2:]) // as in a copy that was made while the segment was written
	x.putFile(name, b)
	if err := x.open(); !errors.Is(err, ErrCorrupt) {
		t.Fatalf("got %v, want ErrCorrupt", err)
	}
}

func TestDamageBeforeTheSavedIndexCostsOnlyItsEntry(t *testing.T) {
	x := newIndexedLog(t, 4)
	x.write(300)
	victim := Member{Group: 200, ID: 1}
	ml := x.members.use(victim)
	name := "wal/" + segmentName(ml.extents[0].segment.number)
	at := ml.extents[0].off + 100
	x.members.unuse(ml)
	closeLog(t, x.Log)
	b := x.file(name)
	b[at] ^= 1
	x.putFile(name, b)

	must(t, x.open())
	if _, err := x.Entries(victim, 1, 2, 1<<20); !errors.Is(err, ErrCorrupt) {
		t.Errorf("reading the entry: got %v, want ErrCorrupt", err)
	}
	other := Member{Group: 201, ID: 1}
	wantEntries(t, x.Log, other, x.want[other].entries)
	if err := x.Verify(func(int) error { return nil }); !errors.Is(err, ErrCorrupt) {
		t.Errorf("Verify: got %v, want ErrCorrupt", err)
	}
	for !x.Tight() { // until the keeper has failed to copy the entry
		x.write(1)
	}
	closeLog(t, x.Log)

	// Neither that nor a passing read error may cost the index, without which the log does not open.
	for _, failing := range []string{name, indexPath} {
		x.fs.SetReadFault(func(op crashfs.Op) error {
			if op.Name == failing {
				return syscall.EIO
			}
			return nil
		})
		err := x.open()
		if !errors.Is(err, syscall.EIO) || errors.Is(err, ErrCorrupt) {
			t.Fatalf("while %s fails: got %v, want EIO", failing, err)
		}
	}
	x.fs.SetReadFault(nil)
	must(t, x.open())
	closeLog(t, x.Log)
}

func TestTheIndexGivesWayOnAFullDisk(t *testing.T) {
	x := newIndexedLog(t, 5)
	defer x.Close()
	x.write(300)
	if !x.hasIndex() {
		t.Fatal("no index was saved")
	}
	s, err := x.Space()
	must(t, err)
	x.fs.SetCapacity(s.Log + s.Log/8 + 4*small)
	for !x.Tight() {
		x.write(1)
	}
	if x.hasIndex() {
		t.Error("the index was kept")
	}
	x.fs.SetCapacity(1 << 30)
	x.options.IndexEvery = 1 << 30
	x.write(300)
	if !x.hasIndex() {
		t.Error("the index did not return with the space")
	}
}

// FuzzIndex checks that the items of an index may have any bodies. The fuzzer would not get past their checksums.
func FuzzIndex(f *testing.F) {
	x := newIndexedLog(f, 6)
	x.write(20)
	head := indexHead{logID: 1, first: 1, skipped: []sealedSegment{{7, 8000}}}
	seeds := fuzzseeds.Seeds{}
	seeds.Add("whole", head.appendTo(nil), x.members.shards[2].appendMembers(nil))
	seeds.Add("empty", []byte{}, []byte{})
	closeLog(f, x.Log)
	fuzzseeds.Keep(f, seeds)
	f.Fuzz(func(t *testing.T, head, members []byte) {
		_, _ = decodeIndexHead(head)
		r := recovery{members: new(table)}
		r.members.init()
		r.expectSegments(1, 1, 4)
		if r.members.readMembers(&r.members.shards[2], &cursor{b: members, ok: true}, r.expected) != nil {
			return
		}
		for _, m := range r.members.needing(1<<32 - 1) {
			if _, found := r.members.recovered(m); !found {
				t.Fatalf("%v is listed, but not found", m)
			}
		}
	})
}
