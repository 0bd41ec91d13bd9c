package main

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/base/quote"
)

const seeRewind = "see fleetctl rewind --status"

func newRewind(a *app) *cobra.Command {
	var o view.RewindOptions
	var dryRun, yes, status, cancel bool
	cmd := &cobra.Command{
		Use:   "rewind [NAME]",
		Short: "Put objects back to how they were at a time",
		Long: "rewind puts back the state, rows and timers of one object, or of all that match --prefix and --type.\n" +
			"The changes at the very time of --to are kept. Effects, messages, idempotency keys and streams do not\n" +
			"go back. The objects take no commands until all are rewound.\n\n" +
			"It shows a dry run, asks for confirmation, waits, and prints the command that undoes the rewind.\n" +
			"If you interrupt the waiting, the rewind continues. To keep waiting if a node fails, give --addr\n" +
			"several addresses.\n\n" +
			"The exit code is 6 if the dry run finds a problem, and 5 if the rewind has failed or was canceled.\n" +
			"Your token needs the role \"edit\" or \"all\". For --dry-run and --status, \"state\" is enough.",
		Example:           "  fleetctl rewind channel/7 --to 10m\n  fleetctl rewind --prefix channel/ --to 2026-12-29T09:30:00Z --dry-run",
		Args:              arguments("[NAME]"),
		ValidArgsFunction: a.completeGroups,
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx := cmd.Context()
			switch o.Name = strings.Join(args, ""); {
			case len(args) > 0 && o.Name == "", cmd.Flags().Changed("prefix") && o.Prefix == "", cmd.Flags().Changed("type") && o.Type == "":
				return usagef("give it, or leave it out", "NAME, --prefix or --type is empty") // as from a variable that is not set
			case (status || cancel) && (status == cancel || dryRun || o != view.RewindOptions{}):
				return usagef("give one of them alone", "--status and --cancel are about the last rewind")
			case status || cancel:
				return a.showOrCancelRewind(ctx, cancel, yes)
			case o.To.IsZero() || o.Name+o.Prefix+o.Type == "":
				return usagef("see fleetctl rewind --help", "fleetctl rewind needs --to, and NAME, --prefix or --type")
			}
			plan, err := a.planRewind(cmd, o, dryRun)
			if err != nil || dryRun {
				return err
			}
			if plan.Changed == 0 {
				return a.say(view.Rewind{RewindOptions: o, Stage: view.RewindOver}, "nothing to rewind")
			}
			if err := a.proceed(ctx, yes, true, fmt.Sprintf("%s will take no commands until the rewind is over.", plural(plan.Selected, "object"))); err != nil {
				return err
			}
			r, err := a.beginRewind(ctx, o)
			if err != nil {
				return err
			}
			return a.awaitRewind(ctx, r)
		},
	}
	cmd.Flags().StringVar(&o.Prefix, "prefix", "", "objects whose names start with this prefix")
	cmd.Flags().StringVar(&o.Type, "type", "", "objects of this type")
	timeFlag(cmd, &o.To, "to", "go back to")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "only show what would change")
	cmd.Flags().BoolVar(&o.FireTimers, "fire-timers", false, "let the timers that have fired since then fire again")
	cmd.Flags().BoolVar(&status, "status", false, "show the rewind that is running, or the last one")
	cmd.Flags().BoolVar(&cancel, "cancel", false, "stop the rewind that is running; objects that it has rewound stay so")
	yesFlag(cmd, &yes)
	return cmd
}

// planRewind shows the dry run, and fails if that has problems.
func (a *app) planRewind(cmd *cobra.Command, o view.RewindOptions, dryRun bool) (plan view.RewindPlan, err error) {
	err = a.long(cmd, func(ctx context.Context, c *httpapi.Client) (err error) {
		plan, err = c.PlanRewind(ctx, o)
		return err
	})
	switch {
	case err != nil:
		return plan, err
	case !a.json():
		a.printRewindPlan(o, plan, a.newColumnNamer(cmd.Context()))
	case dryRun:
		a.printJSON(plan)
	default: // the standard output is for the result
		text := *a
		text.out, text.output, text.outTerminal = a.errs, outputTable, a.errTerminal
		text.printRewindPlan(o, plan, a.newColumnNamer(cmd.Context()))
	}
	if plan.ProblemCount > 0 {
		err = failure(plural(plan.ProblemCount, "object")+" cannot be rewound, so nothing was changed", "fix the problems above, or select other objects or another time", httpapi.KindRefused)
	}
	return plan, err
}

// sampleChanges is how many changes a dry run prints, and how many it prints of one object if there are others.
const sampleChanges, sampleChangesOfOne = 20, 4

func (a *app) printRewindPlan(o view.RewindOptions, p view.RewindPlan, names columnNamer) {
	a.say(nil, "A rewind to %s would change %d of %s:", exactTime(o.To), p.Changed, plural(p.Selected, "object"))
	a.say(nil, "  %s and %s; rows: %d inserted, %d updated, %d deleted", plural(p.States, "state"), plural(p.Timers, "timer"), p.Inserted, p.Updated, p.Deleted)
	g := &grid{header: []string{"OBJECT", "TABLE", "KEY", "CHANGE", "NOW", "AFTERWARD"}}
	var fired, emptied, revived []string
	for _, object := range p.Objects {
		for i, c := range object.Changes {
			if before, after := differing(names.rename(object.Type, c)); len(g.rows) < sampleChanges && (i < sampleChangesOfOne || len(p.Objects) == 1) {
				g.add(object.Name, c.Table, c.Key, c.Kind, quote.Short(before, 200), quote.Short(after, 200))
			}
		}
		for _, key := range object.FiredTimers {
			fired = append(fired, object.Name+" "+key)
		}
		if object.Emptied > 0 {
			emptied = append(emptied, object.Name)
		} else if object.Revived > 0 {
			revived = append(revived, object.Name)
		}
	}
	if a.printSection(g); len(g.rows) < p.States+p.Timers+p.Inserted+p.Updated+p.Deleted {
		a.say(nil, "These changes are a sample.")
	}
	fmt.Fprintln(a.out)
	list := func(title string, count int, items []string) {
		if count > 0 {
			a.say(nil, "%s: %d", title, count)
		}
		for _, item := range items {
			a.say(nil, "  %s", item)
		}
		if len(items) > 0 && len(items) < count {
			a.say(nil, "  and %d more", count-len(items))
		}
	}
	list("Timers that have fired since then, and will "+cmp.Or(textIf(o.FireTimers, "fire again"), "not fire again without --fire-timers"), p.Fired, fired[:min(len(fired), 100)])
	list("Objects that did not exist then, and will be emptied", p.Emptied, emptied)
	list("Objects that have ended since then, and will be revived", p.Revived, revived)
	list("Warning: groups that have exchanged messages or transactions with these objects since then, and are not rewound", p.OutsideCount, p.Outside)
	list("Warning: messages that were in flight then, whose effect is undone and which are not sent again", p.InFlight, nil)
	list("Warning: objects that then awaited the result of an effect, which has finished or was canceled since",
		p.UndoneResults, p.WithUndoneResults)
	if p.UndoneResults > 0 {
		a.say(nil, "These effects will not run again. Rewind to an earlier or later time, or restart the work afterward.")
	}
	list("Warning: objects whose pending effects will still run, but whose results will be dropped",
		p.DroppedResults, p.WithDroppedResults)
	if p.DroppedResults > 0 {
		a.say(nil, "Let these effects finish first, or cancel them. fleetctl effect ls lists them.")
	}
	list("Warning: objects whose history may be too small to undo this rewind, so make a backup first", p.Lasting, nil)
	list("Problems", p.ProblemCount, p.Problems)
	a.say(nil, "Effects, messages, idempotency keys and streams do not go back.")
}

func lastRewind(ctx context.Context, c *httpapi.Client) (view.Rewind, error) {
	return c.LastRewind(ctx)
}

// lostChecks is how many checks in a row may fail before fleetctl stops following a rewind. Nodes may restart meanwhile.
const lostChecks = 12 * failedChecks

// followRewind asks for the last rewind until done accepts it. If a node fails, it turns to the next address.
func (a *app) followRewind(ctx context.Context, done func(view.Rewind) bool) (r view.Rewind, err error) {
	failed := 0
	err = a.wait(ctx, 0, func() (bool, error) {
		r, err = fetch(ctx, a, lastRewind)
		if failed = counted(failed, err != nil); isTemporary(err) && failed < lostChecks {
			a.progress("no answer: " + inWords(err.Error()))
			a.nextAddress()
			return false, nil
		}
		return err == nil && done(r), err
	}, nil)
	return r, err
}

// beginRewind sends its request once. A second rewind would undo what was written after the first.
func (a *app) beginRewind(ctx context.Context, o view.RewindOptions) (view.Rewind, error) {
	before, err := a.followRewind(ctx, func(view.Rewind) bool { return true })
	if err != nil {
		return before, err
	}
	r, lost := fetch(ctx, a, func(ctx context.Context, c *httpapi.Client) (view.Rewind, error) { return c.BeginRewind(ctx, o) })
	if kind := httpapi.KindOf(lost); kind != httpapi.KindUnknownOutcome && kind != httpapi.KindInternal {
		return r, lost
	}
	checks := 0 // the request may still be in flight
	r, err = a.followRewind(ctx, func(r view.Rewind) bool { checks++; return r.Began.After(before.Began) || checks == failedChecks })
	if o.To = o.To.UTC(); err != nil || !r.Began.After(before.Began) || r.RewindOptions != o {
		return r, failure("it is not known whether the rewind begins: "+lost.Error(), seeRewind+" before you repeat it", httpapi.KindUnknownOutcome)
	}
	return r, nil
}

func (a *app) awaitRewind(ctx context.Context, ours view.Rewind) error {
	warned := ""
	r, err := a.followRewind(ctx, func(r view.Rewind) bool {
		if r.Waits != "" && r.Waits != warned {
			warned = r.Waits
			a.warn("the rewind waits: %s", inWords(r.Waits))
		}
		a.progress("rewind: " + r.Stage)
		return r.Began.After(ours.Began) || r.Began.Equal(ours.Began) && r.Stage == view.RewindOver
	})
	switch {
	case ctx.Err() != nil:
		return failure("only the waiting was interrupted: the rewind goes on", seeRewind+", or stop it with fleetctl rewind --cancel", httpapi.KindUnknownOutcome)
	case err != nil:
		return failure("the rewind goes on, but its progress is unknown: "+err.Error(), seeRewind, httpapi.KindUnknownOutcome)
	case r.Began.After(ours.Began):
		return failure("the rewind has ended, and another one has replaced its result", "see fleetctl events", httpapi.KindUnknownOutcome)
	}
	return a.printRewind(r)
}

func (a *app) showOrCancelRewind(ctx context.Context, cancel, yes bool) error {
	r, err := fetch(ctx, a, lastRewind)
	switch {
	case err != nil:
		return err
	case !cancel:
		return a.printRewind(r)
	case r.Stage == view.RewindOver:
		return failure("no rewind is running", seeRewind, httpapi.KindRefused)
	}
	if err := a.proceed(ctx, yes, false, "Objects that are rewound already will stay so, and the others will not be rewound."); err != nil {
		return err
	}
	if err := a.request(ctx, func(ctx context.Context, c *httpapi.Client) error { return c.CancelRewind(ctx, r.Began) }); err != nil {
		return err
	}
	return a.say(map[string]any{"canceled": r.Began}, "the rewind is canceled, and releases its objects: %s", seeRewind)
}

// rewindCommand returns the command line for some options.
func rewindCommand(o view.RewindOptions) string {
	return "fleetctl rewind" + textIf(o.Prefix != "", " --prefix "+quote.Shell(o.Prefix)) + textIf(o.Type != "", " --type "+quote.Shell(o.Type)) +
		" --to " + exactTime(o.To) + textIf(o.FireTimers, " --fire-timers") + textIf(o.Name != "", " "+quote.Operand(o.Name))
}

// printRewind returns an error if the rewind has failed.
func (a *app) printRewind(r view.Rewind) error {
	switch {
	case a.json():
		a.printJSON(r)
	case r.Began.IsZero():
		a.say(nil, "the fleet has not rewound anything yet")
	case r.To.IsZero():
		a.say(nil, "The rewind that began at %s is %s. Your token does not reach all of its objects.", moment(r.Began), r.Stage)
	case r.Name+r.Prefix+r.Type == "":
		a.say(nil, "The release of all objects began at %s, and is %s.", moment(r.Began), r.Stage)
	default:
		a.say(nil, "Began at %s%s: %s", moment(r.Began), textIf(r.By != "", " by "+r.By), rewindCommand(r.RewindOptions))
		if r.Stage != view.RewindOver {
			a.say(nil, "It is %s%s", r.Stage, cmp.Or(textIf(r.Waits != "", ", and waits: "+inWords(r.Waits)), "."))
		} else if r.Failure == "" {
			a.say(nil, "Rewound %s.", plural(r.Objects, "object"))
		}
		if r.Stage == view.RewindOver && !r.Undo.IsZero() {
			a.say(nil, "To undo it: %s", rewindCommand(view.RewindOptions{Name: r.Name, Prefix: r.Prefix, Type: r.Type, To: r.Undo}))
		}
	}
	switch {
	case r.Failure == "":
		return nil
	case r.Name+r.Prefix+r.Type == "": // a recovered catalog knows nothing more
		return failure(r.Failure, "if one was running, check its objects, and restore those that it has missed from a backup", httpapi.KindUnhealthy)
	case r.Undo.IsZero():
		return failure("the rewind has failed, and changed nothing: "+r.Failure, "", httpapi.KindUnhealthy)
	}
	return failure("the rewind is incomplete, and objects may have changed: "+r.Failure, "repeat it, or undo it", httpapi.KindUnhealthy)
}
