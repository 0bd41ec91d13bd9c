package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/group"
)

func TestImportsAndRestoresReportDuplicates(t *testing.T) {
	t.Parallel()
	teams := group.DefineObject("team", func() *team { return new(team) }).OnDemand(group.OnDemand{})
	members := group.Table(teams, "members", func(m teamMember) int { return m.ID }).KeyFields("ID")
	group.GlobalIndex(members,
		"email", func(m teamMember) string { return m.Email }).
		Unique().Where(func(m teamMember) bool { return m.Age >= 18 }).Shards(1)
	group.GlobalStateIndex(teams,
		"slug", func(s team) string { return s.Slug }).Unique().Where(func(s team) bool { return s.Slug != "" }).Shards(1)
	config, dir := insideConfig(teams), t.TempDir()
	config.AdminToken = "admin all token-of-the-admin\ntenant edit:team token-of-the-tenant prefix=t/"
	f := fleettest.StartWith(t, config)
	write := func(name, text string) string {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return filepath.Join(dir, name)
	}
	shows := func(who, line string, code int, says ...string) {
		t.Helper()
		s := &stand{t: t, env: map[string]string{
			"FLEET_ADDR": f.Node(0).AdminAddr(), "FLEET_TOKEN_FILE": write(who, "token-of-the-"+who), "XDG_CACHE_HOME": dir,
		}}
		got, out, errs := s.run(strings.Fields(strings.ReplaceAll(line, "DIR", dir))...)
		t.Logf("fleetctl %s\n%s", line, strings.ReplaceAll(out+errs, dir, "DIR"))
		for _, text := range says {
			if got != code || !strings.Contains(out+errs, text) {
				t.Errorf("exit %d, want %d and %q", got, code, text)
			}
		}
	}
	imports := func(who, args, lines string, code int, says ...string) {
		t.Helper()
		write("in.csv", strings.ReplaceAll(lines, " ", "\n"))
		table, flags, _ := strings.Cut(args, " ")
		shows(who, "import "+table+" DIR/in.csv -y "+flags, code, says...)
	}
	const heading, taken = "object,id,email,age ", `: global index "email": another row has this key: `
	imports("admin", "team_members", heading+"secret,1,ann,30 t/a,1,bob,30 t/a,2,ann,10", 0, "imported 3 rows")

	// The long address ends the first batch.
	file := heading + "t/b,1,ann,30 t/b,2,cy,30 t/b,3," + strings.Repeat("x", 300<<10) +
		",10 t/b,4,bob,30 t/c,1,cy,30 t/a,1,bob,30"
	bob, cy := "line 5"+taken+"\"bob\" is in the object t/a\n", "line 6"+taken+"\"cy\" is also in line 3\n"
	imports("admin", "team_members --dry-run", file, 2, "line 2"+taken+"\"ann\" is in the object secret\n", bob, cy,
		"3 problems")
	imports("tenant", "team_members", file, 6, "line 2"+taken+"\"ann\"\n", bob, cy, "3 problems")
	imports("tenant", "team_members --mode update", "object,id,age t/a,2,18", 6, "line 2"+taken+"\"ann\"\n")
	imports("tenant", "team_members --mode replace --dry-run",
		heading+"t/a,1,dee,30 t/a,3,bob,30 t/a,1,eve,30 t/a,4,dee,30", 0, "4 rows can be read")
	imports("tenant", "team", "object,slug t/a,go", 0, "imported 1 row")
	imports("tenant", "team", "object,slug t/e,chess t/d,go", 6,
		`line 3: global index "slug": another row has this key: "go" is in the object t/a`, "1 problem")

	shows("admin", "backup create DIR/backup --group t/a", 0, "1 group")
	shows("admin", "backup restore DIR/backup --dry-run", 0, "1 group can be restored after you remove 1 group: t/a")
	shows("admin", "backup restore DIR/backup --group t/a --as copy", 0, "1 group restored")
	imports("admin", "team_members --dry-run", heading+"copy,5,ann,30", 0, "1 row can be read")
	shows("admin", "group rm t/a --keep -y", 0, "t/a")
	imports("admin", "team_members", heading+"secret,2,bob,30", 0, "imported 1 row")
	shows("tenant", "backup restore DIR/backup --dry-run", 1, "does not allow this")
	shows("admin", "backup restore DIR/backup --dry-run", 6, "\"bob\"\tt/a\tsecret\n", "--allow-duplicates")
	shows("admin", "backup restore DIR/backup", 6, `the key "bob"`, "--allow-duplicates")
	shows("admin", "backup restore DIR/backup --allow-duplicates", 0, "1 group restored", "fleetctl index duplicates")
	shows("admin", "group rm t/a -y", 0, "t/a")
	shows("admin", "group add t/a --restore -y", 6, `the key "bob"`, "--allow-duplicates")
	shows("admin", "group add t/a --restore --allow-duplicates -y", 0, "is added")
}
