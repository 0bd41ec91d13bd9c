package releases

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

func TestAProgramIsBuiltAgainOnlyIfItsInputsChange(t *testing.T) {
	integration.Only(t)
	root := t.TempDir()
	output := func(program string, args ...string) string {
		t.Helper()
		out, err := run(root, nil, program, args...)
		must(t, err)
		return strings.TrimSpace(string(out))
	}
	t.Setenv("GOCACHE", output("go", "env", "GOCACHE"))
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	must(t, os.CopyFS(root, fstest.MapFS{
		"go.mod":      {Data: []byte("module m\ngo 1.26\n")},
		"say/main.go": {Data: []byte(`package main; import ("fmt"; "m/word"); func main() { fmt.Print(word.Is) }`)},
		"word/old.go": {Data: []byte(`package word; const Is = "released"`)},
	}))
	output("git", "init")
	output("git", "add", ".")
	r := Release{Name: "sample", Commit: output("git", "write-tree")}
	t.Chdir(root)

	first := r.Build(t, "./say")
	before, err := os.Stat(first)
	must(t, err)
	after, err := os.Stat(r.Build(t, "./say"))
	must(t, err)
	if said := output(first); said != "released" || !os.SameFile(before, after) {
		t.Errorf("the program says %q, and was kept: %t", said, os.SameFile(before, after))
	}

	must(t, os.Remove(filepath.Join(root, "word", "old.go")))
	for _, word := range []string{"today", "tomorrow"} {
		text := `package word; const Is = "` + word + `"`
		must(t, os.WriteFile(filepath.Join(root, "word", "new.go"), []byte(text), 0o600))
		if said := output(r.Build(t, "./say", "./word")); said != word {
			t.Errorf("the program says %q, not %q", said, word)
		}
	}

	t.Setenv("GOFLAGS", output("go", "env", "GOFLAGS")+" -tags=other")
	if r.Build(t, "./say") == first {
		t.Error("other flags give the same program")
	}
}
