package nodes_test

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil/promlint"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/daemon/builtin"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

// deployDir holds the deployment files, which the tests in deploy_*_test.go check against real nodes.
const deployDir = "../../../../deploy/"

func readDeployFile(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(deployDir + path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// expressions returns the queries of the dashboard and the alerts.
func expressions(t *testing.T) (dashboard, alerts []string) {
	t.Helper()
	var d struct {
		Panels []struct {
			Title, Type string
			Targets     []struct{ Expr string }
		}
	}
	if err := json.Unmarshal([]byte(readDeployFile(t, "grafana/raftfleet.json")), &d); err != nil {
		t.Fatal(err)
	}
	for _, p := range d.Panels {
		if p.Type != "row" && len(p.Targets) == 0 {
			t.Errorf("the panel %q shows nothing", p.Title)
		}
		for _, target := range p.Targets {
			dashboard = append(dashboard, target.Expr)
		}
	}
	expr := regexp.MustCompile(`(?m)^        expr: (.*(?:\n          .*)*)`)
	for _, m := range expr.FindAllStringSubmatch(readDeployFile(t, "prometheus/alerts.yml"), -1) {
		alerts = append(alerts, m[1])
	}
	if len(dashboard) < 20 || len(alerts) < 10 {
		t.Fatalf("found only %d queries of the dashboard and %d alerts", len(dashboard), len(alerts))
	}
	return dashboard, alerts
}

// scrape returns the metrics of a node that has seen some work and a problem.
func scrape(t *testing.T) string {
	t.Helper()
	mails, began := group.DefineObject("mail", func() *int { return new(int) }).OnDemand(group.OnDemand{Replicas: 1}), make(chan struct{}, 1)
	deliver := group.Effect(mails, "deliver", func(ctx context.Context, _ group.Caller, _ string, _ int) error {
		began <- struct{}{}
		<-ctx.Done()
		return nil
	})
	send := group.Command0WithMeta(mails, "send", func(m group.Meta, _ *int) (int, error) { return 0, deliver.Do(m, "", 0) })
	f := fleettest.StartWith(t, fleet.Config{
		DataDir: t.TempDir(), Admin: "127.0.0.1:0", Types: append(builtin.Types(), mails),
		Backups: fleet.Backups{Dir: t.TempDir(), Continuous: time.Hour, Every: time.Hour},
	})
	n := f.Node(0)
	if _, err := send.Call(t.Context(), n, "mail"); err != nil {
		t.Fatal(err)
	}
	<-began // so that there is an effect
	if err := n.Pause(t.Context(), "test", "so that there is a problem"); err != nil {
		t.Fatal(err)
	}
	httpGet(t, n, "/v1/status") // so that there is a request
	return httpGet(t, n, "/metrics")
}

func httpGet(t *testing.T, n *fleet.Node, path string) string {
	t.Helper()
	r, err := http.Get("http://" + n.AdminAddr() + path)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = r.Body.Close() }()
	text, err := io.ReadAll(r.Body)
	if err != nil || r.StatusCode != http.StatusOK {
		t.Fatalf("%s %v: %s", r.Status, err, text)
	}
	return string(text)
}

var (
	selector = regexp.MustCompile(`\b((?:raftfleet|process|go)_\w+)(?:{([^}]*)})?`)
	label    = regexp.MustCompile(`(\w+)(?:=~|!~|!=|=)`)
)

// Each metric that a panel or an alert names exists, with its labels.
func TestQueriesNameMetricsOfNodes(t *testing.T) {
	t.Parallel()
	series := make(map[string][]string) // all series by the name of their metric
	for line := range strings.Lines(scrape(t)) {
		if m := selector.FindStringSubmatch(line); m != nil && !strings.HasPrefix(line, "#") {
			series[m[1]] = append(series[m[1]], m[2])
		}
	}
	dashboard, alerts := expressions(t)
	for _, query := range slices.Concat(dashboard, alerts) {
		found := selector.FindAllStringSubmatch(query, -1)
		if found == nil {
			t.Errorf("%s: there is no metric in it", query)
		}
		for _, m := range found {
			if series[m[1]] == nil {
				t.Errorf("%s: nodes have no metric %s", query, m[1])
				continue
			}
			for _, l := range label.FindAllStringSubmatch(m[2], -1) {
				if l[1] != "job" && !strings.Contains(series[m[1]][0], l[1]+"=") { // Prometheus adds the job
					t.Errorf("%s: %s has no label %s, only %s", query, m[1], l[1], series[m[1]][0])
				}
			}
		}
	}
}

// These are the checks of `promtool check metrics`.
func TestMetricsFollowTheConventions(t *testing.T) {
	t.Parallel()
	problems, err := promlint.New(strings.NewReader(scrape(t))).Lint()
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range problems {
		if strings.HasPrefix(p.Metric, "raftfleet_") { // the others are not ours
			t.Errorf("%s: %s", p.Metric, p.Text)
		}
	}
}

// Each alert has a section that says what to do, and links to it.
func TestAlertsHaveTheirSection(t *testing.T) {
	rules, page := readDeployFile(t, "prometheus/alerts.yml"), readDeployFile(t, "../docs/operations/alerts.md")
	const link = "https://github.com/raftfleet/raftfleet/blob/main/docs/operations/alerts.md#"
	alerts := regexp.MustCompile(`- alert: (\w+)`).FindAllStringSubmatch(rules, -1)
	for _, a := range alerts {
		_, rule, _ := strings.Cut(rules, a[0]+"\n")
		rule, _, _ = strings.Cut(rule, "- alert:")
		if !strings.Contains(rule, "runbook_url: "+link+strings.ToLower(a[1])+"\n") {
			t.Errorf("%s does not link to its section", a[1])
		}
		if !strings.Contains(page, "\n## "+a[1]+"\n") {
			t.Errorf("docs/operations/alerts.md has no section %s", a[1])
		}
	}
	if sections := strings.Count(page, "\n## "); sections != len(alerts) {
		t.Errorf("docs/operations/alerts.md has %d sections for %d alerts", sections, len(alerts))
	}
}

// promtool reads the alerts and the queries of the dashboard as Prometheus does, and runs the tests of the alerts.
func TestQueriesWithPromtool(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	promtool, err := exec.LookPath("promtool")
	if err != nil {
		t.Skip("promtool, which is part of Prometheus, is not installed. .ci/install has it")
	}
	run := func(args ...string) {
		t.Helper()
		if out, err := exec.Command(promtool, args...).CombinedOutput(); err != nil {
			t.Errorf("promtool %s: %v\n%s", strings.Join(args, " "), err, out)
		}
	}
	run("check", "rules", deployDir+"prometheus/alerts.yml")
	run("test", "rules", deployDir+"prometheus/alerts_test.yml")

	dashboard, _ := expressions(t)
	type rule struct {
		Record string `json:"record"`
		Expr   string `json:"expr"`
	}
	type group struct {
		Name  string `json:"name"`
		Rules []rule `json:"rules"`
	}
	g := group{Name: "dashboard"}
	for _, query := range dashboard {
		g.Rules = append(g.Rules, rule{"panel", strings.ReplaceAll(query, "$__rate_interval", "5m")})
	}
	text, err := json.Marshal(map[string][]group{"groups": {g}}) // JSON is YAML
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "dashboard.yml")
	if err := os.WriteFile(path, text, 0o600); err != nil {
		t.Fatal(err)
	}
	run("check", "rules", "--lint=none", path) // several panels show the same
}
