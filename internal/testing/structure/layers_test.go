package structure

import (
	"os"
	"slices"
	"strings"
	"testing"
)

// layers are the directories under internal and package group, from the bottom up. ARCHITECTURE.md says what each one is for.
var layers = []string{"base", "data", "group", "state", "transport", "storage", "replica", "routing", "cluster", "admin", "node", "daemon", "testing"}

func TestEveryDirectoryIsALayer(t *testing.T) {
	entries, err := os.ReadDir("../..")
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		if e.IsDir() && !slices.Contains(layers, e.Name()) {
			t.Errorf("internal/%s is not a layer: move it into one", e.Name())
		}
	}
}

// A layer depends only on the layers below it, also by way of public packages.
func TestLayersDependOnlyOnLowerOnes(t *testing.T) {
	all := packages(t)
	for from := range all {
		if layerOf(from) < 0 {
			continue
		}
		seen := make(map[string]bool)
		for next := []string{from}; len(next) > 0; next = next[1:] {
			for _, imp := range all[next[0]] {
				to, ours := strings.CutPrefix(imp, module)
				switch {
				case !ours || seen[to]:
				case layerOf(to) < 0:
					next = append(next, to)
				case layerOf(to) > layerOf(from):
					t.Errorf("%s depends on %s, which is in a higher layer (imported by %s)", from, to, next[0])
				}
				seen[to] = true
			}
		}
	}
}

// layerOf returns the height of a package's layer, or -1 if it has none. Package group is the only public package that has one.
func layerOf(path string) int {
	if path == "group" {
		return slices.Index(layers, path)
	}
	below, ok := strings.CutPrefix(path, "internal/")
	if !ok {
		return -1
	}
	layer, _, _ := strings.Cut(below, "/")
	return slices.Index(layers, layer)
}
