package documents

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

// A page is a document whose commands run on a machine of the test, one after the other.
type page struct {
	path   string
	start  string            // what was done before on this machine
	before map[string]string // what the text asks for before the commands that begin so
}

// functions are for what a reader does between the commands. node starts a node like docs/operations/running.md, and safe_node one like SECURITY.md.
// settled waits until these nodes serve and nothing moves any more. answer runs the next fleetctl on a terminal, and types the answer.
const functions = `
join=127.0.0.1:7946,127.0.0.1:7956,127.0.0.1:7966
node() { # a, b, c or d
    port=$((7946 + 10 * (0x$1 - 10)))
    FLEET_JOIN=$join fleetd run --data /tmp/fleet/$1 --name $1 --zone z$1 \
        --gossip 127.0.0.1:$port --listen 127.0.0.1:$((port + 1)) --admin 127.0.0.1:$((port - 46)) 2>> /tmp/$1.log &
}
safe_node() { # NAME HOST
    fleetd run --name $1 --data /tmp/fleet/$1 --join 10.0.0.1:7946,10.0.0.2:7946,10.0.0.3:7946 \
        --gossip $2:7946 --listen $2:7947 --admin $2:7900 \
        --tls-cert secrets/$1/node.pem --tls-key secrets/$1/node.key --tls-ca secrets/$1/ca.pem \
        --gossip-keys-file secrets/$1/gossip.keys --admin-token-file secrets/$1/admin.token --admin-tls 2>> /tmp/$1.log &
}
nodes() { for n; do node $n; done; for n; do fleetctl node wait $n; done; }
settled() { for n; do fleetctl node wait $n; done; fleetctl balance status --wait; until fleetctl doctor > /dev/null; do sleep 0.2; done; }
lose() { # until the nodes that are left have noticed
    for n; do pkill -9 -f "^[^ ]*fleetd run .*--name $n "; done
    for n; do until fleetctl node show $n | grep -q 'alive.*no'; do sleep 0.2; done; done
}
answer() { text=$1; fleetctl() { unset -f fleetctl; echo $text | script -qec "fleetctl $*" /dev/null; }; }
`

// A part is a set of documents whose commands are tested together.
type part struct {
	machines  map[string][]page   // the pages on each machine; names differ between parts
	notRun    map[string][]string // why the test does not run a command, or a block that begins with it
	elsewhere []string            // documents with commands that are not on a machine
}

var parts = []part{learnPages, guidePages, operationPages, referencePages}

// endless matches commands that run until they are stopped. They go on in the background, as in a terminal of their own.
var endless = regexp.MustCompile(`^(bin/)?fleetd run |^(bin/)?fleetctl (watch|top -w)|^curl -N|^go run ./examples/(rooms|chat|conduit)`)

func TestEveryDocumentIsOnAMachine(t *testing.T) {
	var known []string
	for _, part := range parts {
		known = append(known, part.elsewhere...)
		for _, pages := range part.machines {
			for _, p := range pages {
				known = append(known, p.path)
			}
		}
	}
	for _, pattern := range []string{"*.md", "docs/*.md", "docs/*/*.md", "deploy/*", "deploy/*/*", "examples/*/*.go"} {
		found, err := filepath.Glob(filepath.Join(root, pattern))
		if err != nil || found == nil {
			t.Fatal(pattern, err)
		}
		for _, path := range found {
			name := strings.TrimPrefix(path, root+"/")
			text, err := os.ReadFile(path)
			if err == nil && !slices.Contains(known, name) && len(Lines(name, string(text))) > 0 { // folders cannot be read
				t.Errorf("%s has commands, and no test runs them: add it to the machines of its part", name)
			}
		}
	}
}

// programs returns a folder with fleetd and fleetctl.
func programs(t *testing.T) string {
	bin := os.Getenv("RAFTFLEET_PROGRAMS")
	if bin == "" {
		bin = t.TempDir()
		if out, err := exec.Command("go", "build", "-o", bin, root+"/cmd/fleetd", root+"/cmd/fleetctl").CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
	}
	return bin
}

// Every command of the documents runs as it stands, or notRun says why not.
func TestEveryCommand(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	for name, script := range scripts(t, programs(t)) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if out := onMachine(t, script); strings.Contains(out, "FAILED ") || strings.Contains(out, `{"error":`) {
				t.Errorf("%s", out)
			} else {
				t.Log(out)
			}
		})
	}
}

// When a long command is edited, this reports its outdated exemption before TestEveryCommand would run the command.
func TestExemptCommandsAreStillDocumented(t *testing.T) {
	if len(scripts(t, "")) == 0 {
		t.Error("no machine runs any document")
	}
}

// scripts returns the script of each machine, for the programs in the directory bin.
// It stops the test if notRun lists a command that no document has.
func scripts(t *testing.T, bin string) map[string]string {
	result := make(map[string]string)
	skipped := make(map[string]bool)
	machines := make(map[string][]page)
	for _, part := range parts {
		maps.Copy(machines, part.machines)
		for _, commands := range part.notRun {
			for _, c := range commands {
				skipped[c] = false
			}
		}
	}
	for name, pages := range machines {
		script := "export PATH=" + bin + ":$PATH HOME=/root\n" + functions
		for _, p := range pages {
			script += "(:\n" + p.start + "\n"
			text, err := os.ReadFile(filepath.Join(root, p.path))
			if err != nil {
				t.Fatal(err)
			}
			for _, line := range Lines(p.path, string(text)) {
				command, _, _ := strings.Cut(line.Text, "  #")
				command = strings.TrimSpace(command)
				prepared := false
				for begin, do := range p.before {
					if regexp.MustCompile("^" + begin).MatchString(command) {
						script, prepared = script+do+"\n", true
					}
				}
				first, _, _ := strings.Cut(command, "\n") // of a block
				if _, skip := skipped[first]; skip && !prepared {
					skipped[first] = true
					continue
				}
				at := fmt.Sprintf("%s:%d", p.path, line.Number)
				script += fmt.Sprintf("printf '\\n%%d s: ' $SECONDS; cat <<'END'\n%s: %s\nEND\n", at, command)
				if endless.MatchString(command) {
					script += fmt.Sprintf("out=$(mktemp); %s > $out 2>&1 &\nuntil [ -s $out ] || ! kill -0 $!; do sleep 0.05; done; cat $out; kill -0 $!\n", command)
				} else {
					script += command + "\n"
				}
				script += fmt.Sprintf("[ $? = 0 ] || echo 'FAILED %s'\n", at)
			}
			script += ")\n"
		}
		result[name] = script
	}
	for command, found := range skipped {
		if !found {
			t.Fatalf("no document has %q any more: remove it from notRun", command)
		}
	}
	return result
}
