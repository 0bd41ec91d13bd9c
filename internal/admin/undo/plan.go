package undo

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/admin/scan"
	"github.com/raftfleet/raftfleet/internal/data/relation"
	"github.com/raftfleet/raftfleet/internal/routing/router"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// listed is the length of the lists in a plan.
const listed = 100

// serves reports whether a group has its name.
func serves(g *catalog.Group) bool { return g.Phase != catalog.Loading && g.Phase != catalog.Archived }

// objectsOf returns the groups of a rewind. One that has begun leaves out those that were added later.
func objectsOf(c *router.Complete, r *catalog.Rewind) []*catalog.Group {
	return c.AllGroupsIf(func(g *catalog.Group) bool {
		return serves(g) && r.Selects(g.Name, g.Type) && (r.Below == 0 || g.ID < r.Below)
	})
}

// selected returns the groups of a rewind and their types. It fails unless each type has a history for the time, and for an object that has lost its.
func (u *Undoer) selected(
	ctx context.Context, c *router.Complete, r *catalog.Rewind,
) (all []*catalog.Group, types []string, err error) {
	if r.SelectsAll() {
		return nil, nil, fmt.Errorf("%w: give the name of an object, a prefix or a type", group.ErrInvalidArgument)
	}
	if err := u.Router.CheckPast(r.To); err != nil {
		return nil, nil, err
	}
	all = objectsOf(c, r)
	examples := make(map[string]string) // by type
	for _, g := range all {
		examples[g.Type] = cmp.Or(examples[g.Type], g.Name)
	}
	for _, h := range c.Histories() { // a type whose selected objects are all gone
		for _, l := range h.Losses {
			if r.Selects(l.Name, h.Type) && l.From <= r.To && r.To <= l.To {
				return nil, nil, router.ErrLost(l.Name)
			}
		}
	}
	if len(all) == 0 {
		return nil, nil, fmt.Errorf("the selection has no object that was ever called: %w", group.ErrNoGroup)
	}
	ctx, cancel := u.Router.WithTimeout(ctx)
	defer cancel()
	types = slices.Sorted(maps.Keys(examples))
	for _, name := range types {
		if _, err := u.Router.LostAt(ctx, name, r.To); err != nil {
			return nil, nil, fmt.Errorf("group %q: %w", examples[name], err)
		}
	}
	return all, types, nil
}

// Plan returns what a rewind would do. It changes nothing.
func (u *Undoer) Plan(ctx context.Context, o view.RewindOptions) (view.RewindPlan, error) {
	release, err := u.Router.Role.HoldTable(ctx)
	if err != nil {
		return view.RewindPlan{}, err
	}
	defer release()
	c, err := u.table(ctx)
	if err != nil {
		return view.RewindPlan{}, err
	}
	return u.plan(ctx, c, new(rewindOf(o)))
}

// plan also reserves the unique keys of a rewind that has frozen its objects.
func (u *Undoer) plan(ctx context.Context, c *router.Complete, r *catalog.Rewind) (view.RewindPlan, error) {
	all, types, err := u.selected(ctx, c, r)
	plan := view.RewindPlan{Selected: len(all), Objects: []view.ObjectRewind{}, Problems: []string{}}
	if err != nil {
		return plan, err
	}
	objects, outside := relation.Objects{Prefix: r.Prefix}, make(map[string]bool)
	if r.Name != "" {
		objects.Names = []string{r.Name}
	}
	var keys shifts
	late := make(map[string]bool)
	problem := func(name, text string) {
		if plan.ProblemCount++; len(plan.Problems) < listed {
			plan.Problems = append(plan.Problems, name+": "+text)
		}
	}
	err = u.Scanner.Plans(ctx, types, objects, time.Unix(0, r.To), r.FireTimers, u.Indexes.UniqueShapes(), func(p scan.Plan) {
		if p.Keys != nil {
			keys.add(p.Keys)
			return
		}
		if p.Problem != "" {
			problem(p.Name, p.Problem)
			return
		}
		for _, name := range p.Peers {
			switch g, exists := c.Group(name); {
			case !r.SelectsName(name), exists && !r.Selects(name, g.Type):
				outside[name] = true
			case exists && r.Below != 0 && g.ID >= r.Below && !late[name]: // it came with a state, or the fleet still has a node of release 5
				late[name] = true
				problem(name, "it was added while the rewind began, and has exchanged a transaction or message with "+p.Name+": run the rewind again")
			}
		}
		add(&plan, p.ObjectRewind)
	})
	if err == nil && r.Stage == catalog.Freezing && plan.ProblemCount == 0 {
		err = u.checkKeys(ctx, keys, all, problem)
	} else if err == nil {
		err = u.checkKeys(ctx, keys, nil, problem)
	}
	slices.SortFunc(plan.Objects, func(a, b view.ObjectRewind) int { return cmp.Compare(a.Name, b.Name) })
	slices.Sort(plan.WithUndoneResults)
	slices.Sort(plan.WithDroppedResults)
	names := slices.Sorted(maps.Keys(outside))
	plan.Outside, plan.OutsideCount = append([]string{}, names[:min(len(names), listed)]...), len(names)
	return plan, err
}

func add(plan *view.RewindPlan, o view.ObjectRewind) {
	if len(o.Changes) > 0 {
		plan.Changed++
	}
	if len(plan.Objects) < listed && o.RewindCounts != (view.RewindCounts{}) {
		plan.Objects = append(plan.Objects, o)
	}
	plan.States, plan.Inserted, plan.Updated, plan.Deleted = plan.States+o.States, plan.Inserted+o.Inserted, plan.Updated+o.Updated, plan.Deleted+o.Deleted
	plan.Timers, plan.Fired, plan.Emptied, plan.Revived = plan.Timers+o.Timers, plan.Fired+o.Fired, plan.Emptied+o.Emptied, plan.Revived+o.Revived
	plan.InFlight, plan.Lasting = plan.InFlight+o.InFlight, plan.Lasting+o.Lasting
	plan.UndoneResults += o.UndoneResults
	if o.UndoneResults > 0 && len(plan.WithUndoneResults) < listed {
		plan.WithUndoneResults = append(plan.WithUndoneResults, o.Name)
	}
	plan.DroppedResults += o.DroppedResults
	if o.DroppedResults > 0 && len(plan.WithDroppedResults) < listed {
		plan.WithDroppedResults = append(plan.WithDroppedResults, o.Name)
	}
}
