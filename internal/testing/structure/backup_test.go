package structure

import (
	"os/exec"
	"strings"
	"testing"
)

func TestOnlyProgramsThatAskLinkS3AndAge(t *testing.T) {
	out, err := exec.Command("go", "list", "-deps", module+"fleet", module+"fleet/client", module+"fleet/fleettest", module+"fleet/migrate").Output()
	if err != nil || len(out) == 0 {
		t.Fatalf("go list: %v", err)
	}
	for _, library := range []string{"github.com/minio/minio-go", "filippo.io/age"} {
		if strings.Contains(string(out), library) {
			t.Errorf("programs link %s although they do not use it", library)
		}
	}
}
