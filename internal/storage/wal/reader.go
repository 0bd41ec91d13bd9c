package wal

import (
	"errors"
	"path/filepath"
	"slices"

	"github.com/raftfleet/raftfleet/internal/storage/vfs"
)

// A Reader reads the members of a log that is not open. It changes nothing on the disk.
type Reader struct {
	log      Log // only what Load and Entries use
	segments []*segment
}

// NewReader finds the entries that Open would find in the log with the given checkpoint. Its errors are those of
// Open without a saved index.
func NewReader(dir string, checkpoint []byte) (*Reader, error) {
	dir = filepath.Clean(dir)
	cp, err := decodeCheckpoint(dir, checkpoint)
	if err != nil {
		return nil, err
	}
	numbers, _, err := listSegments(vfs.ReadOnly{}, dir)
	if err != nil {
		return nil, err
	}
	reader := &Reader{log: Log{dir: dir}}
	reader.log.members.init()
	first, _ := slices.BinarySearch(numbers, cp.first)
	r := recovery{dir: dir, fs: vfs.ReadOnly{}, members: &reader.log.members}
	err = r.run(cp, numbers[first:])
	reader.segments = append(r.segments, r.spares...)
	if err != nil {
		return nil, errors.Join(err, reader.Close())
	}
	reader.log.members.endRecovery(r.segments)
	return reader, nil
}

// Load is like Log.Load.
func (r *Reader) Load(m Member) (Recovered, bool) { return r.log.Load(m) }

// Entries is like Log.Entries.
func (r *Reader) Entries(m Member, lo, hi, maxBytes uint64) ([]Entry, error) {
	return r.log.Entries(m, lo, hi, maxBytes)
}

// Close closes the files.
func (r *Reader) Close() (err error) {
	for _, s := range r.segments {
		err = errors.Join(err, s.file.Close())
	}
	return err
}
