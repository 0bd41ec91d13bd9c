package documents

import (
	"bytes"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

// machine is a Bash script that runs another one on a copy of this machine, as root. The copy has a network of its own, with the
// addresses 127.0.0.0/8 and 10.0.0.0/8. What it changes, and what it starts, is gone when the script ends. Only Go's cache is shared.
const machine = `set -e
mount --make-rprivate /
mount -t tmpfs tmpfs "$1"
mkdir "$1/upper" "$1/work" "$1/root"
mount -t overlay overlay -o "lowerdir=/,upperdir=$1/upper,workdir=$1/work" "$1/root"
if [ "$(findmnt -n -o TARGET -T "$3")" != / ]; then # the overlay shows no other mounts, such as a container's checkout
  mkdir -p "$1/checkout" "$1/checkout-work" "$1/root$3"
  mount -t overlay overlay -o "lowerdir=$3,upperdir=$1/checkout,workdir=$1/checkout-work" "$1/root$3"
fi
# Go keeps its settings and caches, also if the script changes HOME.
export GOENV=$(go env GOENV) GOCACHE=$(go env GOCACHE) GOMODCACHE=$(go env GOMODCACHE)
for folder in /dev "$GOCACHE" "$GOMODCACHE"; do
  mkdir -p "$1/root$folder"
  mount --rbind "$folder" "$1/root$folder"
done
mount -t proc proc "$1/root/proc"
ip link set lo up
ip route add local 10.0.0.0/8 dev lo
exec chroot "$1/root" bash -c "$2"
`

// onMachine runs a Bash script in the root of the repository, and returns what it prints.
func onMachine(t *testing.T, script string) string {
	t.Helper()
	if os.Getuid() != 0 {
		t.Skip("needs root, to copy the machine")
	}
	home, err := filepath.Abs(root)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 12*time.Minute) // a command may wait for a node that did not start
	defer cancel()
	var out bytes.Buffer
	cmd := exec.CommandContext(ctx, "bash", "-c", machine, "bash", t.TempDir(), "cd '"+home+"'\n"+script, home)
	cmd.Stdout, cmd.Stderr = &out, &out
	for _, v := range os.Environ() {
		if !strings.HasPrefix(v, "FLEET_") {
			cmd.Env = append(cmd.Env, v)
		}
	}
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNS | syscall.CLONE_NEWNET | syscall.CLONE_NEWPID | syscall.CLONE_NEWUTS}
	if err := cmd.Run(); err != nil {
		t.Errorf("%v after:\n%s", err, &out)
	}
	return out.String()
}
