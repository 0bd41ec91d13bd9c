package browser

import (
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/raftfleet/raftfleet/internal/daemon/localfleet"
	"github.com/raftfleet/raftfleet/internal/testing/harness"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

// fleetd builds the program of the nodes, which belongs to another module.
func fleetd(t *testing.T) string {
	t.Helper()
	if dir := os.Getenv("RAFTFLEET_PROGRAMS"); dir != "" {
		return filepath.Join(dir, "fleetd")
	}
	binary := filepath.Join(t.TempDir(), "fleetd")
	if out, err := exec.Command("go", "build", "-C", "../../..", "-o", binary, "./cmd/fleetd").CombinedOutput(); err != nil {
		t.Fatalf("build fleetd: %v\n%s", err, out)
	}
	return binary
}

// hostile is a name that a stranger may give to a group.
const hostile = `<img src=x onerror="document.title='owned'">`

// The page shows live how the fleet loses a zone, and how it heals. It is never loaded again.
func TestConsole(t *testing.T) {
	integration.Only(t)
	fleet := harness.New(t, localfleet.Config{Binary: fleetd(t), Nodes: 6, Zones: 3, Flags: []string{"--local"}})
	ctx := t.Context()
	if err := fleet.AddGroups(ctx, "order/2026", 40, 3); err != nil {
		t.Fatal(err)
	}
	load := fleet.StartLoad(localfleet.LoadConfig{Groups: fleet.Groups()[:12], Clients: 6, Interval: 20 * time.Millisecond})
	t.Cleanup(load.Halt)
	first := fleet.Nodes()[0]
	for name, kind := range map[string]string{hostile: "kv", "stock/bolts": "kv", "jobs/mail": "queue", "leases": "lock"} {
		if err := first.Client().AddGroup(ctx, name, kind, 3, false); err != nil {
			t.Fatal(err)
		}
	}

	p := browse(t, "http://"+first.AdminAddr)
	p.run("window.opened = true")
	p.await("a healthy fleet", `document.querySelector('h1')?.innerText === 'No problems' && document.querySelectorAll('.zone .dot.ok').length === 6`)
	p.await("the busiest groups", `document.querySelector('[aria-label="Busiest groups"] td .name')?.innerText.startsWith('order/')`)

	for _, n := range fleet.Zone("z3") {
		n.Kill()
	}
	p.await("the loss of a zone", `document.querySelectorAll('.zone.lost').length === 1 && document.querySelector('.zone.lost h2').innerText === 'z3'`)
	p.await("the command that helps", fmt.Sprintf(`document.querySelector('[data-copy="fleetctl --addr %s node forget n6"]') && document.title.startsWith('(')`, first.AdminAddr))
	p.await("new leaders for all groups", `document.querySelector('.summary').innerText.includes('all have a leader')`)
	p.picture("console", 1240, 800, "dark")

	for _, n := range fleet.Zone("z3") {
		if err := n.Start(); err != nil {
			t.Fatal(err)
		}
	}
	p.await("the repair", `document.querySelector('h1').innerText === 'No problems' && !document.querySelector('.zone.lost')`)

	p.do(chromedp.KeyEvent("/"))
	p.await("the search has the focus", `document.activeElement.id === 'search'`)
	p.run(`document.activeElement.value = ''`) // unlike a keyboard, the driver types the character of a key that the page has handled
	p.do(chromedp.KeyEvent("order/2026-0001"))
	p.await("one group", `document.querySelectorAll('tbody tr').length === 1`)
	p.do(chromedp.KeyEvent(kb.Enter))
	p.await("its members and its elections", `document.querySelectorAll('[aria-label=Members] tbody tr').length === 3 && document.querySelector('[aria-label="Elections and moves"]')?.innerText.includes('leader elected')`)
	p.picture("console-phone", 390, 780, "light")

	p.run(fmt.Sprintf("location.hash = '#/group/%s'", url.PathEscape(hostile)))
	p.await("a group whose name looks like HTML", `document.querySelector('h1 .name')?.innerText.startsWith('<img') && document.querySelectorAll('[aria-label=Members] tbody tr').length === 3`)

	lookInside(p, first.Client())

	first.Kill()
	p.await("a word that the data is old, and where else to look", `document.querySelector('#notice')?.innerText.includes('Look from another node: n2')`)
	if err := first.Start(); err != nil {
		t.Fatal(err)
	}
	p.await("the connection again", `document.querySelector('#notice').innerText === '' && document.querySelector('#state').innerText.startsWith('live')`)
	p.await("the page that was opened first", "window.opened && document.title !== 'owned'")
	p.check()
}
