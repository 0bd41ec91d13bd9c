package calls_test

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/group/queue"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
)

func TestKeysAndTransactionsOverHTTP(t *testing.T) {
	t.Parallel()
	define := func(name string, most int) group.Type {
		d := group.DefineObject(name, func() *int { return new(int) }).OnDemand(group.OnDemand{Replicas: 1}).KeepKeys(0, most)
		group.Query0(d, "get", func(n *int) (int, error) { return *n, nil })
		group.Command(d, "add", func(n *int, by int) (int, error) {
			if *n += by; *n < 0 {
				return 0, errors.New("too little")
			}
			return *n, nil
		})
		return d
	}
	cfg := testConfig(t, "n1")
	cfg.Types = append(cfg.Types, define("purse", 0), define("vault", 1), queue.Type)
	n := activate(t, "z", cfg)
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	add := func(name string, by int) string {
		return fmt.Sprintf(`{"group":%q,"type":"purse","operation":"add","argument":%d}`, name, by)
	}
	steps := func(all ...string) string { return `{"steps":[` + strings.Join(all, ",") + `]}` }
	const ann, vault, mails = "types/purse/groups/ann/call/add", "types/vault/groups/v/call/add", "types/queue/groups/q/call/"
	const getBob = `{"group":"bob","type":"purse","operation":"get"}`
	for _, c := range []struct {
		path, key, body string
		status          int
		want            string
	}{
		{ann, `k`, `10`, 200, `10`},
		{ann, `"k"`, `10`, 200, `10`},
		{ann, `k`, `11`, 422, `"kind":"invalid"`},
		{ann + "?command_id=1-1", `k`, `10`, 400, `command_id`},
		{vault, `1`, `1`, 200, `1`},
		{vault, `2`, `1`, 429, `too many keys`},

		{mails + "push", ``, `{"body":"first"}`, 200, `"added":true`},
		{mails + "receive", `r`, `{"wait_ms":60000,"visibility_ms":3600000}`, 200, `first`},
		{mails + "receive", `r`, `{"wait_ms":1,"visibility_ms":3600000}`, 200, `first`},

		{"transactions", `t`, steps(add("ann", -4), add("bob", 4), getBob), 200, `{"results":[6,4,4]}`},
		{"transactions", `t`, steps(add("ann", -4), add("bob", 4), getBob), 200, `{"results":[6,4,4]}`},
		{"transactions", `t`, steps(add("ann", -5), add("bob", 5)), 422, `"kind":"invalid"`},
		{"transactions", ``, steps(add("ann", 5), add("bob", -5)), 422, `too little","kind":"rejected","outcome":"final","step":1`},
		{"transactions", ``, steps(add("ann", 0), getBob), 200, `{"results":[6,4]}`},
		{"transactions", ``, steps(), 400, `steps`},
		{"transactions", ``, steps(getBob, add("v", 1)), 400, `vault`}, // so a token for purses cannot reach it
		{"transactions", ``, steps(getBob, `{"group":"q","type":"queue","operation":"stats"}`), 400, `state machine`},
		{"transactions", ``, steps(getBob, `{"group":"a","type":"purse","operation":"add","argument":"1"}`), 400, `"step":1`},
		{"transactions", ``, steps(`{"group":"a","type":"purse","operation":"take"}`), 404, `"step":0`},
		{"transactions", ``, steps(`{"group":"a","type":"bag","operation":"get"}`), 404, `"step":0`},
	} {
		r, err := http.NewRequestWithContext(t.Context(), "POST", "http://"+n.AdminAddr()+"/v1/"+c.path, strings.NewReader(c.body))
		if err != nil {
			t.Fatal(err)
		}
		if r.Header.Set("Content-Type", "application/json"); c.key != "" {
			r.Header.Set(httpapi.KeyHeader, c.key)
		}
		a, err := client.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		answer, err := io.ReadAll(a.Body)
		if a.Body.Close(); err != nil || a.StatusCode != c.status || !strings.Contains(string(answer), c.want) {
			t.Errorf("%s %s with key %s: %d %s, %v; want %d %s", c.path, c.body, c.key, a.StatusCode, answer, err, c.status, c.want)
		}
	}
}
