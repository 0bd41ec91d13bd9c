// Command readable checks the Go lines that are new since a commit. Run it from the root of the repository:
//
//	go run ./internal/testing/readable COMMIT
//
// A new line has at most 120 characters, and is no if header that begins with a call. A line is old if any Go file of
// that commit has it, apart from spacing and case. So code can be moved, indented or exported as it is.
package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"log"
	"os"
	"os/exec"
	"strings"
	"unicode/utf8"
)

const maxColumns = 120

func main() {
	log.SetFlags(0)
	if len(os.Args) != 2 {
		log.Fatal("usage: go run ./internal/testing/readable COMMIT")
	}
	base := os.Args[1]
	old := linesOf(git("grep", "-h", "--no-line-number", "--no-color", "", base, "--", "*.go"))
	// The programs in testdata have written the data of past releases, and never change.
	changed := git("diff", "--name-only", "--diff-filter=d", base, "--", "*.go", ":!testdata")
	var problems []string
	for name := range strings.FieldsSeq(changed + git("ls-files", "--others", "--exclude-standard", "*.go")) {
		source, err := os.ReadFile(name)
		if err != nil {
			log.Fatal(err)
		}
		problems = append(problems, check(name, string(source), old)...)
	}
	if len(problems) > 0 {
		log.Fatal(strings.Join(problems, "\n"))
	}
}

func git(args ...string) string {
	cmd := exec.Command("git", args...)
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		log.Fatalf("git %s: %v; this check needs a clone with the full history", args[0], err)
	}
	return string(out)
}

func normalize(line string) string { return strings.ToLower(strings.Join(strings.Fields(line), " ")) }

func linesOf(text string) map[string]bool {
	lines := make(map[string]bool)
	for line := range strings.Lines(text) {
		lines[normalize(line)] = true
	}
	return lines
}

// check returns the problems in the new lines of one file.
func check(name, source string, old map[string]bool) (problems []string) {
	files := token.NewFileSet()
	file, err := parser.ParseFile(files, name, source, parser.SkipObjectResolution)
	if err != nil {
		return []string{err.Error()}
	}
	lines := strings.Split(source, "\n")
	report := func(line int, problem string) {
		if !old[normalize(lines[line-1])] {
			problems = append(problems, fmt.Sprintf("%s:%d: %s", name, line, problem))
		}
	}
	for i, line := range lines {
		if columns := utf8.RuneCountInString(line); columns > maxColumns {
			report(i+1, fmt.Sprintf("the line has %d columns: wrap it at %d", columns, maxColumns))
		}
	}
	for node := range ast.Preorder(file) {
		if s, ok := node.(*ast.IfStmt); ok {
			if _, calls := s.Init.(*ast.ExprStmt); calls {
				report(files.PositionFor(s.Pos(), false).Line, "the if header begins with a call: give that its own line")
			}
		}
	}
	return problems
}
