package pebblekv

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
	"weak"

	"github.com/cockroachdb/pebble/v2"

	"github.com/raftfleet/raftfleet/internal/base/oserror"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/data/rows"
	"github.com/raftfleet/raftfleet/internal/storage/rowstore"
	"github.com/raftfleet/raftfleet/internal/storage/store"
)

type kv struct {
	reader
	db      *pebble.DB
	options *pebble.Options
	folder  *Folder
	events  rowstore.Events

	compactions *manualScheduler

	ctx     context.Context // ends with Close or a failure
	stop    context.CancelCauseFunc
	failed  chan struct{}
	failing sync.Once
	running atomic.Bool  // Open has returned
	users   atomic.Int64 // calls that are in Pebble, which panics if it is used after Close

	starting sync.Mutex            // orders the end of Open and a detach before it
	detached atomic.Pointer[error] // why; see retries

	admitting   sync.Mutex                      // held by a large write
	flushing    atomic.Pointer[<-chan struct{}] // closed when the last flush that Sync asked for has ended
	largeBatch  atomic.Bool                     // one waits for its flush, and takes its memory from the cache
	writing     sync.RWMutex                    // see touch
	lastFlush   atomic.Pointer[error]           // how it ended
	tableFailed atomic.Bool
	warned      atomic.Int64 // when an error was logged, in seconds since 1970

	mu     sync.Mutex
	pins   map[*pebble.Snapshot]weak.Pointer[reader]
	shrunk []request // see Reclaim

	withheld int64 // bytes of the cache; guarded by mu
	giveBack func()
}

// enter reports whether Pebble may be used, until leave.
func (k *kv) enter() bool {
	if k.users.Add(1); k.ctx.Err() != nil {
		k.leave()
		return false
	}
	return true
}

func (k *kv) leave() { k.users.Add(-1) }

// await calls f, which may wait for Pebble for good, but returns when the store ends.
func (k *kv) await(f func() error) error { return k.awaitUntil(context.Background(), f) }

// awaitUntil also returns when ctx ends. f then goes on.
func (k *kv) awaitUntil(ctx context.Context, f func() error) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if !k.enter() {
		return context.Cause(k.ctx)
	}
	done := make(chan error, 1)
	go func() {
		defer k.leave()
		done <- f()
	}()
	select {
	case err := <-done:
		if why := k.detached.Load(); why != nil { // a success may not be on the disk
			return cmp.Or(context.Cause(k.ctx), *why)
		}
		return err
	case <-ctx.Done():
		return ctx.Err()
	case <-k.ctx.Done():
		return context.Cause(k.ctx)
	}
}

// pause returns false if the store has ended.
func (k *kv) pause(d time.Duration) bool { return scheduler.Sleep(k.ctx, scheduler.System, d) == nil }

func (k *kv) backgroundError(err error) {
	if errors.Is(err, pebble.ErrCancelledCompaction) || k.ctx.Err() != nil {
		return
	}
	if now := time.Now().Unix(); now-k.warned.Load() > 10 {
		k.warned.Store(now)
		k.folder.Log.Warn("the store of rows cannot flush or compact; it tries again", "error", err.Error())
	}
}

// closePatience is how long Close waits for Pebble, whose flushes do not end on a full disk.
const closePatience = 10 * time.Second

func (k *kv) Close() error {
	if k.ctx.Err() != nil {
		return nil
	}
	k.stop(store.ErrClosed)
	done := make(chan error, 1)
	go func() {
		for k.users.Load() > 0 {
			time.Sleep(time.Millisecond)
		}
		for pin := range k.pins {
			_ = pin.Close()
		}
		done <- errors.Join(k.db.Close(), k.options.Lock.Close())
	}()
	select {
	case err := <-done:
		return err
	case <-k.failed:
	case <-time.After(closePatience):
	}
	return fmt.Errorf("%s: the store of rows does not stop: end the process before the folder is used again", k.folder.Dir)
}

type reader struct {
	kv   *kv
	from pebble.Reader
}

// startAttempts is how often a start tries to read while the process has too many open files.
const startAttempts = 40

// read repeats f while the process has too many open files. Any other error means that the rows cannot be read.
func (r *reader) read(f func() error) error {
	if !r.kv.enter() {
		return store.ErrClosed
	}
	defer r.kv.leave()
	defer runtime.KeepAlive(r)
	for attempt := 1; ; attempt++ {
		switch err := f(); {
		case err == nil:
			return nil
		case !passes(err):
			return fmt.Errorf("%v: %w", err, store.ErrCorrupt)
		case attempt >= startAttempts && r.kv.events.Starting():
			return r.kv.folder.explainOpen(err)
		case !r.kv.pause(50 * time.Millisecond):
			return store.ErrClosed
		}
	}
}

func passes(err error) bool {
	return oserror.Is(err, syscall.EMFILE, syscall.ENFILE, syscall.ENOMEM)
}

func (r *reader) Get(key []byte) (value []byte, err error) {
	err = r.read(func() error {
		found, closer, err := r.from.Get(key)
		if err == pebble.ErrNotFound {
			return nil
		} else if err != nil {
			return err
		}
		value = append([]byte{}, found...)
		return closer.Close()
	})
	return value, err
}

func (r *reader) Scan(keys rows.Range, yield func(key, value []byte) bool) error {
	var last []byte
	return r.read(func() (err error) {
		if last != nil {
			keys = keys.Rest(last)
		}
		it, err := r.from.NewIter(&pebble.IterOptions{LowerBound: keys.Low, UpperBound: keys.High})
		if err != nil {
			return err
		}
		defer func() { err = it.Close() }() // it has the errors of all steps
		first, next := it.First, it.Next
		if keys.Reverse {
			first, next = it.Last, it.Prev
		}
		for ok := first(); ok; ok = next() {
			value, err := it.ValueAndErr()
			n := len(it.Key())
			both := append(append(make([]byte, 0, n+len(value)), it.Key()...), value...)
			if err != nil || !yield(both[:n:n], both[n:]) {
				break
			}
			last = both[:n]
		}
		return nil
	})
}

func (k *kv) Snapshot() rowstore.Reader {
	if !k.enter() {
		return &k.reader // it fails
	}
	defer k.leave()
	pin := k.db.NewSnapshot()
	k.mu.Lock()
	defer k.mu.Unlock()
	r := &reader{k, pin}
	k.pins[pin] = weak.Make(r)
	return r
}

// unpin ends the snapshots whose readers are garbage, and returns the others. With collect, it first runs the garbage collector if there are any.
func (k *kv) unpin(collect bool) (live []*pebble.Snapshot) {
	if collect && len(k.unpin(false)) > 0 {
		runtime.GC()
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	for pin, r := range k.pins {
		if r.Value() != nil {
			live = append(live, pin)
		} else {
			_ = pin.Close() // it has no errors
			delete(k.pins, pin)
		}
	}
	return live
}
