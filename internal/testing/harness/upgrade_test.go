package harness

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/daemon/localfleet"
)

var todaysRules, nextRules = strconv.Itoa(feature.Newest), strconv.Itoa(feature.Newest + 1)

// nextRelease turns the source into that of an imagined next release: pairs of old and new text by file. It speaks another version of the
// protocol, in which a handshake is longer, and its groups have newer rules, under which the command "add" does more.
var nextRelease = map[string][]string{
	"internal/transport/wire/config.go": {"ProtocolMax = 4", "ProtocolMax = 5"},
	"internal/transport/wire/dial.go": {
		"err = t.refusedBy(w.node, addr, p, h.wanted != 0)\n	}\n",
		"err = t.refusedBy(w.node, addr, p, h.wanted != 0)\n	}\n" +
			"	if err == nil && w.protocol == 5 {\n		_, err = conn.Write([]byte{3})\n	}\n",
		"return h, errors.Join(err, writeErr)\n	}\n	if p.reason",
		"return h, errors.Join(err, writeErr)\n	}\n	if w.protocol == 5 {\n" +
			"		if _, err := conn.Read(make([]byte, 1)); err != nil {\n			return h, err\n		}\n	}\n	if p.reason",
	},
	"internal/base/feature/feature.go": {"\tNewest = ", "\tNewest = 1 + "},
	"internal/daemon/builtin/counter.go": {
		"struct{ Value int64 }", "struct{ Value, Again int64 }",
		`Add = group.Command(Counters, "add", func(c *Counter,`, `Add = group.CommandWithMeta(Counters, "add", func(m group.Meta, c *Counter,`,
		"	c.Value += n\n", "	c.Value += n\n	if m.Rules == " + nextRules + " {\n		c.Again = c.Value\n	}\n",
		"func(c *Counter) (int64, error) {\n	return c.Value, nil\n})",
		`func(c *Counter) (int64, error) {
	if c.Again != 0 && c.Again != c.Value {
		return 0, errors.New("a program that does not know the rules has applied an entry")
	}
	return c.Value, nil
})

var _ = group.QueryWithMeta(Counters, "rules", func(m group.Meta, _ *Counter, _ group.None) (int, error) { return m.Rules, nil })`,
	},
}

// buildNext builds fleetd from the changed source. The source tree stays as it is.
func buildNext(t *testing.T) string {
	t.Helper()
	root, err := filepath.Abs("../../..")
	must(t, err)
	dir, replace := t.TempDir(), make(map[string]string)
	for name, changes := range nextRelease {
		b, err := os.ReadFile(filepath.Join(root, name))
		must(t, err)
		text := string(b)
		for i := 0; i < len(changes); i += 2 {
			if strings.Count(text, changes[i]) != 1 {
				t.Fatalf("%s has changed: correct %q in this test", name, changes[i])
			}
			text = strings.Replace(text, changes[i], changes[i+1], 1)
		}
		changed := filepath.Join(dir, strings.ReplaceAll(name, "/", "-"))
		must(t, os.WriteFile(changed, []byte(text), 0o600))
		replace[filepath.Join(root, name)] = changed
	}
	overlay, err := json.Marshal(map[string]any{"Replace": replace})
	must(t, err)
	must(t, os.WriteFile(filepath.Join(dir, "overlay.json"), overlay, 0o600))
	binary := filepath.Join(dir, "fleetd")
	const module = "github.com/raftfleet/raftfleet"
	// Most packages are compiled again, which is faster without inlining.
	out, err := exec.Command("go", "build", "-gcflags="+module+"/...=-l -dwarf=false",
		"-overlay", filepath.Join(dir, "overlay.json"), "-o", binary, module+"/cmd/fleetd").CombinedOutput()
	if err != nil {
		t.Fatalf("build the next release: %v\n%s", err, out)
	}
	return binary
}

// A fleet under load is upgraded node by node to a release with another protocol and other rules. Until the last node is upgraded,
// any node can go back, also those whose groups have no member on an old node. After that, the old program refuses to run.
func TestHazard67_AnUpgradeCanBeTakenBack(t *testing.T) {
	t.Parallel()
	old := Binary(t)
	release := buildNext(t)
	ctx := within(t, 2*time.Minute)
	f, l := loaded(t, localfleet.Config{Nodes: 4}, 6)
	nodes := f.Nodes()
	run := func(n *localfleet.Node, binary string) {
		t.Helper()
		must(t, n.Stop(ctx))
		n.Binary = binary
		must(t, n.Restart(ctx))
		await(t, ctx, f, "all members to be there", Quiet, Members(18))
		progress(t, ctx, l)
	}
	rules := func(group string) string { // as an upgraded node with a member knows them
		t.Helper()
		var last error
		for _, n := range nodes[:2] {
			result, err := n.Client().Query(ctx, httpapi.Operation{Group: group, Name: "rules"}, true, 0)
			if err == nil {
				return string(result)
			}
			last = err
		}
		t.Fatal(last)
		return ""
	}
	for _, n := range nodes[:3] {
		run(n, release)
	}
	for _, g := range f.Groups() {
		if now := rules(g); now != todaysRules {
			t.Errorf("group %s follows rules %s, which node %s does not know", g, now, nodes[3].Name)
		}
	}
	run(nodes[1], old)
	run(nodes[1], release)
	run(nodes[3], release)
	for _, g := range f.Groups() {
		for rules(g) != nextRules { // they rise with the next commands
			progress(t, ctx, l)
		}
	}

	must(t, nodes[1].Stop(ctx))
	nodes[1].Binary = old
	must(t, nodes[1].Start())
	select {
	case <-nodes[1].Ended():
	case <-ctx.Done():
		t.Fatalf("the old program still runs:\n%s", localfleet.LastLines(nodes[1].Log, 20))
	}
	if log := localfleet.LastLines(nodes[1].Log, 1); !strings.Contains(log, "this program is too old for its fleet") {
		t.Errorf("the old program ended with %q", log)
	}
	progress(t, ctx, l)
	nodes[1].Binary = release
	must(t, nodes[1].Restart(ctx))
	await(t, ctx, f, "all members to be there", Quiet, Members(18))
	progress(t, ctx, l)
	finish(t, ctx, l)
}
