package main

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/admin/sqlquery"
	"github.com/raftfleet/raftfleet/internal/admin/sqlview"
	"github.com/raftfleet/raftfleet/internal/admin/tabular"
	"github.com/raftfleet/raftfleet/internal/data/relation"
	"github.com/raftfleet/raftfleet/internal/storage/vfs"
)

const formatSQLite = "sqlite"

func newExport(a *app) *cobra.Command {
	var from dataFlags
	var format, prefix string
	var only []string
	cmd := &cobra.Command{
		Use:   "export PATH",
		Short: "Write all data to a SQLite file, or to CSV or JSON Lines files",
		Long: "export writes the tables that fleetctl sql shows. By default, PATH becomes a SQLite file. In the other\n" +
			"formats, it becomes a directory with one file for each table. PATH appears only when it is complete.\n\n" +
			"The format csv is exact, so a spreadsheet may run a user's text as a formula. The format spreadsheet\n" +
			"prevents that with an apostrophe before such text, which an import would keep.\n\n" +
			"Different objects are read at different moments. For a consistent export, use --as-of or --backup.\n" +
			"Your token needs the role \"state\" or \"all\".",
		Example: "  fleetctl export shop.sqlite\n  fleetctl export posts --format csv --table channel_posts --prefix channel/",
		Args:    arguments("PATH"),
		RunE: func(cmd *cobra.Command, args []string) error {
			path := filepath.Clean(args[0])
			if !slices.Contains([]string{formatSQLite, string(tabular.CSV), string(tabular.JSONLines), string(tabular.Spreadsheet)}, format) {
				return usagef("use sqlite, csv, jsonl or spreadsheet", "--format is %q", format)
			}
			if ext := strings.ToLower(filepath.Ext(path)); path == "-" || ext == ".csv" || ext == ".jsonl" || ext == ".json" {
				return usagef("give --format and the name of a directory, or get one file from fleetctl sql --output csv", "an export is not a single text file such as %s", path)
			}
			if _, err := os.Lstat(path); err == nil {
				return usagef("give another name, or remove it first", "%s exists", path)
			}
			return from.read(cmd, a, func(ctx context.Context, source relation.Source, tables []relation.Table) error {
				view := sqlview.New(source, tables, sqlview.Options{Raw: from.raw, Zoned: format != formatSQLite, Exported: true})
				view.Warn = func(message string) { a.warn("%s", message) }
				scan, err := wholeTables(view.Tables, only, prefix)
				if err != nil {
					return err
				}
				scan.Partial = from.partial
				for i := range scan.Parts {
					t := &scan.Parts[i].Table
					t.Version = relation.Find(tables, t.Name).Version // which the view drops with --raw-values
					if from.asStored {
						t.Version = asStoredVersion
					}
				}
				counted := &countedSource{Source: view}
				if err := export(ctx, path, format, counted, scan); err != nil {
					return err
				}
				done := map[string]any{"path": path, "tables": len(scan.Parts), "rows": counted.rows, "skipped_groups": counted.skipped}
				return a.say(done, "exported %s of %s to %s%s", plural(counted.rows, "row"), plural(len(scan.Parts), "table"), path,
					textIf(counted.skipped > 0, "; the export is partial"))
			})
		},
	}
	from.add(cmd)
	cmd.Flags().StringVar(&format, "format", formatSQLite, "sqlite, csv, jsonl, or spreadsheet for CSV that is safe to open")
	cmd.Flags().StringVar(&prefix, "prefix", "", "only groups whose names start with this prefix")
	cmd.Flags().StringArrayVar(&only, "table", nil, "only this table; can be repeated")
	return cmd
}

// wholeTables returns the scan of the named tables, or of all.
func wholeTables(tables []relation.Table, only []string, prefix string) (scan relation.Scan, err error) {
	for _, name := range only {
		if _, err := findTable(tables, name); err != nil {
			return scan, err
		}
	}
	for _, t := range tables {
		if len(only) == 0 || slices.ContainsFunc(only, func(name string) bool { return strings.EqualFold(name, t.Name) }) {
			scan.Parts = append(scan.Parts, relation.Part{Table: t, Objects: relation.Objects{Prefix: prefix}})
		}
	}
	if len(scan.Parts) == 0 {
		return scan, failure("there are no tables to export", "", httpapi.KindNotFound)
	}
	return scan, nil
}

type countedSource struct {
	relation.Source
	rows, skipped int
}

func (c *countedSource) Scan(ctx context.Context, s relation.Scan) iter.Seq2[relation.Batch, error] {
	return func(yield func(relation.Batch, error) bool) {
		for b, err := range c.Source.Scan(ctx, s) {
			if b.Skipped != "" {
				c.skipped++
			}
			if c.rows += b.Rows; !yield(b, err) {
				return
			}
		}
	}
}

// export writes into a directory whose name says that it is incomplete, and gives the result its path when all is on disk.
func export(ctx context.Context, path, format string, from relation.Source, scan relation.Scan) error {
	removeAbandoned(path)
	dir, err := os.MkdirTemp(filepath.Dir(path), filepath.Base(path)+incomplete)
	if err != nil {
		return usagef("give a path in a directory that exists and can be written", "%v", err)
	}
	defer os.RemoveAll(dir)
	lock, err := vfs.OpenFile(dir, os.O_RDONLY) // it is renamed while it is open
	if err != nil {
		return err
	}
	defer lock.Close()
	tryLock(lock) // if the file system has no locks, no other export removes the directory
	result := dir
	if format == formatSQLite {
		result = filepath.Join(dir, "incomplete")
		if err = os.WriteFile(result, nil, 0o600); err == nil {
			err = sqlquery.Export(ctx, result, from, scan)
		}
	} else {
		err = exportFiles(ctx, dir, tabular.Format(format), from, scan)
	}
	if err == nil {
		err = syncPath(result)
	}
	if err != nil {
		return err
	}
	if _, err := os.Lstat(path); err == nil {
		return usagef("give another name", "%s was created during the export", path)
	}
	if err := vfs.Rename(result, path); err != nil {
		return err
	}
	return syncPath(filepath.Dir(path))
}

// incomplete comes between the name of an export and the random digits of its temporary directory.
const incomplete = ".incomplete-"

// removeAbandoned removes the temporary directories of earlier exports to a path that were killed. A running export locks its directory before it
// writes into it. A directory that cannot be removed does not keep this export from working.
func removeAbandoned(path string) {
	entries, _ := os.ReadDir(filepath.Dir(path))
	for _, e := range entries {
		random, is := strings.CutPrefix(e.Name(), filepath.Base(path)+incomplete)
		if _, err := strconv.ParseUint(random, 10, 64); !is || err != nil || !e.IsDir() {
			continue
		}
		dir, err := os.Open(filepath.Join(filepath.Dir(path), e.Name()))
		if err != nil {
			continue
		}
		if files, _ := dir.Readdirnames(1); len(files) > 0 && tryLock(dir) {
			os.RemoveAll(dir.Name())
		}
		dir.Close()
	}
}

func syncPath(path string) error {
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		return vfs.SyncDir(path)
	}
	f, err := os.OpenFile(path, os.O_WRONLY, 0) // Windows syncs only what is open for writing
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

func exportFiles(ctx context.Context, dir string, format tabular.Format, from relation.Source, scan relation.Scan) error {
	extension := format
	if format == tabular.Spreadsheet {
		extension = tabular.CSV
	}
	files, writers := make([]*os.File, len(scan.Parts)), make([]*tabular.Writer, len(scan.Parts))
	for i, p := range scan.Parts {
		f, err := os.OpenFile(filepath.Join(dir, fmt.Sprintf("%s.%s", p.Table.Name, extension)), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
		if err != nil {
			return err
		}
		defer f.Close()
		names, types := columnNames(&p.Table)
		files[i], writers[i] = f, tabular.NewWriter(f, format)
		writers[i].Types = types
		if err := writers[i].Begin(names); err != nil {
			return err
		}
	}
	rawText := make([]bool, len(scan.Parts))
	for b, err := range from.Scan(ctx, scan) {
		if err == nil && b.Rows > 0 {
			err = eachRow(b, &scan.Parts[b.Part].Table, func(row []relation.Value) error {
				rawText[b.Part] = rawText[b.Part] || slices.ContainsFunc(row, isRawText)
				return writers[b.Part].Row(row)
			})
		}
		if err != nil {
			return err
		}
	}
	m := manifest{make(map[string]exportedFile)}
	for i, w := range writers {
		if err := errors.Join(w.End(), files[i].Sync()); err != nil {
			return err
		}
		m.Files[filepath.Base(files[i].Name())] = exportedFile{scan.Parts[i].Table.Version, rawText[i]}
	}
	return m.write(dir)
}

func isRawText(v relation.Value) bool { return v.Class == relation.TextClass && !utf8.Valid(v.Bytes) }
