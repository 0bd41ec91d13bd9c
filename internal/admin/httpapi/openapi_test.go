package httpapi_test

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi/admintest"
)

func description(t *testing.T, s *httpapi.Server) (d admintest.Description) {
	t.Helper()
	code, body, _ := ask(t, s, "GET", "/v1/openapi.json", "")
	if err := json.Unmarshal([]byte(body), &d); err != nil || code != 200 {
		t.Fatalf("%d, %v: %s", code, err, body)
	}
	return d
}

func TestEveryRouteIsDescribed(t *testing.T) {
	_, s, _ := start(t, httpapi.Options{})
	var described []string
	for path, methods := range description(t, s).Paths {
		for method := range methods {
			if !strings.Contains(path, "/call/add") && !strings.Contains(path, "/query/get") { // operations of the counter
				described = append(described, strings.ToUpper(method)+" "+path)
			}
		}
	}
	routes := s.Routes()
	slices.Sort(described)
	slices.Sort(routes)
	if !slices.Equal(described, routes) {
		t.Errorf("described in openapi.go:\n%s\nserved:\n%s", strings.Join(described, "\n"), strings.Join(routes, "\n"))
	}
}

func TestAnswersAreAsDescribed(t *testing.T) {
	_, s, _ := start(t, httpapi.Options{})
	d, checked := description(t, s), 0
	for path, methods := range d.Paths {
		if _, ok := methods["get"]; !ok || path == "/metrics" || strings.Contains(path, "/watch/") || strings.Contains(path, "/follow/") || path == "/v1/follow" {
			continue
		}
		path, query := strings.NewReplacer("{name}", "orders", "{node}", "a").Replace(path), ""
		if strings.HasPrefix(path, "/v1/indexes/") {
			query = "?index=email"
		}
		code, body, _ := ask(t, s, "GET", path+query, "")
		if code != 200 {
			t.Errorf("%s: %d %s", path, code, body)
		} else if err := d.CheckAnswer("GET", path, []byte(body)); err != nil {
			t.Errorf("%s: %v\n%s", path, err, body)
		}
		checked++
	}
	if checked < 15 {
		t.Errorf("only %d answers were checked", checked)
	}
	for path, in := range map[string]string{"/v1/groups/orders/call/add": "5", "/v1/groups/orders/query/get": "{}", "/v1/types/counter/groups/orders/call/add": "5"} {
		code, body, _ := ask(t, s, "POST", path, in)
		if err := d.CheckBody(path, []byte(in)); err != nil || code != 200 {
			t.Errorf("%s: %d, %v", path, code, err)
		}
		if err := d.CheckAnswer("POST", path, []byte(body)); err != nil {
			t.Errorf("%s: %v\n%s", path, err, body)
		}
		if err := d.CheckAnswer("POST", path, []byte(`"text"`)); err == nil {
			t.Errorf("%s: its answer may be anything", path)
		}
	}
}

func TestDescriptionOfOneType(t *testing.T) {
	_, s, _ := start(t, httpapi.Options{})
	if code, body, _ := ask(t, s, "GET", "/v1/openapi.json?type=counter", ""); code != 200 || !strings.Contains(body, "/call/add") {
		t.Errorf("%d %s", code, body)
	}
	if code, body, _ := ask(t, s, "GET", "/v1/openapi.json?type=other", ""); code != 404 {
		t.Errorf("%d %s", code, body)
	}
}

// Generated clients name their types after the components, and their functions after the ids.
func TestWritesKeepTheirNamesInTheDescription(t *testing.T) {
	_, s, _ := start(t, httpapi.Options{})
	var ours []string
	for name := range description(t, s).Components.Schemas {
		if name, ok := strings.CutPrefix(name, "httpapi."); ok {
			ours = append(ours, strings.TrimSuffix(name, ".Request"))
		}
	}
	for name := range strings.FieldsSeq(`Error addBody addGroupsBody addedAnswer changeGroupsBody configBody effectsAnswer eraseAnswer
		forgetBody limitsBody messagesAnswer nothingBody pauseBody recoverBody recoverCatalogBody resumeBody skipAnswer skipBody
		timersAnswer transactionAnswer transactionBody transferBody`) {
		if !slices.Contains(ours, name) {
			t.Errorf("the component httpapi.%s is missing in %q", name, ours)
		}
	}
	var d struct {
		Paths map[string]map[string]struct{ OperationID string }
	}
	_, body, _ := ask(t, s, "GET", "/v1/openapi.json", "")
	if err := json.Unmarshal([]byte(body), &d); err != nil {
		t.Fatal(err)
	}
	if ids := d.Paths["/v1/groups/{name}/config"]; ids["get"].OperationID != "config" || ids["post"].OperationID != "config_" {
		t.Errorf("the ids of a group's configuration are %v", ids)
	}
}
