package main

import (
	"os"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

func TestATestThatNeedsUnixIsReportedForWindows(t *testing.T) {
	integration.Only(t)
	dir := t.TempDir()
	err := os.CopyFS(dir, fstest.MapFS{
		"go.mod":    {Data: []byte("module m\ngo 1.24\n")},
		"go.work":   {Data: []byte("go 1.24\nuse .\n")}, // hides a workspace around the temporary directory
		"a_unix.go": {Data: []byte("//go:build unix\npackage m\nfunc kill() {}\n")},
		"a.go":      {Data: []byte("package m\n")},
		"a_test.go": {Data: []byte("package m\nfunc stop() { kill() }\n")},
	})
	if err != nil {
		t.Fatal(err)
	}
	if problems, err := check(dir, "linux", "./..."); err != nil || len(problems) > 0 {
		t.Errorf("for Linux: %q, %v", problems, err)
	}
	problems, err := check(dir, "windows", "./...")
	if err != nil || len(problems) != 1 || !strings.Contains(problems[0], "a_test.go:2:15: undefined: kill") {
		t.Errorf("for Windows: %q, %v", problems, err)
	}
}
