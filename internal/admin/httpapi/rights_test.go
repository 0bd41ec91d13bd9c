package httpapi_test

import (
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi/admintest"
	"github.com/raftfleet/raftfleet/internal/base/quota"
)

// What a route does decides who may use it. A new route counts as a change, or with GET as a look at the fleet, until it is listed here.
var routeKinds = map[string]*regexp.Regexp{
	"open":    regexp.MustCompile(`^GET /(livez|readyz|caughtupz)$`),
	"names":   regexp.MustCompile(`^GET /v1/(names|types|openapi.json)$`),
	"query":   regexp.MustCompile(`/(query|watch)/\{op\}$|/follow/\{stream\}$`),
	"command": regexp.MustCompile(`/call/\{op\}$|^POST /v1/(transactions|calls)$`),
	"state":   regexp.MustCompile(`^GET /v1/groups/\{name\}/(state|rows|history)$|/v1/data/(schema|scan)$|^GET /v1/rewind$|/v1/rewind/plan$|/v1/indexes/\{type\}/(rows|duplicates|verify|wait)$`),
	"change":  regexp.MustCompile(`^GET /debug/pprof/[{a-z][^$]`),
	"fleet":   regexp.MustCompile(`^POST /v1/(balance/whatif|nodes/check)$`),
}

func kindOfRoute(route string) string {
	for kind, pattern := range routeKinds {
		if pattern.MatchString(route) {
			return kind
		}
	}
	if strings.HasPrefix(route, "GET ") {
		return "fleet"
	}
	return "change"
}

// statusOf sends a request, and leaves when it has the status.
func statusOf(t *testing.T, s *httpapi.Server, method, path, token string) int {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), method, "http://"+s.Addr()+path+"?unknown=1", strings.NewReader("")) // so that nothing changes
	if err != nil {
		t.Fatal(err)
	}
	r.Header = http.Header{"Content-Type": {"application/json"}, "Authorization": {"Bearer " + token}}
	r.Close = true
	a, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	a.Body.Close()
	return a.StatusCode
}

func TestEveryRoleOnEveryRoute(t *testing.T) {
	roles := map[string]string{ // and the kinds of routes that they allow
		"all %s":                      "open names fleet query command state change",
		"read %s":                     "open names fleet",
		"state %s":                    "open names fleet query state",
		"state:counter %s":            "open names fleet query state",
		"call:counter %s":             "open names fleet query command",
		"read %s prefix=ord":          "open names",
		"state %s prefix=ord":         "open names query state",
		"call:counter %s prefix=ord":  "open names query command",
		"call:counter %s rate=100000": "open names fleet query command",
	}
	const token = "a-token-for-the-test"
	for role, allowed := range roles {
		_, s, _ := start(t, httpapi.Options{Token: "eve " + fmt.Sprintf(role, token), Profiles: true})
		for _, route := range s.Routes() {
			if strings.HasPrefix(role, "all") && strings.Contains(route, "/debug/") {
				continue // profiles take long
			}
			method, pattern, _ := strings.Cut(route, " ")
			for _, name := range []string{"orders", "stock"} {
				path := strings.NewReplacer("{name}", name, "{type}", "counter", "{$}", "", "{", "", "}", "").Replace(pattern)
				want := slices.Contains(strings.Fields(allowed), kindOfRoute(route))
				if name == "stock" && !strings.Contains(pattern, "{name}") {
					continue
				} else if name == "stock" && strings.Contains(role, "prefix") {
					want = false
				}
				if status := statusOf(t, s, method, path, token); (status != http.StatusForbidden) != want {
					t.Errorf("%s on %s %s: status %d", role, method, path, status)
				}
			}
		}
	}
}

func TestWhatARemovedTokenHasOpenEnds(t *testing.T) {
	const kept, removed = "a-token-that-is-kept", "a-token-that-is-removed"
	n, s, _ := start(t, httpapi.Options{Token: "ann all " + kept + "\nbob all " + removed})
	hold := make(chan struct{})
	n.Do(func(n *admintest.Node) { n.Hold = hold })
	send := func(token, method, path, asked string) <-chan int {
		ended := make(chan int, 1)
		go func() {
			r, _ := http.NewRequestWithContext(t.Context(), method, "http://"+s.Addr()+path, nil)
			r.Header, r.Close = http.Header{httpapi.AdminHeader: {"test"}, "Authorization": {"Bearer " + token}, httpapi.TimeoutHeader: {"1h"}}, true
			a, err := http.DefaultClient.Do(r)
			if err != nil {
				ended <- 0
				return
			}
			io.Copy(io.Discard, a.Body)
			a.Body.Close()
			ended <- a.StatusCode
		}()
		if err := n.AwaitCall(t.Context(), asked); err != nil {
			t.Fatal(err)
		}
		return ended
	}
	stays := send(kept, "POST", "/v1/groups/orders/query/get", "QueryJSON")
	var open []<-chan int
	for asked, path := range map[string]string{"CallJSON": "/v1/groups/orders/call/add", "Backup": "/v1/backup"} {
		open = append(open, send(removed, "POST", path, asked))
	}
	open = append(open, send(removed, "GET", watchPath, "WatchJSON"))
	if err := s.SetToken("ann all " + kept); err != nil {
		t.Fatal(err)
	}
	for _, ended := range open {
		if status := <-ended; status == http.StatusOK {
			t.Error("a request of the removed token has succeeded")
		}
	}
	if close(hold); <-stays != http.StatusOK {
		t.Error("a request of the other token has failed")
	}
}

func TestTheRateOfATokenLimitsOnlyItsCalls(t *testing.T) {
	var refusals quota.Refusals
	_, s, _ := start(t, httpapi.Options{Token: "ann all a-token-for-ann-only rate=1\nbob all a-token-for-bob-only", Refusals: &refusals})
	get := func(method, path, who string) int {
		status, _, _ := ask(t, s, method, path, "", "Authorization", "Bearer a-token-for-"+who+"-only")
		return status
	}
	const query = "/v1/groups/orders/query/get"
	for status := 200; status != http.StatusTooManyRequests; status = get("POST", query, "ann") {
		if status != 200 {
			t.Fatal(status)
		}
	}
	if other, status := get("POST", query, "bob"), get("GET", "/v1/status", "ann"); other != 200 || status != 200 {
		t.Errorf("another token gets %d, and the status %d", other, status)
	}
	want := quota.Refused{Refusal: quota.Refusal{User: quota.User{Group: "orders", Token: "ann"}, Reason: quota.Rate}, Count: 1}
	if got := refusals.Most(time.Now(), 10); len(got) != 1 || got[0] != want {
		t.Errorf("refused: %+v", got)
	}
}
