package main

import (
	"os"
	"path/filepath"
	"testing"
)

func TestOptionsOfAnImportNameWhatExists(t *testing.T) {
	t.Parallel()
	f := newDepots(t)
	for _, text := range []string{"depot,id,title\na,1,x\n", `{"depot":"a","id":1,"title":"x"}`} {
		load := func(code int, says string, more ...string) {
			t.Helper()
			f.exits(code, says, append([]string{"import", "depot_items", f.file("items", text), "--object-column", "depot", "-y"}, more...)...)
		}
		load(exitUsage, `--column names "titel", which`, "--column", "titel=name", "--column", "title=")
		load(exitUsage, `--column names "notes", which`, "--column", "title=name", "--column", "notes=", "--dry-run")
		load(exitUsage, "--column title=nmae names no column", "--column", "title=nmae")
		load(exitUsage, "--column depot=nmae names no column", "--column", "title=name", "--column", "depot=nmae")
		load(exitUsage, `"title" twice`, "--column", "title=name", "--column", "title=note")
		load(exitUsage, "object", "--column", "title=name", "--column", "depot=", "--object-column", "shop")
		load(exitUsage, "remove the space", "--column", "title=name", "--object-prefix", "depot/ ")
		load(exitUsage, "use csv or text", "--format", "tsv")
		load(exitDone, "imported 1 row", "--column", "Title=name", "--column", "notes=", "--ignore-unused-columns")
	}
	f.queries("SELECT object, id, name FROM depot_items", "a,1,x\n")
}

func TestAnImportReportsWhatItLeavesOut(t *testing.T) {
	t.Parallel()
	f := newDepots(t)
	path := f.file("depot_items.csv", "\nAll items\nobject,id\ndepot/a,1\n")
	f.exits(exitDone, `skipped 1 line above the heading as a title, beginning with line 2: "All items"`, "import", "depot_items", path, "-y")
	f.must(os.WriteFile(filepath.Join(filepath.Dir(path), "depot.tsv"), nil, 0o600))
	f.exits(exitDone, "depot.tsv is left out", "import", filepath.Dir(path), "-y")
}

func TestAnImportContinuesWithoutAHome(t *testing.T) {
	t.Parallel()
	f := newDepots(t)
	f.env["XDG_CACHE_HOME"], f.env["HOME"], f.env["TMPDIR"] = "", f.file("not-a-directory", ""), t.TempDir()
	args := []string{"import", "depot_items", f.numberedItems(1500, "imported"), "--object", "depot/a", "-y"}
	if code, errs := f.interrupted(2, args...); code != exitInterrupted {
		t.Fatalf("exit %d, %s", code, errs)
	}
	f.exits(exitDone, "continuing after line 1001", args...)
}

func TestAnImportWarnsOfAFieldThatMayMeanNull(t *testing.T) {
	t.Parallel()
	f := newDepots(t)
	f.exits(exitDone, `line 3, column name: \N is read as text`, "import", "depot_items", f.file("items", "object,id,name\ndepot/a,1,\"a,b\"\ndepot/a,2,\\N\n"), "-y")
}

func TestSkippedLinesAreInTheIdentityOfAnImport(t *testing.T) {
	var f importFlags
	plain := f.identity("fleet", nil, nil)
	if f.SkipLines = 1; f.identity("fleet", nil, nil) == plain {
		t.Error("an import with --skip-lines would continue one without it")
	}
}

func TestTheUnitOfDurationsIsCheckedAndInTheIdentityOfAnImport(t *testing.T) {
	f := importFlags{mode: "insert"}
	plain := f.identity("fleet", nil, nil)
	for unit, same := range map[string]bool{"ns": true, "s": false} {
		f.unit = unit
		if err := f.parse(); err != nil || (f.identity("fleet", nil, nil) == plain) != same {
			t.Errorf("with the unit %s, the identity should be the same: %v; error %v", unit, same, err)
		}
	}
	f.unit = "days"
	if f.parse() == nil {
		t.Error("an unknown unit is accepted")
	}
}
