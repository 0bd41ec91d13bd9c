package wal

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/raftfleet/raftfleet/internal/storage/vfs"
)

// recover finds the beginning and the end of the log, fills the index and opens the active
// segment.
func (l *Log) recover() error {
	if err := l.fs.MkdirAll(l.dir); err != nil {
		return fmt.Errorf("wal: make folder: %w", err)
	}
	numbers, temps, err := listSegments(l.fs, l.dir)
	if err != nil {
		return err
	}
	for _, name := range temps {
		if err := l.fs.Remove(l.path(name)); err != nil {
			return fmt.Errorf("wal: remove unfinished file: %w", err)
		}
	}
	saved, err := l.options.Checkpoints.LoadCheckpoint()
	if err != nil {
		return fmt.Errorf("wal: load checkpoint of %s: %w", l.dir, err)
	}
	if saved == nil {
		return l.begin(numbers)
	}
	cp, err := decodeCheckpoint(l.dir, saved)
	if err != nil {
		return err
	}
	// If the last process was killed between a rename and the sync of the folder, the new
	// name may not be on the disk yet. The log relies on the names from here on.
	if err := l.fs.SyncDir(l.dir); err != nil {
		return fmt.Errorf("wal: sync folder: %w", err)
	}
	l.id, l.marked = cp.id, cp.marked
	l.hasMarks.Store(cp.marked)
	first, _ := slices.BinarySearch(numbers, cp.first)
	r, err := l.read(cp, numbers[first:])
	if errors.Is(err, ErrCorrupt) {
		r, first, err = l.salvage(cp, numbers, err)
	}
	if errors.Is(err, ErrCorrupt) {
		r, numbers, err = l.setAside(cp, numbers, err)
	}
	if err != nil {
		return err
	}
	if err := l.adoptIndex(r); err != nil {
		return err
	}
	l.active = l.segments[len(l.segments)-1]
	l.synced.Store(r.sound)
	l.round = r.round + 1
	l.nextNumber = numbers[len(numbers)-1] + 1
	if err := l.rewriteLast(r.last, r.lastRound); err != nil {
		return err
	}
	if l.active != r.last {
		// A process that was killed may have lengthened it without a sync, and later writes rely on its size.
		if err := l.active.file.Sync(); err != nil {
			return fmt.Errorf("wal: sync %s: %w", l.path(segmentName(l.active.number)), err)
		}
	}
	if r.torn {
		l.logger.Info("cut a torn write at the end of the log; it was never reported durable", "segment", l.path(segmentName(l.active.number)), "offset", l.active.end)
	}
	l.members.endRecovery(slices.Clone(l.segments))
	return l.adoptFree(numbers[:first])
}

func (l *Log) newRecovery() *recovery {
	return &recovery{dir: l.dir, fs: l.fs, members: &l.members, progress: l.options.Progress}
}

// run is recovery.run. The log then owns the segments that were opened, also after an error.
func (l *Log) run(r *recovery, cp checkpoint, numbers []uint64) error {
	err := r.run(cp, numbers)
	l.segments, l.spares = r.segments, r.spares
	return err
}

// begin creates the first segment of a new log.
func (l *Log) begin(numbers []uint64) error {
	if len(numbers) > 0 {
		// A crash before the first checkpoint leaves one empty segment.
		if empty, err := l.isEmpty(numbers); err != nil {
			return err
		} else if !empty {
			return corrupt(l.dir, 0, -1, "there are %d segments but no checkpoint that says where the log begins", len(numbers))
		}
	}
	l.id = l.random()
	// A short first segment is written quickly, so a new node starts sooner. The next
	// segment is prepared while this one is used.
	size := min(l.options.SegmentBytes, max(l.options.SegmentBytes/16, 1<<20))
	s, err := l.createSegment(1, size)
	if err != nil {
		return err
	}
	l.segments, l.active = []*segment{s}, s
	l.members.setSegments([]*segment{s})
	l.round, l.nextNumber = 1, 2
	if err := l.options.Checkpoints.SaveCheckpoint(checkpoint{id: l.id, first: 1}.append(nil)); err != nil {
		return fmt.Errorf("wal: save checkpoint of %s: %w", l.dir, err)
	}
	return nil
}

func (l *Log) isEmpty(numbers []uint64) (bool, error) {
	if len(numbers) != 1 || numbers[0] != 1 {
		return false, nil
	}
	file, err := l.fs.Open(l.path(segmentName(1)))
	if err != nil {
		return false, fmt.Errorf("wal: open segment: %w", err)
	}
	defer file.Close()
	s, err := scanSegment(l.dir, file, 1, 0, nil)
	if err != nil {
		return false, err
	}
	_, _, ok, err := s.next()
	if ok || err != nil {
		return false, err
	}
	highest, _, err := s.remains(s.size)
	return highest == 0 && !s.sealed, err
}

// rewriteLast writes the last round again and syncs it. After a failed sync, or a process that
// ended before its sync, the page cache may show bytes that are not on the disk.
func (l *Log) rewriteLast(s *segment, from int64) error {
	if s == nil {
		return nil // nothing was ever written
	}
	buf := make([]byte, min(windowBytes, s.end-from))
	for off := from; off < s.end; off += int64(len(buf)) {
		buf = buf[:min(int64(len(buf)), s.end-off)]
		if _, err := s.file.ReadAt(buf, off); err != nil {
			return fmt.Errorf("wal: read the end of %s: %w", l.path(segmentName(s.number)), err)
		}
		if _, err := s.file.WriteAt(buf, off); err != nil {
			return fmt.Errorf("wal: write the end of %s: %w", l.path(segmentName(s.number)), err)
		}
	}
	if err := s.file.Sync(); err != nil {
		return fmt.Errorf("wal: sync %s: %w", l.path(segmentName(s.number)), err)
	}
	return nil
}

// adoptFree opens the segments below the checkpoint, to recycle them.
func (l *Log) adoptFree(numbers []uint64) error {
	for _, number := range numbers {
		name := l.path(segmentName(number))
		file, err := l.fs.Open(name)
		if err != nil {
			return fmt.Errorf("wal: open segment: %w", err)
		}
		size, err := file.Size()
		if err != nil {
			file.Close()
			return fmt.Errorf("wal: size of segment %s: %w", name, err)
		}
		l.free = append(l.free, &segment{header: header{number: number}, file: file, size: size})
	}
	return nil
}

// listSegments returns the numbers of all segments in order, and the names of unfinished files.
func listSegments(fs vfs.FS, dir string) (numbers []uint64, temps []string, err error) {
	names, err := fs.List(dir)
	if err != nil {
		return nil, nil, fmt.Errorf("wal: list folder: %w", err)
	}
	for _, name := range names {
		if number, ok := parseSegmentName(name); ok {
			numbers = append(numbers, number)
		} else if strings.HasSuffix(name, tempSuffix) {
			temps = append(temps, name)
		}
	}
	slices.Sort(numbers)
	return numbers, temps, nil
}

// frameID identifies the round and the batch of a record.
type frameID struct{ round, batch uint64 }

// recovery reads a log without changing it.
type recovery struct {
	dir     string
	fs      vfs.FS
	members *table
	// visit, if set, is called with every record before the record is applied.
	visit    func(segment uint64, offset int64, f frameID, r *record) error
	progress func(read, total int) error // see Options.Progress

	segments  []*segment // the log ends in the last one
	spares    []*segment
	round     uint64   // highest round seen, including torn writes
	sound     uint64   // the last valid round
	last      *segment // the last segment with a valid frame
	lastRound int64    // offset of the last valid round in it
	torn      bool     // the log ends with an incomplete write
	batches   uint64
	records   uint64 // without those that the saved index has
	bytes     int64
	window    []byte
	record    record           // the current one; a field, so that it is not allocated each time
	frame     [frameBytes]byte // likewise
	at        position         // of the last frame with records

	saved    *savedIndex // nil if the whole log is read
	expected []*segment  // all that an extent may refer to, also those that are not open yet
}

func (r *recovery) run(cp checkpoint, numbers []uint64) error {
	if err := r.readSegments(cp, numbers); err != nil {
		return err
	}
	if ml := r.members.firstWithGap(); ml != nil {
		return corrupt(r.dir, 0, -1, "group %016x member %d: entry %d is missing (base %d, last %d)", ml.member.Group, ml.member.ID, ml.gap(), ml.base, ml.last)
	}
	return nil
}

// expectSegments lets the table refer to the segments from first to before end.
func (r *recovery) expectSegments(logID, first, end uint64) {
	for number := first; number < end; number++ {
		r.expected = append(r.expected, &segment{header: header{logID: logID, number: number}, end: dataStart})
	}
	r.members.setSegments(r.expected)
}

func (r *recovery) readSegments(cp checkpoint, numbers []uint64) error {
	if len(numbers) == 0 || numbers[0] != cp.first {
		return corrupt(r.dir, cp.first, -1, "segment is missing: the log begins there")
	}
	if r.saved == nil {
		r.expectSegments(cp.id, cp.first, cp.first+uint64(len(numbers)))
	}
	ended := false
	for i, number := range numbers {
		if number != cp.first+uint64(i) {
			return corrupt(r.dir, cp.first+uint64(i), -1, "segment is missing, newer ones are there")
		}
		if r.progress != nil {
			if err := r.progress(i, len(numbers)); err != nil {
				return fmt.Errorf("wal: read the log: %w", err)
			}
		}
		name := segmentName(number)
		file, err := r.fs.Open(filepath.Join(r.dir, name))
		if err != nil {
			return fmt.Errorf("wal: open segment: %w", err)
		}
		seg := r.expected[number-r.expected[0].number]
		seg.file = file
		seg.refs.Store(1)
		s, err := scanSegment(r.dir, file, number, cp.id, r.window)
		if err != nil {
			file.Close()
			return err
		}
		seg.generation, seg.size = s.generation, s.size
		if ended {
			r.spares = append(r.spares, seg)
		} else {
			r.segments = append(r.segments, seg)
			s.round = r.sound
		}
		switch {
		case ended:
			err = r.unused(s, number)
		case r.saved != nil && number < r.saved.readFrom():
			err = r.saved.skip(s, seg)
		default:
			err = r.segment(s, seg)
			r.sound = s.round
			ended = !s.sealed
		}
		if err != nil {
			return err
		}
		r.window = s.buf
	}
	if !ended {
		return corrupt(r.dir, cp.first+uint64(len(numbers)), -1, "segment is missing: the one before it ends with a seal")
	}
	if r.sound == 0 {
		r.sound = cp.synced
		r.round = max(r.round, r.sound)
	}
	return nil
}

// segment applies the records of one segment.
func (r *recovery) segment(s *scanner, seg *segment) error {
	for {
		off := s.off
		f, records, ok, err := s.next()
		if err != nil {
			return fmt.Errorf("wal: read segment %s at %d: %w", segmentName(seg.number), off, err)
		}
		if !ok {
			break
		}
		r.batches++
		f.put(r.frame[:])
		r.at.advance(seg.number, off, f.round, r.frame[:])
		r.saved.notice(r.at)
		at := off + frameBytes
		for len(records) > 0 {
			body, size, _ := item(records)
			rec := &r.record
			if *rec, ok = decodeRecord(body); !ok {
				return corrupt(r.dir, seg.number, at, "record of unknown kind or shape, with a right checksum")
			}
			if r.visit != nil {
				if err := r.visit(seg.number, at, frameID{f.round, r.batches}, rec); err != nil {
					return err
				}
			}
			if !r.saved.has(rec.member, f.round) {
				r.apply(rec, place{segment: seg, off: uint32(at), size: uint32(size)})
			}
			at += int64(size)
			records = records[size:]
		}
	}
	r.round = max(r.round, s.round)
	r.bytes += s.off - dataStart
	seg.end = s.off
	if s.start != 0 {
		r.last, r.lastRound = seg, int64(s.start)
	}
	if s.sealed {
		return nil
	}
	if s.damaged {
		return corrupt(r.dir, seg.number, s.off, "%s", s.bad)
	}
	highest, later, err := s.remains(s.size)
	if err != nil {
		return fmt.Errorf("wal: read segment %s: %w", segmentName(seg.number), err)
	}
	if later != 0 {
		return corrupt(r.dir, seg.number, s.off, "%s, but there are sound newer records at offset %d", s.bad, later)
	}
	r.torn = highest != 0 && highest >= s.round
	r.round = max(r.round, highest)
	return nil
}

func (r *recovery) apply(rec *record, at place) {
	if r.records++; rec.kind == kindVoid {
		return
	}
	ml := r.members.use(rec.member)
	defer r.members.unuse(ml)
	r.members.apply(ml, &queued{
		kind: rec.kind, hasState: rec.hasState, state: rec.state,
		first: rec.first, count: rec.count, base: rec.base, baseTerm: rec.baseTerm,
	}, at)
}

// unused makes sure that a segment after the end of the log is empty.
func (r *recovery) unused(s *scanner, number uint64) error {
	highest, _, err := s.remains(min(s.size, dataStart+windowBytes))
	if err != nil {
		return fmt.Errorf("wal: read segment %s: %w", segmentName(number), err)
	}
	if highest != 0 {
		last := r.segments[len(r.segments)-1]
		return corrupt(r.dir, last.number, last.end, "no sound record here, but segment %s after it holds newer ones", segmentName(number))
	}
	return nil
}
