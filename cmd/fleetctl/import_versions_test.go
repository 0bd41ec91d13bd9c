package main

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/group"
)

// shopsIn returns a type in a version. Its migration multiplies prices by 100, and keeps the columns.
func shopsIn(version int) group.Type {
	type priced struct{ ID, Price int }
	shops := group.DefineObject("shop", func() *priced { return new(priced) }).OnDemand(group.OnDemand{})
	items := group.Table(shops, "items", func(p priced) int { return p.ID }).KeyFields("ID")
	if version == 2 {
		group.Migrate(shops, 1, func(p *priced) (*priced, error) { return &priced{p.ID, 100 * p.Price}, nil })
		group.MigrateRows(items, 1, func(p priced) (priced, error) { return priced{p.ID, 100 * p.Price}, nil })
	}
	return shops
}

// newShops starts a fleet with version 1. migrate deploys version 2.
func newShops(t *testing.T) (f *insideFleet, migrate func() bool) {
	t.Parallel()
	nodes := fleettest.StartWith(t, insideConfig(shopsIn(1)))
	f = &insideFleet{&stand{t: t, env: map[string]string{"FLEET_ADDR": nodes.Node(0).AdminAddr(), "XDG_CACHE_HOME": t.TempDir()}}, nodes.Node(0)}
	return f, func() bool {
		nodes.Deploy(0, shopsIn(2))
		f.host, f.env["FLEET_ADDR"] = nodes.Node(0), nodes.Node(0).AdminAddr()
		return true
	}
}

func (f *insideFleet) importOfPrices() []string {
	text := []byte("id,price\n")
	for id := range 1100 {
		text = fmt.Appendf(text, "%d,5\n", id)
	}
	return []string{"import", "shop_items", f.file("items.csv", string(text)), "--object", "shop/a", "--mode", "replace", "-y"}
}

func TestAnImportDoesNotContinueAfterAMigration(t *testing.T) {
	f, migrate := newShops(t)
	args := f.importOfPrices()
	f.interruptAt(1, args...)
	migrate()
	f.exits(exitUsage, "a deploy has changed shop_items from version 1 to 2", args...)
	f.exits(exitUsage, "convert the file's values", append(args, "--keep-changes")...)
	f.queries("SELECT price, count(*) FROM shop_items GROUP BY 1", "500,1000\n")
	f.exits(exitDone, "imported 1100 rows", append(args, "--restart")...)
	f.queries("SELECT price, count(*) FROM shop_items GROUP BY 1", "5,1100\n")
}

func TestAnImportOfStatesDoesNotContinueAfterAMigration(t *testing.T) {
	f, migrate := newShops(t)
	args := []string{"import", "shop", f.file("shops.csv", "object,price\nshop/a,5\n"), "-y"}
	f.interruptAt(1, args...)
	migrate()
	f.exits(exitUsage, "a deploy has changed shop from version 1 to 2", args...)
}

func TestAnImportNoticesAMigrationWhileItRuns(t *testing.T) {
	f, migrate := newShops(t)
	args := f.importOfPrices()
	if code, errs := f.afterBatch(1, migrate, args...); code != exitUsage || !strings.Contains(errs, "from version 1 to 2 during the import") {
		t.Errorf("exit %d, %s", code, errs)
	}
	f.exits(exitUsage, "cannot continue safely", args...)
}

func TestAnExportIsOnlyImportedInItsVersion(t *testing.T) {
	euros, _ := newShops(t)
	host := fleettest.StartWith(t, insideConfig(shopsIn(2))).Node(0)
	cents := &insideFleet{&stand{t: t, env: map[string]string{"FLEET_ADDR": host.AdminAddr(), "XDG_CACHE_HOME": t.TempDir()}}, host}
	dir := t.TempDir()
	euros.exits(exitDone, "", "import", "shop_items", euros.file("items.csv", "object,id,price\nshop/a,1,7\n"), "-y")
	euros.exits(exitDone, "", "backup", "create", dir+"/backup")
	const refusal = "was exported in version 1, but the fleet uses version 2"
	for name, flags := range map[string][]string{
		"sqlite": nil, "csv": {"--format", "csv"}, "jsonl": {"--format", "jsonl"}, "raw": {"--raw-values"}, "of-backup": {"--backup", dir + "/backup"},
	} {
		path := dir + "/" + name
		euros.exits(exitDone, "", append([]string{"export", path}, flags...)...)
		euros.exits(exitDone, "imported 2 rows", "import", path, "-y")
		cents.exits(exitUsage, refusal, "import", path, "--dry-run")
		cents.exits(exitUsage, refusal, "import", "shop_items", path, "-y")
	}
	cents.exits(exitUsage, refusal, "import", "shop_items", dir+"/csv/shop_items.csv", "-y")
	euros.ok("export", dir+"/empty", "--prefix", "none")
	cents.exits(exitDone, "imported 0 rows", "import", dir+"/empty", "-y")
	cents.queries("SELECT count(*) FROM shop_items", "0\n")
	cents.exits(exitDone, "imported 2 rows", "import", dir+"/sqlite", "--ignore-versions", "-y")
	cents.queries("SELECT price FROM shop_items", "7\n")

	for _, format := range []string{"sqlite", "csv"} {
		path := dir + "/stored-" + format
		euros.ok("export", path, "--format", format, "--backup", dir+"/backup", "--as-stored")
		cents.exits(exitUsage, "was exported with --as-stored", "import", path, "--column", "stored_version=", "-y")
		cents.exits(exitDone, "imported 2 rows", "import", path, "--column", "stored_version=", "--ignore-versions", "-y")
	}

	file := dir + "/csv/" + manifestName
	cents.must(os.WriteFile(file, []byte("{"), 0o600))
	cents.exits(exitUsage, manifestName+" cannot be read", "import", dir+"/csv", "-y")
	cents.must(os.Remove(file)) // as release 5 exports
	cents.exits(exitDone, "imported 2 rows", "import", dir+"/csv", "-y")
}

func TestAnExportRecordsThatItsTextIsNotUTF8(t *testing.T) {
	t.Parallel()
	f, dir := newDepots(t), t.TempDir()
	f.stock("depot/a", item{Name: "caf\xe9"})
	for _, format := range []string{"csv", "jsonl"} {
		f.ok("export", dir+"/"+format, "--format", format)
		f.exits(exitDone, "imported 1 row, of which 1 needed no change", "import", "depot_items", dir+"/"+format, "-y")
	}
	f.ok("export", dir+"/edited", "--format", "csv", "--prefix", "none") // which has no such text
	f.must(os.Rename(dir+"/csv/depot_items.csv", dir+"/edited/depot_items.csv"))
	f.exits(exitUsage, "--raw-text", "import", dir+"/edited", "-y")
}
