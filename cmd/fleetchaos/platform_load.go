//go:build linux

package main

import (
	"context"
	"crypto/sha3"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/raftfleet/raftfleet/group/kv"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
)

const (
	objectBytes = 1024
	// platformTimeout is how long a call may take. It is the default call timeout of a node.
	platformTimeout = 10 * time.Second
	// crashShadow is how long after the crash calls may begin that fail.
	crashShadow = 10 * time.Second
	// maxInFlight limits the load on a fleet that has stopped answering.
	maxInFlight = 2048
)

// storedObject is what the test knows about a kv group with one value. Each write is a compare-and-set, so a later
// write cannot hide a loss.
type storedObject struct {
	sync.Mutex // held during a call

	known   kv.Item // as it was last acknowledged or read
	pending string  // the value of a write whose outcome is unknown
}

// observe takes in the item that the group has, and reports whether the earlier answers explain it.
func (o *storedObject) observe(item kv.Item) (explained bool) {
	if item.Version == o.known.Version && item.Value == o.known.Value {
		return true
	}
	explained = o.pending != "" && item.Value == o.pending && item.Version > o.known.Version
	o.known, o.pending = item, ""
	return explained
}

// nextValue returns the value that follows a version of an object. It is random, so that it cannot be compressed.
func nextValue(name string, version uint64) string {
	return base64.StdEncoding.EncodeToString(sha3.SumSHAKE128(fmt.Append(nil, name, "@", version), objectBytes/4*3))
}

// call writes or reads an object through a ready node, without a retry. The caller holds the object's lock.
func (r *platformRun) call(ctx context.Context, i int, write bool) error {
	ready := r.cloud.ready()
	if len(ready) == 0 {
		return errNoneReady
	}
	o, name, through := &r.objects[i], fmt.Sprint("object-", i+1), ready[rand.IntN(len(ready))]
	ctx, cancel := context.WithTimeout(ctx, platformTimeout)
	defer cancel()
	access := o.read
	if write {
		access = o.write
	}
	item, err := access(ctx, through.client, name)
	if err != nil {
		return fmt.Errorf("%s through node %s: %w", name, through.name, err)
	}
	if before := o.known; !o.observe(item) {
		r.record(func() { r.result.LostWrites++ })
		r.violation(fmt.Sprintf("%s had version %d (%.8q), and has version %d (%.8q) through node %s",
			name, before.Version, before.Value, item.Version, item.Value, through.name), "")
	}
	return nil
}

func (o *storedObject) read(ctx context.Context, c *httpapi.Client, name string) (item kv.Item, err error) {
	answer, err := c.Query(ctx,
		httpapi.Operation{Group: name, Type: "kv", Name: "get", Argument: []byte(`{"key":"k"}`)}, false, 0)
	if err == nil {
		err = json.Unmarshal(answer, &item)
	}
	return item, err
}

func (o *storedObject) write(ctx context.Context, c *httpapi.Client, name string) (kv.Item, error) {
	value := nextValue(name, o.known.Version)
	argument := fmt.Appendf(nil, `{"key":"k","expect_version":%d,"value":%q}`, o.known.Version, value)
	var result kv.CompareAndSetResult
	answer, err := c.Call(ctx, httpapi.Operation{Group: name, Type: "kv", Name: "cas", Argument: argument}, "")
	if err == nil {
		err = json.Unmarshal(answer, &result)
	}
	if err != nil || result.Swapped {
		o.pending = value
	}
	return result.Current, err
}

// callAll writes or reads every object once, with retries.
func (r *platformRun) callAll(ctx context.Context, write bool) error {
	ctx, cancel := context.WithTimeout(ctx, r.limit())
	defer cancel()
	return scheduler.NewScope(scheduler.System).Each(len(r.objects), crowdWorkers, func(i int) error {
		r.objects[i].Lock()
		defer r.objects[i].Unlock()
		return insist(ctx, func() error { return r.call(ctx, i, write) })
	})
}

// startLoad calls random objects at a fixed rate, however long the answers take. Two of three calls are writes.
func (r *platformRun) startLoad() (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	began, slots := time.Now(), make(chan struct{}, maxInFlight)
	var calls sync.WaitGroup
	calls.Go(func() {
		for due := began; ctx.Err() == nil; pause(ctx, time.Until(due)) {
			due = due.Add(time.Second / time.Duration(r.settings.rate))
			slots <- struct{}{}
			calls.Go(func() {
				r.measure(rand.IntN(len(r.objects)), rand.IntN(3) > 0)
				<-slots
			})
		}
	})
	return func() {
		cancel()
		calls.Wait()
		r.record(func() { r.report.Seconds = time.Since(began).Seconds() })
	}
}

// measure makes one call of the load, unless the object is busy with another.
func (r *platformRun) measure(i int, write bool) {
	if !r.objects[i].TryLock() {
		return
	}
	defer r.objects[i].Unlock()
	began := time.Now()
	err := r.call(context.Background(), i, write)
	r.record(func() { r.step.SlowestCall = max(r.step.SlowestCall, time.Since(began).Seconds()) })
	if err != nil && write {
		r.unknown.Add(1)
	}
	switch crash := r.cloud.crashedAt.Load(); {
	case err == nil:
		r.operations.Add(1)
	case crash != nil && began.Before(crash.Add(crashShadow)):
		r.record(func() { r.result.FailedAtCrash++ })
	default:
		r.record(func() { r.result.FailedCalls++ })
		r.violation(fmt.Sprintf("a call fails after %.1f s without a fault: %v", time.Since(began).Seconds(), err), "")
	}
}
