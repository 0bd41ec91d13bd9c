package main

import (
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/group"
)

type teamMember struct {
	ID    int
	Email string
	Age   int
}

type team struct{ Slug string }

func newTeams(indexed bool) (*group.Definition[team], *group.Operation[team, teamMember, group.None]) {
	d := group.DefineObject("team", func() *team { return &team{"chess"} }).OnDemand(group.OnDemand{}).KeepHistory(time.Hour)
	members := group.Table(d, "members", func(m teamMember) int { return m.ID }).KeyFields("ID")
	if indexed {
		group.GlobalIndex(members, "email", func(m teamMember) string { return m.Email }).Unique()
		group.GlobalIndex(members, "age", func(m teamMember) int { return m.Age })
		group.GlobalStateIndex(d, "slug", func(s team) string { return s.Slug })
	}
	return d, group.CommandWithMeta(d, "put", func(meta group.Meta, _ *team, m teamMember) (group.None, error) {
		return group.None{}, members.In(meta).Put(m)
	})
}

func TestTheCommandsForIndexes(t *testing.T) {
	t.Parallel()
	old, put := newTeams(false)
	next, _ := newTeams(true)
	config := insideConfig(old)
	config.AdminToken = "admin all token-of-the-admin\nboard read token-of-the-board\ntenant state:team token-of-the-tenant prefix=b\nother state:kv token-of-the-other"
	f := fleettest.StartWith(t, config)
	as := func(who string) *stand {
		file := filepath.Join(t.TempDir(), "token")
		if err := os.WriteFile(file, []byte("token-of-the-"+who), 0o600); err != nil {
			t.Fatal(err)
		}
		return &stand{t: t, env: map[string]string{"FLEET_ADDR": f.Node(0).AdminAddr(), "FLEET_TOKEN_FILE": file, "XDG_CACHE_HOME": t.TempDir()}}
	}
	shows := func(s *stand, code int, says, line string) string {
		t.Helper()
		got, out, errs := s.run(strings.Fields(line)...)
		if t.Logf("fleetctl %s\n%s%s", line, out, errs); got != code || !strings.Contains(out+errs, says) {
			t.Errorf("exit %d, want %d and %q", got, code, says)
		}
		return out + errs
	}
	hides := func(text string, secrets ...string) {
		t.Helper()
		for _, secret := range secrets {
			if strings.Contains(text, secret) {
				t.Errorf("this shows %q:\n%s", secret, text)
			}
		}
	}
	for object, m := range map[string]teamMember{"a": {1, "ann@example.com", 30}, "b": {2, "ann@example.com", 30}, "c": {3, "123", 31}} {
		if _, err := put.Call(t.Context(), f.Node(0), object, m); err != nil {
			t.Fatal(err)
		}
	}

	f.Deploy(0, next)
	admin, board, tenant := as("admin"), as("board"), as("tenant")
	shows(admin, exitDone, "is ready", "index wait team age")
	shows(admin, exitDone, "is ready", "index wait team slug")
	shows(admin, exitUnhealthy, "has duplicates", "index wait team email")
	shows(board, exitDone, "1 key in several rows", "index ls")
	shows(admin, exitUnhealthy, `"ann@example.com" in a (row 1), b (row 2)`, "doctor")
	hides(shows(board, exitUnhealthy, "fleetctl index duplicates team email", "doctor"), "ann@")
	shows(admin, exitDone, "ann@example.com", "index duplicates team email")
	shows(admin, exitUnhealthy, "1 duplicate", "index verify team email")
	shows(admin, exitDone, `"Age":31`, "index get team email 123")
	shows(admin, exitDone, "raise --limit", "index get team age 30 --limit 1")
	shows(admin, exitDone, `{"Slug":"chess"}`, "index get team slug chess")
	shows(admin, exitUsage, "is a int", "index get team age old")
	shows(admin, exitNotFound, "no row", "index get team email null")
	shows(admin, exitNotFound, "fleetctl index ls", "index wait team nothing")
	hides(shows(tenant, exitDone, `"ID":2`, "index get team email ann@example.com")+shows(tenant, exitDone, `"ID":2`, "index get team age 30"), `"ID":1`)
	shows(tenant, exitNotFound, "no row", "index get team email 123")
	for _, s := range []*stand{board, as("other")} {
		shows(s, exitError, "role", "index get team email 123")
	}
	for _, line := range []string{"index duplicates team email", "index verify team email", "index rebuild team email"} {
		for _, s := range []*stand{board, tenant} {
			shows(s, exitError, "token", line)
		}
	}

	shows(admin, exitDone, "", "row delete team_members b id=2 -y")
	shows(admin, exitDone, "is being rebuilt", "index rebuild team email --shards 2")
	shows(admin, exitDone, "is ready", "index wait team email")
	shows(admin, exitDone, "matches its rows", "index verify team email")
	shows(admin, exitUsage, "1 to 1024", "index rebuild team email --shards 2000")
	shows(admin, exitRefused, "all nodes declare it", "index drop team email -y")
	shows(admin, exitDone, "raftfleet.index/email/", "group ls")
	shows(tenant, exitError, "prefix", "group rows raftfleet.index/email/1/0")
	shows(admin, exitNotFound, "knows no type", "group add mine --type raftfleet.index")
	folder := filepath.Join(t.TempDir(), "export")
	for _, line := range []string{"group rows a", "history a", "history keep", "node show " + f.Node(0).Name(), "status", "export --format csv " + folder} {
		hides(shows(admin, exitDone, "", line), "raftfleet.index", "\x02", `\x02`, `\u0002`)
	}
	files, err := filepath.Glob(filepath.Join(folder, "*"))
	if hides(strings.ReplaceAll(strings.Join(files, " "), folder, ""), "raftfleet_index", "raftfleet.index"); err != nil || len(files) == 0 {
		t.Errorf("the export has %v, %v", files, err)
	}

	request, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+f.Node(0).AdminAddr()+"/metrics", nil)
	request.Header.Set("Authorization", "Bearer token-of-the-board")
	answer, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	metrics, err := io.ReadAll(answer.Body)
	for _, want := range []string{`raftfleet_global_index_state{index="email",state="ready",type="team"} 1`, `raftfleet_global_index_lag_seconds{type="team"}`} {
		if !strings.Contains(string(metrics), want) {
			t.Errorf("the metrics lack %s: %v", want, err)
		}
	}

	f.Deploy(0, old)
	admin = as("admin")
	shows(admin, exitUsage, "add -y", "index drop team email")
	shows(admin, exitDone, "is dropped", "index drop team email -y")
}
