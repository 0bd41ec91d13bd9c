package main

import (
	"context"
	"fmt"
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/base/quote"
	"github.com/raftfleet/raftfleet/internal/data/relation"
)

// dataFlags say what sql and export read.
type dataFlags struct {
	backups  []string
	identity string
	point    pointChoice
	partial  bool
	asOf     time.Time
	asStored bool
	raw      bool
}

func (f *dataFlags) add(cmd *cobra.Command) {
	cmd.Flags().StringArrayVar(&f.backups, "backup", nil, "read this backup, a file or an S3 URL, instead of the running fleet")
	identityFlag(cmd, &f.identity)
	pointFlags(cmd, &f.point)
	timeFlag(cmd, &f.asOf, "as-of", "read all objects as they were at")
	cmd.Flags().BoolVar(&f.partial, "partial", false, "leave out groups that cannot be read, and name them, instead of failing")
	cmd.Flags().BoolVar(&f.asStored, "as-stored", false, "show a backup's rows of all versions without their migrations, and add a column with the version")
	rawValuesFlag(cmd, &f.raw)
}

func rawValuesFlag(cmd *cobra.Command, raw *bool) {
	cmd.Flags().BoolVar(raw, "raw-values", false, "show columns, times, durations, sql.Null types and json.RawMessage as release 5 did")
}

// read calls do with the source that the flags name, and its tables.
func (f *dataFlags) read(cmd *cobra.Command, a *app, do func(context.Context, relation.Source, []relation.Table) error) error {
	if len(f.backups) == 0 && f.identity != "" {
		return usagef("add --backup, or leave it out", "--identity is for an encrypted backup")
	}
	if len(f.backups) == 0 && f.point.chooses() {
		return usagef("add --backup, or use --as-of", "--at and --series choose a point of a continuous backup")
	}
	if len(f.backups) == 0 && f.asStored {
		return usagef("add --backup, or leave it out", "--as-stored is for a backup")
	}
	if len(f.backups) > 0 && !f.asOf.IsZero() {
		return usagef("choose one", "--as-of and --backup cannot be used together")
	} else if !f.asOf.IsZero() {
		fmt.Fprintln(a.errs, "as of", exactTime(f.asOf))
	}
	if len(f.backups) == 0 {
		schema, err := a.schema(cmd.Context())
		if err != nil {
			return err
		}
		return a.long(cmd, func(ctx context.Context, c *httpapi.Client) error {
			return do(ctx, reported{byType{c, f.asOf}, a}, schema.Tables)
		})
	}
	source, err := a.backupSource(cmd.Context(), f)
	if err != nil {
		return err
	}
	schema, err := source.Schema(cmd.Context())
	if err != nil {
		return err
	}
	return do(cmd.Context(), reported{source, a}, schema.Tables)
}

func (a *app) schema(ctx context.Context) (relation.Schema, error) {
	return fetch(ctx, a, func(ctx context.Context, c *httpapi.Client) (relation.Schema, error) { return c.Schema(ctx) })
}

func findTable(tables []relation.Table, name string) (*relation.Table, error) {
	if t := relation.Find(tables, name); t != nil {
		return t, nil
	}
	var names []string
	for _, t := range tables {
		names = append(names, t.Name)
	}
	return nil, failure(fmt.Sprintf("there is no table %q", name), "use one of "+firstOf(names, 20), httpapi.KindNotFound)
}

// byType is a source that splits a scan with more tables than a node takes. It keeps those of a type together, so an object still shows one moment.
type byType struct {
	relation.Source
	asOf time.Time // of all its scans
}

func (t byType) Scan(ctx context.Context, s relation.Scan) iter.Seq2[relation.Batch, error] {
	ofType := make(map[string][]int)
	for i, p := range s.Parts {
		ofType[p.Table.Type] = append(ofType[p.Table.Type], i)
	}
	var requests [][]int // positions in s.Parts
	for _, name := range slices.Sorted(maps.Keys(ofType)) {
		if last := len(requests) - 1; last >= 0 && len(requests[last])+len(ofType[name]) <= tablesPerScan {
			requests[last] = append(requests[last], ofType[name]...)
		} else {
			requests = append(requests, ofType[name])
		}
	}
	return func(yield func(relation.Batch, error) bool) {
		for _, positions := range requests {
			some := s
			some.Parts, some.AsOf = nil, t.asOf
			for _, i := range positions {
				some.Parts = append(some.Parts, s.Parts[i])
			}
			for b, err := range t.Source.Scan(ctx, some) {
				if b.Part = positions[b.Part]; !yield(b, err) || err != nil {
					return
				}
			}
		}
	}
}

// tablesPerScan is well below a node's limit for tables, since it also limits the columns of a request.
const tablesPerScan = 100

// reported is a source that shows its progress and its warnings.
type reported struct {
	relation.Source
	app *app
}

// namedSkips is how many of the groups that a scan leaves out are named. Incomplete groups always are.
const namedSkips = 100

func (r reported) Scan(ctx context.Context, s relation.Scan) iter.Seq2[relation.Batch, error] {
	return func(yield func(relation.Batch, error) bool) {
		a, rows, skipped, begun := r.app, 0, 0, make(map[string]bool)
		line := meter{app: a, next: time.Now().Add(time.Second)}
		defer func() {
			if line.clear(); skipped > 0 {
				a.warn("the result is partial: %s could not be read", plural(skipped, "group"))
			}
		}()
		for b, err := range r.Source.Scan(ctx, s) {
			if b.Skipped != "" {
				if skipped++; begun[b.Object] {
					a.warn("%s is incomplete, with only some of its rows in the result: %s", b.Object, inWords(b.Skipped))
				} else if skipped <= namedSkips {
					a.warn("%s is left out: %s", b.Object, inWords(b.Skipped))
				}
			} else if s.Partial && b.Rows > 0 {
				begun[b.Object] = true
			}
			if b.Note != "" {
				a.warn("%s", b.Note)
			}
			rows += b.Rows
			line.show(func() string { return plural(rows, "row") + " read" })
			if !yield(b, err) {
				return
			}
		}
	}
}

func (a *app) warn(format string, args ...any) {
	a.progress("")
	fmt.Fprintln(a.errs, "warning: "+quote.Line(fmt.Sprintf(format, args...)))
}

// A meter shows progress a few times a second.
type meter struct {
	app   *app
	next  time.Time
	shown bool
}

func (m *meter) show(line func() string) {
	if now := time.Now(); now.After(m.next) {
		m.next, m.shown = now.Add(250*time.Millisecond), true
		m.app.progress(line())
	}
}

func (m *meter) clear() {
	if m.shown {
		m.app.progress("")
	}
}

// columnNames returns the names of all columns that a table has in SQL, and their types.
func columnNames(t *relation.Table) (names []string, types []relation.Type) {
	names, types = []string{relation.ObjectColumn}, []relation.Type{relation.Text}
	for _, c := range t.Columns {
		names, types = append(names, c.Name), append(types, c.Type)
	}
	return names, types
}

// eachRow calls do with each row of a batch, which begins with its object.
func eachRow(b relation.Batch, t *relation.Table, do func([]relation.Value) error) (err error) {
	row := make([]relation.Value, 1+len(t.Columns))
	row[0] = relation.TextOf(b.Object)
	for ; b.Rows > 0 && err == nil; b.Rows-- {
		if b.Cells, err = relation.ReadRow(row[1:], b.Cells); err == nil {
			err = do(row)
		}
	}
	return err
}

func describeSource(t *relation.Table) string {
	return fmt.Sprintf("%s of type %s", t.Kind, t.Type)
}
