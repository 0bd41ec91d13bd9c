package durable

import (
	"log/slog"
	"math"
	"sync/atomic"
	"time"

	"github.com/raftfleet/raftfleet/internal/storage/wal"
)

// probeInterval is the least time between two probes of the disk.
const probeInterval = 5 * time.Second

// probeMember is a log that never exists. Deleting it writes a record and changes nothing.
var probeMember = wal.Member{ID: math.MaxUint64}

// A Probe checks now and then that the log takes writes and still has its files. The zero value is ready for use.
type Probe struct {
	next    atomic.Int64 // monotonic time at which the next probe may begin; math.MaxInt64 while one runs
	removed atomic.Bool
}

// Begin reports whether a check is due at a monotonic time. If so, the caller must call Run.
func (p *Probe) Begin(now int64) bool {
	next := p.next.Load()
	return now >= next && p.next.CompareAndSwap(next, math.MaxInt64)
}

// Run checks the disk. It writes through deleteLogs.
func (p *Probe) Run(d *Disk, deleteLogs func(logs []wal.Member, sync bool) error, log *slog.Logger) {
	if !d.Log.Full() && d.Log.SyncAge() == 0 {
		_ = deleteLogs([]wal.Member{probeMember}, true) // the next probe tries again
	}
	file := d.Log.Removed()
	if known := p.removed.Swap(file != ""); file != "" && !known {
		log.Error("a file of the log was deleted: the node is not ready, and loses its data when it stops; "+
			"see fleetctl doctor", "file", file)
	}
	p.next.Store(d.Exec.Monotonic() + int64(probeInterval))
}

// FilesRemoved reports whether the last check found that files of the log were deleted.
func (p *Probe) FilesRemoved() bool { return p.removed.Load() }
