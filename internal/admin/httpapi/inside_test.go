package httpapi_test

import (
	"reflect"
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
)

func TestStatesNeedARightOfTheirOwn(t *testing.T) {
	roles := []string{"read", "call:counter,kv", "state:counter", "state", "all"}
	var file string
	for _, role := range roles {
		file += role + " " + role + " a-token-for-the-role-" + role + "\n"
	}
	_, s, _ := start(t, httpapi.Options{Token: file, Profiles: true})
	for _, c := range []struct {
		method, path, body string
		want               [5]int // for each role
	}{
		{"GET", "/v1/groups/orders/state", "", [...]int{403, 403, 200, 200, 200}},
		{"HEAD", "/v1/groups/orders/state", "", [...]int{403, 403, 200, 200, 200}},
		{"GET", "/v1/groups/stock/state", "", [...]int{403, 403, 403, 200, 200}},
		{"POST", "/v1/groups/orders/query/get", "", [...]int{403, 200, 200, 200, 200}},
		{"POST", "/v1/groups/orders/call/add", "1", [...]int{403, 200, 403, 403, 200}},
		{"GET", "/v1/groups/orders/config", "", [...]int{200, 200, 200, 200, 200}},
		{"POST", "/v1/groups/orders/config", `{"values":{"sleep_after":"1m"}}`, [...]int{403, 403, 403, 403, 200}},
		{"GET", "/v1/names", "", [...]int{200, 200, 200, 200, 200}},
		{"GET", "/v1/types", "", [...]int{200, 200, 200, 200, 200}},
		{"POST", "/v1/backup", "", [...]int{403, 403, 403, 403, 200}},
		{"GET", "/debug/pprof/heap", "", [...]int{403, 403, 403, 403, 200}},
	} {
		for i, role := range roles {
			if code, body, _ := ask(t, s, c.method, c.path, c.body, "Authorization", "Bearer a-token-for-the-role-"+role); code != c.want[i] {
				t.Errorf("%s %s with the role %s: %d, want %d: %.200s", c.method, c.path, role, code, c.want[i], body)
			}
		}
	}
	// Whatever routes are added later, this role changes nothing.
	for _, route := range s.Routes() {
		method, path, _ := strings.Cut(route, " ")
		if method == "GET" || strings.Contains(path, "/query/") || strings.HasSuffix(path, "/whatif") || path == "/v1/data/scan" || path == "/v1/rewind/plan" ||
			path == "/v1/indexes/{type}/verify" || path == "/v1/indexes/{type}/wait" {
			continue
		}
		path = strings.NewReplacer("{name}", "orders", "{node}", "a", "{op}", "add", "{type}", "counter").Replace(path)
		if code, _, _ := ask(t, s, method, path, "{}", "Authorization", "Bearer a-token-for-the-role-state"); code != 403 {
			t.Errorf("%s with the role state: %d", route, code)
		}
	}
	for _, text := range []string{"eve state: a-token-for-eve-only", "eve,state,a-token-for-eve-only", "eve;state:kv;a-token-for-eve-only"} {
		if (httpapi.Options{Token: text}).Validate() == nil {
			t.Errorf("%q is accepted", text)
		}
	}
}

func TestEveryFieldOfAConfigIsASetting(t *testing.T) {
	_, _, c := start(t, httpapi.Options{})
	all, err := c.GroupConfig(t.Context(), "orders")
	fields := reflect.VisibleFields(reflect.TypeFor[group.Config]())
	if err != nil || len(all) != len(fields) {
		t.Fatalf("%d settings in group_config.go for %d fields: %v", len(all), len(fields), err)
	}
	for i, s := range all {
		if !strings.EqualFold(strings.ReplaceAll(s.Name, "_", ""), fields[i].Name) {
			t.Errorf("the setting %s stands for the field %s", s.Name, fields[i].Name)
		}
		if err := httpapi.SetGroupConfig.Send(t.Context(), c, "orders", httpapi.ConfigBody{Values: map[string]string{s.Name: s.Default}}); err != nil {
			t.Errorf("%s cannot be set to what it shows: %v", s.Name, err)
		}
	}
}
