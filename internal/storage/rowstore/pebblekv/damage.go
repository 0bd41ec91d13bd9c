package pebblekv

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/raftfleet/raftfleet/internal/base/oserror"
	"github.com/raftfleet/raftfleet/internal/storage/store"
)

// damagePause holds up whoever has met a damaged table. Pebble's compactions and statistics try again at once, for as long as it is there.
const damagePause = 100 * time.Millisecond

func (k *kv) damaged(c pebble.DataCorruptionInfo) {
	k.events.Damaged(slices.Clone(c.Bounds.Start), slices.Clone(c.Bounds.End.Key), fmt.Errorf("%s: %v: %w", c.Path, c.Details, store.ErrCorrupt))
	k.pause(damagePause)
}

// asDamage lets Pebble report a table that the disk cannot read, as it does one that is missing or has a wrong checksum.
func asDamage(err error) error {
	if !oserror.Is(err, syscall.EIO, syscall.EBADMSG) && !errors.Is(err, io.EOF) {
		return err
	}
	return fmt.Errorf("%v: %w", err, pebble.ErrCorruption)
}

type storedTable struct{ vfs.File }

func (f storedTable) ReadAt(b []byte, offset int64) (int, error) {
	n, err := f.File.ReadAt(b, offset)
	return n, asDamage(err)
}
