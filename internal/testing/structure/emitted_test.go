package structure

import (
	"cmp"
	"fmt"
	"go/version"
	"maps"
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
	if runtime.GOARCH != "amd64" || version.Lang(runtime.Version()) != "go1.26" {
		t.Skip("the sizes are recorded for Go 1.26 on amd64")
	}
	t.Parallel()
	recorded := map[string]int{ // bytes, by package in testdata
		"state":     11471,
		"operation": 24162,
		"calls":     84271,
		"table":     179009,
		"imports":   24193,
	}
	emitted := emittedIn(t, slices.Sorted(maps.Keys(recorded))...)
	for name, want := range recorded {
		size := sizeOf(emitted[name])
		t.Logf("%s: %d bytes", name, size)
		if size == 0 || size > want+want/10 {
			t.Errorf("the compiler emits %d bytes for testdata/%s, and %d are recorded. The largest functions are:\n%s",
				size, name, want, largest(emitted[name]))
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
