package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/internal/admin/dataimport"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/admin/sqlview"
	"github.com/raftfleet/raftfleet/internal/base/quote"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/data/relation"
)

// shownProblems is how many problems are printed, except in a dry run.
const shownProblems = 20

// importFiles checks all files before it imports any.
func (a *app) importFiles(ctx context.Context, f *importFlags, table []string, path string) error {
	schema, err := a.schema(ctx)
	if err != nil {
		return err
	}
	in, err := a.openInputs(sqlview.Tables(schema.Tables, sqlview.Options{}), table, path, f.Options)
	defer in.close()
	if err != nil {
		return err
	}
	if !f.ignoreVersions {
		if err := checkExportedVersions(in.all); err != nil {
			return err
		}
	}
	imports, rows, problems := make([]*dataimport.Import, len(in.all)), 0, 0
	var places []string
	for i, one := range in.all {
		imports[i] = a.newImport(one.table, relation.Mode(f.mode), one.rows)
		line := meter{app: a}
		report := func(p *dataimport.Problem) {
			if problems++; f.dryRun || problems <= shownProblems {
				a.printProblem(one.name, p)
			}
		}
		s, err := imports[i].Check(ctx, f.dryRun, report, func(rows int) {
			line.show(func() string { return one.name + ": " + plural(rows, "row") + " checked" })
		})
		if line.clear(); err != nil {
			return err
		}
		if title := one.findings.Title; len(title) > 0 {
			a.warn("%s: skipped %s above the heading as a title, beginning with line %d: %.60q", one.name, plural(len(title), "line"), title[0].Line, title[0].Text)
		}
		for _, doubt := range one.findings.Warnings() {
			a.warn("%s: %v", one.name, doubt)
		}
		if rows += s.Rows; s.Rows == 0 && problems == 0 && len(table) > 0 {
			a.warn("%s has no rows", one.name)
		}
		if s.Rows > 0 {
			places = append(places, fmt.Sprintf("%s (first in the object %s)", one.table.Name, s.Object))
		}
		for c, n := range s.Zeroed {
			if n > 0 {
				a.warn("%s: in %s, the column %s has no value, so its field gets the default", one.name, plural(n, "row"), one.table.Columns[c].Name)
			}
		}
		if f.dryRun {
			if err := a.checkKeys(ctx, imports[i], report); err != nil {
				return err
			}
		}
	}
	switch unused := in.unusedColumns(); {
	case len(unused) > 0 && !f.ignoreUnused:
		return usagef("correct the name, or add --ignore-unused-columns", "--column names %s, which %s does not have: nothing was imported", firstOf(unused, 5), path)
	case problems > 0:
		return usagef("correct the file"+textIf(!f.dryRun, "; --dry-run lists all problems"), "%s in %s: nothing was imported", plural(problems, "problem"), path)
	}
	crowded, err := a.warnOfHistory(ctx, imports...)
	if err != nil {
		return err
	}
	if f.dryRun {
		done := map[string]any{"rows": rows, "dry_run": true, "pushes_out_history": crowded}
		return a.say(done, "%s can be read for %s; "+
			"keys and unique indexes within each object are checked by the import itself", plural(rows, "row"),
			firstOf(places, 5))
	}
	if !slices.ContainsFunc(in.all, func(one input) bool { return one.table.Kind == relation.States }) && f.mode != string(relation.Update) {
		a.warn("importing rows does not change the state of their objects: if a counter there numbers new rows, raise it with fleetctl import --mode update")
	}
	question := fmt.Sprintf("This will %s %s in %s, without the checks of your program.", f.mode, plural(rows, "row"), firstOf(places, 5))
	if err := a.proceed(ctx, f.yes, true, question+historyLoss(crowded)); err != nil {
		return err
	}
	rewinds, err := a.endedRewinds(ctx)
	if err != nil {
		return err
	}
	notes, err := a.openImportNotes(f.identity(schema.Fleet, in.sum.Sum(nil), table), in.all, f.restart, rewinds)
	if err != nil {
		return err
	}
	run := importRun{app: a, imports: imports, inputs: in.all, notes: notes, fleet: schema.Fleet, rewinds: rewinds, keepChanges: f.keepChanges}
	return run.runImports(ctx)
}

func (a *app) printProblem(file string, p *dataimport.Problem) {
	a.progress("")
	fmt.Fprintln(a.errs, quote.Line(file+": "+inWords(p.Error())))
}

func (a *app) newImport(t *relation.Table, mode relation.Mode, rows dataimport.Rows) *dataimport.Import {
	passing := []string{httpapi.KindUnavailable, httpapi.KindOverloaded, httpapi.KindUnknownOutcome, httpapi.KindUnreachable}
	return &dataimport.Import{Sink: sqlview.Sink{To: editor{a}}, Table: t, Mode: mode, Rows: rows, Patience: a.timeout,
		Retriable: func(err error) bool { return slices.Contains(passing, httpapi.KindOf(err)) }}
}

// editor gives each edit the time of --timeout. It waits for as long as the node rejects the whole request, as it does to keep a token to its rate.
type editor struct{ *app }

func (e editor) Edit(ctx context.Context, edit relation.Edit) ([]relation.Outcome, error) {
	for {
		outcomes, err := fetch(ctx, e.app, func(ctx context.Context, c *httpapi.Client) ([]relation.Outcome, error) { return c.Edit(ctx, edit) })
		if err == nil || httpapi.KindOf(err) != httpapi.KindOverloaded {
			return outcomes, err
		}
		e.progress("waiting: " + err.Error())
		if scheduler.Sleep(ctx, scheduler.System, time.Second) != nil {
			return nil, err
		}
	}
}
