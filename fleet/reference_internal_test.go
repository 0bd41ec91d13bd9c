package fleet

import (
	"cmp"
	"errors"
	"maps"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/base/errorid"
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
	// These histograms have no value, and so no type, before the first request has ended.
	for types["raftfleet_admin_request_seconds"] == "" || types["raftfleet_admin_request_duration_seconds"] == "" {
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

type describedError struct {
	name           string
	err            error
	retry, meaning string
}

var (
	errorsOfCalls = []describedError{
		{"group.ErrOverloaded", group.ErrOverloaded, "With backoff", "A queue is full, or a node is short of memory or disk space"},
		{"group.ErrAborted", group.ErrAborted, "Yes", "An object in the transaction did not answer in time"},
		{"group.ErrTooManyKeys", group.ErrTooManyKeys, "Later", "The group has reached its limit of idempotency keys"},
		{"group.ErrTooManySessions", group.ErrTooManySessions, "Later", "Too many processes are sending commands to the group"},
		{"group.ErrTooManyGroups", group.ErrTooManyGroups, "Later", "The type has reached `MaxGroups` or `MaxLingering`"},
		{"group.ErrNoGroup", group.ErrNoGroup, "No", "No group has this name"},
		{"group.ErrNoMember", group.ErrNoMember, "On another node", "A `Local` query found no replica on this node"},
		{"group.ErrUnknownType", group.ErrUnknownType, "After a deploy", "The type is missing from `Config.Types`"},
		{"group.ErrUnknownOperation", group.ErrUnknownOperation, "After a deploy", "The type has no such command or query"},
		{"group.ErrWrongType", group.ErrWrongType, "No", "The operation belongs to a different type than the group"},
		{"group.ErrInvalidArgument", group.ErrInvalidArgument, "No", "An argument is malformed"},
		{"group.ErrCommandTooLarge", group.ErrCommandTooLarge, "No", "The command exceeds `MaxCommandBytes`"},
		{"group.ErrNoJSON", group.ErrNoJSON, "No", "A type that takes raw bytes was called with JSON"},
		{"group.ErrKeyReused", group.ErrKeyReused, "No", "The idempotency key was used for a different call"},
		{"group.ErrNoHistory", group.ErrNoHistory, "No", "The past is not known for that time; the code is `no_history`"},
		{"group.ErrSessionExpired", group.ErrSessionExpired, "Read the state first", "The group no longer knows whether it applied the command"},
		{"group.ErrResultLost", group.ErrResultLost, "Only with its key", "The command was applied, but its result cannot be delivered"},
		{"fleet.ErrGroupExists", ErrGroupExists, "No", "A group with this name already exists"},
		{"fleet.ErrNoArchive", ErrNoArchive, "No", "No archive has this name"},
		{"fleet.ErrNoNode", ErrNoNode, "No", "No node has this name or ID"},
		{"fleet.ErrRefused", ErrRefused, "After a fix", "The request could lose data or availability"},
	}
	errorsOfOperations = []describedError{
		{"group.ErrNotFound", group.ErrNotFound, "No", "No command has created the object, or it has ended"},
		{"group.ErrExists", group.ErrExists, "No", "A command with `CreatesNew` has found its object"},
		{"group.ErrDuplicate", group.ErrDuplicate, "No", "Another row already has this key or unique index value"},
		{"group.ErrTableLimit", group.ErrTableLimit, "No", "A row, key or operation exceeds a fixed limit"},
		{"group.ErrTrimmed", group.ErrTrimmed, "No", "The stream no longer has the next item"},
		{"group.ErrStreamBroken", group.ErrStreamBroken, "No", "The stream's object has ended, or was restored or recovered"},
		{"group.ErrTablesFull", group.ErrTablesFull, "Once there is room", "The object's tables have reached `MaxTableBytes`"},
		{"group.ErrNoMemory", group.ErrNoMemory, "Later", "Tables cannot grow because a node is short of memory"},
		{"group.ErrNoSpace", group.ErrNoSpace, "Later", "Tables cannot grow because a disk is nearly full"},
		{"group.ErrIndexNotReady", group.ErrIndexNotReady, "Later", "The index is still being built, has found duplicates, or is partly unavailable"},
		{"group.ErrTooManyPending", group.ErrTooManyPending, "Later", "The group has too many pending timers or effects"},
		{"group.ErrTooManyMessages", group.ErrTooManyMessages, "Later", "The group has too many undelivered messages"},
		{"group.ErrStateTooLarge", group.ErrStateTooLarge, "Once there is room", "The state, or the output of one command, is too large"},
		{"group.ErrStateMismatch", group.ErrStateMismatch, "After a deploy", "The stored data does not match this application version"},
		{"group.ErrPanicked", group.ErrPanicked, "After a deploy", "The command or query panicked"},
		{"group.ErrCannotEncode", group.ErrCannotEncode, "After a deploy", "The new state or the result cannot be encoded"},
	}
	// otherErrors have no fixed form in the HTTP API.
	otherErrors = map[string]string{
		"group.ErrMemberFailed":    "A replica has stopped because of a panic, repeated crashes or damaged data",
		"fleet.ErrNoFleet":         "None of the join addresses led to a fleet in time",
		"fleet.ErrIdentity":        "Another process has this node's identity, or its data directory was rolled back",
		"fleet.ErrEraseIncomplete": "Some nodes have not erased their files yet, and will do so when they can",
		"fleet.ErrStillNeeded":     "A node could not leave the fleet in time; keep its data directory",
		"client.ErrUnreachable":    "The client cannot connect to any node",
		"client.ErrForbidden":      "The token is invalid, or does not allow the call",
		"client.ErrClosed":         "The client was closed",
	}
)

func TestReferenceOfErrors(t *testing.T) {
	described := maps.Clone(otherErrors)
	var calls, operations, others [][]string
	for _, d := range errorsOfCalls {
		described[d.name] = d.meaning
		e := adminapi.Classify(&group.CallError{Outcome: group.NotProposed, Err: d.err})
		calls = append(calls, []string{documents.Code(d.name), strconv.Itoa(e.Status), documents.Code(e.Kind), d.retry, d.meaning})
	}
	for _, d := range errorsOfOperations {
		described[d.name] = d.meaning
		e := adminapi.Classify(errorid.Attach(&group.MachineError{}, errorid.Of(errors.Join(d.err, errorid.ErrUnapplied))))
		operations = append(operations, []string{
			documents.Code(d.name), strconv.Itoa(e.Status), documents.Code(e.Code), documents.Code(e.Outcome), d.retry, d.meaning,
		})
	}
	for _, name := range slices.Sorted(maps.Keys(otherErrors)) {
		others = append(others, []string{documents.Code(name), otherErrors[name]})
	}
	for pkg, file := range map[string]string{"group": "../group/errors.go", "fleet": "errors.go", "client": "client/client.go"} {
		for _, name := range declaredIn(t, file, `\t(Err\w+) += `) {
			if described[pkg+"."+name] == "" && described["group."+name] == "" { // package fleet repeats some errors of package group
				t.Errorf("describe %s.%s in this file", pkg, name)
			}
		}
	}
	documents.Generated(t, errorsPage, "calls", documents.Table([]string{"Go error", "Status", "Kind", "Retry", "Meaning"}, calls))
	documents.Generated(t, errorsPage, "operations", documents.Table([]string{"Go error", "Status", "Code", "Outcome", "Retry", "Meaning"}, operations))
	documents.Generated(t, errorsPage, "others", documents.Table([]string{"Go error", "Meaning"}, others))
}
