// Package releases holds today's code to what earlier releases stored and named.
//
// The top-level folder testdata has a folder for each release. The tests of this package open its data and compare its lists of
// names. testdata/add-release records such a folder: it copies this package into the source of the release and runs it there. So the
// package imports only what the newest release has.
package releases

import (
	"errors"
	"os"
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
