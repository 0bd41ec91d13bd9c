package releases

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// Names is a set of lines. Each states one thing on which users rely, so that an addition never changes an existing line.
type Names map[string]bool

// Add adds a line.
func (n Names) Add(format string, args ...any) { n[fmt.Sprintf(format, args...)] = true }

// Check fails for each line of the last release's list that n lacks, unless testdata/removed.txt has it. While a
// release is recorded, it writes the list instead.
func (n Names) Check(t testing.TB, list string) {
	t.Helper()
	file := filepath.Join("names", list+".txt")
	if dir := Recording(); dir != "" {
		if len(n) == 0 {
			t.Fatalf("the list %s is empty", list)
		}
		if err := os.WriteFile(filepath.Join(dir, file), []byte(strings.Join(slices.Sorted(maps.Keys(n)), "\n")+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	all := All(t)
	last := all[len(all)-1]
	removed := readLines(t, filepath.Join(Root(t), "testdata", "removed.txt"))
	for _, line := range readLines(t, filepath.Join(last.Dir, file)) {
		if !n[line] && !slices.ContainsFunc(removed, func(name string) bool { return isAbout(list+": "+line, name) }) {
			t.Errorf("%s has %q in %s, which is gone or has changed: keep it, and add the new one beside it",
				last.Name, line, list)
		}
	}
}

// isAbout reports whether a line describes a name, or a field below it.
func isAbout(line, name string) bool {
	rest, found := strings.CutPrefix(line, name)
	return found && (rest == "" || strings.ContainsAny(rest[:1], " .["))
}

func readLines(t testing.TB, path string) []string {
	t.Helper()
	text, err := os.ReadFile(path)
	must(t, err)
	return strings.Split(strings.TrimSpace(string(text)), "\n")
}

// AddCommands adds a command and those below it, with their aliases and all flags that they accept.
func (n Names) AddCommands(cmd *cobra.Command) {
	path := cmd.CommandPath()
	n.Add("command %s", path)
	for _, alias := range cmd.Aliases {
		n.Add("command %s %s", cmd.Parent().CommandPath(), alias)
	}
	add := func(f *pflag.Flag) {
		if f.NoOptDefVal == "" {
			n.Add("flag %s --%s VALUE", path, f.Name)
		} else {
			n.Add("flag %s --%s", path, f.Name)
		}
		if f.Shorthand != "" {
			n.Add("flag %s -%s is --%s", path, f.Shorthand, f.Name)
		}
	}
	cmd.LocalFlags().VisitAll(add)
	cmd.InheritedFlags().VisitAll(add)
	for _, below := range cmd.Commands() {
		n.AddCommands(below)
	}
}

// AddHelp adds the flags that the help of a program lists.
func (n Names) AddHelp(help string) {
	for _, m := range regexp.MustCompile(`(?m)^ +(?:-\w, )?(--[\w-]+)`).FindAllStringSubmatch(help, -1) {
		n.Add("flag %s", m[1])
	}
}

// AddVariables adds the environment variables that the package in dir reads by a literal name.
func (n Names) AddVariables(t testing.TB, dir string) {
	t.Helper()
	inspect(t, dir, func(_ string, node ast.Node) {
		call, ok := node.(*ast.CallExpr)
		if !ok || len(call.Args) != 1 {
			return
		}
		if f, ok := call.Fun.(*ast.SelectorExpr); ok && slices.Contains([]string{"Getenv", "LookupEnv", "env"}, f.Sel.Name) {
			if name := literal(call.Args[0]); name != "" {
				n.Add("variable %s", name)
			}
		}
	})
}

// AddJSON adds the JSON that the package in dir declares: the tagged fields of its structs, and the keys of its maps for output.
// They are listed under the type or function that has them, or under the value of the key "done".
func (n Names) AddJSON(t testing.TB, dir string) {
	t.Helper()
	inspect(t, dir, func(owner string, node ast.Node) {
		switch node := node.(type) {
		case *ast.Field:
			if node.Tag == nil {
				return
			}
			if name, _, _ := strings.Cut(reflect.StructTag(literal(node.Tag)).Get("json"), ","); name != "" && name != "-" {
				n.Add("json %s: %s", owner, name)
			}
		case *ast.CompositeLit:
			if m, ok := node.Type.(*ast.MapType); !ok || !slices.Contains([]string{"any", "string"}, fmt.Sprint(m.Value)) {
				return
			}
			var keys []string
			for _, e := range node.Elts {
				pair := e.(*ast.KeyValueExpr)
				if key := literal(pair.Key); key == "done" && literal(pair.Value) != "" {
					owner = "done=" + literal(pair.Value)
				} else if key != "" {
					keys = append(keys, key)
				}
			}
			for _, key := range keys {
				n.Add("json %s: %s", owner, key)
			}
		}
	})
}

// inspect visits the syntax of a package without its tests. owner is the top-level type or function around the node.
func inspect(t testing.TB, dir string, visit func(owner string, node ast.Node)) {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(dir, "*.go"))
	if err != nil || len(files) == 0 {
		t.Fatalf("%s has no Go files: %v", dir, err)
	}
	for _, name := range files {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		walk := func(owner string, top ast.Node) {
			for node := range ast.Preorder(top) {
				visit(owner, node)
			}
		}
		for _, decl := range file.Decls {
			switch decl := decl.(type) {
			case *ast.FuncDecl:
				walk(decl.Name.Name, decl)
			case *ast.GenDecl:
				for _, spec := range decl.Specs {
					if spec, ok := spec.(*ast.TypeSpec); ok {
						walk(spec.Name.Name, spec)
					}
				}
			}
		}
	}
}

// literal returns the text of a string literal, and "" for any other expression.
func literal(e ast.Expr) string {
	if l, ok := e.(*ast.BasicLit); ok && l.Kind == token.STRING {
		text, _ := strconv.Unquote(l.Value)
		return text
	}
	return ""
}
