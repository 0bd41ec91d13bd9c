package backup_test

import (
	"context"
	"fmt"
	"io"
	"strings"
	"sync"
	"testing"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/cluster/backup"
)

func TestHazard489_OnlyStatesThatNoBatchProvidesAreStreamed(t *testing.T) {
	const count = 3*backup.BatchSize + 7
	for name, test := range map[string]struct {
		// provides says whether a batch has a group when it is asked for the nth time.
		provides          func(id, n int) bool
		streams, mostAsks int
	}{
		"all are ready":           {func(int, int) bool { return true }, 0, 1},
		"a half is busy":          {func(id, n int) bool { return id%2 == 0 || n > 1 }, 0, 2},
		"some are busy for long":  {func(id, n int) bool { return id%4 < n }, 0, 4},
		"a half is too large":     {func(id, _ int) bool { return id%2 == 0 }, count/2 + 1, 2},
		"a few are too large":     {func(id, _ int) bool { return id > 5 }, 5, 1},
		"no node has the request": {func(int, int) bool { return false }, count, 1},
	} {
		t.Run(name, func(t *testing.T) {
			var mu sync.Mutex
			asks, streams, mostAsks := make(map[ident.GroupID]int), 0, 0
			job := backup.Job{}
			for id := range ident.GroupID(count) {
				job.Groups = append(job.Groups, groupAt((id+1).String(), id+1, 0))
			}
			job.ReadBatch = func(_ context.Context, ids []ident.GroupID, use func([]backup.SmallState) error) error {
				mu.Lock()
				defer mu.Unlock()
				var states []backup.SmallState
				for at, id := range ids {
					asks[id]++
					mostAsks = max(mostAsks, asks[id])
					if test.provides(int(id), asks[id]) {
						states = append(states, backup.SmallState{At: at, Index: 1, Body: fmt.Append(nil, id)})
					}
				}
				return use(states)
			}
			c := &chain{t: t, read: func(_ context.Context, g *backup.Group, use func(io.Reader) error) error {
				mu.Lock()
				streams++
				mu.Unlock()
				return use(strings.NewReader(g.Name))
			}}
			r := must(backup.NewReader(strings.NewReader(string(c.add(job).files[0]))))
			written := 0
			for g, err := r.Next(); err != io.EOF; g, err = r.Next() {
				if state := must(io.ReadAll(r)); err != nil || string(state) != g.Name {
					t.Fatalf("%+v has the state %q: %v", g, state, err)
				}
				written++
			}
			if written != count || streams != test.streams || mostAsks != test.mostAsks {
				t.Errorf("%d states were written and %d streamed, and a group was asked for %d times", written, streams, mostAsks)
			}
		})
	}
}
