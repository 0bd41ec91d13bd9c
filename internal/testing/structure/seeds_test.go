package structure

import (
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// Package rapid draws a new seed in every run, unless package seed has given it one.
func TestPropertyTestsAreSeeded(t *testing.T) {
	out, err := exec.Command("go", "list", "-f", `{{.ImportPath}} {{join .TestImports " "}} {{join .XTestImports " "}}`, module+"...").Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	const seed = module + "internal/testing/seed"
	for line := range strings.Lines(string(out)) {
		if names := strings.Fields(line); slices.Contains(names, "pgregory.net/rapid") && !slices.Contains(names, seed) {
			t.Errorf("the tests of %s use rapid: import _ %q in one of them", names[0], seed)
		}
	}
}
