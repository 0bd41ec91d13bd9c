package storage_test

import (
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"filippo.io/age"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleetage"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/cluster/backup/series"
	"github.com/raftfleet/raftfleet/internal/testing/testbed"
)

func startContinuous(t *testing.T, b fleet.Backups, nodes int) *fleettest.Fleet {
	c := fleet.Config{Types: []group.Type{testbed.CounterType}, Logger: slog.New(slog.DiscardHandler), Backups: b}
	return fleettest.StartOn(t, fleettest.Memory, slices.Repeat([]fleet.Config{c}, nodes)...)
}

// awaitPoint returns the status of the backup once a node knows a point that has everything up to now.
func awaitPoint(t *testing.T, n *fleet.Node) (b *view.ContinuousBackup) {
	t.Helper()
	for since := time.Now(); time.Since(since) < time.Minute; time.Sleep(time.Second) {
		s, _ := n.Status(t.Context())
		if b = s.ContinuousBackup; b != nil && b.Newest != nil && b.Newest.Start.After(since) {
			return b
		}
	}
	t.Fatalf("there is no new point after a minute: %+v", b)
	return nil
}

func TestHazard490_AContinuousBackupOutlastsItsWriterAndItsFleet(t *testing.T) {
	b := fleet.Backups{Dir: t.TempDir(), Continuous: 5 * time.Second}
	fleettest.Synctest(t, func(t *testing.T) {
		lost := startContinuous(t, b, 3)
		testbed.NoErrors(t, lost.Node(0).AddConsensusGroup(t.Context(), "g", 3, testbed.CounterType))
		testbed.MustAdd(t, lost.Node(0), "g", 1, 1)
		first := awaitPoint(t, lost.Node(0))

		writer := slices.IndexFunc(lost.Nodes(), func(n *fleet.Node) bool { return n.Name() == first.Writer })
		survivor := lost.Node((writer + 1) % 3)
		lost.Stop(writer)
		testbed.MustAdd(t, survivor, "g", 1, 2)
		second := awaitPoint(t, survivor)
		lost.Stop((writer+1)%3, (writer+2)%3)
		bases, _ := filepath.Glob(filepath.Join(b.Dir, "*.base"))
		full, _ := filepath.Glob(filepath.Join(b.Dir, "*.backup"))
		if second.Writer == first.Writer || len(bases) != 1 || len(full) != 0 {
			t.Errorf("%s and %s have written the bases %q and the full backups %q", first.Writer, second.Writer, bases, full)
		}

		n := startContinuous(t, b, 3).Node(0)
		time.Sleep(3 * b.Continuous) // it must not begin a series of empty points
		restore := func(point view.PointOptions, o view.RestoreOptions) {
			t.Helper()
			r, _, err := b.OpenPoint(t.Context(), point)
			testbed.NoErrors(t, err)
			defer r.Close()
			_, err = n.Restore(t.Context(), r, o)
			testbed.NoErrors(t, err)
		}
		restore(view.PointOptions{}, view.RestoreOptions{})
		testbed.MustAdd(t, n, "g", 0, 2)

		third, old := awaitPoint(t, n), view.PointOptions{At: first.Newest.End, Series: first.Newest.Series}
		if _, _, err := b.OpenPoint(t.Context(), view.PointOptions{}); !errors.Is(err, group.ErrInvalidArgument) {
			t.Errorf("with two series: %v", err)
		}
		restore(old, view.RestoreOptions{Selection: view.Selection{Names: []string{"g"}}, As: "before"})
		testbed.MustAdd(t, n, "before", 0, 1)

		testbed.NoErrors(t, os.Remove(bases[0]))
		_, _, missing := b.OpenPoint(t.Context(), old)
		points, err := b.Points(t.Context())
		if !errors.Is(missing, fs.ErrNotExist) || err != nil || len(points) == 0 || points[0].Series != third.Newest.Series {
			t.Errorf("without the old base: %v; the points are %v, %v", missing, points, err)
		}
	})
}

func TestTheChainOfAnIdleFleetDoesNotGrow(t *testing.T) {
	b := fleet.Backups{Dir: t.TempDir(), Continuous: 2 * time.Second}
	fleettest.Synctest(t, func(t *testing.T) {
		n := startContinuous(t, b, 3).Node(0)
		testbed.NoErrors(t, n.AddConsensusGroup(t.Context(), "g", 3, testbed.CounterType))
		testbed.MustAdd(t, n, "g", 1, 1)
		var chains [2][]series.File
		for i := range chains {
			time.Sleep(30 * time.Second)
			sizes, err := series.Dir(b.Dir).List(t.Context())
			testbed.NoErrors(t, err)
			l := series.Split(sizes)[0]
			newest, _ := l.At(time.Time{}, nil)
			chains[i], _ = l.Chain(newest)
		}
		before, after := chains[0], chains[1]
		if len(after) != len(before) || after[0] == before[0] || after[0].Size > 2048 {
			t.Errorf("the chain was %+v, and is now %+v", before, after)
		}
	})
}

func TestSettingsOfContinuousBackups(t *testing.T) {
	for want, b := range map[string]fleet.Backups{
		"needs a place": {Continuous: time.Second},
		"100ms to 1h":   {Dir: "backups", Continuous: -time.Second},
		"at least 1m":   {Dir: "backups", Continuous: time.Second, Window: time.Second},
	} {
		err := fleet.Config{InMemory: true, Backups: b}.Validate()
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: %v", b, err)
		}
	}
	b := fleet.Backups{Dir: t.TempDir(), Continuous: 10 * time.Second, Every: time.Minute}
	fleettest.Synctest(t, func(t *testing.T) {
		registry := prometheus.NewRegistry()
		c := fleet.Config{Types: []group.Type{testbed.CounterType}, Backups: b, Registerer: registry}
		n := fleettest.StartOn(t, fleettest.Memory, c).Node(0)
		testbed.NoErrors(t, n.AddConsensusGroup(t.Context(), "g", 1, testbed.CounterType))
		time.Sleep(2 * time.Minute)
		point := awaitPoint(t, n).Newest
		metrics, err := registry.Gather()
		testbed.NoErrors(t, err)
		var shown time.Time
		for _, m := range metrics {
			if m.GetName() == "raftfleet_backup_point_timestamp_seconds" {
				shown = time.Unix(0, int64(m.Metric[0].Gauge.GetValue()*1e9))
			}
		}
		full, _ := filepath.Glob(filepath.Join(b.Dir, "*.backup"))
		if len(full) == 0 || shown.Sub(point.Start).Abs() > b.Continuous+time.Second {
			t.Errorf("the full backups are %q, and the metric shows %s for %+v", full, shown, point)
		}
	})
}

func TestAWriterContinuesOnlyAChainWithItsOwnKeys(t *testing.T) {
	for name, wantBases := range map[string]int{"same keys": 1, "other keys": 2} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			var key *age.HybridIdentity
			configs, private := make([]fleet.Config, 3), make(map[string]string)
			for i := range configs {
				var err error
				if key == nil || wantBases > 1 {
					key, err = age.GenerateHybridIdentity()
					testbed.NoErrors(t, err)
				}
				public, err := fleetage.ParseRecipients([]byte(key.Recipient().String()))
				testbed.NoErrors(t, err)
				configs[i] = fleet.Config{
					Name: strconv.Itoa(i), Types: []group.Type{testbed.CounterType}, Logger: slog.New(slog.DiscardHandler),
					Backups: fleet.Backups{Dir: dir, Continuous: 5 * time.Second, Encrypter: public},
				}
				private[configs[i].Name] = key.String()
			}
			fleettest.Synctest(t, func(t *testing.T) {
				lost := fleettest.StartOn(t, fleettest.Memory, configs...)
				testbed.NoErrors(t, lost.Node(0).AddConsensusGroup(t.Context(), "a", 3, testbed.CounterType))
				testbed.MustAdd(t, lost.Node(0), "a", 1, 1)
				first, err := strconv.Atoi(awaitPoint(t, lost.Node(0)).Writer)
				testbed.NoErrors(t, err)
				lost.Stop(first)
				keys, err := fleetage.ParseIdentities([]byte(private[awaitPoint(t, lost.Node((first+1)%3)).Writer]))
				testbed.NoErrors(t, err)
				r, _, err := fleet.Backups{Dir: dir}.OpenPoint(t.Context(), view.PointOptions{Decrypt: keys.Decrypt})
				testbed.NoErrors(t, err)
				defer r.Close()
				n := startContinuous(t, fleet.Backups{}, 1).Node(0)
				_, err = n.Restore(t.Context(), r, view.RestoreOptions{})
				testbed.NoErrors(t, err)
				testbed.MustAdd(t, n, "a", 1, 2)
			})
			if bases, _ := filepath.Glob(filepath.Join(dir, "*.base")); len(bases) != wantBases {
				t.Errorf("the bases are %q, want %d", bases, wantBases)
			}
		})
	}
}

func TestAContinuousBackupRefusesTheURLOfAnotherProvider(t *testing.T) {
	b := fleet.Backups{Dir: "gs://bucket/shop", Continuous: time.Second}
	if _, err := fleet.Open(t.Context(), fleet.Config{InMemory: true, Backups: b}); err == nil ||
		!strings.Contains(err.Error(), "S3 API") {
		t.Fatal(err)
	}
}
