package pebblekv

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"syscall"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/record"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs/atomicfs"

	"github.com/raftfleet/raftfleet/internal/base/oserror"
	"github.com/raftfleet/raftfleet/internal/storage/rowstore"
	"github.com/raftfleet/raftfleet/internal/storage/store"
)

// Pebble reads its manifest up to the first record that is missing or damaged, and deletes every table that it has not
// heard of by then. Without a marker file it deletes all of them. That is right after a crash, and the files alone do
// not tell a crash from damage. The members' snapshots do: each has the checksum that its rows must have.

// The names of two empty files begin like this, and end in a counter and a value: the current manifest, and the format.
const (
	manifestMarker = "marker.manifest."
	formatMarker   = "marker.format-version."
)

// verify examines the directory without changing it, and returns the tables that the manifest does not list. It fails
// if a member needs rows that are only in those. names are all files of the directory.
func (k *kv) verify(names []string) (unlisted []string, err error) {
	tables := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !isTable(name) })
	if len(tables) == 0 {
		return nil, nil
	}
	if err := checkMarkers(names); err != nil {
		return nil, err
	}
	options := k.options.Clone()
	options.ReadOnly = true
	options.Experimental.CompactionScheduler = nil
	options.EventListener = &pebble.EventListener{DataCorruption: func(pebble.DataCorruptionInfo) {}} // found again later
	db, err := pebble.Open(k.folder.Dir, options)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	levels, err := db.SSTables()
	if err != nil {
		return nil, err
	}
	listed := make(map[string]bool)
	for _, t := range slices.Concat(levels...) {
		listed[t.BackingSSTNum.String()+".sst"] = true
	}
	if len(listed) > 0 {
		if err := k.checkManifestLength(); err != nil {
			return nil, err
		}
	}
	unlisted = slices.DeleteFunc(tables, func(name string) bool { return listed[name] })
	return unlisted, k.checkUnneeded(&reader{k, db}, unlisted)
}

func hasPrefix(prefix string) func(string) bool {
	return func(name string) bool { return strings.HasPrefix(name, prefix) }
}

// checkMarkers says how to replace a marker that is missing. Some tools leave out empty files when they copy.
func checkMarkers(names []string) error {
	manifests := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !hasPrefix("MANIFEST-")(name) })
	if len(manifests) == 0 {
		return errors.New("it has tables, but no MANIFEST file")
	}
	var missing []string
	if !slices.ContainsFunc(names, hasPrefix(manifestMarker)) {
		newest := slices.MaxFunc(manifests, compareNumbered)
		missing = append(missing, manifestMarker+"000001."+newest)
	}
	if !slices.ContainsFunc(names, hasPrefix(formatMarker)) {
		missing = append(missing, formatMarker+"000001."+format.String())
	}
	if missing != nil {
		return fmt.Errorf("it lacks an empty marker file (to replace it, run `touch %s` there)", strings.Join(missing, " "))
	}
	return nil
}

// checkManifestLength fails if only the first record of the manifest is left. That record lists tables without the
// last sequence number, so Pebble would hide their rows. No crash causes it: a manifest counts only once it has two.
func (k *kv) checkManifestLength() error {
	name, err := atomicfs.ReadMarker(k.folder.files(), k.folder.Dir, "manifest")
	if err != nil {
		return err
	}
	f, err := k.folder.files().Open(k.folder.path(name))
	if err != nil {
		return err
	}
	defer f.Close()
	records := record.NewReader(f, 0)
	for range 2 {
		r, err := records.Next()
		if err == nil {
			_, err = io.Copy(io.Discard, r)
		}
		if err != nil {
			return fmt.Errorf("%s is cut short or damaged: %w", name, err)
		}
	}
	return nil
}

// checkUnneeded asks, for each set with rows in the unlisted tables, whether the listed ones have all that it needs.
func (k *kv) checkUnneeded(listed rowstore.Reader, unlisted []string) error {
	checked := make(map[string]bool)
	for _, name := range unlisted {
		key, err := k.firstKey(name)
		if isSystemError(err) || oserror.Is(err, syscall.EIO) { // nobody knows whose rows it has
			return err
		}
		if len(key) < rowstore.PrefixBytes { // the table is unfinished, or only deletes rows
			continue
		}
		set := key[:rowstore.PrefixBytes]
		if checked[string(set)] {
			continue
		}
		checked[string(set)] = true
		if err := k.events.CheckSet(listed, set); errors.Is(err, store.ErrCorrupt) {
			return fmt.Errorf("the MANIFEST is cut short or damaged, and does not list %s: %w", name, err)
		} else if isSystemError(err) { // any other error costs only that member
			return err
		}
	}
	return nil
}

func (k *kv) firstKey(name string) (key []byte, err error) {
	err = k.readTable(name, func(table *sstable.Reader) error {
		it, err := table.NewIter(sstable.NoTransforms, nil, nil, sstable.AssertNoBlobHandles)
		if err != nil {
			return err
		}
		if first := it.First(); first != nil {
			key = slices.Clone(first.K.UserKey)
		}
		return it.Close()
	})
	return key, err
}
