package wal

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"path/filepath"

	"github.com/raftfleet/raftfleet/internal/storage/vfs"
)

// Checkpoints stores where the log begins, in a few bytes.
type Checkpoints interface {
	// LoadCheckpoint returns what was saved last, or nil.
	LoadCheckpoint() ([]byte, error)
	// SaveCheckpoint replaces it, atomically and durably when it returns.
	SaveCheckpoint([]byte) error
}

// checkpoint says where the log begins. It is stored as version (4 bytes), CRC-32C of the
// following fields (4), id (8), first (8) and synced (8).
type checkpoint struct {
	id    uint64 // of the log
	first uint64 // segments with lower numbers are not part of the log
	// synced is the last round that was synced before the checkpoint was saved. Recovery
	// continues after it if the remaining segments hold no frame.
	synced uint64
	marked bool // the version is markedVersion
}

const checkpointBytes = 32

// markedVersion is the format of a log whose records may have marks. Only the checkpoint has this number, because
// segments are prepared long before their records. A log keeps formatVersion until its first mark, so that a node can
// go back to its former release during an upgrade.
const markedVersion = 2

// saveCheckpoint lets the log begin at a segment. Only the keeper calls it, or Close in its place.
func (l *Log) saveCheckpoint(first uint64) error {
	c := checkpoint{id: l.id, first: first, synced: l.synced.Load(), marked: l.hasMarks.Load()}
	err := l.options.Checkpoints.SaveCheckpoint(c.append(nil))
	if err == nil {
		l.marked = c.marked
	}
	return err
}

// recordMarks raises the version of the log after its first mark. After a failure, the keeper's next step does.
func (l *Log) recordMarks() {
	if l.marked || !l.hasMarks.Load() {
		return
	}
	l.mu.Lock()
	first := l.segments[0].number
	l.mu.Unlock()
	if err := l.saveCheckpoint(first); err != nil {
		l.logger.Debug("cannot save the checkpoint of the log", "err", err)
	}
}

func (c checkpoint) append(dst []byte) []byte {
	var b [checkpointBytes]byte
	binary.LittleEndian.PutUint32(b[:], formatVersion)
	if c.marked {
		binary.LittleEndian.PutUint32(b[:], markedVersion)
	}
	binary.LittleEndian.PutUint64(b[8:], c.id)
	binary.LittleEndian.PutUint64(b[16:], c.first)
	binary.LittleEndian.PutUint64(b[24:], c.synced)
	binary.LittleEndian.PutUint32(b[4:], crc32.Checksum(b[8:], castagnoli))
	return append(dst, b[:]...)
}

func decodeCheckpoint(dir string, b []byte) (c checkpoint, err error) {
	if len(b) >= 4 {
		v := binary.LittleEndian.Uint32(b)
		if v != formatVersion && v != markedVersion {
			return c, fmt.Errorf("%w: checkpoint of %s has version %d, this program knows up to %d; "+
				"use the program version that wrote it", ErrFormat, dir, v, markedVersion)
		}
		c.marked = v == markedVersion
	}
	if len(b) != checkpointBytes || binary.LittleEndian.Uint32(b[4:]) != crc32.Checksum(b[8:], castagnoli) {
		return c, corrupt(dir, 0, -1, "the log's checkpoint is damaged")
	}
	c.id, c.first, c.synced = binary.LittleEndian.Uint64(b[8:]), binary.LittleEndian.Uint64(b[16:]), binary.LittleEndian.Uint64(b[24:])
	if c.first == 0 {
		return c, corrupt(dir, 0, -1, "the log's checkpoint names no segment")
	}
	return c, nil
}

const (
	checkpointName = "checkpoint"
	tempSuffix     = ".tmp"
)

// checkpointFile stores the checkpoint in the folder of the segments.
type checkpointFile struct {
	fs  vfs.FS
	dir string
}

func (c checkpointFile) LoadCheckpoint() ([]byte, error) {
	f, err := c.fs.Open(filepath.Join(c.dir, checkpointName))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil {
		return nil, err
	}
	b := make([]byte, min(size, 4*checkpointBytes))
	if n, err := f.ReadAt(b, 0); n < len(b) && err != nil && err != io.EOF {
		return nil, err
	}
	return b, nil
}

func (c checkpointFile) SaveCheckpoint(b []byte) error {
	name := filepath.Join(c.dir, checkpointName)
	f, err := c.fs.Create(name + tempSuffix)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(b, 0)
	if err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return err
	}
	if err := c.fs.Rename(name+tempSuffix, name); err != nil {
		return err
	}
	return c.fs.SyncDir(c.dir)
}
