package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/admin/dataimport"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/base/quote"
)

// An importRun sends checked files. It succeeds only if no rewind, restore or cleanup has taken back rows that it counts.
type importRun struct {
	*app
	imports     []*dataimport.Import
	inputs      []input
	notes       *importNotes
	fleet       string    // see relation.Schema
	rewinds     time.Time // endedRewinds at the start of this run
	keepChanges bool

	changed int // rows of earlier runs that the program has changed since
}

// endedRewinds returns a time after which every rewind has begun that may still change objects.
func (a *app) endedRewinds(ctx context.Context) (time.Time, error) {
	last, err := a.lastRewind(ctx)
	if last.Stage != view.RewindOver && !last.Began.IsZero() {
		return last.Began.Add(-1), err
	}
	return last.Began, err
}

func (a *app) lastRewind(ctx context.Context) (view.Rewind, error) {
	return fetch(ctx, a, func(ctx context.Context, c *httpapi.Client) (view.Rewind, error) { return c.LastRewind(ctx) })
}

func (r *importRun) runImports(ctx context.Context) error {
	reviews := r.notes.continues && !r.keepChanges
	if reviews {
		if err := r.reviewAll(ctx, dataimport.Review{Rewinds: r.notes.Rewinds}); err != nil {
			return err
		}
	}
	var lost error
	watch := &dataimport.Watch{IgnoreEarlierRuns: r.keepChanges, Replaced: func(objects map[string]bool) error {
		lost = r.reviewAll(ctx, dataimport.Review{Rewinds: r.rewinds, Replaced: objects})
		return lost
	}}
	rows, unchanged := 0, 0
	var earlier dataimport.Progress // the sum of earlier runs
	for i, im := range r.imports {
		p, name, line := &r.notes.Progress[i], r.inputs[i].name, meter{app: r.app}
		earlier.Rows, earlier.Unchanged = earlier.Rows+p.Rows, earlier.Unchanged+p.Unchanged
		if p.Rows > 0 {
			r.warn("%s: continuing after line %d, where an earlier import stopped; --restart begins again", name, p.Line)
		}
		im.Watch = watch
		err := im.Run(ctx, p, func() error {
			line.show(func() string { return name + ": " + plural(p.Rows, "row") + " imported" })
			if err := r.notes.save(); err != nil || !reviews {
				return err
			}
			// This batch was in flight, and the objects that had applied it have only repeated their answers.
			reviews, lost = false, r.review(ctx, i, dataimport.Review{From: p.Batches, Through: p.Batches, Rewinds: r.notes.Rewinds})
			return lost
		})
		if line.clear(); lost != nil {
			return lost
		} else if errors.Is(err, dataimport.ErrOtherBatches) {
			return usagef("add --restart to begin again", "%s: %v", name, err)
		} else if err != nil {
			return r.stoppedImport(name, p, r.withDuplicates(ctx, im, p, cmp.Or(ctx.Err(), err)))
		}
		rows, unchanged = rows+p.Rows, unchanged+p.Unchanged
	}
	changed := r.changed
	if err := r.checkFleet(ctx); err != nil {
		return err
	}
	if err := os.Remove(r.notes.file); err != nil {
		return err
	}
	done := map[string]any{"rows": rows, "unchanged": unchanged}
	if r.notes.continues && r.keepChanges {
		done["unchecked"] = earlier.Rows
		return r.say(done, "imported %s in this run%s; earlier runs imported %s, which were not checked and may have changed or be gone",
			plural(rows-earlier.Rows, "row"), neededNoChange(unchanged-earlier.Unchanged), plural(earlier.Rows, "row"))
	}
	more := neededNoChange(unchanged)
	if changed > 0 {
		done["changed_since"] = changed
		more += fmt.Sprintf("; your program has since changed %d of the earlier rows, and those changes were kept", changed)
	}
	return r.say(done, "imported %s%s", plural(rows, "row"), more)
}

func neededNoChange(rows int) string {
	return textIf(rows > 0, fmt.Sprintf(", of which %d needed no change", rows))
}

// reviewAll reviews the batches that are noted as applied, in all inputs.
func (r *importRun) reviewAll(ctx context.Context, what dataimport.Review) error {
	for i, p := range r.notes.Progress {
		if what.From, what.Through = 1, p.Batches; p.Batches > 0 {
			if err := r.review(ctx, i, what); err != nil {
				return err
			}
		}
	}
	return nil
}

func (r *importRun) review(ctx context.Context, i int, what dataimport.Review) error {
	const remedy = "add --restart to import all rows again, or --keep-changes to go on without looking at the earlier rows"
	changed, err := r.imports[i].Review(ctx, &r.notes.Progress[i], what)
	r.changed += changed
	if loss, is := errors.AsType[*dataimport.Loss](err); is {
		return usagef(remedy, "%s: %v", r.inputs[i].name, loss)
	}
	return err
}

// checkFleet looks for rows that were taken back or migrated during this run. An import only waits while objects are rewound or nodes restart.
func (r *importRun) checkFleet(ctx context.Context) error {
	schema, err := r.schema(ctx)
	migration := migrationSince(r.notes.Versions, versionsOf(schema.Tables))
	var last view.Rewind
	if err == nil {
		last, err = r.lastRewind(ctx)
	}
	switch {
	case err != nil:
		r.warn("all rows were sent, but it is not known whether a rewind or a deploy has changed some: run the same command again to check")
		return err
	case schema.Fleet != r.fleet:
		return failure("the fleet was rolled back or replaced during the import", "run the same command again, which begins at the first line", httpapi.KindRefused)
	case migration != "":
		return usagef(afterMigration, "all rows were sent, but %s during the import, so only some of them may be migrated", migration)
	case !last.Began.After(r.rewinds):
		return nil
	}
	return r.reviewAll(ctx, dataimport.Review{Rewinds: r.rewinds, OnlyRewound: true})
}

func (a *app) stoppedImport(name string, p *dataimport.Progress, err error) error {
	problems, refused := errors.AsType[dataimport.Problems](err)
	for _, problem := range problems[:min(len(problems), shownProblems)] {
		a.printProblem(name, problem)
	}
	if more := len(problems) - shownProblems; more > 0 {
		fmt.Fprintln(a.errs, quote.Line(fmt.Sprintf("%s: and %d more; --dry-run lists all duplicates in global indexes",
			name, more)))
	}
	fmt.Fprintln(a.errs, quote.Line(fmt.Sprintf("%s: %s imported%s%s.%s%s", name, plural(p.Rows+p.Partial, "row"),
		textIf(p.Rows > 0, fmt.Sprintf(", %sthrough line %d", textIf(p.Partial > 0, "including all "), p.Line)),
		textIf(p.Partial > 0, fmt.Sprintf("; the last batch, which ends at line %d, stored %s", p.Tried, plural(p.Partial, "row"))),
		textIf(p.Tried > p.Line && !problems.Certain(), fmt.Sprintf(" Other rows up to line %d may be imported too.", p.Tried)),
		textIf(!problems.Final(), " To continue, run the same command again."))))
	if refused && !problems.Final() {
		return failure("the fleet does not take the rows now", "see fleetctl doctor", httpapi.KindUnknownOutcome)
	} else if refused {
		return failure("the import has stopped at "+plural(len(problems), "problem"), "correct the stored rows and run the same command again, or correct the file, which is then imported from its first line", httpapi.KindRefused)
	}
	return err
}
