package httpapi_test

import (
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
)

func TestNoRouteIgnoresAKey(t *testing.T) {
	n, s, _ := start(t, httpapi.Options{})
	const steps = `{"steps":[{"group":"orders","type":"counter","operation":"add","argument":1}]}`
	for _, route := range s.Routes() {
		method, path, _ := strings.Cut(strings.NewReplacer("{name}", "orders", "{node}", "a", "{op}", "add", "{type}", "counter").Replace(route), " ")
		body, before := "1", len(n.Called())
		switch path {
		case "/livez", "/readyz", "/caughtupz":
			continue
		case "/v1/transactions":
			body = steps
		}
		status, answer, _ := ask(t, s, method, path, body, httpapi.KeyHeader, `"order 17"`)
		calls := n.Called()[before:]
		honored := status == 200 && len(calls) == 1 && strings.Contains(calls[0], "key=order 17")
		refused := status == 400 && len(calls) == 0 && strings.Contains(answer, httpapi.KeyHeader)
		if takes := body == steps || strings.Contains(path, "/call/"); honored != takes || refused == takes {
			t.Errorf("%s: %d %s; the node was asked %q", route, status, answer, calls)
		}
	}
}

func TestTransactionsThatAreRefused(t *testing.T) {
	n, s, _ := start(t, httpapi.Options{Token: "shop call:counter a-token-for-the-shop\nscreen read a-token-for-the-screen\naudit state a-token-for-the-audit"})
	const add = `{"group":"orders","type":"counter","operation":"add","argument":1}`
	for _, c := range []struct {
		token, steps string
		status       int
		want         string
	}{
		{"screen", add, 403, "does not allow"},
		{"audit", add, 403, "does not allow"},
		{"shop", add + `,{"group":"l","type":"lock","operation":"holder"}`, 403, `"step":1`},
		{"shop", `{"group":"orders","operation":"add"}`, 400, "step 0: type is missing"},
		{"shop", `{"group":"orders","type":"counter","op":"add"}`, 400, "unknown field"},
	} {
		status, answer, _ := ask(t, s, "POST", "/v1/transactions", `{"steps":[`+c.steps+`]}`, "Authorization", "Bearer a-token-for-the-"+c.token)
		if status != c.status || !strings.Contains(answer, c.want) {
			t.Errorf("%s by %s: %d %s", c.steps, c.token, status, answer)
		}
	}
	if calls := n.Called(); len(calls) > 0 {
		t.Errorf("the node was asked %q", calls)
	}
}
