//go:build powerfail

package powerfail

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/node/deps"
	"github.com/raftfleet/raftfleet/internal/storage/rowstore"
	"github.com/raftfleet/raftfleet/internal/testing/rowload"
)

const rings, stepsOfCommand = 3, 10

var ring = rowload.NewRing(1, 1000, 500)

// A whole node keeps tables in Pebble. It has no peers that could make up for a loss.
func TestHazard275_RowsSurvivePowerFailures(t *testing.T) {
	long := duration(t) / 3
	p, cycles := &rowPlant{plant: newPlant(t, "^fast_commit")}, 0
	for start := time.Now(); time.Since(start) < long || cycles < 3; cycles++ {
		must(t, p.cycle(false))
	}
	t.Logf("%d power failures; acknowledged steps: %v", cycles, p.steps)
	if files, _ := filepath.Glob(filepath.Join(p.folder(), "rows", "*.sst")); len(files) == 0 {
		t.Error("no rows are on disk")
	}
}

// The control.
func TestMissingSyncsOfRowsAreNoticed(t *testing.T) {
	duration(t)
	p := &rowPlant{plant: newPlant(t, "^fast_commit")}
	for range 20 {
		if err := p.cycle(true); err != nil {
			// If the power fails during a flush, the store also has a file that it does not list, and reports the same loss when it opens.
			if !strings.Contains(err.Error(), "its rows on disk are missing") && !strings.Contains(err.Error(), "lacks rows that its snapshot needs") {
				t.Fatal(err)
			}
			return
		}
	}
	t.Fatal("the rows were never synced, and nobody noticed in 20 power failures")
}

type rowPlant struct {
	*plant
	steps [rings]int // that were acknowledged
}

// cycle starts a node, which checks all its rows, and cuts its power after some commands.
func (p *rowPlant) cycle(noSync bool) error {
	env := []string{childFolder + "=" + p.folder()}
	if noSync {
		env = append(env, childNoSync+"=1")
	}
	left, early := rings+p.rand.Intn(300), p.rand.Intn(6) == 0
	return p.runChild("TestChildWithRows", env, func(line string) (cut bool, err error) {
		if line == "opening" {
			time.Sleep(time.Duration(p.rand.Intn(20_000)) * time.Microsecond)
			return early, nil
		}
		var i, steps int
		if _, err := fmt.Sscanf(line, "S %d %d", &i, &steps); err != nil {
			return false, err
		}
		if steps != p.steps[i] && steps != p.steps[i]+stepsOfCommand {
			return false, fmt.Errorf("ring %d has made %d steps, and %d were acknowledged", i, steps, p.steps[i])
		}
		p.steps[i] = steps
		left--
		return left <= 0, nil
	})
}

// TestChildWithRows is not a test: it is the node whose power is cut.
func TestChildWithRows(t *testing.T) {
	dir := os.Getenv(childFolder)
	if dir == "" {
		t.Skip("only a child of the other tests")
	}
	fmt.Fprintln(os.Stderr, turnRings(t.Context(), dir))
	os.Exit(3)
}

func turnRings(ctx context.Context, dir string) error {
	node, err := fleet.OpenWith(ctx, fleet.Config{
		Name: "n1", DataDir: dir, Gossip: "127.0.0.1:0", Listen: "127.0.0.1:0", Insecure: true, Types: []group.Type{ring.Type},
		Logger: slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn})),
	}, deps.Node{Rows: func(o rowstore.Options) rowstore.Options {
		o.SpillBytes, o.Folder = 32<<10, childRows{o.Folder}
		return o
	}})
	if err == nil {
		err = node.Activate(ctx, "z")
	}
	if err != nil {
		return err
	}
	for i := range rings {
		steps, err := ring.Check.Call(ctx, node, fmt.Sprint("ring-", i))
		if err != nil {
			return err
		}
		say("S %d %d", i, steps)
	}
	failed := make(chan error)
	for i := range rings {
		go func() {
			for {
				steps, err := ring.Turn.Call(ctx, node, fmt.Sprint("ring-", i), stepsOfCommand)
				if err != nil {
					failed <- err
					return
				}
				say("S %d %d", i, steps)
			}
		}()
	}
	return errors.Join(<-failed, node.Err())
}

// childRows tells the parent when Pebble opens, and has the bug of the control.
type childRows struct{ rowstore.Folder }

func (f childRows) Open(events rowstore.Events) (rowstore.KV, error) {
	say("opening")
	kv, err := f.Folder.Open(events)
	if os.Getenv(childNoSync) != "" {
		kv = deafKV{kv}
	}
	return kv, err
}

type deafKV struct{ rowstore.KV }

func (deafKV) Sync() error { return nil }
