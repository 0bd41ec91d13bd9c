//go:build npm

package typescript

import (
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/daemon/builtin"
)

// page has what a program's types may have, and the built-in types lack.
type page struct {
	Words []string       `json:"words"`
	Links map[string]int `json:"links"`
	Image []byte         `json:"image"`
	Next  *page          `json:"next"`
}

// pages shares the name get with other types. Its own name needs escaping, and two of its operations would get the same id.
func pages() group.Type {
	d := group.DefineObject("wiki/page", func() *page { return new(page) }).OnDemand(group.OnDemand{})
	group.Query0(d, "get", func(p *page) (page, error) { return *p, nil })
	for _, name := range []string{"add-word", "add_word"} {
		group.Command(d, name, func(p *page, word string) ([]string, error) { p.Words = append(p.Words, word); return p.Words, nil })
	}
	return d
}

func TestAGeneratedClient(t *testing.T) {
	config := fleet.Config{Types: append(builtin.Types(), pages()), Admin: "127.0.0.1:0", CallTimeout: time.Minute}
	narrow := config
	narrow.AdminMaxWatches = 1
	var nodes []string
	for _, n := range fleettest.StartWith(t, config, config, narrow).Nodes() {
		nodes = append(nodes, "http://"+n.AdminAddr())
	}
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS("testdata")); err != nil {
		t.Fatal(err)
	}
	download(t, nodes[0]+"/v1/openapi.json", filepath.Join(dir, "openapi.json"))
	download(t, nodes[0]+"/v1/openapi.json?type=queue", filepath.Join(dir, "queue.json"))
	for _, line := range [][]string{
		{"npm", "ci", "--ignore-scripts", "--no-audit", "--no-fund", "--no-update-notifier", "--offline"},
		{"node_modules/.bin/redocly", "lint", "--format=stylish", "openapi.json", "queue.json"},
		{"node_modules/.bin/openapi-typescript", "openapi.json", "--output", "api.d.ts"},
		{"node_modules/.bin/tsc"},
		append([]string{"node", "client.js"}, nodes...),
	} {
		began, cmd := time.Now(), exec.CommandContext(t.Context(), line[0], line[1:]...)
		cmd.Dir, cmd.Env = dir, append(os.Environ(), "REDOCLY_TELEMETRY=off", "REDOCLY_SUPPRESS_UPDATE_NOTICE=true", "NO_COLOR=1")
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", line, err, out)
		}
		t.Logf("%s took %.1f s, and %.1f s of CPU", line[0], time.Since(began).Seconds(), (cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()).Seconds())
	}
}

func download(t *testing.T, url, file string) {
	t.Helper()
	answer, err := http.Get(url)
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	b, err := io.ReadAll(answer.Body)
	if err == nil {
		err = os.WriteFile(file, b, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
}
