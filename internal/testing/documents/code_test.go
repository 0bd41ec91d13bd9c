package documents

import (
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
)

// leftOut has what the Go code in a document does not declare.
var leftOut = map[string]string{
	"README.md":        "",
	"docs/together.md": "",
	"docs/embedding.md": `
		var orders, tenants = counters, []string{}
		type Room struct{}
		func newRoom() *Room { return nil }`,
	"docs/objects.md": `
		type Room struct{ Users map[string]bool }
		type Order struct { Shipped bool; Address string }
		func newRoom() *Room { return nil }
		func sendMail(ctx context.Context, id, address string) error { return nil }
		func show(int) {}
		var orders = group.Define("order", func() *Order { return nil })
		var count = group.Query0(rooms, "count", func(*Room) (int, error) { return 0, nil })
		var look = group.Query(rooms, "look", func(*Room, string) (int, error) { return 0, nil })`,
	"docs/change.md": `
		type Account struct{ Balance int }
		type Order struct{ Items []struct{ Cents int } }
		type Payment struct{ Amount int }
		func newOrder() *Order { return nil }
		func payOut(context.Context, group.Caller, string, Payment) error { return nil }
		func expireOrder(*Order, struct{}) (int, error) { return 0, nil }
		func takeQuote(*Order, group.Reply[int, Payment]) (int, error) { return 0, nil }
		func newAccount() *Account { return nil }
		var errRefused error`,
	"docs/inside.md": `
		var balance = group.Query0(group.Define("wallet", func() *int64 { return nil }), "balance", func(*int64) (int64, error) { return 0, nil })`,
	"docs/client.md": `
		var token string
		var add = group.Command(group.Define("sum", func() *int { return nil }), "add", func(*int, int) (int, error) { return 0, nil })`,
	"docs/tables.md": `
		func upload(context.Context, string, []group.Item[group.Change[Post]]) error { return nil }`,
	"docs/migrate.md": `
		var orders, sessions group.Type`,
	"docs/types.md": `
		func writeReport(context.Context, lock.Token) error { return nil }`,
}

var (
	goCode   = regexp.MustCompile("(?s)```go\n(.*?)```")
	declares = regexp.MustCompile(`(?m)^(//|type|var|func) `)
	assigned = regexp.MustCompile(`(?m)^(\w+)(?:, (\w+))? :?= `)
	packages = regexp.MustCompile(`\b(context|errors|maps|slices|testing|time|fleet|group|kv|lock|grouptest|fleettest|migrate|client)\.[A-Z]`)
	module   = map[string]string{"fleet": "", "group": "", "kv": "group/", "lock": "group/", "grouptest": "group/", "fleettest": "fleet/", "migrate": "fleet/", "client": "fleet/"}
)

// The Go code of the documents compiles. The type checker shows that in far less time than the compiler.
func TestGoCode(t *testing.T) {
	t.Parallel()
	files := token.NewFileSet()
	checker := types.Config{Importer: compiled(t, files)}
	for path, text := range Read(t, root) {
		name := strings.TrimPrefix(path, root+"/")
		blocks := goCode.FindAllStringSubmatch(text, -1)
		if len(blocks) == 0 {
			continue
		}
		t.Run(name, func(t *testing.T) {
			rest, known := leftOut[name]
			if !known {
				t.Fatal("add the document to leftOut")
			}
			code := rest + "\n"
			for _, b := range blocks {
				block := strings.ReplaceAll(b[1], "{ … }", "{ panic(0) }")
				if !declares.MatchString(block) {
					for _, names := range assigned.FindAllStringSubmatch(block, -1) {
						block += "_ = " + names[1] + "\n"
						if names[2] != "" {
							block += "_ = " + names[2] + "\n"
						}
					}
					block = "func _(ctx context.Context, node *fleet.Node, t *testing.T) error {\n" + block + "return nil\n}\n"
				}
				code += block
			}
			head := "package code\n"
			for _, p := range packages.FindAllStringSubmatch(code, -1) {
				line := fmt.Sprintf("import %q\n", p[1])
				if folder, ours := module[p[1]]; ours {
					line = fmt.Sprintf("import %q\n", "github.com/raftfleet/raftfleet/"+folder+p[1])
				}
				if !strings.Contains(head, line) {
					head += line
				}
			}
			file, err := parser.ParseFile(files, "code.go", head+code, 0)
			if err != nil {
				t.Fatal(err)
			}
			if _, err := checker.Check("code", files, []*ast.File{file}, nil); err != nil {
				t.Error(err)
			}
		})
	}
}

// compiled returns an importer that reads the packages of module, and all that they import, from the build cache.
func compiled(t *testing.T, files *token.FileSet) types.Importer {
	t.Helper()
	cmd := exec.Command("go", "list", "-export", "-deps", "-f", "{{.ImportPath}} {{.Export}}", "testing")
	for name, folder := range module {
		cmd.Args = append(cmd.Args, "./"+folder+name)
	}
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
