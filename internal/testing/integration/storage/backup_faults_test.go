package storage_test

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
	"github.com/raftfleet/raftfleet/internal/testing/tuning"
)

// While nodes stop and start, each backup has everything that was acknowledged before it began, and nothing that began after its end.
func TestHazard63_ABackupMissesNothingWhileNodesFail(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	const groups = 12
	rounds := tuning.Runs(4, 8)
	f := fleettest.Start(t, 3, counterType)
	name := func(i int) string { return fmt.Sprintf("g%d", i) }
	for i := range groups {
		if err := f.Node(0).AddConsensusGroup(t.Context(), name(i), 3, counterType); err != nil {
			t.Fatal(err)
		}
	}
	// began and acked count the additions of 1 to each group.
	var began, acked [groups]atomic.Int64
	load := func(ctx context.Context, nodes []*fleet.Node) (wait func()) {
		ctx, cancel := context.WithCancel(ctx)
		var work sync.WaitGroup
		for k := range 4 {
			work.Go(func() {
				for r := rand.New(rand.NewPCG(1, uint64(k))); ctx.Err() == nil; time.Sleep(time.Millisecond) { // without a pause, other tests starve
					i := r.IntN(groups / 2) // the others change between the rounds only
					began[i].Add(1)
					if _, err := add.Call(t.Context(), nodes[k%len(nodes)], name(i), 1); err == nil {
						acked[i].Add(1)
					}
				}
			})
		}
		return func() { cancel(); work.Wait() }
	}
	type made struct {
		file        []byte
		least, most [groups]int64
	}
	var all []made
	for round := range rounds {
		i := groups/2 + round%(groups/2)
		began[i].Add(1)
		if _, err := add.Call(t.Context(), f.Node(0), name(i), 1); err != nil {
			t.Fatal(err)
		}
		acked[i].Add(1)
		stopped := 1 + round%2
		wait := load(t.Context(), []*fleet.Node{f.Node(0), f.Node(3 - stopped)})
		var m made
		backingUp := make(chan error, 1)
		for i := range m.least {
			m.least[i] = acked[i].Load()
		}
		go func() {
			var o view.BackupOptions
			if round > 0 {
				o.Since = bytes.NewReader(all[round-1].file)
			}
			var file bytes.Buffer
			v, err := f.Node(0).Backup(t.Context(), &file, o)
			if err == nil && len(v.Missing) > 0 {
				err = fmt.Errorf("%+v", v.Missing)
			}
			m.file = file.Bytes()
			backingUp <- err
		}()
		f.Stop(stopped)
		if err := <-backingUp; err != nil {
			t.Fatal(err)
		}
		for i := range m.most {
			m.most[i] = began[i].Load()
		}
		f.Start(stopped)
		wait()
		all = append(all, m)
	}
	for round, m := range all {
		next := fleettest.Start(t, 1, counterType).Node(0)
		var files [][]byte
		for k := round; k >= 0; k-- {
			files = append(files, all[k].file)
		}
		restored(t, next, view.RestoreOptions{}, slices.Concat(files...))
		for i := range groups {
			if got, err := get.Call(t.Context(), next, name(i)); err != nil || got < m.least[i] || got > m.most[i] {
				t.Errorf("backup %d: group %d is %d, %v; want %d to %d", round, i, got, err, m.least[i], m.most[i])
			}
		}
	}
	t.Logf("%d additions to the first group", acked[0].Load())
}
