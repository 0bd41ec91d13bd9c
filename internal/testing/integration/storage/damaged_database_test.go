package storage_test

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

func TestTheRemedyForADatabaseThatIsDamagedAsAWhole(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	skipWaits(t, func(t *testing.T) {
		check := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		configs := make([]fleet.Config, 3)
		for i := range configs {
			configs[i] = fleet.Config{DataDir: t.TempDir(), Types: []group.Type{pageType}}
		}
		f, ctx, dir := fleettest.StartWith(t, configs...), t.Context(), configs[2].DataDir
		check(f.Node(0).AddConsensusGroup(ctx, "g", 3, pageType))
		_, err := write.Call(ctx, f.Node(0), "g", []byte("kept"))
		check(err)
		f.Stop(2)
		check(os.WriteFile(filepath.Join(dir, "node.db"), bytes.Repeat([]byte("noise"), 1<<15), 0o600))
		if _, err := fleet.Open(ctx, configs[2]); err == nil || !strings.Contains(err.Error(), "move the data folder away") {
			t.Fatalf("got %v", err)
		}

		check(os.Rename(dir, filepath.Join(t.TempDir(), "old")))
		f.Start(2)
		eventually(t, "the former node is forgotten as a problem advises", func() bool {
			s, _ := f.Node(0).Status(ctx)
			return slices.ContainsFunc(s.Problems, func(p view.Problem) bool {
				_, rest, advised := strings.Cut(p.Remedy, "fleetctl node forget ")
				node, _, _ := strings.Cut(rest, ";")
				return advised && f.Node(0).Forget(ctx, node, false) == nil
			})
		})
		eventually(t, "no problem, and the member on the new node has the state", func() bool {
			s, err := f.Node(0).Status(ctx)
			got, _ := read.Call(ctx, f.Node(2), "g", group.Local())
			return err == nil && len(s.Problems) == 0 && string(got) == "kept"
		})
	})
}
