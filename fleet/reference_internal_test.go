package fleet

import (
	"cmp"
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/base/errorid"
	"github.com/raftfleet/raftfleet/internal/base/errortable"
	"github.com/raftfleet/raftfleet/internal/node/adminapi"
	"github.com/raftfleet/raftfleet/internal/routing/failurerate"
	"github.com/raftfleet/raftfleet/internal/testing/documents"
)

// describedRegistry keeps the descriptions of its metrics, because some metrics have no value on a healthy node.
type describedRegistry struct {
	*prometheus.Registry
	descriptions []string
}

func (r *describedRegistry) Register(c prometheus.Collector) error {
	all := make(chan *prometheus.Desc)
	go func() {
		c.Describe(all)
		close(all)
	}()
	for d := range all {
		r.descriptions = append(r.descriptions, d.String())
	}
	return r.Registry.Register(c)
}

func TestReferenceOfMetrics(t *testing.T) {
	t.Parallel()
	registry := &describedRegistry{Registry: prometheus.NewRegistry()}
	cfg := inMemory(nil)
	cfg.Registerer, cfg.GroupMetrics, cfg.Admin = registry, true, "127.0.0.1:0"
	n, err := Activate(t.Context(), "z", cfg)
	if err != nil {
		t.Fatal(err)
	}
	closeAtEnd(t, n)
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	types := make(map[string]string)
	// This histogram has no value, and so no type, before the first request has ended.
	for types["raftfleet_admin_request_duration_seconds"] == "" {
		response, err := client.Get("http://" + n.AdminAddr() + "/v1/status")
		if err != nil {
			t.Fatal(err)
		}
		_ = response.Body.Close()
		families, err := registry.Gather()
		if err != nil {
			t.Fatal(err)
		}
		for _, f := range families {
			types[f.GetName()] = strings.ToLower(f.GetType().String())
		}
	}

	parts := regexp.MustCompile(`fqName: "(\w+)", help: (".*"),.* variableLabels: \{(.*?)\}`)
	var rows [][]string
	for _, d := range slices.Sorted(slices.Values(registry.descriptions)) {
		m := parts.FindStringSubmatch(d)
		if m == nil {
			t.Fatalf("the description of a metric has an unknown form: %s", d)
		}
		quoted, _ := strconv.QuotedPrefix(m[2])
		help, _ := strconv.Unquote(quoted)
		byName := "gauge" // only gauges and counters can be without a value here
		if strings.HasSuffix(m[1], "_total") {
			byName = "counter"
		}
		labels := documents.Code(strings.ReplaceAll(m[3], ",", "`, `"))
		rows = append(rows, []string{documents.Code(m[1]), cmp.Or(types[m[1]], byName), labels, help})
	}
	const page = "../docs/reference/metrics.md"
	documents.Generated(t, page, "metrics", documents.Table([]string{"Name", "Type", "Labels", "Meaning"}, rows))

	meanings := map[failurerate.Cause]string{
		failurerate.NoAnswer:    "The call got no answer before its deadline",
		failurerate.Pending:     "The group has too many pending timers or effects",
		failurerate.Messages:    "The group has too many undelivered messages",
		failurerate.Keys:        "The group has too many idempotency keys",
		failurerate.Groups:      "The type has too many groups",
		failurerate.Sessions:    "The group has too many sessions",
		failurerate.StateSize:   "The object's state is too large",
		failurerate.TableLimit:  "The call exceeded a limit on tables",
		failurerate.Index:       "An index is not ready",
		failurerate.Bug:         "The operation panicked, or produced a value that cannot be encoded",
		failurerate.Build:       "The application version does not match the stored state or the call",
		failurerate.Transaction: "A transaction has locked the object, or was aborted",
		failurerate.Disk:        "A disk is full",
		failurerate.Memory:      "A node is short of memory for groups",
		failurerate.Overload:    "Too many calls are waiting",
		failurerate.Share:       "The group or token has used up its share of the admin API",
		failurerate.Rate:        "The token has exceeded its rate limit",
		failurerate.Other:       "Any other failure",
	}
	rows = nil
	for _, cause := range failurerate.Causes {
		if meanings[cause] == "" {
			t.Errorf("describe the cause %s here", cause)
		}
		rows = append(rows, []string{documents.Code(string(cause)), meanings[cause]})
	}
	documents.Generated(t, page, "causes", documents.Table([]string{"Cause", "Meaning"}, rows))
}

const errorsPage = "../docs/reference/errors.md"

// declaredIn returns the first submatch of each match of a pattern in a source file.
func declaredIn(t *testing.T, file, pattern string) (found []string) {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range regexp.MustCompile(pattern).FindAllSubmatch(text, -1) {
		found = append(found, string(m[1]))
	}
	return found
}

func TestReferenceOfErrorKinds(t *testing.T) {
	meanings := map[string]string{
		httpapi.KindNotFound:       "The node, group, type, operation or path does not exist",
		httpapi.KindExists:         "The name is already taken",
		httpapi.KindInvalid:        "The request is malformed or exceeds a limit",
		httpapi.KindRefused:        "The request could lose data or a quorum",
		httpapi.KindRejected:       "The operation itself returned an error",
		httpapi.KindUnavailable:    "There is no leader, or the node is starting or stopping",
		httpapi.KindUnknownOutcome: "A change got no answer in time",
		httpapi.KindOverloaded:     "A queue is full, or a rate limit was reached",
		httpapi.KindUnhealthy:      "A health check failed",
		httpapi.KindForbidden:      "The token does not allow the request",
		httpapi.KindInternal:       "Any other error",
		httpapi.KindUnreachable:    "`fleetctl` could not connect to the node",
	}
	var rows [][]string
	for _, kind := range declaredIn(t, "../internal/admin/httpapi/errors.go", `\tKind\w+ += "(\w+)"`) {
		if meanings[kind] == "" {
			t.Errorf("describe the kind %s here", kind)
		}
		e := httpapi.NewError(kind, "", errors.New(kind))
		status := "none"
		if e.Status != 0 {
			status = strconv.Itoa(e.Status)
		}
		rows = append(rows, []string{documents.Code(kind), status, documents.Code(e.Outcome), meanings[kind]})
	}
	documents.Generated(t, errorsPage, "kinds", documents.Table([]string{"Kind", "Status", "Outcome", "Meaning"}, rows))
}

// The table names kinds and causes that belong to higher layers.
func TestTheErrorTableNamesKnownKindsAndCauses(t *testing.T) {
	for _, r := range errortable.Rows() {
		if r.HTTP.Kind != "" && httpapi.NewError(r.HTTP.Kind, "", r.Err).Status == 0 {
			t.Errorf("%q has the unknown kind %q", r.Err, r.HTTP.Kind)
		}
		if r.Cause != errortable.Mistake && !slices.Contains(failurerate.Causes[:], failurerate.Cause(r.Cause)) {
			t.Errorf("%q has the unknown cause %q", r.Err, r.Cause)
		}
	}
}

func TestReferenceOfErrors(t *testing.T) {
	described := make(map[string]bool)
	var calls, operations, others [][]string
	for _, r := range errortable.Rows() {
		described[r.Name] = true
		switch name := documents.Code(r.Name); {
		case r.Name == "":
		case r.Origin == errortable.Process:
			others = append(others, []string{name, r.Meaning})
		case r.Origin == errortable.Fleet:
			e := adminapi.Classify(&group.CallError{Outcome: group.NotProposed, Err: r.Err})
			calls = append(calls, []string{name, strconv.Itoa(e.Status), documents.Code(e.Kind), r.Advice, r.Meaning})
		default:
			e := adminapi.Classify(errorid.Attach(&group.MachineError{}, errorid.Of(errors.Join(r.Err, errorid.ErrUnapplied))))
			operations = append(operations, []string{
				name, strconv.Itoa(e.Status), documents.Code(e.Code), documents.Code(e.Outcome), r.Advice, r.Meaning,
			})
		}
	}
	for pkg, pattern := range map[string]string{"group": "../group/*.go", "fleet": "*.go", "client": "client/*.go"} {
		files, _ := filepath.Glob(pattern)
		files = slices.DeleteFunc(files, func(file string) bool { return strings.HasSuffix(file, "_test.go") })
		for _, file := range files {
			for _, name := range declaredIn(t, file, `(?m)^(?:var |\t)(Err\w+)(?: error)? += `) {
				if !described[pkg+"."+name] && !described["group."+name] { // package fleet repeats some errors of package group
					t.Errorf("%s.%s needs a row in package errortable", pkg, name)
				}
			}
		}
	}
	documents.Generated(t, errorsPage, "calls", documents.Table([]string{"Go error", "Status", "Kind", "Retry", "Meaning"}, calls))
	documents.Generated(t, errorsPage, "operations", documents.Table([]string{"Go error", "Status", "Code", "Outcome", "Retry", "Meaning"}, operations))
	documents.Generated(t, errorsPage, "others", documents.Table([]string{"Go error", "Meaning"}, others))
}
