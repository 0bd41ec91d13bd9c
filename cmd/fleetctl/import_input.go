package main

import (
	"cmp"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"hash"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/internal/admin/dataimport"
	"github.com/raftfleet/raftfleet/internal/admin/sqlquery"
	"github.com/raftfleet/raftfleet/internal/data/relation"
	"github.com/raftfleet/raftfleet/internal/storage/vfs"
)

// An input has the rows for one table.
type input struct {
	name     string // for messages
	table    *relation.Table
	rows     dataimport.Rows
	findings *dataimport.Findings // complete after the rows were read
	version  int                  // that an export has recorded, or 0
}

// inputs has the open files of an import.
type inputs struct {
	*app
	tables  []relation.Table
	options dataimport.Options

	all   []input
	sum   hash.Hash // of the files
	files []io.Closer
}

// openInputs opens a file for a table, or an export if table is empty. Close the result, also after an error.
func (a *app) openInputs(tables []relation.Table, table []string, path string, o dataimport.Options) (in *inputs, err error) {
	in = &inputs{app: a, tables: tables, options: o, sum: sha256.New()}
	var only *relation.Table
	if len(table) > 0 {
		if only, err = findWritable(tables, table[0]); err != nil {
			return in, err
		}
	}
	if info, statErr := os.Stat(path); statErr == nil && info.IsDir() {
		err = in.addDirectory(path, only)
	} else {
		err = in.addFile(path, only)
	}
	if err == nil && len(in.all) == 0 {
		err = usagef("check the names with fleetctl sql .tables", "%s has nothing to import", path)
	}
	return in, err
}

func (in *inputs) close() {
	for _, f := range in.files {
		f.Close()
	}
}

// unusedColumns returns the names in --column that no file has, in quotes. Call it after the rows were read.
func (in *inputs) unusedColumns() (unused []string) {
	if !slices.ContainsFunc(in.all, func(one input) bool { return one.findings.Named != nil }) {
		return nil
	}
	for _, name := range slices.Sorted(maps.Keys(in.options.Columns)) {
		if name != "" && !slices.ContainsFunc(in.all, func(one input) bool { return one.findings.Named[name] }) {
			unused = append(unused, strconv.Quote(name))
		}
	}
	return unused
}

func findWritable(tables []relation.Table, name string) (*relation.Table, error) {
	t, err := findTable(tables, name)
	if err == nil && !t.Writable {
		return nil, usagef("change it with the operations of its type", "%s has the %s, and only the tables and states of objects can be edited", t.Name, describeSource(t))
	}
	return t, err
}

// exported returns the table for one of an export, or nil if that is not to be imported.
func (in *inputs) exported(name string, only *relation.Table) (*relation.Table, error) {
	if only != nil && !strings.EqualFold(name, only.Name) {
		return nil, nil
	}
	t, err := findTable(in.tables, name)
	if err == nil && !t.Writable {
		in.warn("%s is left out: it has the %s, and only the tables and states of objects can be imported", t.Name, describeSource(t))
		return nil, nil
	}
	return t, err
}

func (in *inputs) addDirectory(dir string, only *relation.Table) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return usagef("give a directory that can be read", "%v", err)
	}
	if strings.Contains(filepath.Base(dir), ".incomplete-") {
		return usagef("export again", "%s is what an interrupted export has left", dir)
	}
	in.options.Format = cmp.Or(in.options.Format, dataimport.CSV) // as export writes it
	for _, e := range entries {
		extension := filepath.Ext(e.Name())
		if strings.HasPrefix(e.Name(), ".") {
			continue
		}
		if !slices.Contains([]string{".csv", ".jsonl"}, strings.ToLower(extension)) {
			if only == nil {
				in.warn("%s is left out: the files of an export end with .csv or .jsonl", filepath.Join(dir, e.Name()))
			}
			continue
		}
		t, err := in.exported(strings.TrimSuffix(e.Name(), extension), only)
		if t != nil {
			err = in.addFile(filepath.Join(dir, e.Name()), t)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (in *inputs) addFile(path string, t *relation.Table) error {
	f, err := in.open(path)
	var size int64
	if err == nil {
		size, err = io.Copy(in.sum, io.NewSectionReader(f, 0, 1<<62))
	}
	if err != nil {
		return usagef("give a file that can be read", "%v", err)
	}
	fmt.Fprint(in.sum, size)
	head := make([]byte, len(sqlquery.Magic))
	if n, _ := f.ReadAt(head, 0); string(head[:n]) == sqlquery.Magic {
		return in.addDatabase(path, t)
	}
	if t == nil {
		return usagef("use fleetctl import TABLE PATH", "%s is no export, so its table must be named", path)
	}
	exported, err := findInManifest(path)
	if err != nil {
		return err
	}
	o := in.options
	o.Parser.Exported = exported.Version != 0
	if !strings.EqualFold(filepath.Base(path), t.Name+filepath.Ext(path)) {
		exported.Version = 0 // it is that of another table
	}
	o.Findings, o.RawText = new(dataimport.Findings), o.RawText || exported.RawText
	rows := func(yield func(*dataimport.Row, error) bool) {
		dataimport.Text(io.NewSectionReader(f, 0, size), t, o)(yield)
	}
	in.all = append(in.all, input{path, t, rows, o.Findings, exported.Version})
	return nil
}

// open copies a stream into a file without a name, since an import reads its rows more than once.
func (in *inputs) open(path string) (*os.File, error) {
	stream := in.in
	if path != "-" {
		f, err := os.Open(path)
		if err != nil {
			return nil, err
		}
		in.files = append(in.files, f)
		if info, err := f.Stat(); err != nil || info.Mode().IsRegular() {
			return f, err
		}
		stream = f
	}
	f, err := vfs.OpenFile(filepath.Join(os.TempDir(), "fleetctl-import-"+rand.Text()), os.O_RDWR|os.O_CREATE|os.O_EXCL)
	if err != nil {
		return nil, err
	}
	in.files = append(in.files, f)
	if err = os.Remove(f.Name()); err == nil {
		_, err = io.Copy(f, stream)
	}
	return f, err
}

func (in *inputs) addDatabase(path string, only *relation.Table) error {
	if log, err := os.Stat(path + "-wal"); err == nil && log.Size() > 0 {
		return usagef("close the program that has it open", "%s has changes in its write-ahead log", path)
	}
	db, err := sqlquery.OpenFile(path)
	var versions map[string]int
	if err == nil {
		in.files = append(in.files, db)
		versions, err = db.Versions()
	}
	if err != nil {
		return usagef("give the path of an intact SQLite file", "%s: %v", path, err)
	}
	o := in.options
	o.Parser.Zone, o.Parser.Decimal = cmp.Or(o.Parser.Zone, time.UTC), cmp.Or(o.Parser.Decimal, '.') // as SQLite has them
	for _, name := range slices.Sorted(maps.Keys(versions)) {
		t, err := in.exported(name, only)
		if err != nil {
			return err
		}
		if t != nil {
			o.Findings, o.Parser.Exported = new(dataimport.Findings), versions[name] != 0
			in.all = append(in.all, input{path + ", table " + name, t, dataimport.Values(db.Rows(name), t, o), o.Findings, versions[name]})
		}
	}
	return nil
}
