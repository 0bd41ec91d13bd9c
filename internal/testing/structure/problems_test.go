package structure

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// The places that make a view.Problem, and the ways in which they spell its kind.
var (
	problemSources = []string{
		"fleet/reload.go", "fleet/view/*.go", "internal/admin/diagnostics/*.go", "internal/cluster/backup/plan_problems.go",
		"internal/cluster/backup/series/status.go", "internal/node/certificates/*.go",
		"internal/replica/engine/trouble/rows.go",
	}
	problemKind = regexp.MustCompile(`(?:Problem\{+\s*Kind:|\b(?:p|problem)\.Kind(?:, [\w.]+)* =|\badd\(|FindingKind =|` +
		`const Problem\w+ =)\s*"([a-z_]+)"`)
	problemConstant = regexp.MustCompile(`Problem\{+\s*Kind: ([a-z]\w+),`)
)

func TestEveryKindOfProblemIsListed(t *testing.T) {
	var source strings.Builder
	for _, pattern := range problemSources {
		paths, err := filepath.Glob(filepath.Join("../../..", pattern))
		if err != nil || paths == nil {
			t.Fatal(pattern, err)
		}
		for _, path := range slices.DeleteFunc(paths, func(p string) bool { return strings.HasSuffix(p, "_test.go") }) {
			text, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			source.Write(text)
		}
	}
	found := problemKind.FindAllStringSubmatch(source.String(), -1)
	for _, m := range problemConstant.FindAllStringSubmatch(source.String(), -1) {
		value := regexp.MustCompile(`\b` + m[1] + ` += "([a-z_]+)"`)
		found = append(found, value.FindAllStringSubmatch(source.String(), -1)...)
	}
	var made []string
	for _, m := range found {
		made = append(made, m[1])
	}
	slices.Sort(made)

	_, list, _ := strings.Cut(source.String(), "type Problem struct {\n\t// Kind is one of these:")
	list, _, _ = strings.Cut(list, ".")
	listed := regexp.MustCompile(`[a-z_]+`).FindAllString(list, -1)
	for _, kind := range slices.Compact(made) {
		if !slices.Contains(listed, kind) {
			t.Errorf("add %s to the comment of view.Problem.Kind", kind)
		}
	}
	for _, kind := range listed {
		if !slices.Contains(made, kind) {
			t.Errorf("view.Problem.Kind lists %s, which no source makes: remove it, or correct this test", kind)
		}
	}
}
