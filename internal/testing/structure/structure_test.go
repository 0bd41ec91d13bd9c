package structure

import (
	"encoding/json"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
)

const module = "github.com/raftfleet/raftfleet/"

// free are packages that all others may import: identifiers, cluster versions, and what code runs on.
var free = []string{
	"internal/base/errortable", "internal/base/feature", "internal/base/ident", "internal/base/scheduler",
}

// arrow says what one package may import of ours.
type arrow struct {
	from string
	to   []string
}

// arrows reads the table in imports.txt. What is not in it may import nothing of ours but what is free; what is in it
// and not imported is a stale arrow. A package that stands below another in the table never imports it.
func arrows(t *testing.T) []arrow {
	t.Helper()
	text, err := os.ReadFile("imports.txt")
	if err != nil {
		t.Fatal(err)
	}
	var all []arrow
	for line := range strings.Lines(string(text)) {
		if line = strings.TrimSpace(line); line == "" || strings.HasPrefix(line, "#") {
			continue
		}
		from, to, ok := strings.Cut(line, ":")
		if !ok {
			t.Fatalf("a line of imports.txt has no colon: %q", line)
		}
		all = append(all, arrow{from, strings.Fields(to)})
	}
	if len(all) < 30 {
		t.Fatalf("the table of packages has %d", len(all))
	}
	return all
}

// impure is what packages that are pure functions of their input must not touch.
var impure = []string{
	"os", "net", "time", "sync", "sync/atomic", "math/rand", "math/rand/v2", "log", "log/slog", "context", "io/fs",
	"os/exec", "runtime", "crypto/rand", "syscall", "golang.org/x/sys/unix",
}

type goPackage struct {
	ImportPath string
	Imports    []string
}

var listPackages = sync.OnceValues(exec.Command("go", "list", "-json=ImportPath,Imports", module+"...").Output)

func packages(t *testing.T) map[string][]string {
	t.Helper()
	out, err := listPackages()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	found := make(map[string][]string)
	for dec := json.NewDecoder(strings.NewReader(string(out))); ; {
		var p goPackage
		if err := dec.Decode(&p); errors.Is(err, io.EOF) {
			return found
		} else if err != nil {
			t.Fatal(err)
		}
		found[strings.TrimPrefix(p.ImportPath, module)] = p.Imports
	}
}

func TestArrows(t *testing.T) {
	all, arrows := packages(t), arrows(t)
	order := make(map[string]int)
	for i, a := range arrows {
		order[a.from] = i + 1
		if _, ok := all[a.from]; !ok {
			t.Errorf("%s is in imports.txt and not in the code", a.from)
		}
		for _, to := range a.to {
			if !slices.Contains(all[a.from], module+to) {
				t.Errorf("the arrow %s → %s is in imports.txt and not in the code", a.from, to)
			}
		}
	}
	for from, imports := range all {
		if strings.HasPrefix(from, "examples/") {
			continue // users' programs: they may import what users may
		}
		var allowed []string
		if i := order[from]; i > 0 {
			allowed = arrows[i-1].to
		}
		for _, imp := range imports {
			to, ours := strings.CutPrefix(imp, module)
			if !ours || slices.Contains(free, to) {
				continue
			}
			if !slices.Contains(allowed, to) {
				t.Errorf("%s imports %s: imports.txt has no such arrow", from, to)
			}
			if order[to] > 0 && order[to] <= order[from] {
				t.Errorf("%s imports %s, which stands above it", from, to)
			}
		}
	}
}

// The replicated state gets times and contexts from its caller, and caches a decoded object for queries. It has no clock, disk or lock.
func TestTheReplicatedStateIsPure(t *testing.T) {
	for name, imports := range packages(t) {
		if !strings.HasPrefix(name+"/", "internal/state/rsm/") {
			continue
		}
		for _, imp := range imports {
			if slices.Contains(impure, imp) && !slices.Contains([]string{"time", "context", "sync", "sync/atomic"}, imp) {
				t.Errorf("%s imports %s", name, imp)
			}
		}
		if slices.Contains(imports, "sync") {
			checkOnlyPools(t, name)
		}
	}
}

// checkOnlyPools fails if a package uses anything of package sync but Pool, which only reuses memory.
func checkOnlyPools(t *testing.T, name string) {
	files, _ := filepath.Glob("../../../" + name + "/*.go")
	for _, file := range files {
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, use := range regexp.MustCompile(`\bsync\.[A-Z]\w*`).FindAllString(string(source), -1) {
			if use != "sync.Pool" && !strings.HasSuffix(file, "_test.go") {
				t.Errorf("%s uses %s", name, use)
			}
		}
	}
}

func TestPurePackages(t *testing.T) {
	for name, imports := range packages(t) {
		if name != "consensus" && name != "placement" && !strings.HasPrefix(name, "consensus/") && !strings.HasPrefix(name, "placement/") {
			continue
		}
		for _, imp := range imports {
			if slices.Contains(impure, imp) {
				t.Errorf("%s imports %s: it must stay a pure function of what it is given", name, imp)
			}
		}
	}
}

// What users run and link has no test code in it.
func TestProgramsLinkNoTestRigs(t *testing.T) {
	out, err := exec.Command("go", "list", "-deps", "-f", `{{range .Imports}}{{$.ImportPath}} {{.}}{{"\n"}}{{end}}`,
		module+"cmd/fleetd", module+"cmd/fleetctl", module+"fleet", module+"fleet/fleetotel").Output()
	if err != nil || len(out) == 0 {
		t.Fatalf("go list: %v", err)
	}
	for line := range strings.Lines(string(out)) {
		from, to, _ := strings.Cut(strings.TrimSpace(line), " ")
		if strings.HasPrefix(to+"/", "testing/") || strings.HasPrefix(to, module+"internal/testing/") || strings.HasPrefix(to, module) && strings.HasSuffix(to, "test") {
			t.Errorf("%s imports %s, which is for tests", from, to)
		}
	}
}
