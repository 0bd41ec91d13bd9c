package releases

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
)

// building lets one test build at a time. The programs of a release have most packages in common, and two go commands
// would both compile them.
var building sync.Mutex

// Build builds a program of the release from the git history, such as ./cmd/fleetd, and returns its path. It skips the test in a source
// archive, and in a shallow clone that lacks the commit. The directories in todays, relative to the module's root,
// replace those of the release.
//
// The program is built once on each machine, and kept below raftfleet in the user's cache directory. Other tests may be
// running it, so the caller must not change it.
func (r Release) Build(t testing.TB, program string, todays ...string) string {
	t.Helper()
	building.Lock()
	defer building.Unlock()
	root := Root(t)
	cache, err := os.UserCacheDir()
	must(t, err)
	cache = filepath.Join(cache, "raftfleet", r.Commit)
	// Without -trimpath, the programs of a release share Go's build cache only if their source stays in one place.
	source := filepath.Join(cache, "source")
	createOnce(t, source, func(path string) { r.unpackSource(t, root, path) })

	settings := []string{"env", "GOVERSION", "GOOS", "GOARCH", "GOFLAGS", "GOEXPERIMENT", "CGO_ENABLED"}
	inputs, err := run(source, nil, "go", settings...)
	must(t, err)
	command := []string{"build", "-buildvcs=false"}
	inputs = fmt.Appendf(inputs, "%q %q %q\n", command, program, todays)
	replace := make(map[string]string)
	for _, dir := range todays {
		for _, name := range filesBelow(t, source, dir) {
			replace[filepath.Join(source, name)] = "" // removed, unless it still exists today
		}
		for _, name := range filesBelow(t, root, dir) {
			replace[filepath.Join(source, name)] = filepath.Join(root, name)
			text, err := os.ReadFile(filepath.Join(root, name))
			must(t, err)
			inputs = fmt.Appendf(inputs, "%q %q\n", name, text)
		}
	}
	key := sha256.Sum256(inputs)
	binary := filepath.Join(cache, fmt.Sprintf("%x", key[:8]), filepath.Base(program))
	createOnce(t, binary, func(path string) {
		overlay := filepath.Join(t.TempDir(), "overlay.json")
		text, err := json.Marshal(map[string]any{"Replace": replace})
		must(t, errors.Join(err, os.WriteFile(overlay, text, 0o600)))
		_, err = run(source, nil, "go", append(command, "-overlay", overlay, "-o", path, program)...)
		must(t, err)
	})
	return binary
}

// createOnce calls create, unless the file or directory at path exists. It passes a temporary path and renames the
// result, so that other processes never see half of it.
func createOnce(t testing.TB, path string, create func(path string)) {
	t.Helper()
	if exists(path) {
		return
	}
	must(t, os.MkdirAll(filepath.Dir(path), 0o755))
	dir, err := os.MkdirTemp(filepath.Dir(path), "incomplete-")
	must(t, err)
	defer os.RemoveAll(dir)
	created := filepath.Join(dir, filepath.Base(path))
	create(created)
	if err := os.Rename(created, path); !exists(path) { // another process may have been faster
		t.Fatal(err)
	}
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// unpackSource creates a directory with the release's source, from the history of the clone at root.
func (r Release) unpackSource(t testing.TB, root, dir string) {
	t.Helper()
	if !exists(filepath.Join(root, ".git")) {
		t.Skipf("%s is built from commit %s, and this copy of the source has no git history", r.Name, r.Commit)
	}
	archive, err := run(root, nil, "git", "archive", r.Commit)
	if err != nil {
		if shallow, _ := run(root, nil, "git", "rev-parse", "--is-shallow-repository"); string(shallow) == "true\n" {
			t.Skipf("%s is built from commit %s, which this shallow clone lacks: run git fetch --unshallow", r.Name, r.Commit)
		}
		t.Fatal(err)
	}
	must(t, os.Mkdir(dir, 0o755))
	_, err = run(dir, archive, "tar", "-xf", "-")
	must(t, err)
}

// filesBelow returns the files below a directory of root, relative to root. The directory need not exist.
func filesBelow(t testing.TB, root, dir string) (names []string) {
	t.Helper()
	dir = filepath.ToSlash(filepath.Clean(dir))
	err := fs.WalkDir(os.DirFS(root), dir, func(name string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() {
			names = append(names, name)
		}
		return err
	})
	if !errors.Is(err, fs.ErrNotExist) {
		must(t, err)
	}
	return names
}

func run(dir string, in []byte, program string, args ...string) ([]byte, error) {
	var errs bytes.Buffer
	cmd := exec.Command(program, args...)
	cmd.Dir, cmd.Stdin, cmd.Stderr = dir, bytes.NewReader(in), &errs
	cmd.Env = append(cmd.Environ(), "GOWORK=off") // a workspace in the home directory would cover the cache
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("%s: %w\n%s", cmd, err, &errs)
	}
	return out, nil
}
