package structure

import (
	"cmp"
	"fmt"
	"os/exec"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// The compiler's time follows the amount of code that it emits, and bytes are the same on every run. See "Keep generics
// thin" in CONTRIBUTING.md.
func TestTheCompilerEmitsLittleCode(t *testing.T) {
	if runtime.GOARCH != "amd64" {
		t.Skip("the sizes are recorded for amd64")
	}
	t.Parallel()
	emitted := emittedIn(t, "state", "operation", "table", "imports")
	for _, c := range []struct {
		what, pkg string
		beyond    string // a package whose code does not count
		recorded  int    // in bytes, with Go 1.26
	}{
		{"a type", "state", "", 11471},
		{"one operation", "operation", "state", 12691},
		{"a table with its indexes and changes", "table", "state", 167538},
		{"a package that only imports fleet", "imports", "", 24193},
	} {
		size := sizeOf(emitted[c.pkg]) - sizeOf(emitted[c.beyond])
		t.Logf("%s: %d bytes", c.what, size)
		if size <= 0 || size > c.recorded+c.recorded/10 {
			t.Errorf("the compiler emits %d bytes for %s, and %d are recorded. The largest functions are:\n%s",
				size, c.what, c.recorded, largest(emitted[c.pkg]))
		}
	}
}

type emittedFunction struct {
	name string
	size int
}

// textSymbol matches the first line of a function in the compiler's listing.
var textSymbol = regexp.MustCompile(`^(\S.*) STEXT .*?size=(\d+)`)

// emittedIn compiles packages in testdata, and returns the functions of each.
func emittedIn(t *testing.T, packages ...string) map[string][]emittedFunction {
	const testdata = module + "internal/testing/structure/testdata/"
	build := exec.Command("go", "build", "-gcflags=-S")
	for _, name := range packages {
		build.Args = append(build.Args, testdata+name)
	}
	listing, err := build.CombinedOutput()
	if err != nil {
		t.Fatalf("go build: %v\n%s", err, listing[max(0, len(listing)-2000):])
	}
	emitted, current := make(map[string][]emittedFunction), ""
	for line := range strings.Lines(string(listing)) {
		name, isHeading := strings.CutPrefix(line, "# "+testdata)
		if isHeading {
			current = strings.TrimSpace(name)
		}
		match := textSymbol.FindStringSubmatch(line)
		if match != nil {
			size, _ := strconv.Atoi(match[2]) // it has only digits
			emitted[current] = append(emitted[current], emittedFunction{match[1], size})
		}
	}
	return emitted
}

func sizeOf(functions []emittedFunction) (size int) {
	for _, f := range functions {
		size += f.size
	}
	return size
}

func largest(functions []emittedFunction) string {
	slices.SortFunc(functions, func(a, b emittedFunction) int { return cmp.Compare(b.size, a.size) })
	var list strings.Builder
	for _, f := range functions[:min(20, len(functions))] {
		fmt.Fprintf(&list, "%6d %.200s\n", f.size, strings.ReplaceAll(f.name, module, ""))
	}
	return list.String()
}
