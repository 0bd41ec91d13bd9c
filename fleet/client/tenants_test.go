package client_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/client"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
)

const acmeToken = "token-of-the-tenant-acme"

func withToken(line string) func(*fleet.Config) {
	return func(c *fleet.Config) { c.AdminToken += "\n" + line }
}

// overHTTP returns the status and the body of an answer.
func overHTTP(t *testing.T, n *fleet.Node, token, method, path, body string) (int, string) {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), method, "http://"+n.AdminAddr()+path, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	r.Header, r.Close = http.Header{"Content-Type": {"application/json"}, "Authorization": {"Bearer " + token}}, true
	a, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer a.Body.Close()
	b, err := io.ReadAll(a.Body)
	if err != nil {
		t.Fatal(err)
	}
	return a.StatusCode, strings.TrimSpace(string(b))
}

func TestATokenWithAPrefixReachesOnlyItsGroups(t *testing.T) {
	n, ctx := start(t, 1, withToken("acme call:wallet "+acmeToken+" prefix=acme/")).Node(0), t.Context()
	for _, name := range []string{"acme/ann", "acme2/bob", "zeta/eve"} {
		is(t, 1)(add.Call(ctx, n, name, 1))
	}
	c := connect(t, acmeToken, n.AdminAddr())
	is(t, 2)(add.Call(ctx, c, "acme/ann", 1))
	for _, name := range []string{"zeta/eve", "zeta/nobody", "acme"} {
		fails(t, errorOf(add.Call(ctx, c, name, 1)), client.ErrForbidden, group.Final)
		fails(t, errorOf(add.Call(ctx, c, name, 1, group.WithKey("k"))), client.ErrForbidden, group.Final)
		fails(t, errorOf(balance.Call(ctx, c, name)), client.ErrForbidden, group.Final)
		fails(t, errorOf(c.Query(ctx, name, nil)), client.ErrForbidden, group.Final)
		fails(t, group.Transact(ctx, c, add.On("acme/ann", 1), add.On(name, -1)), client.ErrForbidden, group.Final)
		for _, err := range balance.Watch(ctx, c, name) {
			if !errors.Is(err, client.ErrForbidden) {
				t.Fatalf("a watch of %s: %v", name, err)
			}
		}
	}
	for prefix, want := range map[string][]string{"": {"acme/ann"}, "acme": {"acme/ann"}, "acme/a": {"acme/ann"}, "zeta": nil} {
		if got, err := c.GroupNames(ctx, "", group.Filter{Prefix: prefix}, 10); err != nil || !slices.Equal(got, want) {
			t.Errorf("the names with %q: %q, %v", prefix, got, err)
		}
	}

	if status, body := overHTTP(t, n, acmeToken, "GET", "/v1/names", ""); body != `["acme/ann"]` {
		t.Errorf("the names: %d %s", status, body)
	}
	_, there := overHTTP(t, n, acmeToken, "POST", "/v1/groups/zeta%2Feve/call/add", "1")
	if status, missing := overHTTP(t, n, acmeToken, "POST", "/v1/groups/zeta%2Fnobody/call/add", "1"); status != 403 || missing != there {
		t.Errorf("a group of another tenant: %s; a free name: %d %s", there, status, missing)
	}
	steps := `{"steps":[{"group":"acme/ann","type":"wallet","operation":"add","argument":1},{"group":"zeta/eve","type":"wallet","operation":"add","argument":-1}]}`
	if status, body := overHTTP(t, n, acmeToken, "POST", "/v1/transactions", steps); status != 403 {
		t.Errorf("a transaction: %d %s", status, body)
	}
	is(t, 2)(balance.Call(ctx, n, "acme/ann"))
	is(t, 1)(balance.Call(ctx, n, "zeta/eve"))
}

func TestTheTypeInThePathHoldsForATokenOfSeveralTypes(t *testing.T) {
	others := group.DefineObject("other", func() *int { return new(int) }).OnDemand(group.OnDemand{})
	addOther := group.Command(others, "add", func(sum *int, n int) (int, error) { *sum += n; return *sum, nil })
	n := start(t, 1, withToken("acme call:wallet,other "+acmeToken), func(c *fleet.Config) { c.Types = append(c.Types, others) }).Node(0)
	is(t, 1)(addOther.Call(t.Context(), n, "tea", 1))
	for token, want := range map[string]int{adminToken: 400, acmeToken: 400, walletToken: 403} {
		if status, body := overHTTP(t, n, token, "POST", "/v1/types/wallet/groups/tea/call/add", "500"); status != want {
			t.Errorf("%s: %d %s", token, status, body)
		}
	}
	if status, body := overHTTP(t, n, walletToken, "POST", "/v1/groups/tea/call/add", "500"); status != 403 {
		t.Errorf("without a type: %d %s", status, body)
	}
	is(t, 1)(addOther.Call(t.Context(), n, "tea", 0))
}

func TestTopShowsATokenThatIsFasterThanItsRate(t *testing.T) {
	n, ctx := start(t, 1, withToken("acme call:wallet "+acmeToken+" rate=1")).Node(0), t.Context()
	c, applied := connect(t, acmeToken, n.AdminAddr()), 0
	for ; ; applied++ {
		if _, err := add.Call(ctx, c, "ann", 1); err != nil {
			fails(t, err, group.ErrOverloaded, group.NotProposed)
			break
		}
	}
	is(t, applied)(balance.Call(ctx, n, "ann"))
	var top view.Top
	if _, body := overHTTP(t, n, readToken, "GET", "/v1/top", ""); json.Unmarshal([]byte(body), &top) != nil ||
		!slices.Equal(top.Refused, []view.Refused{{Group: "ann", Token: "acme", Node: n.Name(), Reason: "rate", Calls: 1}}) {
		t.Errorf("top: %s", body)
	}
}

func TestTheRateOfATokenLimitsTheGroupsThatItsClientCreates(t *testing.T) {
	n, ctx := start(t, 1, withToken("acme call:wallet "+acmeToken+" rate=1")).Node(0), t.Context()
	c, began := connect(t, acmeToken, n.AdminAddr()), time.Now()
	for i := range 40 {
		_, _ = add.Call(ctx, c, fmt.Sprint(i), 1)
	}
	if names, err := n.GroupNames(ctx, "wallet", group.Filter{}, 100); err != nil || len(names) > 1+int(time.Since(began).Seconds()) {
		t.Errorf("%d groups after %s: %v", len(names), time.Since(began), err)
	}
}

func TestARefusedReloadIsAProblemUntilItIsMended(t *testing.T) {
	n := start(t, 1).Node(0)
	for _, c := range []struct {
		tokens string
		read   error
		reason string
	}{{tokens + "\nscreen raed " + acmeToken, nil, "unknown role"}, {tokens, errors.New("no such file"), "no such file"}, {tokens, nil, ""}} {
		err := n.ReloadFrom(func() (fleet.Config, error) { return fleet.Config{AdminToken: c.tokens}, c.read })
		status, _ := n.Status(t.Context())
		i := slices.IndexFunc(status.Problems, func(p view.Problem) bool { return p.Kind == "reload_refused" })
		if refused := c.reason != ""; (err != nil) != refused || (i >= 0) != refused || refused && !strings.Contains(status.Problems[i].Reason, c.reason) {
			t.Errorf("%q: %v, and the problems are %+v", c.reason, err, status.Problems)
		}
	}
}
