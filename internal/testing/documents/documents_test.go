package documents

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const root = "../../.."

var (
	link       = regexp.MustCompile(`\]\(([^)\s]*)\)`)
	heading    = regexp.MustCompile(`(?m)^#+ (.*)$`)
	notInSlugs = regexp.MustCompile(`[^\p{L}\p{N}_ -]`)
	path       = regexp.MustCompile("`([a-z.][^`… ]*/[^`… ]*)`")
	quoted     = regexp.MustCompile("`[^`\n]+`")
	flagOrName = regexp.MustCompile(`--([a-z][a-z-]+)|\b(?:fleet|group|node|Node|Config)\.([A-Z]\w+)|\b(Err[A-Z]\w+)`)
)

// anchors returns what GitHub lets links to the headings of a document end with.
func anchors(text string) []string {
	var all []string
	for _, h := range heading.FindAllStringSubmatch(text, -1) {
		all = append(all, strings.ReplaceAll(notInSlugs.ReplaceAllString(strings.ToLower(h[1]), ""), " ", "-"))
	}
	return all
}

func TestLinks(t *testing.T) {
	all := Read(t, root)
	for document, text := range all {
		for _, m := range link.FindAllStringSubmatch(text, -1) {
			if strings.HasPrefix(m[1], "https://") {
				continue
			}
			file, anchor, _ := strings.Cut(m[1], "#")
			target := document
			if file != "" {
				target = filepath.Join(filepath.Dir(document), file)
			}
			if _, err := os.Stat(target); err != nil {
				t.Errorf("%s links to %s: %v", document, m[1], err)
			} else if anchor != "" && !slices.Contains(anchors(all[target]), anchor) {
				t.Errorf("%s links to %s: there is no such heading", document, m[1])
			}
		}
	}
}

// Files and folders of the repository that documents name must exist.
func TestPaths(t *testing.T) {
	for document, text := range Read(t, root) {
		for _, m := range path.FindAllStringSubmatch(text, -1) {
			folder, _, _ := strings.Cut(m[1], "/")
			if _, err := os.Stat(filepath.Join(root, folder)); err != nil || m[1] == "testdata/fuzz" {
				continue // another module, a path in a data folder, or the one in each package
			}
			if found, err := filepath.Glob(filepath.Join(root, m[1])); err != nil || found == nil {
				t.Errorf("%s names %s, which does not exist", document, m[1])
			}
		}
	}
}

// Flags, and exported names of packages fleet and group, that documents for users and design documents name must exist.
func TestNames(t *testing.T) {
	exists := make(map[string]bool)
	for _, word := range regexp.MustCompile(`[\w-]+`).FindAllString(source(t), -1) {
		exists[word] = true
	}
	for document, text := range Read(t, root) {
		dir, name := filepath.Dir(document), filepath.Base(document)
		design := name == "DESIGN.md" && filepath.Dir(dir) == filepath.Join(root, "internal")
		if dir != root && !strings.HasPrefix(dir, filepath.Join(root, "docs")) && !design || name == "TESTING.md" {
			continue
		}
		if strings.Contains(document, "coming-from") { // the first column names another library
			text = regexp.MustCompile(`(?m)^\|[^|]*\|`).ReplaceAllString(text, "")
		}
		text = regexp.MustCompile(`(?m)^\| Where \| Removed \|.*\n(\|.*\n)*`).ReplaceAllString(text, "") // in the changelog
		for _, code := range quoted.FindAllString(text, -1) {
			for _, m := range flagOrName.FindAllStringSubmatch(code, -1) {
				if !exists[m[1]+m[2]+m[3]] {
					t.Errorf("%s names %s in %s, which does not exist", document, m[0], code)
				}
			}
		}
	}
}

// Tests that documents name must exist.
func TestTests(t *testing.T) {
	exists := make(map[string]bool)
	err := filepath.WalkDir(root, func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, "_test.go") {
			return err
		}
		text, err := os.ReadFile(path)
		for _, m := range regexp.MustCompile(`(?m)^func (Test\w+)`).FindAllSubmatch(text, -1) {
			exists[string(m[1])] = true
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	for document, text := range Read(t, root) {
		for _, name := range regexp.MustCompile("`(?:\\w+\\.)?(Test\\w+)`").FindAllStringSubmatch(text, -1) {
			if !exists[name[1]] {
				t.Errorf("%s names %s, which does not exist", document, name[1])
			}
		}
	}
}
