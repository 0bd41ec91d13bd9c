package wal

import (
	"cmp"
	"errors"
	"io/fs"
	"math"
	"time"

	"github.com/raftfleet/raftfleet/internal/storage/vfs"
)

const (
	// leastIndexed is the number of members below which Open is quick without a saved index.
	leastIndexed = 20_000
	// The index is saved again after leastUnindexed records, or after one for every membersPerRecord members if that
	// is more. So saving costs a small and constant share of writing.
	leastUnindexed   = 200_000
	membersPerRecord = 5
	// shardsInStep is how many shards the keeper copies between two pauses. The writer waits for each copy.
	shardsInStep = 2
	// indexPortion is how much of the file is written and synced at a time.
	indexPortion = 1 << 20
	// indexBytesPerMember is generous for a member with a short log.
	indexBytesPerMember = 128
)

// indexKeeping is what the keeper knows of the saved index.
type indexKeeping struct {
	readFrom uint64 // of the file's head, 0 if there is no file
	records  uint64 // Log.applied.records when the last save began
	owed     bool   // the file was given up for lack of space
	saving   *indexSave
}

// An indexSave writes a new file, which replaces the former one when it is complete.
type indexSave struct {
	file     vfs.File
	head     indexHead
	shards   int // how many are copied
	written  int64
	buffer   []byte
	resumeAt time.Duration
}

// keepIndex saves the index when that is due, and removes it while the disk is short of space.
func (l *Log) keepIndex() {
	k := &l.index
	l.mu.Lock()
	short := l.tight || l.full != nil
	l.mu.Unlock()
	var err error
	switch {
	case short:
		k.owed = k.owed || k.readFrom != 0 || k.saving != nil
		err = l.dropIndexUpTo(math.MaxUint64)
	case k.saving == nil && l.indexIsDue():
		err = l.beginIndexSave()
	}
	if err == nil && k.saving != nil && l.now() >= k.saving.resumeAt {
		err = l.continueIndexSave()
	}
	if err != nil {
		l.abandonIndexSave()
		l.logger.Warn("cannot keep the saved index of the log, so a start may take longer", "dir", l.dir, "err", err)
	}
}

// dropIndexUpTo removes the saved index, and ends a save, if Open would have to read a segment or an older one with it.
func (l *Log) dropIndexUpTo(segment uint64) error {
	k := &l.index
	if k.saving != nil && k.saving.head.readFrom() <= segment {
		l.abandonIndexSave()
	}
	if k.readFrom == 0 || k.readFrom > segment {
		return nil
	}
	err := l.removeIndex()
	if err == nil { // otherwise the next call tries again
		k.readFrom = 0
	}
	return err
}

func (l *Log) firstSegment() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.segments[0].number
}

func (l *Log) indexIsDue() bool {
	members := l.members.len()
	if l.options.IndexEvery < 0 || l.options.IndexEvery == 0 && members < leastIndexed {
		return false
	}
	l.applied.Lock()
	unindexed, segment := l.applied.records-l.index.records, l.applied.at.segment
	l.applied.Unlock()
	every := cmp.Or(l.options.IndexEvery, max(leastUnindexed, members/membersPerRecord))
	if unindexed < uint64(every) && !l.index.owed || segment < l.firstSegment() || l.Err() != nil {
		return false
	}
	s, err := l.Space()
	return err == nil && (s.Total == 0 || s.Free > s.Least+int64(members)*indexBytesPerMember)
}

func (l *Log) beginIndexSave() error {
	l.applied.Lock()
	from := l.applied.at.segment // no shard gets an earlier one
	l.index.records, l.index.owed = l.applied.records, false
	l.applied.Unlock()

	head := indexHead{logID: l.id, first: l.firstSegment()}
	l.mu.Lock()
	for _, s := range l.segments[:from-head.first] {
		head.skipped = append(head.skipped, sealedSegment{s.generation, s.end})
	}
	l.mu.Unlock()

	file, err := l.fs.Create(l.path(indexName + tempSuffix))
	if err == nil {
		l.index.saving = &indexSave{file: file, head: head, buffer: appendItem(nil, head.appendTo)}
	}
	return err
}

func (l *Log) continueIndexSave() error {
	s := l.index.saving
	for range shardsInStep {
		s.buffer = appendItem(s.buffer, func(b []byte) []byte {
			l.applied.Lock()
			defer l.applied.Unlock()
			return l.members.shards[s.shards].appendMembers(l.applied.at.appendTo(b))
		})
		s.shards++
	}
	done := s.shards == shardCount
	if done || len(s.buffer) >= indexPortion {
		if _, err := s.file.WriteAt(s.buffer, s.written); err != nil {
			return err
		}
		if err := s.file.Sync(); err != nil {
			return err
		}
		s.written, s.buffer = s.written+int64(len(s.buffer)), s.buffer[:0]
	}
	if !done {
		s.resumeAt = l.now() + copyPause
		return nil
	}
	if err := s.file.Close(); err != nil {
		return err
	}
	// The folder is not synced. After a crash, the former file is just as right.
	if err := l.fs.Rename(l.path(indexName+tempSuffix), l.path(indexName)); err != nil {
		return err
	}
	l.index.saving, l.index.readFrom = nil, s.head.readFrom()
	return nil
}

// indexSaveDue returns when the keeper must continue to save the index, 0 for never.
func (l *Log) indexSaveDue() time.Duration {
	if l.index.saving == nil {
		return 0
	}
	return l.index.saving.resumeAt
}

func (l *Log) abandonIndexSave() {
	if s := l.index.saving; s != nil {
		l.index.saving = nil
		s.file.Close()
		l.fs.Remove(l.path(indexName + tempSuffix)) // if this fails, the next Open removes the file
	}
}

func (l *Log) removeIndex() error {
	if err := l.fs.Remove(l.path(indexName)); errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	return l.fs.SyncDir(l.dir)
}
