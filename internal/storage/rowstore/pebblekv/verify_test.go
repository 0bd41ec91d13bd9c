package pebblekv

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/record"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/raftfleet/raftfleet/internal/storage/rowstore"
	"github.com/raftfleet/raftfleet/internal/storage/store"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
	"github.com/raftfleet/raftfleet/internal/testing/tuning"
)

// An image has the contents of a directory by their names.
type image map[string][]byte

func imageOf(t *testing.T, files vfs.FS, dir string) image {
	t.Helper()
	names, err := files.List(dir)
	must(t, ignoreMissing(err))
	all := make(image)
	for _, name := range names {
		f, err := files.Open(files.PathJoin(dir, name))
		if err != nil && ignoreMissing(err) == nil { // an open store deletes obsolete files in the background
			continue
		}
		must(t, err)
		all[name], err = io.ReadAll(f)
		must(t, errors.Join(err, f.Close()))
	}
	delete(all, ballastName)
	return all
}

// folder returns a folder in memory that has the files.
func (m image) folder(t *testing.T) *Folder {
	f := newFolder("data")
	f.FS = vfs.NewMem()
	m.copyTo(t, f)
	return f
}

func (m image) copyTo(t *testing.T, f *Folder) {
	must(t, f.FS.MkdirAll(f.Dir, 0o700))
	for name, content := range m {
		file, err := f.FS.Create(f.path(name), vfs.WriteCategoryUnspecified)
		must(t, err)
		_, err = file.Write(slices.Clone(content))
		must(t, errors.Join(err, file.Close()))
	}
}

// with returns a copy in which a file has another content, or is missing for nil.
func (m image) with(name string, content []byte) image {
	m = maps.Clone(m)
	if m[name] = content; content == nil {
		delete(m, name)
	}
	return m
}

func (m image) newest(prefix string) string {
	return slices.Max(slices.DeleteFunc(slices.Collect(maps.Keys(m)), func(name string) bool { return !hasPrefix(prefix)(name) }))
}

// storeImage returns a closed store in which the sets 1 to 6 have 30 rows each. Its manifest has several records.
func storeImage(t *testing.T) image {
	f := image{}.folder(t)
	k, err := f.Open(unheard)
	must(t, err)
	for round := range 2 {
		for set := range byte(6) {
			must(t, write(k.(*kv), "a", set+1, 10*round, 10*round+10))
		}
		must(t, k.Sync())
	}
	for set := range byte(6) {
		must(t, errors.Join(write(k.(*kv), "a", set+1, 20, 30), k.Sync()))
	}
	must(t, k.Close())
	return imageOf(t, f.FS, f.Dir)
}

// needing returns the events of an owner who needs so many rows in each set.
func needing(rows int) rowstore.Events {
	events := unheard
	events.CheckSet = func(from rowstore.Reader, prefix []byte) error {
		if n, err := count(from, prefix[0]); err != nil || n < rows {
			return store.ErrCorrupt
		}
		return nil
	}
	return events
}

// startTwice reports whether the store opens. It must then have all rows, and otherwise be unchanged.
func startTwice(t *testing.T, harm string, files image) (opens bool) {
	t.Helper()
	f := files.folder(t)
	for range 2 {
		k, err := f.Open(needing(30))
		if opens = err == nil; !opens {
			if !errors.Is(err, store.ErrCorrupt) {
				t.Fatalf("%s: %v", harm, err)
			}
			if !maps.EqualFunc(files.with("LOCK", nil), imageOf(t, f.FS, f.Dir).with("LOCK", nil), bytes.Equal) {
				t.Fatalf("%s: a start that failed has changed files", harm)
			}
			continue
		}
		for set := range byte(6) {
			if n, err := count(k, set+1); n != 30 {
				t.Fatalf("%s: set %d has %d rows: %v", harm, set+1, n, err)
			}
		}
		must(t, k.Close())
	}
	return opens
}

func TestAStartWithoutOneFileLosesNoRows(t *testing.T) {
	files := storeImage(t)
	for name := range files {
		needed := isTable(name) || hasPrefix("marker.")(name) || name == files.newest("MANIFEST-")
		if opens := startTwice(t, "without "+name, files.with(name, nil)); opens == needed {
			t.Errorf("without %s, it opens: %v", name, opens)
		}
		if (isLog(name) || isOptions(name)) && !startTwice(t, "damaged "+name, files.with(name, []byte("[Options]\n  comparer=rotten\n"))) {
			t.Errorf("it does not open with a damaged %s", name)
		}
	}
}

func TestTheAdviceForMissingMarkersWorks(t *testing.T) {
	files := storeImage(t)
	maps.DeleteFunc(files, func(_ string, content []byte) bool { return len(content) == 0 })
	_, err := files.folder(t).Open(unheard)
	for _, name := range strings.Fields(strings.Split(fmt.Sprint(err, "``"), "`")[1]) {
		files[name] = []byte{}
	}
	if !startTwice(t, "with new markers", files.with("touch", nil)) {
		t.Errorf("it does not help: %v", err)
	}
}

func TestAStartWithADamagedManifestLosesNoRows(t *testing.T) {
	files := storeImage(t)
	name := files.newest("MANIFEST-")
	manifest := files[name]
	var offsets []int
	for records := record.NewReader(bytes.NewReader(manifest), 0); int(records.Offset()) < len(manifest); {
		offsets = append(offsets, int(records.Offset()))
		_, err := records.Next()
		must(t, err)
	}
	if len(offsets) < 4 {
		t.Fatalf("the manifest has only %d records", len(offsets))
	}
	for at := 1; at < len(manifest); at += max(len(manifest)/tuning.Runs(30, len(manifest)), 1) {
		offsets = append(offsets, at)
	}
	for _, at := range offsets {
		flipped := slices.Clone(manifest)
		flipped[at] ^= 1 << (at % 8)
		startTwice(t, fmt.Sprint("cut at ", at), files.with(name, manifest[:at]))
		startTwice(t, fmt.Sprint("flipped at ", at), files.with(name, flipped))
	}
}

// No table is unlisted then, but Pebble would hide all rows.
func TestAManifestWithOnlyItsFirstRecordIsDamaged(t *testing.T) {
	f := storeImage(t).folder(t)
	k, err := f.Open(unheard)
	must(t, err)
	must(t, errors.Join(k.Sync(), k.Close())) // it begins a manifest
	files := imageOf(t, f.FS, f.Dir)
	name := files.newest("MANIFEST-")
	records := record.NewReader(bytes.NewReader(files[name]), 0)
	_, err = records.Next()
	must(t, err)
	if _, err := files.with(name, files[name][:records.Offset()]).folder(t).Open(unheard); !errors.Is(err, store.ErrCorrupt) {
		t.Fatal(err)
	}
}

// The torn record is long enough to cross a block of the manifest.
func TestAStartAfterATornManifestSetsTheUnneededTablesAside(t *testing.T) {
	f := image{}.folder(t)
	k := open(t, f)
	flush := func(sets int) image {
		must(t, k.Write(0, func(b rowstore.Batch) {
			for set := range sets {
				prefix := binary.BigEndian.AppendUint64(keysOf(1).Low[:16], uint64(set))
				b.Set(append(prefix, make([]byte, 1000)...), []byte("row"))
			}
		}))
		must(t, k.Sync())
		return imageOf(t, f.FS, f.Dir)
	}
	flush(30)
	before, after := flush(1), flush(20)
	name := before.newest("MANIFEST-")
	from, to := len(before[name]), len(after[name])
	if to-from < 32<<10 {
		t.Fatalf("the record is from %d to %d", from, to)
	}
	block := (from>>15 + 1) << 15
	ends := []int{from, from + 3, from + 7, from + 100, block - 1, block, block + 3, block + 7, block + 100, to - 1}
	for _, end := range ends {
		for _, zeros := range []int{0, to - end} {
			torn := after.with(name, append(slices.Clone(after[name][:end]), make([]byte, zeros)...))
			if bytes.Equal(torn[name], after[name]) || zeros > 0 && end != from && !integration.More() {
				continue // Pebble searches a block with a wrong checksum for a flipped bit, which takes a second
			}
			f := torn.folder(t)
			k, err := f.Open(unheard)
			if err != nil {
				t.Fatalf("torn at %d of %d, with %d zeros: %v", end, to, zeros, err)
			}
			if n := len(imageOf(t, f.FS, f.leftovers())); n != 20 {
				t.Fatalf("torn at %d: %d tables are set aside", end, n)
			}
			if end == from {
				must(t, k.Erase(t.Context()))
				if f.hasLeftovers() {
					t.Error("they have escaped an erase")
				}
			}
			must(t, k.Close())
		}
	}
}
