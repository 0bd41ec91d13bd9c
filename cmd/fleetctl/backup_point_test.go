package main

import (
	"bytes"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"filippo.io/age"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleetage"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/cluster/backup"
	"github.com/raftfleet/raftfleet/internal/cluster/backup/series"
	"github.com/raftfleet/raftfleet/internal/testing/testbed"
)

// writeSeries runs a fleet that gains the groups a, b and c, and returns a point after each.
func writeSeries(t *testing.T, b fleet.Backups) (points []view.BackupPoint) {
	b.Continuous = time.Second
	fleettest.Synctest(t, func(t *testing.T) {
		c := fleet.Config{Types: []group.Type{testbed.CounterType}, Logger: slog.New(slog.DiscardHandler), Backups: b}
		n := fleettest.StartOn(t, fleettest.Memory, c).Node(0)
		for _, name := range []string{"a", "b", "c"} {
			testbed.NoErrors(t, n.AddConsensusGroup(t.Context(), name, 1, testbed.CounterType))
			testbed.MustAdd(t, n, name, 1, 1)
			time.Sleep(5 * time.Second)
			s, err := n.Status(t.Context())
			testbed.NoErrors(t, err)
			points = append(points, *s.ContinuousBackup.Newest)
		}
	})
	return points
}

// useEmptyFleet points fleetctl at a real node.
func (s *stand) useEmptyFleet(t *testing.T) *fleet.Node {
	c := fleet.Config{Types: []group.Type{testbed.CounterType}, Logger: slog.New(slog.DiscardHandler)}
	c.Admin = "127.0.0.1:0"
	n := fleettest.StartWith(t, c).Node(0)
	s.env["FLEET_ADDR"] = n.AdminAddr()
	return n
}

func fileOf(t *testing.T, dir string, p view.BackupPoint) string {
	found, _ := filepath.Glob(filepath.Join(dir, "*-"+p.ID+"-*.point"))
	if len(found) != 1 {
		t.Fatalf("point %s has the files %q", p.ID, found)
	}
	return found[0]
}

func TestHazard490_ChoosingAPoint(t *testing.T) {
	s, dir := newStand(t), t.TempDir()
	n := s.useEmptyFleet(t)
	s.backup(exitNotFound, "no continuous backup", "ls", dir)
	s.backup(exitNotFound, "no point", "restore", dir)
	points := writeSeries(t, fleet.Backups{Dir: dir})
	first, second := points[0], points[1]
	s.backup(0, first.Series, "ls", dir)
	s.backup(0, second.ID+"\t"+exactTime(second.Start), "ls", dir, "--points")
	s.backup(0, "3 groups can be restored from point", "verify", dir)
	s.backup(0, "2 groups can be restored from point "+second.ID, "verify", dir, "--at", exactTime(second.End))
	s.backup(0, "1 group can be restored from point "+first.ID, "verify", fileOf(t, dir, first))
	s.backup(0, "using point "+first.ID, "restore", dir, "--at", exactTime(first.End.Add(time.Millisecond)),
		"--group", "a", "--dry-run")
	s.backup(0, "lacks 1 selected group, which no restore of it can bring back: b", "restore", dir,
		"--at", exactTime(first.End), "--group", "a", "--group", "b", "--dry-run")
	s.backup(0, "to restore this very point later, give --at ", "restore", dir, "--dry-run")
	s.backup(exitNotFound, "no such group", "restore", dir, "--at", exactTime(first.End), "--group", "b")
	s.backup(exitNotFound, "the oldest one ended at", "verify", dir, "--at", exactTime(first.End.Add(-time.Hour)))
	s.backup(0, "there is no point in between", "verify", dir, "--at", exactTime(first.End.Add(time.Hour)))
	s.backup(exitUsage, "--at and --series choose", "verify", "backup_test.go", "--at", "1m")
	s.backup(0, "\nb\tcounter\t", "inspect", dir)
	s.backup(0, "\na\tcounter\t", "inspect", dir, "--at", exactTime(second.End))
	_, out, _ := s.run("sql", "--backup", dir, "--at", exactTime(second.End), "SELECT count(*) FROM counter")
	if !strings.HasSuffix(out, "\n2\n") {
		t.Error(out)
	}
	early := exactTime(second.End.Add(-time.Microsecond))
	if _, _, errs := s.run("backup", "verify", dir, "--at", early); strings.Contains(errs, second.ID) {
		t.Errorf("a point was chosen before its end: %s", errs)
	}

	// A repeated restore keeps its point, and a restore of other groups does not.
	r, _, err := fleet.Backups{Dir: dir}.OpenPoint(t.Context(), view.PointOptions{At: second.End})
	testbed.NoErrors(t, err)
	all, err := io.ReadAll(r)
	testbed.NoErrors(t, err, r.Close())
	if _, err := n.Restore(t.Context(), bytes.NewReader(all[:len(all)/2]), view.RestoreOptions{}); err == nil {
		t.Fatal("half of a point was restored")
	}
	s.backup(exitRefused, "your flags choose another", "restore", dir, "--at", exactTime(first.End))
	s.backup(0, "1 group can be restored", "restore", dir, "--group", "c", "--dry-run")
	s.backup(0, "using point "+second.ID, "restore", dir)
	testbed.MustAdd(t, n, "b", 1, 2)
	s.backup(0, "keep their present states", "restore", dir, "--at", exactTime(second.End), "--group", "b")

	newer := filepath.Join(dir, first.End.Add(time.Hour).Format("20060102T150405Z")+"-a.backup")
	testbed.NoErrors(t, os.WriteFile(newer, nil, 0o600))
	s.backup(exitUsage, newer+" is newer", "restore", dir)
	testbed.NoErrors(t, os.Remove(newer))
	var final bytes.Buffer
	testbed.NoErrors(t, backup.WriteList(&final, backup.Head{ID: first.ID, Created: first.End.Add(time.Hour)}, nil))
	testbed.NoErrors(t, os.WriteFile(filepath.Join(dir, "final.backup"), final.Bytes(), 0o600))
	s.backup(exitUsage, "final.backup is newer", "verify", dir)
	testbed.NoErrors(t, os.Remove(filepath.Join(dir, "final.backup")))

	writeSeries(t, fleet.Backups{Dir: dir})
	s.backup(exitUsage, "choose one with --series", "restore", dir)
	s.backup(exitNotFound, "backup ls shows the series", "verify", dir, "--series", "unknown")
	s.backup(0, "using point "+first.ID, "verify", dir, "--series", first.Series, "--at", exactTime(first.End))
}

func TestADamagedPointNamesTheNewestIntactOne(t *testing.T) {
	s, dir, private := newStand(t), t.TempDir(), filepath.Join(t.TempDir(), "private")
	key, err := age.GenerateHybridIdentity()
	testbed.NoErrors(t, err)
	public, err := fleetage.ParseRecipients([]byte(key.Recipient().String()))
	testbed.NoErrors(t, err, os.WriteFile(private, []byte(key.String()), 0o600))
	s.useEmptyFleet(t)
	b := fleet.Backups{Dir: dir, Encrypter: public}
	writeSeries(t, b)
	s.backup(0, "all other points are intact", "verify", dir, "--all-points")
	s.backup(0, "3 groups can be restored", "verify", dir, "--identity", private)
	s.backup(exitUsage, "--identity", "restore", dir)

	// The newest point's parent is the last file with a change, so no point before that needs it.
	points, err := b.Points(t.Context())
	testbed.NoErrors(t, err)
	_, newest, _ := seriesFile(fileOf(t, dir, points[len(points)-1]))
	for points[len(points)-1].ID != newest.Parent {
		points = points[:len(points)-1]
	}
	path, intact := fileOf(t, dir, points[len(points)-1]), points[len(points)-2]
	content, err := os.ReadFile(path)
	testbed.NoErrors(t, err)
	flipped := []byte(string(content))
	flipped[len(flipped)-10]++
	for i, damage := range []func() error{
		func() error { return os.WriteFile(path, flipped, 0o600) },
		func() error { return os.WriteFile(path, content[:len(content)/2], 0o600) },
		func() error { return os.WriteFile(path, content[:60], 0o600) }, // within its head
		func() error { return os.WriteFile(path, nil, 0o600) },
		func() error { return os.Remove(path) },
	} {
		testbed.NoErrors(t, damage())
		remedy := "is " + intact.ID + ": give --at " + exactTime(intact.End)
		s.backup(exitUnhealthy, remedy, "verify", dir)
		s.backup(exitUnhealthy, remedy, "verify", dir, "--identity", private)
		if i > 0 { // the first damage hits only the envelope, which a restore does not need
			s.backup(exitUnhealthy, remedy, "restore", dir, "--identity", private)
		}
		if _, err := os.Stat(path); i > 0 && err == nil {
			s.backup(exitUnhealthy, remedy, "restore", path, "--identity", private)
		}
		s.backup(0, "can be restored", "verify", dir, "--at", exactTime(intact.End))
		s.backup(exitUnhealthy, "other points cannot", "verify", dir, "--at", exactTime(intact.End), "--all-points")
	}
	testbed.NoErrors(t, os.WriteFile(path, content[:len(content)/2], 0o600))
	s.backup(0, "warning: the newest intact point", "restore", dir, "--identity", private, "--partial", "--dry-run")
	s.backup(0, "groups restored", "restore", dir, "--identity", private, "--at", exactTime(intact.End))
}

func TestARepeatedRestoreMayGiveTheSameDuration(t *testing.T) {
	noon := time.Date(2026, 12, 29, 12, 0, 0, 0, time.UTC)
	l := new(series.Listing)
	for i, id := range []string{"older", "interrupted", "newer"} {
		l.Files = append(l.Files, series.File{Kind: series.Point, ID: id, End: noon.Add(time.Duration(i-1) * time.Minute)})
	}
	for choice, want := range map[pointChoice]bool{
		{at: noon.Add(time.Second)}:                  true,
		{at: noon.Add(time.Hour)}:                    false,
		{at: noon.Add(time.Hour), relative: true}:    true,
		{at: noon.Add(-time.Second), relative: true}: false,
	} {
		if got := choice.mayHaveChosen(l, l.Files[1]); got != want {
			t.Errorf("%+v: %t", choice, got)
		}
	}
}
