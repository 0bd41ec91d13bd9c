// Package documents reads the Markdown files of the repository, so that tests can hold them against the code.
package documents

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// Read returns the text of every Markdown file below root, by path.
func Read(tb testing.TB, root string) map[string]string {
	tb.Helper()
	found := make(map[string]string)
	err := filepath.WalkDir(root, func(path string, _ fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(path) != ".md" {
			return err
		}
		text, err := os.ReadFile(path)
		found[path] = string(text)
		return err
	})
	if err != nil {
		tb.Fatal(err)
	}
	return found
}

var (
	// A command line stands alone in an indented line, or in backquotes.
	commandLine = regexp.MustCompile("(?m)(?:^ {4}|`)(?:bin/)?(fleet[a-z]+ [^`\n]*)")
	word        = regexp.MustCompile(`'[^']*'|"[^"]*"|\S+`)
)

// Commands returns the arguments of every command line that calls a program in the documents below root.
func Commands(tb testing.TB, root, program string) [][]string {
	tb.Helper()
	var all [][]string
	for _, text := range Read(tb, root) {
		text = strings.ReplaceAll(text, "\\\n", " ")
		for _, m := range commandLine.FindAllStringSubmatch(text, -1) {
			line, _, _ := strings.Cut(m[1], " #")
			words := word.FindAllString(line, -1)
			if words[0] != program {
				continue
			}
			var args []string
			for _, w := range words[1:] {
				if w != "…" {
					args = append(args, strings.Trim(w, `'"`))
				}
			}
			all = append(all, args)
		}
	}
	if len(all) == 0 {
		tb.Fatalf("no document calls %s", program)
	}
	return all
}
