package wal

import (
	"cmp"
	"fmt"
	"log/slog"
	"math"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/atomics"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/storage/vfs"
)

// Options configure a log. The zero value of each field is its default.
type Options struct {
	// FS holds the files; default vfs.OS{}.
	FS vfs.FS
	// SegmentBytes is the size of a segment, from 64 KiB to 1 GiB; default 16 MiB, or
	// less on a volume below 1 GiB.
	SegmentBytes int64
	// MaxQueuedBytes limits the bytes that wait to be written; default 64 MiB. Beyond it,
	// Submit returns ErrOverloaded.
	MaxQueuedBytes int64
	// Checkpoints stores where the log begins; default a small file in the log's folder.
	Checkpoints Checkpoints
	// Logger is silent by default.
	Logger *slog.Logger
	// Progress, if set, is called by Open before it reads each segment. Its error ends
	// Open.
	Progress func(read, total int) error
	// OnMismatch, if set, lets Open go on if the segments form a log that does not begin where the checkpoint says. One of them went
	// back in time, so any member may lack something. It is called before anything is changed, and its error ends Open.
	OnMismatch func() error
	// OnDamage, if set, lets Open begin an empty log if this one is damaged. The caller must treat every member as incomplete. The old
	// segments stay in the folder, under names that end with ".damaged", unless the new log needs their space. OnDamage is called with the
	// damage before anything is changed, and its error ends Open.
	OnDamage func(cause error) error
	// IndexEvery is the number of records after which the index is saved again. By default that depends on the number
	// of members, and a log with few of them saves none. If it is negative, the index is never saved.
	IndexEvery int

	// Manual, if set, replaces the goroutines by calls of Turn.
	Manual *Manual

	// spareSegments is how many segments are prepared ahead; default 2. They are also
	// the reserve with which the log continues when the disk is full.
	spareSegments int
}

func (o *Options) complete(dir string) error {
	if o.FS == nil {
		o.FS = vfs.OS{}
	}
	if o.SegmentBytes == 0 {
		total, _, err := o.FS.Space(dir)
		if err != nil {
			return fmt.Errorf("wal: size of the volume of %s: %w", dir, err)
		}
		o.SegmentBytes = segmentBytesFor(total)
	}
	if o.SegmentBytes < 64<<10 || o.SegmentBytes > 1<<30 {
		return fmt.Errorf("wal: Options.SegmentBytes is %d: want 64 KiB to 1 GiB", o.SegmentBytes)
	}
	o.SegmentBytes = (o.SegmentBytes + dataStart - 1) / dataStart * dataStart
	o.MaxQueuedBytes = cmp.Or(o.MaxQueuedBytes, 64<<20)
	o.spareSegments = cmp.Or(o.spareSegments, 2)
	if o.Checkpoints == nil {
		o.Checkpoints = checkpointFile{fs: o.FS, dir: dir}
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	return o.Manual.validate()
}

// Log is an open log. All methods may be called concurrently. Batches of one member
// must be submitted in order, see the package comment.
type Log struct {
	dir          string
	fs           vfs.FS
	options      Options
	logger       *slog.Logger
	id           uint64
	members      table
	now          func() time.Duration // monotonic
	random       func() uint64
	spareBatches chan *Batch
	chunks       chunkList

	mu          sync.Mutex
	wake        *sync.Cond // of the writer
	queue       []*Batch
	queuedBytes int64
	lazyBytes   int64         // queued without sync
	urgent      bool          // the queue holds a batch that needs a sync
	flush       bool          // batches without sync have waited long enough
	lazyDue     time.Duration // when flush is due; only with Options.Manual
	waitsSince  time.Duration // when the queue became urgent; only with Options.Manual
	closed      bool
	failed      error
	full        error        // why the log cannot grow, nil if it can
	lacksSpace  atomic.Bool  // full is not nil
	volume      atomic.Int64 // see Volume
	tight       bool         // the volume will be full soon, see measure
	damaged     *Member      // one of its entries cannot be copied, which keeps the oldest segment
	parked      bool         // the writer waits for space
	retries     uint64       // attempts to find space; a parked writer tries again after each
	segments    []*segment   // oldest first, the active one last
	spares      []*segment   // prepared, in order of number
	free        []*segment   // below the checkpoint, without readers: to be recycled or removed

	active  *segment // this and all fields down to gaveUp are used only by the writer
	round   uint64   // number of the next round
	work    []*Batch // taken off the queue and not yet written
	taken   []*Batch // the array of work, reused for the queue
	held    layout   // of batches that are admitted but not yet written, because there is no space
	noRoom  bool     // the last write found no space
	tried   uint64   // value of retries when the writer last looked for space
	undo    []admitted
	pieces  [][]byte // of the round being written
	scratch []byte   // small pieces, copied together
	shrunk  bool     // something became free since the keeper was woken
	gaveUp  bool     // closed without space for a batch: no later batch may be written

	nextNumber uint64        // of the next segment; this and all fields down to keeperDue are used only by the keeper
	marked     bool          // the checkpoint has markedVersion
	stuck      uint64        // number of the segment that could not be freed, to log it only once
	retiring   *retirement   // the oldest segment while it is copied forward
	retryAt    time.Duration // when to look for space again, 0 never
	keeperDue  time.Duration // when to run again without being woken, 0 never

	index indexKeeping // used only by the keeper

	// applied says how much of the log the index has. The writer holds the lock while it applies a round.
	applied struct {
		sync.Mutex
		at      position
		records uint64 // counted from the saved index that Open has found
	}

	spoiled atomic.Uint64 // the newest segment in which Verify has found damage; it is freed with all older ones

	hasMarks atomic.Bool // a mark was written, see markedVersion

	erasure atomics.Pointer[Erasure] // the newest one, nil after a full disk

	lazyTimer  *time.Timer
	keeperWake chan struct{}
	shrinks    chan struct{} // like keeperWake, but the keeper may take its time
	stop       chan struct{}
	writerDone chan struct{}
	keeperDone chan struct{}

	ioStart    atomic.Int64  // when the current write began; 0 if there is none
	synced     atomic.Uint64 // the last synced round
	leastRound atomic.Uint64 // see SkipTo
	counters   counters
}

type counters struct {
	rounds, bytes, copied, recycled atomic.Uint64
	busy                            atomic.Int64
}

const (
	// lazyDelay is how long a batch without sync waits for one with sync.
	lazyDelay = time.Second
	// maxLazyBytes is how much may wait without sync.
	maxLazyBytes = 1 << 20
)

// Recovered describes the log of a member.
type Recovered struct {
	State          State
	Base, BaseTerm uint64 // the log starts after Base
	Last           uint64 // index of the last entry, or Base
}

// Members returns the members of the log, ordered by group and number.
func (l *Log) Members() []Member { return inOrder(l.members.needing(math.MaxUint32)) }

// inOrder returns the members sorted. Nearly every group has only one, so it seldom compares any.
func inOrder(members []Member) []Member {
	var places ident.GroupIndex
	further := make(map[uint64][]Member) // by group
	for i, m := range members {
		if places.Get(ident.GroupID(m.Group)) == 0 {
			places.Set(ident.GroupID(m.Group), uint32(i+1))
		} else {
			further[m.Group] = append(further[m.Group], m)
		}
	}
	sorted := make([]Member, 0, len(members))
	for _, place := range places.All() {
		m, from := members[place-1], len(sorted)
		sorted = append(append(sorted, m), further[m.Group]...)
		slices.SortFunc(sorted[from:], Member.Compare)
	}
	return sorted
}

// Load returns the durable state of a member, or false if the log does not have the member.
func (l *Log) Load(m Member) (Recovered, bool) { return l.members.recovered(m) }

// Submit queues a batch for the writer and returns at once. done is called with nil when the
// batch and all before it are durable, or with an error if the batch was not written. It may
// be nil. Done functions run on the writer's goroutine (with Options.Manual, in Turn), in the
// order of submission, and must not block. With sync false, the batch is written together
// with the next one that needs a sync, at the latest after a second.
//
// If Submit returns an error (ErrOverloaded, ErrFull, ErrFailed, ErrClosed, ErrInvalid or
// ErrTooLarge), done is not called, and the batch still belongs to the caller.
func (l *Log) Submit(b *Batch, sync bool, done func(error)) error {
	return l.submit(b, sync, done, true)
}

func (l *Log) submit(b *Batch, sync bool, done func(error), bounded bool) error {
	if b.err != nil {
		return b.err
	}
	size := int64(b.Size())
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case l.failed != nil:
		return l.failed
	case l.closed:
		return ErrClosed
	case bounded && l.queuedBytes > 0 && l.queuedBytes+size > l.options.MaxQueuedBytes:
		return ErrOverloaded
	case bounded && l.full != nil && !l.roomFor(b):
		return fmt.Errorf("%w: free some space on the disk of %s: %w", ErrFull, l.dir, l.full)
	}
	b.done = done
	l.queue = append(l.queue, b)
	l.queuedBytes += size
	if sync {
		if !l.urgent && l.options.Manual != nil {
			l.waitsSince = l.now()
		}
		l.urgent = true
	} else {
		if l.lazyBytes == 0 {
			l.delay()
		}
		l.lazyBytes += max(size, 1)
	}
	if l.urgent || l.lazyBytes >= maxLazyBytes {
		l.wakeWriter()
	}
	return nil
}

// roomFor reports whether the batch fits into the reserve.
func (l *Log) roomFor(b *Batch) bool {
	room := l.reserve()
	if !b.entries {
		room += l.options.SegmentBytes / 4
	}
	return room >= int64(b.Size())
}

// reserve is how many bytes of entries the log accepts without another segment. The last
// quarter of a segment is reserved for batches without entries: votes and compaction.
// l.mu is held.
func (l *Log) reserve() int64 {
	room := l.segments[len(l.segments)-1].room() - l.queuedBytes - l.options.SegmentBytes/4
	for _, s := range l.spares {
		room += s.room()
	}
	return room
}

// Reserve is how many bytes of entries the log accepts while it is Full. It may be negative.
func (l *Log) Reserve() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.reserve()
}

// Full reports whether the disk has no space for another segment. The log continues in
// its reserve: callers should refuse new entries, and continue with votes and compaction.
// A log that has failed is not full: space does not repair it.
func (l *Log) Full() bool {
	if !l.lacksSpace.Load() { // without a lock, because this is asked for every command
		return false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.full != nil && l.failed == nil
}

// Synced returns a number that grows with every sync and never decreases, not even after
// a restart or crash. Directly after Open it identifies the end of the log that was found.
func (l *Log) Synced() uint64 { return l.synced.Load() }

// SyncAge returns how long the current write and sync have taken so far, 0 if there is none.
// With Options.Manual it includes the time that a batch has waited for Turn.
func (l *Log) SyncAge() time.Duration {
	start := time.Duration(l.ioStart.Load())
	if start == 0 && l.options.Manual != nil {
		l.mu.Lock()
		if l.urgent && len(l.queue) > 0 {
			start = l.waitsSince
		}
		l.mu.Unlock()
	}
	if start == 0 {
		return 0
	}
	return max(l.now()-start, 1)
}

// Stats are counts since Open and the current sizes.
type Stats struct {
	Segments    int   // in use
	Spares      int   // prepared
	LiveBytes   int64 // of entries that are still needed, an upper bound
	QueuedBytes int64 // waiting to be written

	Rounds   uint64        // writes, each followed by one sync
	Busy     time.Duration // how long all rounds took together
	Bytes    uint64        // written
	Copied   uint64        // those of Bytes that are copies of old records
	Recycled uint64        // segments that were reused
}

// Stats returns the current numbers.
func (l *Log) Stats() Stats {
	c := &l.counters
	s := Stats{Rounds: c.rounds.Load(), Busy: time.Duration(c.busy.Load()), Bytes: c.bytes.Load(), Copied: c.copied.Load(), Recycled: c.recycled.Load()}
	l.mu.Lock()
	defer l.mu.Unlock()
	s.Segments, s.Spares, s.QueuedBytes = len(l.segments), len(l.spares), l.queuedBytes
	for _, seg := range l.segments {
		s.LiveBytes += seg.live.Load()
	}
	return s
}

// Open opens or creates the log in dir. It cuts a torn tail. The caller must make sure
// that no other process uses the folder.
func Open(dir string, o Options) (*Log, error) {
	dir = filepath.Clean(dir)
	if err := o.complete(dir); err != nil {
		return nil, err
	}
	l := &Log{
		dir: dir, fs: o.FS, options: o, logger: o.Logger,
		spareBatches: make(chan *Batch, keptBatches),
		keeperWake:   make(chan struct{}, 1),
		shrinks:      make(chan struct{}, 1),
		stop:         make(chan struct{}),
		writerDone:   make(chan struct{}),
		keeperDone:   make(chan struct{}),
	}
	l.wake = sync.NewCond(&l.mu)
	l.members.init()
	if m := o.Manual; m != nil {
		l.now = func() time.Duration { return time.Duration(m.Monotonic()) }
		l.random = m.Random
		l.members.packsAlways = true
	} else {
		started := time.Now()
		l.now = func() time.Duration { return time.Since(started) }
		l.random = ident.Random
	}
	if err := l.recover(); err != nil {
		l.closed = true
		l.closeFiles()
		return nil, err
	}
	if o.Manual == nil {
		l.lazyTimer = time.AfterFunc(lazyDelay, func() {
			l.mu.Lock()
			l.flush = true
			l.mu.Unlock()
			l.wake.Signal()
		})
		l.lazyTimer.Stop()
		go l.write()
		go l.keep()
	}
	l.wakeKeeper()
	return l, nil
}

// Close writes what is queued, calls the done functions and closes the files. Batches
// that wait for space on a full disk end with ErrClosed.
func (l *Log) Close() error {
	l.mu.Lock()
	if l.closed {
		l.mu.Unlock()
		if l.options.Manual == nil {
			<-l.keeperDone
		}
		return nil
	}
	l.closed = true
	l.mu.Unlock()
	if l.options.Manual != nil {
		l.finish()
	} else {
		l.wake.Broadcast()
		<-l.writerDone
		l.lazyTimer.Stop()
		close(l.stop)
		<-l.keeperDone
	}
	l.recordMarks()
	l.abandonIndexSave()
	l.closeFiles()
	return l.Err()
}

// closeFiles releases all segments. The last reader of a segment closes its file.
func (l *Log) closeFiles() {
	l.mu.Lock()
	held := append(append([]*segment(nil), l.segments...), l.spares...)
	free := l.free
	l.free = nil
	l.mu.Unlock()
	for _, s := range held {
		l.release(s)
	}
	for _, s := range free {
		s.file.Close()
	}
}

// Err returns why the log has failed, or nil. A log can fail while nobody writes to it, for example when it prepares a segment.
func (l *Log) Err() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.failed
}
