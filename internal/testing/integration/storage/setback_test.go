package storage_test

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/storage/rollback"
	"github.com/raftfleet/raftfleet/internal/storage/wal"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

// copyPart copies node.db or a folder of a data folder to another one, in the place of what is there.
func copyPart(t *testing.T, part, from, to string) {
	t.Helper()
	from, to = filepath.Join(from, part), filepath.Join(to, part)
	err := os.RemoveAll(to)
	if b, notAFile := os.ReadFile(from); notAFile == nil {
		err = errors.Join(err, os.WriteFile(to, b, 0o600))
	} else {
		err = errors.Join(err, os.CopyFS(to, os.DirFS(from)))
	}
	if err != nil {
		t.Fatal(err)
	}
}

// damageLog flips a bit wherever the log of a data folder has a text.
func damageLog(t *testing.T, dir string, text []byte) {
	t.Helper()
	segments, _ := filepath.Glob(filepath.Join(dir, "wal", "*.wal"))
	flipped, found := slices.Concat([]byte{text[0] ^ 1}, text[1:]), false
	for _, name := range segments {
		b, err := os.ReadFile(name)
		if err == nil && bytes.Contains(b, text) {
			found, err = true, os.WriteFile(name, bytes.ReplaceAll(b, text, flipped), 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if !found {
		t.Fatalf("no %q in the log", text)
	}
}

// One part of one of three folders is put back from a copy that is older than a restart, than half of the groups, and than the last
// commands, or its log is damaged. The node starts and says so. Once its members are rebuilt, they have every command, and another node may stop.
func TestHazard139_APartOfAFolderIsSetBack(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	for _, c := range []struct {
		name, part string
		writes     int // of 100 KiB to each group, after the copy
	}{
		{"node.db", "node.db", 2},
		{"node.db with a checkpoint of segments that are gone", "node.db", 150},
		{"the log", "wal", 2},
		{"a damaged log", "", 2},
		{"the snapshots", "snapshots", 2},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			skipWaits(t, func(t *testing.T) {
				configs := make([]fleet.Config, 3)
				for i := range configs {
					configs[i] = fleet.Config{DataDir: t.TempDir(), Types: []group.Type{pageType},
						Defaults: group.Config{SleepAfter: 200 * time.Millisecond, UnloadAfter: 200 * time.Millisecond}}
				}
				f, names, ctx := fleettest.StartWith(t, configs...), []string{"old 1", "old 2", "new 1", "new 2"}, t.Context()
				content := func(name string, round int) []byte {
					return fmt.Appendf(bytes.Repeat([]byte{byte(round)}, 100<<10), "%s %d", name, round)
				}
				fill := func(names []string, first, last int) {
					for _, name := range names {
						if err := f.Node(0).AddConsensusGroup(ctx, name, 3, pageType); err != nil && !errors.Is(err, fleet.ErrGroupExists) {
							t.Fatal(err)
						}
						for round := first; round <= last; round++ {
							if _, err := write.Call(ctx, f.Node(0), name, content(name, round)); err != nil {
								t.Fatal(err)
							}
						}
					}
					for _, name := range names {
						eventually(t, "a snapshot file of "+name+" on n1", func() bool {
							_, _ = write.Call(ctx, f.Node(0), name, content(name, last)) // until the log is long enough
							files, _ := filepath.Glob(filepath.Join(configs[1].DataDir, "snapshots", "*.snap"))
							return slices.ContainsFunc(files, func(file string) bool {
								b, _ := os.ReadFile(file)
								return bytes.Contains(b, content(name, last))
							})
						})
					}
					eventually(t, "a group that is unloaded", func() bool {
						s, _ := f.Node(0).GroupStatus(ctx, names[0])
						return s.Unloaded
					})
				}
				old := t.TempDir()
				fill(names[:2], 0, 0)
				f.Stop(1)
				if c.part != "" {
					copyPart(t, c.part, configs[1].DataDir, old)
				}
				f.Start(1)
				fill(names, 1, c.writes)
				f.Stop(1)
				if c.part != "" {
					copyPart(t, c.part, old, configs[1].DataDir)
				} else {
					damageLog(t, configs[1].DataDir, []byte("old 1 1"))
				}
				f.Start(1)

				if said := len(eventsOf(t, f.Nodes()[1:2], "folder_set_back")) > 0; said != (c.part != "snapshots") {
					t.Errorf("that the folder was set back is an event: %v", said)
				}
				for _, name := range names {
					eventually(t, "an intact member of "+name+" on n1", func() bool {
						got, err := read.Call(ctx, f.Node(0), name)
						if err == nil && !bytes.Equal(got, content(name, c.writes)) {
							t.Fatalf("%s has lost an acknowledged command", name)
						}
						if _, err := write.Call(ctx, f.Node(0), name, content(name, c.writes)); err != nil { // wakes all members
							return false
						}
						s, err := f.Node(0).GroupStatus(ctx, name)
						return err == nil && len(s.Members) == 3 && !slices.ContainsFunc(s.Members, func(m view.Member) bool {
							return m.Failed != "" || m.Unresponsive || m.Role == "learner" || m.Lag > 0
						})
					})
				}
				eventually(t, "three voters of the catalog, and no problem", func() bool {
					s, err := f.Node(1).Status(ctx)
					check, unchecked := f.Node(1).Check(ctx, "n2")
					return err == nil && len(s.Problems) == 0 && unchecked == nil && !check.Critical
				})
				f.Stop(2)
				for _, name := range names {
					if got, err := read.Call(ctx, f.Node(1), name); err != nil || !bytes.Equal(got, content(name, c.writes)) {
						t.Errorf("%s without n2: %d bytes, %v", name, len(got), err)
					}
				}
			})
		})
	}
}

// A node without others cannot rebuild anything. It refuses to start until the right file is back, or an operator accepts the loss.
func TestHazard139_ANodeThatIsAloneRefusesAnOldDatabase(t *testing.T) {
	t.Parallel()
	cfg, old, right := testConfig(t, "n1"), t.TempDir(), t.TempDir()
	cfg.Types, cfg.SnapshotOnClose = []group.Type{pageType}, -1 // the command stays in the log
	run := func(do func(*fleet.Node) error) {
		t.Helper()
		n := activate(t, "z", cfg)
		if err := errors.Join(do(n), n.Close()); err != nil {
			t.Fatal(err)
		}
	}
	run(func(n *fleet.Node) error { return n.AddConsensusGroup(t.Context(), "g", 1, pageType) })
	copyPart(t, "node.db", cfg.DataDir, old)
	run(func(n *fleet.Node) error { _, err := write.Call(t.Context(), n, "g", []byte("new")); return err })
	copyPart(t, "node.db", cfg.DataDir, right)
	copyPart(t, "node.db", old, cfg.DataDir)
	if _, err := fleet.Open(t.Context(), cfg); !errors.Is(err, rollback.ErrAlone) || !strings.Contains(err.Error(), "node.db is older than the log") {
		t.Fatalf("got %v", err)
	}
	hasAll := func(n *fleet.Node) error {
		got, err := read.Call(t.Context(), n, "g")
		if err == nil && string(got) != "new" {
			err = fmt.Errorf("the group has %q", got)
		}
		return err
	}
	copyPart(t, "node.db", right, cfg.DataDir)
	run(hasAll)
	copyPart(t, "node.db", old, cfg.DataDir)
	cfg.Restored = "accepted"
	run(hasAll) // the log has the command
	run(hasAll)
}

// It does not give up a damaged log either, also not on an operator's word, and changes nothing.
func TestANodeThatIsAloneKeepsADamagedLog(t *testing.T) {
	t.Parallel()
	cfg := testConfig(t, "n1")
	cfg.Types = []group.Type{pageType}
	n := activate(t, "z", cfg)
	err := n.AddConsensusGroup(t.Context(), "g", 1, pageType)
	for _, text := range []string{"the first", "the second"} {
		_, failed := write.Call(t.Context(), n, "g", []byte(text))
		err = errors.Join(err, failed)
	}
	if err := errors.Join(err, n.Close()); err != nil {
		t.Fatal(err)
	}
	damageLog(t, cfg.DataDir, []byte("the first"))
	for _, cfg.Restored = range []string{"", "accepted"} {
		if _, err := fleet.Open(t.Context(), cfg); !errors.Is(err, wal.ErrCorrupt) {
			t.Fatalf("Restored %q: %v", cfg.Restored, err)
		}
	}
	damageLog(t, cfg.DataDir, []byte("uhe first")) // back
	cfg.Restored = ""
	if got, err := read.Call(t.Context(), activate(t, "z", cfg), "g"); err != nil || string(got) != "the second" {
		t.Errorf("%q, %v", got, err)
	}
}
