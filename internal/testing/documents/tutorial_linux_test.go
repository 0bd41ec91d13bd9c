package documents

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

// readersHome is a Bash script that makes an empty home directory with the clone in it. The directory always has the
// same name, because without -trimpath the build cache depends on it. Go must not download anything. Vet is off because
// it would first analyze every dependency. A workspace in /tmp would cover that directory, so the copy of the machine
// loses it.
const readersHome = `
export GOFLAGS="$(go env GOFLAGS) -vet=off" GOPROXY=off SHELL=/bin/bash TERM=xterm
export HOME=/tmp/reader-of-the-tutorial
rm -f /tmp/go.work
mkdir ~
ln -s "$PWD" ~/raftfleet
cd
`

const endOfStep = "== end of step\n"

// A step is a block of commands in the tutorial, and the output that the page shows for it.
type step struct{ commands, output string }

var (
	textAndBlock = regexp.MustCompile("(?s)(.*?)```(\\w+)\n(.*?)```")
	goFileName   = regexp.MustCompile("`(\\w+\\.go)`:\n\n$")
)

// tutorialScript returns a Bash script that does what the page asks of its reader, and the steps in that script.
// A block of Go is saved under the name that stands before it.
func tutorialScript(t *testing.T, page string) (script string, steps []step) {
	t.Helper()
	for _, m := range textAndBlock.FindAllStringSubmatch(page, -1) {
		text, language, block := m[1], m[2], m[3]
		name := goFileName.FindStringSubmatch(text)
		switch {
		case language == "go" && name != nil:
			script += fmt.Sprintf("cat > %s <<'END'\n%sEND\n", name[1], block)
		case language == "bash":
			script += fmt.Sprintf("%s[ $? = 0 ] || exit\necho %s", block, endOfStep)
			steps = append(steps, step{commands: block})
		case language == "text" && len(steps) > 0:
			steps[len(steps)-1].output += block
		default:
			t.Fatalf("this block is neither a named Go file, nor commands, nor their output:\n%s", block)
		}
	}
	return script, steps
}

var (
	overwritten = regexp.MustCompile(`(?m)^.*\r`) // progress that the terminal no longer shows
	escapes     = regexp.MustCompile(`\x1b\[[0-9;?]*[a-zA-Z]`)
	jobNotice   = regexp.MustCompile(`(?m)^.*\d+ Killed .*\n`)
	// Times, sizes and IDs vary, and so do the roles of the nodes in a table.
	varying = regexp.MustCompile(`\b(\d+\.\d+s|[\d.]+ (bytes|KiB)|[0-9a-f]{16}|[\d-]{10}T[\d:.]+Z)\b|(?m:( +n\d,?)+ *$)`)
)

// onScreen returns the text that stays on a terminal, without the shell's notices.
func onScreen(out string) string {
	out = overwritten.ReplaceAllString(strings.ReplaceAll(out, "\r\n", "\n"), "")
	return jobNotice.ReplaceAllString(escapes.ReplaceAllString(out, ""), "")
}

// The tutorial works as written, and each step prints what the page shows.
func TestTutorial(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	var pages strings.Builder
	for _, name := range tutorialPages {
		page, err := os.ReadFile(filepath.Join(root, name))
		if err != nil {
			t.Fatal(err)
		}
		pages.Write(page)
	}
	script, steps := tutorialScript(t, pages.String())
	// fleetctl and curl print something else on a terminal than into a pipe, so script(1) provides a terminal.
	out := onScreen(onMachine(t, readersHome+"cat > steps <<'STEPS'\n"+script+"STEPS\n"+
		"script -qc 'stty cols 120; bash steps' /dev/null\ntail -n 20 tasks/n?.log"))
	outputs := strings.Split(out, endOfStep)
	if len(outputs) != len(steps)+1 {
		t.Fatalf("only %d of %d steps succeeded:\n%s", len(outputs)-1, len(steps), out)
	}
	stable := func(text string) string { return oneSpace(varying.ReplaceAllString(text, "…")) }
	for i, s := range steps {
		if stable(outputs[i]) != stable(s.output) {
			t.Errorf("the commands\n%s\nprinted\n%s\nbut the page shows\n%s", s.commands, outputs[i], s.output)
		}
	}
	t.Logf("the logs of the nodes:\n%s", outputs[len(steps)])
}
