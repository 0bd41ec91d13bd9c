package storage_test

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

// A bit flips in the snapshot of a group that nobody calls. A scrub finds it, and the member is rebuilt.
func TestHazard140_AScrubFindsDamageAtRest(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	skipWaits(t, func(t *testing.T) {
		configs := make([]fleet.Config, 3)
		for i := range configs {
			configs[i] = fleet.Config{DataDir: t.TempDir(), Types: []group.Type{pageType},
				Defaults: group.Config{SleepAfter: 200 * time.Millisecond, UnloadAfter: 200 * time.Millisecond}}
		}
		configs[2].ScrubEvery = time.Second
		n, ctx := fleettest.StartWith(t, configs...).Node(0), t.Context()
		content := func(name string) []byte { return bytes.Repeat([]byte(name), 20<<10) }
		fileWith := func(name string) string {
			files, _ := filepath.Glob(filepath.Join(configs[1].DataDir, "snapshots", "*.snap"))
			if i := slices.IndexFunc(files, func(file string) bool { b, _ := os.ReadFile(file); return bytes.Contains(b, content(name)) }); i >= 0 {
				return files[i]
			}
			return ""
		}
		statusOf := func(name string) view.GroupStatus { s, _ := n.GroupStatus(ctx, name); return s }
		for _, name := range []string{"rotten", "intact"} {
			if err := n.AddConsensusGroup(ctx, name, 3, pageType); err != nil {
				t.Fatal(err)
			}
			if _, err := write.Call(ctx, n, name, content(name)); err != nil {
				t.Fatal(err)
			}
			eventually(t, name+" rests", func() bool { return fileWith(name) != "" && statusOf(name).Unloaded })
		}
		scrub := func() (s view.Scrub) {
			t.Helper()
			if err := n.Scrub(ctx, "n1"); err != nil {
				t.Fatal(err)
			}
			eventually(t, "the scrub ends", func() bool {
				var err error
				s, err = n.ScrubProgress(ctx, "n1")
				return err == nil && !s.Running
			})
			return s
		}
		if s := scrub(); s.Checked != 3 || s.Damaged+s.Unreadable != 0 || s.Bytes < 240<<10 || s.Ended.IsZero() {
			t.Errorf("without damage: %+v", s)
		}
		file := fileWith("rotten")
		b, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		b[len(b)/2] ^= 1
		if err := os.WriteFile(file, b, 0o600); err != nil {
			t.Fatal(err)
		}
		if s := scrub(); s.Damaged != 1 {
			t.Errorf("with damage: %+v", s)
		}
		eventually(t, "n1 has the state again", func() bool { return fileWith("rotten") != "" })
		if s := scrub(); s.Damaged != 0 {
			t.Errorf("after the repair: %+v", s)
		}
		eventually(t, "n2 has scrubbed by itself", func() bool { s, _ := n.ScrubProgress(ctx, "n2"); return !s.Ended.IsZero() })
	})
}
