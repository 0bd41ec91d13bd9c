// Command typecheck reports the type errors in packages and their tests, for the system that its first argument names.
//
//	go run ./internal/testing/typecheck windows ./...
//
// It generates no code, and skips the function bodies of dependencies. So it takes seconds, where go vet would first
// compile everything for that system.
package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

func main() {
	if len(os.Args) < 3 {
		fmt.Fprintln(os.Stderr, "usage: typecheck GOOS PACKAGE...")
		os.Exit(2)
	}
	problems, err := check(".", os.Args[1], os.Args[2:]...)
	if err != nil {
		problems = append(problems, err.Error())
	}
	if len(problems) > 0 {
		fmt.Fprintln(os.Stderr, strings.Join(problems, "\n"))
		os.Exit(1)
	}
}

// listed is a package as go list describes it.
type listed struct {
	ImportPath, Name, Dir string
	DepOnly               bool
	GoFiles               []string
	ImportMap             map[string]string
}

// checker has the packages that were checked so far, and their errors.
type checker struct {
	files    *token.FileSet
	parsed   map[string]*ast.File // a file is part of several packages if tests need them compiled again
	packages map[string]*types.Package
	problems []string
}

// check returns the errors in the packages that match the patterns in a directory.
func check(dir, system string, patterns ...string) ([]string, error) {
	flags := []string{"list", "-deps", "-test", "-json=ImportPath,Name,Dir,DepOnly,GoFiles,ImportMap"}
	list := exec.Command("go", append(flags, patterns...)...)
	list.Dir, list.Env, list.Stderr = dir, append(os.Environ(), "GOOS="+system, "CGO_ENABLED=0"), os.Stderr
	out, err := list.Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w", err)
	}
	c := checker{
		files: token.NewFileSet(), parsed: make(map[string]*ast.File),
		packages: map[string]*types.Package{"unsafe": types.Unsafe},
	}
	for all := json.NewDecoder(bytes.NewReader(out)); all.More(); { // each package follows its dependencies
		var p listed
		if err := all.Decode(&p); err != nil {
			return nil, fmt.Errorf("read the output of go list: %w", err)
		}
		if generated := p.Name == "main" && strings.HasSuffix(p.ImportPath, ".test"); generated || p.ImportPath == "unsafe" {
			continue
		}
		if err := c.add(p); err != nil {
			return nil, err
		}
	}
	slices.Sort(c.problems)
	return slices.Compact(c.problems), nil
}

func (c *checker) add(p listed) (err error) {
	var files []*ast.File
	for _, name := range p.GoFiles {
		path := filepath.Join(p.Dir, name)
		if c.parsed[path] == nil {
			if c.parsed[path], err = parser.ParseFile(c.files, path, nil, parser.SkipObjectResolution); err != nil {
				return err
			}
		}
		files = append(files, c.parsed[path])
	}
	config := types.Config{
		IgnoreFuncBodies: p.DepOnly,
		Importer:         importer{c.packages, p.ImportMap},
		Error:            func(err error) { c.problems = append(c.problems, err.Error()) },
	}
	path, _, _ := strings.Cut(p.ImportPath, " ")                          // without the name of the test that needs it
	c.packages[p.ImportPath], _ = config.Check(path, c.files, files, nil) // config.Error has got the error
	return nil
}

// importer finds the imports of one package.
type importer struct {
	packages map[string]*types.Package
	renamed  map[string]string
}

func (i importer) Import(path string) (*types.Package, error) {
	if p := i.packages[cmp.Or(i.renamed[path], path)]; p != nil {
		return p, nil
	}
	return nil, fmt.Errorf("go list has not listed %s", path)
}
