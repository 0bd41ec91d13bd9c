package rows

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"testing"
	"testing/iotest"

	"pgregory.net/rapid"
)

func mergeAll(snapshot []byte, patches ...[]byte) ([]byte, Size, error) {
	var out bytes.Buffer
	var readers []io.Reader
	for _, p := range patches {
		readers = append(readers, iotest.DataErrReader(bytes.NewReader(p)))
	}
	m := NewMerge(&out, iotest.HalfReader(bytes.NewReader(snapshot)), readers)
	for {
		if err := m.Step(); err == io.EOF {
			return out.Bytes(), m.Total(), nil
		} else if err != nil {
			return nil, Size{}, err
		}
	}
}

func written(m *Memory) []byte {
	var b bytes.Buffer
	_ = Write(&b, nil, m)
	return b.Bytes()
}

// replayNoted makes random changes as a replica does, and adds their keys.
func replayNoted(t *rapid.T, s *Memory, model contents, keys Keys) {
	j := &Journal{Memory: s}
	change(t, j, model)
	entry := slices.Concat(j.Since(0), j.Sizes())
	j.RollBack(0)
	var notes Notes
	s.NoteIn(&notes)
	defer s.NoteIn(nil)
	if err := errors.Join(s.Replay(entry), Apply(notes.Changes, keys)); err != nil {
		t.Fatal(err)
	}
}

func TestHazard491_PatchesLeadToThePresentRows(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s, disk, model := new(Memory), &fakeDisk{Memory: new(Memory)}, contents{}
		change(t, s, model)
		snapshot := written(s)
		var patches [][]byte
		for range rapid.IntRange(0, 6).Draw(t, "patches") {
			keys := make(Keys)
			for range rapid.IntRange(0, 2).Draw(t, "entries") {
				if rapid.IntRange(0, 2).Draw(t, "to disk") == 0 {
					disk.take(s)
				}
				replayNoted(t, s, model, keys)
			}
			var patch bytes.Buffer
			if disk.reads = 0; keys.WritePatch(&patch, s) != nil || int64(disk.reads) > keys.Count(s) {
				t.Fatalf("a patch of %d rows failed, or read %d", keys.Count(s), disk.reads)
			}
			patches = slices.Insert(patches, 0, patch.Bytes())
		}
		merged, total, err := mergeAll(snapshot, patches...)
		if err != nil || total != s.Total() || !bytes.Equal(merged, written(s)) {
			t.Fatalf("the merge has %+v, want %+v and the bytes of a snapshot: %v", total, s.Total(), err)
		}
		restored := new(Memory)
		if _, err := restored.Read(bytes.NewReader(merged), nil, nil); err != nil {
			t.Fatal(err)
		}
		expect(t, "merged", restored, model)
	})
}

type failedDisk struct{ *fakeDisk }

func (failedDisk) Err() error { return io.ErrClosedPipe }

func TestHazard491_UnreadRowsAreNotDeleted(t *testing.T) {
	s, keys := new(Memory), make(Keys)
	s.Set("a", []byte("k"), []byte("v"))
	keys.Set("a", []byte("k"), nil)
	disk := failedDisk{&fakeDisk{Memory: new(Memory)}}
	s.Freeze(func() Disk { return disk }).Stored(disk)
	if err := keys.WritePatch(io.Discard, s); err != disk.Err() {
		t.Fatalf("a patch from a disk that cannot be read: %v", err)
	}
}

// FuzzMerge checks that whatever a merge accepts gives a snapshot with the rows that it has counted.
func FuzzMerge(f *testing.F) {
	s, keys := new(Memory), make(Keys)
	s.Set("a", []byte("k"), []byte("v"))
	s.Set("b", []byte("k"), []byte{})
	keys.Set("a", []byte("j"), nil)
	keys.Drop("b")
	var patch, twoVersions bytes.Buffer
	_ = keys.WritePatch(&patch, s)
	_ = Write(&twoVersions, s, new(Memory))
	f.Add(written(s), patch.Bytes(), written(s))
	f.Add(twoVersions.Bytes(), patch.Bytes(), patch.Bytes())
	f.Add(written(s), patch.Bytes()[:9], []byte{})
	f.Fuzz(func(t *testing.T, snapshot, newer, older []byte) {
		merged, total, err := mergeAll(snapshot, newer, older)
		if err != nil {
			return
		}
		restored := new(Memory)
		if _, err := restored.Read(bytes.NewReader(merged), nil, nil); err != nil || restored.Total() != total {
			t.Fatalf("the result has %+v, want %+v: %v", restored.Total(), total, err)
		}
	})
}
