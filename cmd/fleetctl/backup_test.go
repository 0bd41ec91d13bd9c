package main

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi/admintest"
	"github.com/raftfleet/raftfleet/internal/cluster/backup"
)

func TestBackupAndRestore(t *testing.T) {
	s := newStand(t)
	dir := t.TempDir()
	monday, tuesday := filepath.Join(dir, "monday.backup"), filepath.Join(dir, "tuesday.backup")
	if out := s.ok("backup", "create", monday); !strings.Contains(out, "has 2 groups with 11 bytes: "+monday) {
		t.Error(out)
	}
	s.node.Do(func(n *admintest.Node) { n.Groups[1].Commit++ })
	if out := s.ok("backup", "create", "--since", monday, tuesday); !strings.Contains(out, "1 group did not change since backup 0000000000000001: keep it too") {
		t.Error(out)
	}
	if code, out, _ := s.run("backup", "inspect", tuesday); code != 0 || !strings.Contains(out, "orders\tcounter\t0000000000000002\t17\t6\tbase") || !strings.Contains(out, "stock\tkv\t0000000000000003\t18\t5\there") {
		t.Errorf("%d\n%s", code, out)
	}
	if out := s.ok("backup", "verify", tuesday); out != "2 groups can be restored from "+tuesday+" and "+monday+"\n" {
		t.Error(out)
	}
	s.asked("Backup []   false", "Backup []   true")
	if out := s.ok("backup", "restore", tuesday); out != "2 groups restored\n" {
		t.Error(out)
	}
	if out := s.ok("backup", "restore", monday, tuesday, "--group", "orders", "--as", "old-orders"); out != "1 group restored\n" {
		t.Error(out)
	}
	s.asked("Restore []  false false", "Restore [orders] old-orders false false")
	if out := s.ok("backup", "restore", monday, "--pause-effects"); !strings.Contains(out, "effects are paused") {
		t.Error(out)
	}
	for _, verb := range []string{"accept", "resume-effects"} {
		if code, _, errs := s.run("backup", verb); code != exitUsage || !strings.Contains(errs, "add -y") {
			t.Errorf("%s: %d %s", verb, code, errs)
		}
		s.ok("backup", verb, "-y")
	}
	s.asked("Restore []  false true", "AcceptRestore", "ResumeEffects")

	// The command says what is missing.
	for _, c := range []struct {
		args []string
		code int
		want string
	}{
		{[]string{"create", monday}, exitUsage, "exists"},
		{[]string{"create", filepath.Join(dir, "missing", "x")}, exitUsage, "no such file or directory"},
		{[]string{"create", "--since", filepath.Join(dir, "x"), "y"}, exitUsage, "no such file"},
		{[]string{"restore", tuesday, "--group", "other"}, exitNotFound, "no such group"},
		{[]string{"restore", tuesday, "--as", "other"}, exitUsage, "--group"},
		{[]string{"inspect", "backup_test.go"}, exitUsage, "not a backup"},
	} {
		if code, _, errs := s.run(append([]string{"backup"}, c.args...)...); code != c.code || !strings.Contains(errs, c.want) {
			t.Errorf("%q: exit %d, %s", c.args, code, errs)
		}
	}
	if err := os.Remove(monday); err != nil {
		t.Fatal(err)
	}
	if code, _, errs := s.run("backup", "restore", tuesday); code != exitUsage || !strings.Contains(errs, "has only what changed since backup 0000000000000001 of 2026-01-02") {
		t.Errorf("%d %s", code, errs)
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) != 1 {
		t.Errorf("files are left over: %v, %v", left, err)
	}
}

func TestBackupIsIncomplete(t *testing.T) {
	s := newStand(t)
	file := filepath.Join(t.TempDir(), "b")
	s.node.Do(func(n *admintest.Node) { n.Fail["state of stock"] = errors.New("it has no leader") })
	if code, _, errs := s.run("backup", "create", file); code != exitUnhealthy || !strings.Contains(errs, "the state of 1 group is missing: stock (it has no leader)") {
		t.Errorf("%d %s", code, errs)
	}
	if code, _, errs := s.run("backup", "restore", file); code != exitUnhealthy || !strings.Contains(errs, "could not be read when the backup was made: stock") {
		t.Errorf("%d %s", code, errs)
	}
	code, out, errs := s.run("backup", "restore", file, "--partial")
	if code != 0 || out != "1 group restored\n" || !strings.Contains(errs, "warning: only 1 group can be restored") {
		t.Errorf("%d %s %s", code, out, errs)
	}

	// If the node gives up, no file is left.
	s.node.Do(func(n *admintest.Node) { n.Fail["backup"] = errors.New("the node stops") })
	if code, _, errs := s.run("backup", "create", file+"2"); code != exitError || !strings.Contains(errs, "the node stops") {
		t.Errorf("%d %s", code, errs)
	}
	if _, err := os.Stat(file + "2"); !errors.Is(err, os.ErrNotExist) {
		t.Error(err)
	}
}

func TestBackupThroughAPipe(t *testing.T) {
	s := newStand(t)
	code, out, errs := s.run("backup", "create", "-")
	if code != 0 || !strings.Contains(errs, "has 2 groups") {
		t.Fatalf("%d %s", code, errs)
	}
	file := filepath.Join(t.TempDir(), "b")
	if err := os.WriteFile(file, []byte(out), 0o600); err != nil {
		t.Fatal(err)
	}
	s.ok("backup", "verify", file)

	b := []byte(out)
	b[len(b)/2] ^= 1
	if err := os.WriteFile(file, b[:len(b)-3], 0o600); err != nil {
		t.Fatal(err)
	}
	if code, _, errs := s.run("backup", "verify", file); code != exitUnhealthy || !strings.Contains(errs, "the end of the backup is damaged or missing") {
		t.Errorf("%d %s", code, errs)
	}
}

func TestASecondKeepSaysWhatItReplaces(t *testing.T) {
	s := newStand(t)
	s.node.Do(func(n *admintest.Node) {
		n.Kept = []view.Archive{{Name: "orders", GroupID: 5, Removed: admintest.Began}}
	})
	const warning = "replaces the state that was kept of group orders on 2026-01-02"
	if code, _, errs := s.run("group", "rm", "orders", "--keep"); code != exitUsage || !strings.Contains(errs, warning) {
		t.Errorf("%d %s", code, errs)
	}
	if code, _, errs := s.run("group", "rm", "orders", "--keep", "-y"); code != 0 || !strings.Contains(errs, warning) {
		t.Errorf("%d %s", code, errs)
	}
	if code, _, errs := s.run("group", "rm", "stock", "--keep", "-y"); code != 0 || errs != "" {
		t.Errorf("%d %s", code, errs)
	}
}

func TestADisturbedBackupIsRepeatedAndAnUnconfirmedOneReported(t *testing.T) {
	disturbed := backup.Verdict{Checked: true, Unconfirmed: []string{"node b may have run"}, Disturbed: true}
	for disturbances, want := range map[int]int{backup.Attempts - 1: exitDone, backup.Attempts: exitUnhealthy} {
		s, file := newStand(t), filepath.Join(t.TempDir(), "monday.backup")
		s.node.Do(func(n *admintest.Node) { n.Verdicts = slices.Repeat([]backup.Verdict{disturbed}, disturbances) })
		for _, c := range []struct {
			verb string
			code int
		}{{"create", want}, {"verify", want}, {"inspect", exitDone}, {"restore", exitDone}} {
			code, _, errs := s.run("backup", c.verb, file)
			if code != c.code || strings.Contains(errs, "unconfirmed: node b may have run") != (want != exitDone) {
				t.Errorf("after %d disturbances, %s: exit %d, %s", disturbances, c.verb, code, errs)
			}
		}
	}
}

func TestADisturbedIncrementalBackupIsRepeated(t *testing.T) {
	s, dir := newStand(t), t.TempDir()
	monday, tuesday := filepath.Join(dir, "monday.backup"), filepath.Join(dir, "tuesday.backup")
	s.ok("backup", "create", monday)
	s.node.Do(func(n *admintest.Node) {
		n.Verdicts = []backup.Verdict{{Checked: true, Unconfirmed: []string{"node b may have run"}, Disturbed: true}}
	})
	if out := s.ok("backup", "create", "--since", monday, tuesday); !strings.Contains(out, "backup 0000000000000003 has") {
		t.Errorf("create says %q", out)
	}
	s.ok("backup", "verify", tuesday)
}

func TestADisturbedBackupStaysIfItsSuccessorFails(t *testing.T) {
	in, path := new(storage), filepath.Join(t.TempDir(), "monday.backup")
	previous := ""
	for _, c := range []struct {
		text, want string
		err        error
	}{{"first", "first", nil}, {"second", "first", errors.New("no quorum")}, {"third", "third", nil}} {
		_, err := in.write(path, previous, func(w io.Writer) error {
			_, err := io.WriteString(w, c.text)
			return errors.Join(err, c.err)
		})
		if got, _ := os.ReadFile(path); !errors.Is(err, c.err) || string(got) != c.want {
			t.Errorf("after the %s attempt, the file has %q; %v", c.text, got, err)
		}
		previous = path
	}
}

func TestVerifyWarnsOfABackupWithoutAVerdict(t *testing.T) {
	s, dir := newStand(t), t.TempDir()
	s.node.Do(func(n *admintest.Node) { n.Verdicts = []backup.Verdict{{}, {Checked: true}} })
	for _, c := range []struct {
		name  string
		older bool
	}{{"release4", true}, {"new", false}} {
		file := filepath.Join(dir, c.name)
		s.ok("backup", "create", file)
		if code, _, errs := s.run("backup", "verify", file); code != exitDone || strings.Contains(errs, "an older release") != c.older {
			t.Errorf("verify %s: exit %d, %s", c.name, code, errs)
		}
	}
}
