package mutants

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// A test that was renamed or moved would otherwise be missed only by a run of all planted bugs.
func TestMutantsNameTestsThatExist(t *testing.T) {
	root, declared := moduleRoot(t), map[string][]string{}
	for _, m := range All() {
		commands := []string{m.CaughtBy}
		if m.Level == ByModel {
			commands = append(commands, m.Scope)
		}
		for _, command := range commands {
			args := strings.Fields(strings.Replace(command, "-run=", "-run ", 1))
			i := slices.Index(args, "-run")
			if i < 0 || i+1 == len(args) {
				t.Errorf("mutant %s: %q names no test", m.Name, command)
				continue
			}
			if declared[args[0]] == nil {
				declared[args[0]] = testsIn(t, filepath.Join(root, args[0]))
			}
			top, _, _ := strings.Cut(args[i+1], "/")
			if pattern, err := regexp.Compile(top); err != nil || !slices.ContainsFunc(declared[args[0]], pattern.MatchString) {
				t.Errorf("mutant %s: %q runs no test", m.Name, command)
			}
		}
	}
}

func testsIn(t *testing.T, dir string) (names []string) {
	function := regexp.MustCompile(`(?m)^func ((?:Test|Fuzz|Example)\w*)\(`)
	files, _ := filepath.Glob(filepath.Join(dir, "*_test.go"))
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, match := range function.FindAllStringSubmatch(string(text), -1) {
			names = append(names, match[1])
		}
	}
	return names
}
