package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/internal/admin/dataimport"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/base/quote"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/state/relation"
)

// shownProblems is how many problems are printed, except in a dry run.
const shownProblems = 20

// importFiles checks all files before it imports any.
func (a *app) importFiles(ctx context.Context, f *importFlags, table []string, path string) error {
	schema, err := a.schema(ctx)
	if err != nil {
		return err
	}
	in, err := a.openInputs(schema.Tables, table, path, f.Options)
	defer in.close()
	if err != nil {
		return err
	}
	imports, rows, problems := make([]*dataimport.Import, len(in.all)), 0, 0
	var places []string
	for i, one := range in.all {
		imports[i] = a.newImport(one.table, relation.Mode(f.mode), one.rows)
		line := meter{app: a}
		s, err := imports[i].Check(ctx, f.dryRun, func(p *dataimport.Problem) {
			if problems++; f.dryRun || problems <= shownProblems {
				a.printProblem(one.name, p)
			}
		}, func(rows int) { line.show(func() string { return one.name + ": " + plural(rows, "row") + " checked" }) })
		if line.clear(); err != nil {
			return err
		}
		if title := one.findings.Title; len(title) > 0 {
			a.warn("%s: skipped %s above the heading as a title, beginning with line %d: %.60q", one.name, plural(len(title), "line"), title[0].Line, title[0].Text)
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
	}
	switch unused := in.unusedColumns(); {
	case len(unused) > 0 && !f.ignoreUnused:
		return usagef("correct the name, or add --ignore-unused-columns", "--column names %s, which %s does not have: nothing was imported", firstOf(unused, 5), path)
	case problems > 0:
		return usagef("correct the file"+textIf(!f.dryRun, "; --dry-run lists all problems"), "%s in %s: nothing was imported", plural(problems, "problem"), path)
	case f.dryRun:
		return a.say(map[string]any{"rows": rows, "dry_run": true}, "%s can be read for %s; keys and unique indexes are checked by the import itself",
			plural(rows, "row"), firstOf(places, 5))
	}
	if !slices.ContainsFunc(in.all, func(one input) bool { return one.table.Kind == relation.States }) && f.mode != string(relation.Update) {
		a.warn("importing rows does not change the state of their objects: if a counter there numbers new rows, raise it with fleetctl import --mode update")
	}
	question := fmt.Sprintf("This will %s %s in %s, without the checks of your program.", f.mode, plural(rows, "row"), firstOf(places, 5))
	if err := a.proceed(ctx, f.yes, true, question); err != nil {
		return err
	}
	notes, err := a.openImportNotes(f.identity(schema.Fleet, in.sum.Sum(nil), table), in.all, f.restart)
	if err != nil {
		return err
	}
	return a.runImports(ctx, imports, in.all, notes)
}

func (a *app) printProblem(file string, p *dataimport.Problem) {
	a.progress("")
	fmt.Fprintln(a.errs, quote.Line(file+": "+inWords(p.Error())))
}

func (a *app) newImport(t *relation.Table, mode relation.Mode, rows dataimport.Rows) *dataimport.Import {
	passing := []string{httpapi.KindUnavailable, httpapi.KindOverloaded, httpapi.KindUnknownOutcome, httpapi.KindUnreachable}
	return &dataimport.Import{Sink: editor{a}, Table: t, Mode: mode, Rows: rows, Patience: a.timeout,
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

func (a *app) runImports(ctx context.Context, imports []*dataimport.Import, inputs []input, notes *importNotes) error {
	checkLost := func(i int) error {
		lost, err := imports[i].Lost(ctx, a.connected, &notes.Progress[i])
		if err == nil && lost != "" {
			err = usagef("add --restart to begin again", "an interrupted import of %s gave rows to %s, which has none now", inputs[i].name, lost)
		}
		return err
	}
	for i := range imports {
		if err := checkLost(i); err != nil {
			return err
		}
	}
	rows, unchanged := 0, 0
	for i, im := range imports {
		p, name, line := &notes.Progress[i], inputs[i].name, meter{app: a}
		if p.Rows > 0 {
			a.warn("%s: continuing after line %d, where an earlier import stopped; --restart begins again", name, p.Line)
		}
		err := im.Run(ctx, p, func() error {
			line.show(func() string { return name + ": " + plural(p.Rows, "row") + " imported" })
			return notes.save()
		})
		if line.clear(); err != nil {
			return a.stoppedImport(name, p, cmp.Or(ctx.Err(), err))
		}
		if notes.continues { // objects that had applied the interrupted batch have only repeated their answers
			if err := checkLost(i); err != nil {
				return err
			}
		}
		rows, unchanged = rows+p.Rows, unchanged+p.Unchanged
	}
	if err := os.Remove(notes.file); err != nil {
		return err
	}
	done := map[string]any{"rows": rows, "unchanged": unchanged}
	return a.say(done, "imported %s%s", plural(rows, "row"), textIf(unchanged > 0, fmt.Sprintf(", of which %d needed no change", unchanged)))
}

func (a *app) stoppedImport(name string, p *dataimport.Progress, err error) error {
	problems, refused := errors.AsType[dataimport.Problems](err)
	for _, problem := range problems[:min(len(problems), shownProblems)] {
		a.printProblem(name, problem)
	}
	fmt.Fprintln(a.errs, quote.Line(fmt.Sprintf("%s: %s imported%s.%s%s", name, plural(p.Rows, "row"),
		textIf(p.Rows > 0, fmt.Sprintf(", through line %d", p.Line)),
		textIf(p.Tried > p.Line, fmt.Sprintf(" Some rows up to line %d may be imported too.", p.Tried)),
		textIf(!problems.Final(), " To continue, run the same command again."))))
	if refused && !problems.Final() {
		return failure("the fleet does not take the rows now", "see fleetctl doctor", httpapi.KindUnknownOutcome)
	} else if refused {
		return failure("the import has stopped at "+plural(len(problems), "problem"), "correct the stored rows and run the same command again, or correct the file, which is then imported from its first line", httpapi.KindRefused)
	}
	return err
}
