package documents

import (
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"maps"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const modulePath = "github.com/raftfleet/raftfleet/"

// leftOut has what the Go code in a document uses and does not declare. A document that is not listed leaves nothing out.
var leftOut = map[string]string{
	"docs/guides/testing.md": `
type Room struct{ Users map[string]bool }

var rooms *group.Definition[Room]
var join *group.Operation[Room, string, group.None]
`,
}

// tutorialPages are the parts of the tutorial, in order. TestTutorial builds and runs their code.
var tutorialPages = []string{"docs/learn/tutorial.md", "docs/learn/tutorial-operate.md"}

// importable are the packages that a block may use without importing them.
var importable = []string{
	"context", "errors", "fmt", "log", "maps", "math", "net/http", "os", "path/filepath", "slices", "strings", "testing", "time",
	"go.opentelemetry.io/otel",
	modulePath + "fleet", modulePath + "fleet/client", modulePath + "fleet/fleetotel", modulePath + "fleet/fleettest",
	modulePath + "fleet/migrate",
	modulePath + "group", modulePath + "group/grouptest", modulePath + "group/kv", modulePath + "group/lock", modulePath + "group/queue",
}

var (
	goCode   = regexp.MustCompile("(?s)```go\n(.*?)```")
	declares = regexp.MustCompile(`(?m)^(//|type|var|func) `)
	assigned = regexp.MustCompile(`(?m)^(\w+)(?:, (\w+))? :?= `)
)

// The Go code of the documents compiles. The type checker shows that in far less time than the compiler.
func TestGoCode(t *testing.T) {
	t.Parallel()
	files := token.NewFileSet()
	parsed := make(map[string][]*ast.File)
	imports := make(map[string]bool)
	for path, text := range Read(t, root) {
		name := strings.TrimPrefix(path, root+"/")
		if slices.Contains(tutorialPages, name) {
			continue
		}
		for _, code := range goFiles(text, leftOut[name]) {
			file, err := parser.ParseFile(files, "code.go", code, 0)
			if err != nil {
				t.Errorf("%s: %v", name, err)
				continue
			}
			parsed[name] = append(parsed[name], file)
			for _, spec := range file.Imports {
				imports[strings.Trim(spec.Path.Value, `"`)] = true
			}
		}
	}
	checker := types.Config{Importer: compiled(t, files, slices.Sorted(maps.Keys(imports)))}
	for name, all := range parsed {
		t.Run(name, func(t *testing.T) {
			for _, file := range all {
				if _, err := checker.Check("code", files, []*ast.File{file}, nil); err != nil {
					t.Error(err)
				}
			}
		})
	}
}

// goFiles returns the Go code of a document as source files. A block that begins with a package clause is a file of its
// own. All other blocks make one file, together with the declarations in rest.
func goFiles(text, rest string) []string {
	var all []string
	code := ""
	for _, b := range goCode.FindAllStringSubmatch(text, -1) {
		block := strings.ReplaceAll(b[1], "{ … }", "{ panic(0) }")
		switch {
		case strings.HasPrefix(block, "package "):
			all = append(all, block)
		case declares.MatchString(block):
			code += block
		default:
			code += inFunction(block)
		}
	}
	if code == "" {
		return all
	}
	code = rest + "\n" + code
	header := "package code\n"
	for _, pkg := range importable {
		name := pkg[strings.LastIndex(pkg, "/")+1:]
		if regexp.MustCompile(`\b` + name + `\.[A-Z]`).MatchString(code) {
			header += fmt.Sprintf("import %q\n", pkg)
		}
	}
	return append(all, header+code)
}

// inFunction wraps statements in a function that uses the variables which they assign.
func inFunction(statements string) string {
	for _, names := range assigned.FindAllStringSubmatch(statements, -1) {
		for _, name := range names[1:] {
			if name != "" && name != "_" {
				statements += "_ = " + name + "\n"
			}
		}
	}
	return "func _(ctx context.Context, node *fleet.Node, t *testing.T) error {\n" + statements + "return nil\n}\n"
}

// compiled returns an importer that reads packages, and all that they import, from the build cache.
func compiled(t *testing.T, files *token.FileSet, packages []string) types.Importer {
	t.Helper()
	cmd := exec.Command("go", "list", "-export", "-deps", "-f", "{{.ImportPath}} {{.Export}}")
	cmd.Args = append(cmd.Args, packages...)
	cmd.Dir, cmd.Stderr = root, t.Output()
	out, err := cmd.Output()
	if err != nil {
		t.Fatal(err)
	}
	exports := make(map[string]string)
	for line := range strings.Lines(string(out)) {
		path, file, _ := strings.Cut(strings.TrimSpace(line), " ")
		exports[path] = file
	}
	return importer.ForCompiler(files, "gc", func(path string) (io.ReadCloser, error) { return os.Open(exports[path]) })
}
