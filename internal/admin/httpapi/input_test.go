package httpapi_test

import (
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/admin/api"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
	"github.com/raftfleet/raftfleet/internal/testing/saved"
)

func TestATokenThatIsCommentedOutIsNoToken(t *testing.T) {
	const revoked, valid = "a-token-that-was-revoked", "a-token-that-is-valid"
	_, s, _ := start(t, httpapi.Options{Token: "the-token-at-the-start"})
	files := saved.Forms("#ann all " + revoked + "\n#eve all " + revoked + "2\n" + valid + "\n")
	files["invisible"] = " \u200b#ann all " + revoked + "\n# J\xfcrg\n" + valid
	for form, file := range files {
		if err := s.SetToken(file); err != nil {
			t.Fatalf("%s: %v", form, err)
		}
		for token, want := range map[string]int{revoked: 401, revoked + "2": 401, valid: 200, "\ufeff" + valid: 200} {
			if code, _, _ := ask(t, s, "GET", "/v1/status", "", "Authorization", "Bearer "+token); code != want {
				t.Errorf("%s, token %q: status %d, want %d", form, token, code, want)
			}
		}
	}
}

func TestBodiesAreReadAsTheyWereSaved(t *testing.T) {
	n, s, _ := start(t, httpapi.Options{})
	for form, body := range saved.Forms("{\"groups\":[\"jürg\"],\n\"type\":\"kv\",\"replicas\":3.0}\n") {
		code, answer, _ := ask(t, s, "POST", "/v1/groups", body)
		if calls := n.Called(); code != 200 || calls[len(calls)-1] != "AddGroups [jürg] kv 3" {
			t.Errorf("%s: %d %s, %q", form, code, answer, calls)
		}
		if code, answer, _ := ask(t, s, "POST", "/v1/groups/orders/call/add", saved.Forms("1\n")[form]); code != 200 {
			t.Errorf("%s: %d %s", form, code, answer)
		}
	}
}

// routesWithBodies returns the method and a path of all routes that take JSON.
func routesWithBodies(t *testing.T, s *httpapi.Server) (routes [][2]string) {
	t.Helper()
	_, text, _ := ask(t, s, "GET", "/v1/openapi.json", "")
	var api struct {
		Paths map[string]map[string]json.RawMessage
	}
	if err := json.Unmarshal([]byte(text), &api); err != nil {
		t.Fatal(err)
	}
	for path, methods := range api.Paths {
		for method := range methods {
			if (method == "post" || method == "patch") && path != "/v1/backup" && path != "/v1/restore" && path != "/v1/calls" {
				routes = append(routes, [2]string{strings.ToUpper(method), strings.NewReplacer("{name}", "orders", "{node}", "a", "{op}", "add", "{type}", "counter").Replace(path)})
			}
		}
	}
	if len(routes) < 15 {
		t.Fatalf("only these routes: %q", routes)
	}
	return routes
}

func TestEveryRouteRefusesBadBodiesInFewWords(t *testing.T) {
	n, s, _ := start(t, httpapi.Options{})
	for _, route := range routesWithBodies(t, s) {
		bodies := map[string]string{"{\"j\xfcrg\":1}": "line 1, column 4: byte 0xFC", `{"by":"\ud83d"}`: "surrogate"}
		if !strings.Contains(route[1], "/call/") && !strings.Contains(route[1], "/query/") {
			if route[1] != "/v1/transactions" && route[1] != "/v1/data/edit" { // they have room for arguments and rows
				bodies[strings.Repeat(" ", 2<<20+1)] = "larger than"
			}
			bodies[`{"add":[`+strings.Repeat("{},", 30_000)+"{}]}"] = "more than 25000 JSON values"
			bodies[`{"`+strings.Repeat("f", 100_000)+`":1}`] = "unknown field"
		}
		for body, want := range bodies {
			if code, answer, _ := ask(t, s, route[0], route[1], body); code/100 != 4 || !strings.Contains(answer, want) || len(answer) > 400 {
				t.Errorf("%s with %.20q: %d %.500s, want %s", route, body, code, answer, want)
			}
		}
	}
	for _, target := range []string{"/v1/groups/j%FCrg", "/v1/groups?prefix=j%FC", "/v1/groups/orders/watch/get?arg=%22%FC%22", "/v1/top?by=" + strings.Repeat("x", 50_000)} {
		if code, answer, _ := ask(t, s, "GET", target, ""); code != 400 || len(answer) > 2200 {
			t.Errorf("%.40s: %d %.500s", target, code, answer)
		}
	}
	if calls := n.Called(); len(calls) > 0 {
		t.Errorf("the node was asked %q", calls)
	}
}

func TestTheLongestListOfNamesFits(t *testing.T) {
	_, _, c := start(t, httpapi.Options{})
	var names []string
	for i := range httpapi.MaxGroupsChanged {
		names = append(names, fmt.Sprintf("%s%03d", strings.Repeat("<", 197), i)) // each < takes six bytes
	}
	if added, err := httpapi.AddGroups.Call(t.Context(), c, "", httpapi.AddGroupsBody{Groups: names, Type: "kv", Replicas: 3}); err != nil || added.Added != len(names) {
		t.Errorf("%d added, %v", added, err)
	}
}

func TestTheClientDoesNotMergeNames(t *testing.T) {
	n, _, c := start(t, httpapi.Options{})
	_, many := httpapi.AddGroups.Call(t.Context(), c, "", httpapi.AddGroupsBody{Groups: []string{"j\xfcrg", "j\xf6rg"}, Type: "kv", Replicas: 3})
	_, whatIf := httpapi.Ask(t.Context(), c, api.WhatIf, api.About{WhatIf: view.WhatIf{Weights: map[string]int{"j\xfcrg": 1}}})
	label := httpapi.ChangeGroups.Send(t.Context(), c, "", httpapi.ChangeGroupsBody{Groups: []string{"orders"}, Replicas: 0, Placement: &group.Placement{Require: map[string]string{"owner": "j\xfcrg"}}})
	for _, err := range []error{many, whatIf, label} {
		if httpapi.KindOf(err) != httpapi.KindInvalid || !strings.Contains(err.Error(), `"j\xfcrg" is not UTF-8`) {
			t.Error(err)
		}
	}
	if calls := n.Called(); len(calls) > 0 {
		t.Errorf("the node was asked %q", calls)
	}
}

func TestEveryNameCanBeCalledFollowedAndRemoved(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	n, _, c := start(t, httpapi.Options{})
	for _, name := range []string{"/", "//", "_", ".", "..", "../a", "a/", "%2F", "%", "?a#b", "{name}", "a b+c", "jürg"} {
		o := httpapi.Operation{Group: name, Name: "add", Argument: []byte("1")}
		if err := c.AddGroup(t.Context(), name, "counter", 3, false); err != nil {
			t.Fatalf("add %q: %v", name, err)
		}
		if _, err := c.Call(t.Context(), o, ""); err != nil {
			t.Errorf("call %q: %v", name, err)
		}
		path := "/v1/groups/" + strings.ReplaceAll(url.PathEscape(name), ".", "%2E")
		var shown view.GroupStatus
		if _, answer := follow(t, c, "ask="+url.QueryEscape(path))(path); json.Unmarshal([]byte(answer), &shown) != nil || shown.Name != name {
			t.Errorf("follow %q: %s", name, answer)
		}
		if err := httpapi.RemoveGroup.Send(t.Context(), c, name, httpapi.RemoveBody{}); err != nil || !slices.Contains(n.Called(), "RemoveGroup "+name+" false") {
			t.Errorf("remove %q: %v", name, err)
		}
	}
}
