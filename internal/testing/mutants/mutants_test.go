package mutants

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"hash/crc32"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/internal/testing/integration"
	"github.com/raftfleet/raftfleet/internal/testing/seed"
)

var (
	chosen = flag.String("mutants", "", "plant the mutants whose names match this regular expression; '.' is all of them")
	every  = flag.Uint("every", 0, "without -mutants: plant about one of so many; 0: a few that need little compiling")
)

func moduleRoot(t *testing.T) string {
	t.Helper()
	root, err := Root()
	if err != nil {
		t.Fatal(err)
	}
	return root
}

// TestMutantsFitTheSource: a mutant that no longer finds its place would be
// planted nowhere and prove nothing.
func TestMutantsFitTheSource(t *testing.T) {
	root := moduleRoot(t)
	names := map[string]bool{}
	for _, m := range All() {
		if names[m.Name] {
			t.Errorf("two mutants are named %s", m.Name)
		}
		names[m.Name] = true
		if m.Name == "" || m.Hazard < 1 || m.Old == m.New || len(strings.Fields(m.CaughtBy)) < 2 {
			t.Errorf("mutant %q: a name, a hazard, a change and the test that catches it are needed", m.Name)
		}
		if (m.Level == BySearch || m.Level == ByModel) != (m.Scope != "") || (m.Level == ByTest) != (m.Why != "") {
			t.Errorf("mutant %s: a search needs a scope, a test alone needs a reason, and nothing else does", m.Name)
		}
	}
	for _, m := range allParts() {
		source, err := os.ReadFile(filepath.Join(root, m.File))
		if err != nil {
			t.Errorf("mutant %s: %v", m.Name, err)
			continue
		}
		if _, err := m.Apply(source); err != nil {
			t.Error(err)
		}
	}
}

func allParts() (parts []Mutant) {
	for _, m := range All() {
		parts = append(parts, m.parts()...)
	}
	return parts
}

func TestATimeoutCatchesNothing(t *testing.T) {
	for output, want := range map[string]bool{
		"panic: test timed out after 5m0s\n":                  true,
		"--- FAIL: TestA\npanic: test timed out after 5m0s\n": false,
		"panic: index out of range\n":                         false,
	} {
		if timedOut(output) != want {
			t.Errorf("%q: want %v", output, want)
		}
	}
}

type listedPackage struct {
	ImportPath, Dir, Export string
	GoFiles                 []string
}

// listed returns the packages that mutants change, by folder from the root, and
// where the compiled form of everything they import is.
func listed(t *testing.T, root string) (map[string]listedPackage, map[string]string) {
	t.Helper()
	args := []string{"list", "-export", "-deps", "-json=ImportPath,Dir,Export,GoFiles"}
	folders := map[string]bool{}
	for _, m := range allParts() {
		if folder := filepath.Dir(m.File); !folders[folder] {
			folders[folder] = true
			args = append(args, "./"+folder)
		}
	}
	cmd := exec.Command("go", args...)
	cmd.Dir = root
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	packages, exports := map[string]listedPackage{}, map[string]string{}
	for dec := json.NewDecoder(strings.NewReader(string(out))); ; {
		var p listedPackage
		if err := dec.Decode(&p); errors.Is(err, io.EOF) {
			return packages, exports
		} else if err != nil {
			t.Fatal(err)
		}
		exports[p.ImportPath] = p.Export
		if folder, err := filepath.Rel(root, p.Dir); err == nil {
			packages[folder] = p
		}
	}
}

// TestMutantsCompile: a mutant that the compiler finds is not caught by a test. It checks the bodies of functions only in the mutant's
// file. The others cannot break: TestSchemataOfAllMutantsCompile shows that no mutant changes a declaration.
func TestMutantsCompile(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	root := moduleRoot(t)
	packages, exports := listed(t, root)
	files := token.NewFileSet()
	imports := importer.ForCompiler(files, "gc", func(path string) (io.ReadCloser, error) {
		if exports[path] == "" {
			return nil, fmt.Errorf("no compiled form of %s", path)
		}
		return os.Open(exports[path])
	})
	declarations := map[string]*ast.File{}
	for key, batch := range batches() {
		p := packages[key.folder]
		var parsed []*ast.File
		for _, name := range p.GoFiles {
			path := filepath.Join(p.Dir, name)
			m, changed := batch[name]
			if !changed {
				if declarations[path] == nil {
					declarations[path] = parseDeclarations(t, files, path)
				}
				parsed = append(parsed, declarations[path])
				continue
			}
			source, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			if source, err = m.Apply(source); err != nil {
				t.Fatal(err)
			}
			file, err := parser.ParseFile(files, path, source, parser.SkipObjectResolution)
			if err != nil {
				t.Errorf("mutant %s: %v", m.Name, err)
			}
			parsed = append(parsed, file)
		}
		check := types.Config{Importer: imports, Error: func(err error) {
			// Files without bodies have unused imports, which are soft errors.
			e, _ := errors.AsType[types.Error](err)
			if m, changed := batch[filepath.Base(files.Position(e.Pos).Filename)]; changed || !e.Soft {
				t.Errorf("mutant %s does not compile: %v", m.Name, err)
			}
		}}
		_, _ = check.Check(p.ImportPath, files, parsed, nil) // Error has got all errors
	}
}

type batchKey struct {
	folder string
	number int
}

// batches returns the mutants that one pass over a package can check together: one for each file, by the file's name.
func batches() map[batchKey]map[string]Mutant {
	all, count := map[batchKey]map[string]Mutant{}, map[string]int{}
	for _, m := range allParts() {
		key := batchKey{filepath.Dir(m.File), count[m.File]}
		count[m.File]++
		if all[key] == nil {
			all[key] = map[string]Mutant{}
		}
		all[key][filepath.Base(m.File)] = m
	}
	return all
}

// parseDeclarations parses a file, and replaces the body of each function with an endless loop, which fits any signature.
func parseDeclarations(t *testing.T, files *token.FileSet, path string) *ast.File {
	file, err := parser.ParseFile(files, path, nil, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	for _, d := range file.Decls {
		if f, ok := d.(*ast.FuncDecl); ok && f.Body != nil {
			f.Body.List = []ast.Stmt{&ast.ForStmt{Body: new(ast.BlockStmt)}}
		}
	}
	return file
}

// TestMutantsAreCaught turns on one mutant at a time and expects the test that it names
// to fail. It tries a sample of the mutants, or those that -mutants selects.
func TestMutantsAreCaught(t *testing.T) {
	if *chosen == "" {
		integration.Only(t)
	}
	root, dir := moduleRoot(t), t.TempDir()
	match, err := regexp.Compile(*chosen)
	if err != nil {
		t.Fatal(err)
	}
	from := uint64(1)
	if *every != 0 {
		from = seed.Of(t)
	}
	planted := slices.DeleteFunc(All(), func(m Mutant) bool { return *chosen == "" && !sampled(&m, from) || !match.MatchString(m.Name) })
	if len(planted) == 0 {
		t.Fatal("no mutant is selected")
	}
	schemata, err := NewSchemata(root, dir, planted, nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range planted {
		t.Run(m.Name, func(t *testing.T) {
			o, err := schemata.Test(t.Context(), root, dir, &m)
			if err != nil {
				t.Fatal(err)
			}
			if !o.Caught {
				t.Fatalf("hazard %d lives: go test %s\n%s", m.Hazard, m.CaughtBy, o.Output)
			}
		})
	}
	t.Logf("planted %d of %d", len(planted), len(All()))
}

// sampled chooses by the name, so that a new mutant does not change the rest of the sample. Each seed has another sample.
func sampled(m *Mutant, seed uint64) bool {
	sum := uint64(crc32.ChecksumIEEE([]byte(m.Name))) + seed - 1
	if *every == 0 {
		return sum%20 == 0 && strings.HasPrefix(m.CaughtBy, "./consensus ")
	}
	return sum%uint64(*every) == 0
}

// TestStaleMutant: text that is not there, or is there twice, is an error.
func TestStaleMutant(t *testing.T) {
	m := Mutant{Name: "stale", Old: "a", New: "b"}
	for source, want := range map[string]error{"x": ErrStale, "a a": ErrStale, "a": nil} {
		if _, err := m.Apply([]byte(source)); !errors.Is(err, want) {
			t.Errorf("%q: %v, want %v", source, err, want)
		}
	}
	m.Also = []Change{{Old: "c", New: "d"}}
	if got, err := m.Apply([]byte("a c")); err != nil || string(got) != "b d" {
		t.Errorf("%q, %v", got, err)
	}
	if _, err := m.Apply([]byte("a")); !errors.Is(err, ErrStale) {
		t.Errorf("without the second place: %v", err)
	}
}
