package wal

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"syscall"
)

const (
	// maxSegmentBytes is the default size of a segment on a volume that is large enough.
	maxSegmentBytes = 16 << 20
	// volumeSegments is the number of segments into which a smaller volume is divided.
	volumeSegments = 64
	// maxKeptFree is the largest reserve for snapshots.
	maxKeptFree = 64 << 20
	// minSegments is the number of segments that a log needs in addition to its live data:
	// the active one, two spares, one to recycle, and some that are partly garbage.
	minSegments = 6
	// mostWeighed is about how many members Heaviest looks at.
	mostWeighed = 32 << 10
)

// segmentBytesFor is the size of the segments on a volume of total bytes. 0 means that
// there is no bound.
func segmentBytesFor(total int64) int64 {
	if total == 0 {
		return maxSegmentBytes
	}
	return min(max(total/volumeSegments, 256<<10), maxSegmentBytes)
}

// keptFree is the space that the log reserves for snapshots on a volume of total bytes.
// Without snapshots it could never shrink.
func keptFree(total int64) int64 { return min(total/8, maxKeptFree) }

// Space describes the volume of a log, in bytes.
type Space struct {
	Total int64 // size of the volume, 0 when it has no bound
	Free  int64 // free space on the volume
	Log   int64 // size of the log's files
	Least int64 // needed by an empty log and its reserve for snapshots
}

// Space returns the space on the log's volume.
func (l *Log) Space() (Space, error) {
	total, free, err := l.fs.Space(l.dir)
	if err != nil {
		return Space{}, fmt.Errorf("wal: size of the volume of %s: %w", l.dir, err)
	}
	s := Space{Total: total, Free: free, Least: minSegments*l.options.SegmentBytes + keptFree(total)}
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, list := range [][]*segment{l.segments, l.spares, l.free} {
		for _, seg := range list {
			s.Log += seg.size
		}
	}
	return s, nil
}

// mayGrow refuses a new segment that would use the reserve for snapshots. It allows one for
// which the writer waits: the compactions that shrink the log wait behind the writer.
func (l *Log) mayGrow() error {
	s, err := l.Space()
	if err != nil || s.Total == 0 || l.isParked() {
		return nil // making the segment shows whether there is space
	}
	if kept := keptFree(s.Total); s.Free < l.options.SegmentBytes+kept {
		return fmt.Errorf("wal: %d KiB are free on the volume of %s, and %d KiB are kept for snapshots: %w", s.Free>>10, l.dir, kept>>10, syscall.ENOSPC)
	}
	return nil
}

// measure updates tight. The keeper calls it whenever the log has grown or shrunk.
func (l *Log) measure() {
	s, err := l.Space()
	if err != nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	var live int64
	for _, seg := range l.segments {
		live += seg.live.Load()
	}
	// Segments are freed in order, so the log may be twice as large as its live data.
	room := s.Log + s.Free - keptFree(s.Total)
	l.volume.Store(s.Total)
	l.tight = s.Total != 0 && 2*live+minSegments*l.options.SegmentBytes > room
}

// Volume returns Space.Total as it was when the log last grew or shrank. It does not ask the disk.
func (l *Log) Volume() int64 { return l.volume.Load() }

// Tight reports whether the log fills its volume, or soon will unless members compact
// their logs. Heaviest returns the members that should.
func (l *Log) Tight() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.tight || l.failed == nil && (l.full != nil || l.damaged != nil)
}

// Heaviest returns the members with the most live data. Together they have at least half of it. If a damaged entry keeps
// the log from shrinking, its member comes first, and is the only one while there is space. Of very many members, each call looks at another part.
func (l *Log) Heaviest() []Member {
	var heaviest []Member
	l.mu.Lock()
	damaged, hasSpace := l.damaged, !l.tight && l.full == nil
	l.mu.Unlock()
	if damaged != nil {
		if heaviest = append(heaviest, *damaged); hasSpace {
			return heaviest
		}
	}
	type weighed struct {
		member Member
		bytes  int64
	}
	var all []weighed
	var sum int64
	l.members.sample(mostWeighed, func(ml *memberLog) {
		w := weighed{member: ml.member}
		for i := range ml.extents {
			w.bytes += int64(ml.extents[i].own)
		}
		if w.bytes > 0 {
			all = append(all, w)
			sum += w.bytes
		}
	})
	slices.SortFunc(all, func(a, b weighed) int { return cmp.Or(cmp.Compare(b.bytes, a.bytes), a.member.Compare(b.member)) })
	for left := (sum + 1) / 2; left > 0; all = all[1:] {
		heaviest = append(heaviest, all[0].member)
		left -= all[0].bytes
	}
	return heaviest
}

// Removed returns the path of a segment that another program has removed, or "". The log
// can still use the open file, but the next Open will miss it. If the log's folder is
// gone, Removed returns the folder.
func (l *Log) Removed() string {
	before := l.needed()
	names, err := l.fs.List(l.dir)
	if errors.Is(err, fs.ErrNotExist) {
		return l.dir
	}
	if err != nil { // such as too many open files
		return ""
	}
	after := l.needed() // without what the log itself has removed meanwhile
	for _, name := range before {
		if slices.Contains(after, name) && !slices.Contains(names, name) {
			return l.path(name)
		}
	}
	return ""
}

func (l *Log) needed() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	var names []string
	for _, s := range l.segments {
		names = append(names, segmentName(s.number))
	}
	return names
}
