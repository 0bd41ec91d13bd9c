// Package releases holds today's code to what earlier releases stored and named.
//
// The top-level folder testdata has a folder for each release. The tests of this package open its data and compare its lists of
// names. testdata/add-release records such a folder: it copies this package into the source of the release and runs it there. So the
// package imports only what the newest release has.
package releases

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// A Release is a folder of testdata.
type Release struct {
	Name   string // as release2
	Dir    string
	Commit string
}

// Recording returns the folder of the release that testdata/add-release records now, or "" in an ordinary test.
func Recording() string { return os.Getenv("RAFTFLEET_RECORD") }

// Root returns the top folder of the module.
func Root(t testing.TB) string {
	t.Helper()
	dir, err := os.Getwd()
	for ; err == nil && dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			return dir
		}
	}
	t.Fatal(errors.Join(errors.New("the test does not run in a module"), err))
	return ""
}

// All returns the releases from 2 on. Release 1 has no place here: its data needs a migration, which has its own tests.
func All(t testing.TB) []Release {
	t.Helper()
	dirs, err := filepath.Glob(filepath.Join(Root(t), "testdata", "release[0-9]*"))
	if err != nil {
		t.Fatal(err)
	}
	var all []Release
	for _, dir := range dirs {
		name := filepath.Base(dir)
		if name == "release1" {
			continue
		}
		commit, err := os.ReadFile(filepath.Join(dir, "commit"))
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, Release{name, dir, strings.TrimSpace(string(commit))})
	}
	if len(all) == 0 {
		t.Fatal("the top-level folder testdata has no release")
	}
	return all
}

// From returns the releases from a number on.
func From(t testing.TB, first int) []Release {
	t.Helper()
	return slices.DeleteFunc(All(t), func(r Release) bool {
		number, _ := strconv.Atoi(strings.TrimPrefix(r.Name, "release"))
		return number < first
	})
}

// Build builds a program of the release from the git history, such as ./cmd/fleetd, and returns its path. It skips the test in a source
// archive, and in a shallow clone that lacks the commit. The directories in todays, relative to the module's root,
// replace those of the release.
func (r Release) Build(t testing.TB, program string, todays ...string) string {
	t.Helper()
	root, source := Root(t), t.TempDir()
	if _, err := os.Stat(filepath.Join(root, ".git")); errors.Is(err, os.ErrNotExist) {
		t.Skipf("%s is built from commit %s, and this copy of the source has no git history", r.Name, r.Commit)
	}
	archive, err := run(root, nil, "git", "archive", r.Commit)
	if err != nil {
		if shallow, _ := run(root, nil, "git", "rev-parse", "--is-shallow-repository"); string(shallow) == "true\n" {
			t.Skipf("%s is built from commit %s, which this shallow clone lacks: run git fetch --unshallow", r.Name, r.Commit)
		}
		t.Fatal(err)
	}
	if _, err := run(source, archive, "tar", "-xf", "-"); err != nil {
		t.Fatal(err)
	}
	for _, dir := range todays {
		to := filepath.Join(source, dir)
		if err := errors.Join(os.RemoveAll(to), os.CopyFS(to, os.DirFS(filepath.Join(root, dir)))); err != nil {
			t.Fatal(err)
		}
	}
	binary := filepath.Join(t.TempDir(), filepath.Base(program))
	if _, err := run(source, nil, "go", "build", "-buildvcs=false", "-o", binary, program); err != nil {
		t.Fatal(err)
	}
	return binary
}

func run(dir string, in []byte, program string, args ...string) ([]byte, error) {
	var errs bytes.Buffer
	cmd := exec.Command(program, args...)
	cmd.Dir, cmd.Stdin, cmd.Stderr = dir, bytes.NewReader(in), &errs
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("%s: %w\n%s", cmd, err, &errs)
	}
	return out, nil
}
