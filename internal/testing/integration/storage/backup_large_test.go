package storage_test

import (
	"bytes"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
	"github.com/raftfleet/raftfleet/internal/testing/tuning"
)

// each calls f for 0 to n-1, many at a time.
func each(t *testing.T, n int, f func(i int) error) {
	t.Helper()
	var work sync.WaitGroup
	next := make(chan int)
	for range 64 {
		work.Go(func() {
			for i := range next {
				if err := f(i); err != nil {
					t.Errorf("group %d: %v", i, err)
				}
			}
		})
	}
	for i := range n {
		next <- i
	}
	close(next)
	work.Wait()
}

// The search restores 10 000 groups, which takes 10 s on a quiet machine.
func TestTenThousandGroupsAreRestored(t *testing.T) {
	integration.Only(t)
	groups := tuning.Runs(2500, 10_000)
	ctx := t.Context()
	name := func(i int) string { return fmt.Sprintf("g%d", i) }
	began := time.Now()
	step := func(what string) {
		t.Logf("%s: %s", what, time.Since(began).Round(time.Millisecond))
		began = time.Now()
	}
	old := fleettest.Start(t, 1, counterType).Node(0)
	step("start")
	each(t, groups, func(i int) error {
		if err := old.AddConsensusGroup(ctx, name(i), 1, counterType); err != nil {
			return err
		}
		_, err := add.Call(ctx, old, name(i), int64(i))
		return err
	})
	step("add")
	var file bytes.Buffer
	made, err := old.Backup(ctx, &file, view.BackupOptions{})
	if err != nil || made.Groups != groups || len(made.Missing) > 0 {
		t.Fatalf("%+v, %v", made, err)
	}
	step("back up")
	next := fleettest.Start(t, 1, counterType).Node(0)
	step("start")
	size := file.Len()
	if done, err := next.Restore(ctx, &file, view.RestoreOptions{}); err != nil || done.Groups != groups {
		t.Fatalf("%+v, %v", done, err)
	}
	step(fmt.Sprintf("restore %d bytes", size))
	each(t, groups, func(i int) error {
		got, err := get.Call(ctx, next, name(i))
		if err == nil && got != int64(i) {
			err = fmt.Errorf("it is %d", got)
		}
		return err
	})
	step("compare")
}
