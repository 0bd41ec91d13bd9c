package structure

import (
	"os/exec"
	"strings"
	"testing"
)

func TestOnlyNodesLinkPebble(t *testing.T) {
	out, err := exec.Command("go", "list", "-deps", module+"fleet/client", module+"group/grouptest").Output()
	if err != nil || len(out) == 0 || strings.Contains(string(out), "cockroachdb/pebble") {
		t.Fatalf("go list: %v\n%s", err, out)
	}
}
