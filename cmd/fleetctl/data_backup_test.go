package main

import (
	"math/rand/v2"
	"os"
	"slices"
	"testing"

	"github.com/raftfleet/raftfleet/internal/testing/integration"
	"github.com/raftfleet/raftfleet/internal/testing/s3mock"
)

func (f *insideFleet) stock(name string, items ...item) {
	_, err := stock.Call(f.t.Context(), f.host, name, items)
	f.must(err)
}

// exported returns the sorted lines of the items in an export.
func (f *insideFleet) exported(args ...string) []string {
	dir := f.t.TempDir() + "/export"
	f.exits(0, "exported", append([]string{"export", dir, "--format", "jsonl", "--table", "depot_items"}, args...)...)
	text, err := os.ReadFile(dir + "/depot_items.jsonl")
	f.must(err)
	return sortedLines(string(text))
}

func TestSQLAndExportReadABackupInS3(t *testing.T) {
	t.Parallel()
	f := newDepots(t)
	bucket := f.mockS3(s3mock.AmazonS3)
	sql := func(code int, says, backup string) {
		t.Helper()
		f.exits(code, says, "sql", "-o", "csv", "--backup", backup, "SELECT group_concat(name) AS names FROM depot_items")
	}
	sql(exitNotFound, "check the prefix", mockFolder)
	f.stock("a", item{ID: 1, Name: "monday"})
	f.stock("unchanged")
	f.exits(0, "", "backup", "create", mockFolder+"monday.backup")
	f.stock("a", item{ID: 1, Name: "tuesday"})
	f.exits(0, "", "backup", "create", mockFolder+"tuesday.backup", "--since", mockFolder)

	sql(0, "names\nmonday\n", mockFolder+"monday.backup")
	sql(0, "names\ntuesday\n", mockFolder)
	if got, want := f.exported("--backup", mockFolder), f.exported(); !slices.Equal(got, want) {
		t.Errorf("the backup has %q, and the fleet %q", got, want)
	}
	base := bucket.Objects()["shop/monday.backup"]
	base.Archived = true
	bucket.Put("shop/monday.backup", base)
	sql(1, "archived", mockFolder+"tuesday.backup")
}

func TestSQLAndExportReadAChainOfPatches(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	f, dir, random := newDepots(t), t.TempDir()+"/", rand.NewChaCha8([32]byte{})
	put := func(name string, from, to int) {
		var items []item
		for id := from; id < to; id++ {
			photo := make([]byte, 4000)
			_, _ = random.Read(photo) // it never fails
			items = append(items, item{ID: id, Name: name, Photo: photo})
		}
		f.stock("a", items...)
	}
	remove := func(id string) { f.exits(0, "was deleted", "row", "delete", "depot_items", "a", "id="+id, "-y") }
	put("full", 0, 100) // only states of 1 MiB or more are patched
	put("full", 100, 200)
	f.exits(0, "", "backup", "create", dir+"full")
	put("first", 10, 13)
	remove("0")
	remove("150")
	f.exits(0, "", "backup", "create", dir+"first", "--since", dir+"full")
	first := f.exported()
	put("second", 150, 151)
	put("second", 199, 202)
	remove("11")
	f.exits(0, "", "backup", "create", dir+"second", "--since", dir+"first")

	for name, want := range map[string]struct {
		counts string
		rows   []string
	}{"first": {"first,3\nfull,195\n", first}, "second": {"first,2\nfull,194\nsecond,4\n", f.exported()}} {
		f.exits(0, "rows\t", "backup", "inspect", dir+name)
		f.exits(0, "name,n\n"+want.counts, "sql", "-o", "csv", "--backup", dir+name, "SELECT name, count(*) AS n FROM depot_items GROUP BY 1")
		if got := f.exported("--backup", dir+name); !slices.Equal(got, want.rows) {
			t.Errorf("the %d rows of %s differ from the %d that the fleet had", len(got), name, len(want.rows))
		}
	}
	f.must(os.Remove(dir + "first"))
	f.exits(exitUsage, "is based on", "sql", "--backup", dir+"second", "SELECT count(*) FROM depot_items")
}
