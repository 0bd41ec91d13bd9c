package sim

import (
	"errors"
	"fmt"
	"syscall"

	"github.com/raftfleet/raftfleet/internal/replica/engine/damage"
	"github.com/raftfleet/raftfleet/internal/storage/store"
	"github.com/raftfleet/raftfleet/internal/storage/vfs"
	"github.com/raftfleet/raftfleet/internal/storage/wal"
	"github.com/raftfleet/raftfleet/internal/testing/crashfs"
	"github.com/raftfleet/raftfleet/internal/testing/crashkv"
)

// disk is what survives the process: the files of the log and the store. It also records
// what has become durable, which the checks use.
type disk struct {
	n       *node
	fs      *crashfs.FS
	store   *storage
	rows    crashkv.Folder
	volume  *volume // nil: all have their own space
	durable map[wal.Member]*memberLog

	dying     bool   // power or process are gone, and nothing has an effect
	powerLost bool   // unsynced writes are lost with it
	ops       int    // inputs and outputs until power fails; -1: it does not
	cutAt     string // only this kind counts: write, sync, …; empty: all
	failIn    int    // calls until one fails; -1: none does
	failKind  string // the kind that fails: write, sync, read, …; empty: all but reads
	failNext  int    // failIn for reads of the next process; -1: none fails
	looking   bool   // the simulator itself reads, which does not fail
	failed    bool   // a call has failed in this process
	full      bool
	damaged   bool // bits were flipped
	refused   bool // and a start detected it
	flipped   flippedBit
	harm      harm
	stallFor  int64 // the next sync takes so long
	slowBy    int64 // and each one so long
	closing   bool  // the process is shutting down
}

// unsound reports whether the members on the disk may be of no use.
func (d *disk) unsound() bool { return d.damaged || d.harm.open }

// flippedBit is the position of the last flipped bit.
type flippedBit struct {
	file   string
	offset int64
	bit    uint
}

// flip flips a bit of a file.
func (d *disk) flip(t flippedBit) error {
	d.flipped = t
	return d.fs.FlipBit(t.file, t.offset, t.bit)
}

// repair flips the bit back that a start has detected.
func (d *disk) repair() {
	_ = d.flip(d.flipped)
	d.damaged, d.refused = false, false
}

var errPower = errors.New("sim: power is lost")

func newDisk(n *node) *disk {
	d := &disk{n: n, fs: crashfs.New(), durable: make(map[wal.Member]*memberLog), ops: -1, failIn: -1, failNext: -1}
	d.store = &storage{Store: store.OpenMemory(fmt.Sprint("node ", n.id)), d: d}
	d.fs.SetFault(d.change)
	if n.w.plan.Faults&Failing != 0 {
		d.fs.SetReadFault(d.read)
	}
	return d
}

func (d *disk) files() vfs.FS {
	if d.volume != nil {
		return d.volume
	}
	if d.n.w.plan.Faults&Full != 0 {
		return countingFS{d.plainFiles(), d}
	}
	return d.plainFiles()
}

func (d *disk) plainFiles() vfs.FS {
	if d.n.w.plan.Broken == NoSync {
		return lyingFS{d.fs}
	}
	return d.fs
}

// change is called before every call that changes a file.
func (d *disk) change(op crashfs.Op) error {
	if err := d.pass(op.Kind); err != nil {
		if op.Kind == "write" && d.n.w.chance(50) {
			return &crashfs.ShortWrite{Bytes: d.n.w.random.IntN(op.Length + 1), Err: err}
		}
		return err
	}
	if op.Kind == "sync" && (d.stallFor > 0 || d.slowBy > 0 && d.n.inTurn) && d.n.process.current != nil {
		w := d.n.w
		until := w.now + max(d.stallFor, d.slowBy)
		d.stallFor = 0
		w.at(until, d.n, func() {}) // an event, so that the wait below ends
		if !d.n.process.wait(func() bool { return w.now >= until }) {
			return errPower
		}
	}
	return nil
}

// read is called before every read of a file.
func (d *disk) read(crashfs.Op) error {
	if d.looking || d.failKind != "read" {
		return nil
	}
	return d.pass("read")
}

// boundary is called before every call of the store.
func (d *disk) boundary() error { return d.pass("store") }

// pass is called at each input and output. Here power fails, and calls return errors.
func (d *disk) pass(kind string) error {
	if d.dying {
		return errPower
	}
	if d.ops >= 0 && kind != "read" && (d.cutAt == "" || d.cutAt == kind) {
		if d.ops--; d.ops < 0 {
			d.dying = true
			return errPower
		}
	}
	if d.failIn >= 0 && (d.failKind == kind || d.failKind == "" && kind != "read") {
		if d.failIn--; d.failIn < 0 {
			d.failed = true
			d.n.w.result.Counts["failing"]++
			d.n.w.result.Counts["failing "+kind]++
			return syscall.EIO
		}
	}
	return nil
}

// slow reports whether the next sync hangs.
func (d *disk) slow() bool { return d.stallFor+d.slowBy > 0 && !d.dying && !d.closing }

// fall leaves on the disk what is on it when the process is gone.
func (d *disk) crash() {
	d.crashRows()
	if d.powerLost {
		w := d.n.w
		keep := w.random.IntN(101)
		switch w.random.IntN(4) {
		case 0:
			keep = 0
		case 1:
			keep = 100
		}
		kept, lost := 0, 0
		d.fs.Crash(func() bool {
			if w.random.IntN(100) < keep {
				kept++
				return true
			}
			lost++
			return false
		})
		d.countLoss(kept, lost)
	} else {
		d.fs.Kill()
	}
	d.dying, d.powerLost, d.ops, d.cutAt, d.failIn, d.stallFor = false, false, -1, "", -1, 0
	d.failed, d.closing, d.looking = false, false, false
	d.failIn, d.failKind, d.failNext = d.failNext, "read", -1
	d.hasRoom()
}

// countLoss counts how many parts of the unsynced writes survived a power failure, and how
// many were lost.
func (d *disk) countLoss(kept, lost int) {
	counts := d.n.w.result.Counts
	counts["power lost"]++
	if kept+lost > 0 {
		counts["power lost unsynced"]++
	}
	if kept > 0 && lost > 0 {
		counts["power lost mixed"]++
	}
}

// cutSoon lets power fail at a future input or output. Mostly this is a write, or a sync,
// because then there is something to lose.
func (d *disk) cutSoon() {
	w := d.n.w
	d.powerLost = true
	d.cutAt = pick(w.random, "sync", "sync", "sync", "sync", "write", "write", "", "", "rename", "syncdir")
	switch d.cutAt {
	case "":
		d.ops = w.random.IntN(24)
	case "sync", "write":
		d.ops = w.random.IntN(6)
	default:
		d.ops = 0
		boot := d.n.boot
		w.forAWhile(func() { // there may be none for a long time
			if d.ops >= 0 && d.n.boot == boot {
				d.cutAt = ""
			}
		})
	}
}

// failSoon lets a future call of some kind fail.
func (d *disk) failSoon() {
	w := d.n.w
	d.failKind = pick(w.random, "", "", "write", "sync", "store", "read", "create", "allocate", "rename", "syncdir")
	switch d.failKind {
	case "":
		d.failIn = w.random.IntN(60)
	case "read":
		d.failIn = w.random.IntN(4)
		if w.chance(50) {
			d.failIn, d.failNext = -1, w.random.IntN(40)
			d.n.crash()
		}
	case "write", "sync", "store":
		d.failIn = w.random.IntN(10)
	default:
		d.failIn = w.random.IntN(2)
	}
}

// fill leaves the disk with that many free bytes; hasRoom ends that.
func (d *disk) fill(room int64) {
	d.full = true
	d.fs.SetCapacity(d.fs.Used() + room)
}

func (d *disk) hasRoom() {
	d.full = false
	d.fs.SetCapacity(0)
}

// excuses reports whether this disk may cause err at the start of a node.
func (d *disk) excuses(err error) bool {
	return d.failed && errors.Is(err, syscall.EIO) || d.full && len(d.durable) == 0 && errors.Is(err, syscall.ENOSPC) || d.damaged && errors.Is(err, wal.ErrCorrupt)
}

// lyingFS reports syncs that it did not do.
type lyingFS struct{ vfs.FS }

type lyingFile struct{ vfs.File }

func (lyingFile) Sync() error { return nil }

func (f lyingFS) Create(name string) (vfs.File, error) {
	file, err := f.FS.Create(name)
	return lyingFile{file}, err
}

func (f lyingFS) Open(name string) (vfs.File, error) {
	file, err := f.FS.Open(name)
	return lyingFile{file}, err
}

// countingFS counts the calls that fail because the disk is full.
type countingFS struct {
	vfs.FS
	d *disk
}

type countingFile struct {
	vfs.File
	d *disk
}

func (f countingFS) Create(name string) (vfs.File, error) {
	file, err := f.FS.Create(name)
	return countingFile{file, f.d}, err
}

func (f countingFS) Open(name string) (vfs.File, error) {
	file, err := f.FS.Open(name)
	return countingFile{file, f.d}, err
}

func (f countingFile) WriteAt(b []byte, at int64) (int, error) {
	n, err := f.File.WriteAt(b, at)
	f.d.count(err)
	return n, err
}

func (f countingFile) Allocate(size int64) error {
	err := f.File.Allocate(size)
	f.d.count(err)
	return err
}

func (d *disk) count(err error) {
	if errors.Is(err, syscall.ENOSPC) {
		d.n.w.result.Counts["no space"]++
	}
}

// excusesMember reports whether this disk may cause a member to fail with err.
func (d *disk) excusesMember(err error) bool {
	return d.dying || d.excuses(err) || d.harm.open && damage.Is(err)
}

// forget marks everything on the disk as lost. Entries still count as replicated where the
// leader has heard that the disk had them.
func (d *disk) forget() {
	for _, l := range d.durable {
		l.lost = true
	}
	clear(d.durable)
}

func segmentFile(number uint64) string { return fmt.Sprintf("wal/%016x.wal", number) }
