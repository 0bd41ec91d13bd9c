package nodes_test

import (
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/admin/api"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
)

// A token for one type must not reach a group of another one, whatever type the caller claims. Both types have a command add.
func TestTokensForTypes(t *testing.T) {
	t.Parallel()
	votes := group.Define("votes", func() *counter { return new(counter) })
	group.Command(votes, "add", func(c *counter, by int64) (int64, error) { c.N += by; return c.N, nil })
	cfg := testConfig(t, "n1")
	cfg.Types = append(cfg.Types, votes)
	cfg.AdminToken = "shop call:votes a-token-for-the-shop\neve all a-token-for-eve-only"
	n := activate(t, "z", cfg)
	client := func(token string) *httpapi.Client {
		c, err := httpapi.NewClient(n.AdminAddr(), httpapi.ClientOptions{Token: token})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(c.Close)
		return c
	}
	shop, eve, ctx := client("a-token-for-the-shop"), client("a-token-for-eve-only"), t.Context()
	for name, kind := range map[string]string{"orders": "counter", "poll": "votes"} {
		if err := eve.AddGroup(ctx, name, kind, 1, false); err != nil {
			t.Fatal(err)
		}
	}
	add := httpapi.Operation{Group: "poll", Name: "add", Argument: []byte("1")}
	if got, err := shop.Call(ctx, add, ""); err != nil || strings.TrimSpace(string(got)) != "1" {
		t.Errorf("its own type: %s, %v", got, err)
	}
	for _, claimed := range []string{"", "votes", "counter"} {
		add := httpapi.Operation{Group: "orders", Name: "add", Type: claimed, Argument: []byte("1")}
		if _, err := shop.Call(ctx, add, ""); httpapi.KindOf(err) != httpapi.KindForbidden {
			t.Errorf("another type, called %q: %v", claimed, err)
		}
	}
	if got, err := get.Call(ctx, n, "orders"); err != nil || got != 0 {
		t.Errorf("the other group has %d, %v", got, err)
	}

	top, err := httpapi.Ask(ctx, shop, api.Top, api.About{Limit: 1})
	if err != nil || len(top.Groups) != 1 || top.Groups[0].Group != "poll" || top.Groups[0].Leader != "n1" || top.Total.Commands == 0 {
		t.Errorf("the busiest group: %+v, %v", top, err)
	}
	history, err := httpapi.Ask(ctx, shop, api.History, api.About{Group: "poll"})
	told := ""
	for _, e := range history {
		told += e.Kind + " " + e.Detail + "\n"
	}
	if err != nil || !strings.Contains(told, "leader_elected") || !strings.Contains(told, "operator_add by eve") {
		t.Errorf("the history of a group: %v\n%s", err, told)
	}
}
