package pebblekv

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/oslimit"
	"github.com/raftfleet/raftfleet/internal/storage/rowstore"
)

// A start moves files to the quarantine directory, rows.damaged, instead of deleting them. It has two kinds of
// subdirectories. A damaged store is named by the time at which it was moved, and may have the only copy of some rows.
// The leftovers are tables that no member needs, which a crash leaves when it interrupts a flush or compaction.
const (
	leftoversName = "leftovers"
	leftoversTime = time.Hour
	// maxQuarantined is how many damaged stores are kept: the oldest, and the newest ones.
	maxQuarantined = 3
)

func (f *Folder) aside() string     { return f.Dir + ".damaged" }
func (f *Folder) leftovers() string { return f.files().PathJoin(f.aside(), leftoversName) }

func ignoreMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// compareNumbered orders names that differ only in a number.
func compareNumbered(a, b string) int { return cmp.Or(len(a)-len(b), strings.Compare(a, b)) }

// quarantined returns the names of the damaged stores, oldest first.
func (f *Folder) quarantined() []string {
	names, _ := f.files().List(f.aside()) // usually it does not exist
	names = slices.DeleteFunc(names, func(name string) bool { return strings.Trim(name, "0123456789") != "" })
	slices.SortFunc(names, compareNumbered)
	return names
}

// SetAside implements rowstore.Folder.
func (f *Folder) SetAside(damage error) error {
	if !f.MayRebuild() {
		return fmt.Errorf("%w; its files are kept, since too few other nodes could rebuild the rows: put back a copy "+
			"of the whole data folder, or move %s away and restore its groups from a backup", damage, f.Dir)
	}
	files := f.files()
	older, number := f.quarantined(), time.Now().UnixNano()
	if len(older) > 0 { // a coarse clock may not have moved since then
		newest, _ := strconv.ParseInt(older[len(older)-1], 10, 64)
		number = max(number, newest+1)
	}
	to := files.PathJoin(f.aside(), strconv.FormatInt(number, 10))
	_ = files.Remove(f.path(ballastName)) // on a full volume, the new directory needs its space
	if err := files.MkdirAll(f.aside(), 0o700); err != nil {
		return fmt.Errorf("%w; quarantine the rows: %w", damage, err)
	}
	if err := files.Rename(f.Dir, to); err != nil {
		return fmt.Errorf("%w; quarantine the rows: %w", damage, err)
	}
	f.Log.Error("the rows on disk are damaged and are set aside; delete that folder once their members are rebuilt",
		"folder", to, "error", damage)
	if err := errors.Join(f.syncDir(f.aside()), f.syncDir(files.PathDir(f.Dir))); err != nil {
		return err
	}
	if names, err := files.List(to); err == nil && !slices.ContainsFunc(names, isTable) {
		return files.RemoveAll(to) // it must not displace a store with rows
	}
	for ; len(older) >= maxQuarantined; older = slices.Delete(older, 1, 2) {
		name := files.PathJoin(f.aside(), older[1])
		f.Log.Warn("rows that were set aside earlier are deleted, so that they do not fill the disk", "folder", name)
		if err := files.RemoveAll(name); err != nil {
			return err
		}
	}
	return nil
}

// RemoveDamaged deletes all that is quarantined.
func (f *Folder) RemoveDamaged() error {
	return errors.Join(f.files().RemoveAll(f.aside()), f.syncDir(f.files().PathDir(f.Dir)))
}

// keepLeftovers replaces the leftovers by tables that verify has found unneeded. If the volume is short of space, it
// leaves them for Pebble to delete.
func (f *Folder) keepLeftovers(tables []string) error {
	if len(tables) == 0 || f.isShortOfSpace() {
		return nil
	}
	files := f.files()
	err := cmp.Or(files.RemoveAll(f.leftovers()), files.MkdirAll(f.leftovers(), 0o700))
	for i := 0; i < len(tables) && err == nil; i++ {
		err = files.Rename(f.path(tables[i]), files.PathJoin(f.leftovers(), tables[i]))
	}
	if oslimit.DiskFull(err) {
		return nil
	} else if err != nil {
		return err
	}
	f.Log.Info("files of an interrupted flush or compaction are set aside; no member needs them, and they are deleted later",
		"folder", f.leftovers(), "files", len(tables))
	return nil
}

// isShortOfSpace reports whether leftovers could soon keep tables from growing.
func (f *Folder) isShortOfSpace() bool {
	total, free := f.Space()
	return free < 2*rowstore.Reserve(total)
}

func (f *Folder) hasLeftovers() bool {
	_, err := f.files().Stat(f.leftovers())
	return !errors.Is(err, fs.ErrNotExist)
}

func (f *Folder) removeLeftovers() error {
	if !f.hasLeftovers() {
		return nil
	}
	if err := f.files().RemoveAll(f.leftovers()); err != nil {
		return err
	}
	err := ignoreMissing(f.syncDir(f.aside()))
	_ = f.files().Remove(f.aside()) // only if it is empty
	return err
}

// expireLeftovers deletes the leftovers after leftoversTime, or as soon as their space is needed.
func (k *kv) expireLeftovers() {
	defer k.leave()
	for began := time.Now(); k.folder.hasLeftovers(); {
		if time.Since(began) > leftoversTime || k.folder.isShortOfSpace() {
			_ = k.folder.removeLeftovers() // the next round tries again
		}
		if !k.pause(time.Second) {
			return
		}
	}
}
