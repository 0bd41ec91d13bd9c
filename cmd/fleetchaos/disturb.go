//go:build linux

package main

import (
	"encoding/json"
	"os"
	"sync/atomic"
	"time"
	"unsafe"

	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/storage/vfs"
)

// disturbance is what a node's clock and disk do. The zero value is a correct clock and a good disk.
type disturbance struct {
	ClockSeconds int64 // that the wall clock is ahead
	SyncMillis   int64 // that each sync takes longer
}

// disturbanceFile is next to the data folder, so that it stays when the folder is wiped.
func disturbanceFile(dataDir string) string { return dataDir + ".disturbance" }

// disturb changes what the clock and disk of a node do, also of one that runs.
func disturb(dataDir string, d disturbance) error {
	return replaceFile(disturbanceFile(dataDir), func(f *os.File) error { return json.NewEncoder(f).Encode(d) })
}

// disturbed is the disturbance of this process.
type disturbed struct{ now atomic.Pointer[disturbance] }

func (d *disturbed) get() disturbance {
	if now := d.now.Load(); now != nil {
		return *now
	}
	return disturbance{}
}

// follow reads the file until the process ends.
func (d *disturbed) follow(file string) {
	for ; ; time.Sleep(disturbanceInterval) {
		b, err := os.ReadFile(file)
		next := new(disturbance)
		if err == nil && json.Unmarshal(b, next) == nil {
			d.now.Store(next)
		}
	}
}

// clock is the clock of the machine, with a wall clock that may be wrong. The monotonic clock is right.
type clock struct {
	scheduler.Exec
	*disturbed
}

// Now returns a time whose wall clock is wrong and whose monotonic reading is right, as after somebody has set the clock. No function
// of package time changes only one of them, so this adds to the seconds as package time keeps them.
func (c clock) Now() time.Time {
	const nanosecondBits = 30
	t := time.Now()
	(*struct{ wall uint64 })(unsafe.Pointer(&t)).wall += uint64(c.get().ClockSeconds) << nanosecondBits
	return t
}

// UsesRuntime gives the node the contexts of the standard library, see scheduler.Shifted.
func (clock) UsesRuntime() {}

// disk is a file system whose syncs take time. The volumes of the nodes are in memory, where a sync takes none.
type disk struct {
	vfs.FS
	*disturbed
}

// goodSync is how long a sync takes on a good disk.
const goodSync = 500 * time.Microsecond

func (d disk) Create(name string) (vfs.File, error) { return d.wrap(d.FS.Create(name)) }
func (d disk) Open(name string) (vfs.File, error)   { return d.wrap(d.FS.Open(name)) }

func (d disk) wrap(f vfs.File, err error) (vfs.File, error) {
	if err != nil {
		return nil, err
	}
	return diskFile{f, f.(vfs.VectorWriter), d.disturbed}, nil
}

type diskFile struct {
	vfs.File
	vfs.VectorWriter
	*disturbed
}

func (f diskFile) Sync() error {
	// A disturbance that ends also ends the syncs that wait for it.
	for began := time.Now(); time.Since(began) < time.Duration(f.get().SyncMillis)*time.Millisecond; {
		time.Sleep(time.Millisecond)
	}
	time.Sleep(goodSync)
	return f.File.Sync()
}
