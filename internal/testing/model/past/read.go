package past

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/relation"
	"github.com/raftfleet/raftfleet/internal/state/projection"
)

var readOptions = map[string][]group.CallOption{
	"leader": nil, "any member": {group.AnyMember()}, "local": {group.Local()}, "stale": {group.Stale(time.Minute)},
}

// lags reports whether a read option may be served by a member that is behind.
func lags(how string) bool { return how == "local" || how == "stale" }

// anyTime prefers recent ones.
func (r *runner) anyTime() int64 {
	return r.times[max(r.IntN(len(r.times)), r.IntN(len(r.times)))]
}

// oldTime returns any that is still in the window, if there is one.
func (r *runner) oldTime() int64 {
	some := slices.DeleteFunc(slices.Clone(r.times), func(at int64) bool { return at < r.now()-int64(r.settings.Keep*9/10) })
	if len(some) == 0 {
		return r.anyTime()
	}
	return pick(r.Rand, some...)
}

// query records an answer. at is 0 for the present.
func (r *runner) query(ctx context.Context, n Node, o *object, at int64, how, index string) (*reading, error) {
	g, opts := &reading{at: at, real: span{from: r.now()}, how: how, erased: o.erased}, slices.Clip(readOptions[how])
	var err error
	if at == 0 {
		g.picture, err = r.programs[0].look.Call(ctx, n.Node, o.name, index, opts...)
	} else {
		g.picture, err = r.lookBack(ctx, n, o, index, append(opts, group.AsOf(time.Unix(0, at)))...)
	}
	if err != nil {
		return nil, err
	}
	g.real.to, o.readings = r.now(), append(o.readings, g)
	if at != 0 {
		r.Counts["answers"]++
		r.countSegments("answers", at, o)
		r.noteIndexed(o, index, g)
	}
	return g, nil
}

// present returns the object as it is now, and notes if it has ended for being unused.
func (r *runner) present(o *object) (v picture) {
	r.insist("query of "+o.name, func(ctx context.Context, n Node) error {
		g, err := r.query(ctx, n, o, 0, "leader", "")
		if err == nil {
			v = g.picture
		}
		return err
	})
	if now := o.last(); r.mayHaveExpired() && v.Count == 0 && v.Trail == "" && len(v.Log) == 0 && (!now.blank() || len(now.log) > 0) {
		if slices.ContainsFunc(r.ops[1:], func(p *op) bool { return p.object == o && p.place == nil && p.call != nil && !p.call.fails() }) {
			r.GiveUp("an object may have ended in the middle of a step")
		}
		o.add(contents{life: ended}, "RemoveAfter", span{r.synced, r.now()}, r.skew())
		r.Counts["expiries"]++
	}
	return v
}

// asOf returns the answer for a time, or nil if there is a reason to refuse it.
func (r *runner) asOf(o *object, at int64) (g *reading) {
	r.insist("query of "+o.name+" as of "+r.clock(at), func(ctx context.Context, n Node) (err error) {
		began := r.now()
		g, err = r.query(ctx, n, o, at, "leader", "")
		if errors.Is(err, errRestricted) {
			g, err = r.scanOne(ctx, n, o, at)
		}
		if r.settings.Canaries && (errors.Is(err, group.ErrNoHistory) || isMismatch(err)) {
			r.refused(err, span{began, r.now()}, at, o)
			g, err = r.query(ctx, n, o, at, "leader", plain)
		}
		if errors.Is(err, group.ErrNoHistory) || isMismatch(err) && r.lacksForms(r.base, at, o) {
			r.refused(err, span{began, r.now()}, at, o)
			return nil
		}
		return err
	})
	return g
}

// reads returns jobs that read all objects as of one time.
func (r *runner) reads(at int64) (jobs []Job) {
	if r.Calls++; r.chance(25) && !r.formsDiffer() {
		return []Job{func(ctx context.Context, n Node) {
			began := r.now()
			err := r.scan(ctx, n, at)
			r.refused(err, span{began, r.now()}, at, r.objects...)
		}}
	}
	for _, o := range r.objects {
		how, index := pick(r.Rand, "leader", "leader", "any member", "local", "stale"), pick(r.Rand, "", "", valueIndex, shareIndex)
		if index == shareIndex && r.settings.Canaries {
			index = markIndex
		}
		r.Calls++
		jobs = append(jobs, func(ctx context.Context, n Node) {
			began := r.now()
			_, err := r.query(ctx, n, o, at, how, index)
			if how == "local" && !n.Alone && errors.Is(err, group.ErrNoMember) { // the replica is elsewhere in the zone
				r.Allow(notHosted)
				_, err = r.query(ctx, n, o, at, "stale", index)
			}
			if r.excusesIndex(err, o, index, at) {
				return
			}
			if isMismatch(err) && (how == "local" && len(r.canaries) > 0 || index == markIndex && r.keysDiffer()) { // neither is handed over
				r.Counts["queries that a canary refuses"]++
				r.Allow(canaryRefuses)
				return
			}
			r.refused(err, span{began, r.now()}, at, o)
		})
	}
	return jobs
}

// refused checks the error of a call that needs the past of some objects.
func (r *runner) refused(err error, call span, at int64, of ...*object) {
	switch {
	case err == nil, errors.Is(err, errRestricted):
	case blamesRestriction(err):
		r.failOn(of[0], "RefuseAsOf refuses too much", "as of %s: %v", r.clock(at), err)
	case errors.Is(err, group.ErrNoHistory):
		if r.Counts["refusals"]++; !r.mayLack(err.Error(), call, at, of) {
			r.failOn(of[0], "history is missing without a reason", "as of %s: %v", r.clock(at), err)
		}
	case r.settings.Canaries && isMismatch(err):
		if r.Counts["reads of a form that the build lacks"]++; r.published(call) && !r.lacksForms(r.base, at, of...) {
			r.failOn(of[0], "a read is refused although most builds can serve it", "as of %s: %v", r.clock(at), err)
		}
	case r.calm(call):
		r.failOn(of[0], "a read fails without a fault", "as of %s: %v", r.clock(at), err)
	default:
		r.Allow(afterFault)
		r.note("  as of %s: %v", r.clock(at), err)
	}
}

// calm reports whether nothing can have held up a call.
func (r *runner) calm(call span) bool {
	return call.from > r.shaken+int64(time.Minute) && r.Skew() < 2*time.Second
}

// mayLack reports whether there is a reason for an error that says that the past is not known.
func (r *runner) mayLack(text string, call span, at int64, of []*object) bool {
	skew := 2 * int64(r.skew())
	switch {
	case strings.Contains(text, "in the future"):
		return at+skew > call.from+int64(2*time.Second)
	case strings.Contains(text, "index") && (r.seen&migratedRows != 0 || at-skew <= r.rebuilt): // a migration builds all indexes again
		return r.Allow(indexMigrated)
	case strings.Contains(text, `"`+sideName+`"`) && at-skew <= r.sideDropped, strings.Contains(text, "other keys") && r.keysDiffer():
		return r.Allow(sideChanged)
	case strings.Contains(text, "size limit"), strings.Contains(text, "more rows than could be kept"):
		return r.settings.MaxBytes != 0 && r.Allow(historyLimit)
	case at-skew < max(r.began, call.to-int64(r.settings.Keep)):
		return true
	}
	excused := slices.ContainsFunc(of, func(o *object) bool { return at-skew <= o.excused })
	return excused && r.Allow(historyLost)
}

func (r *runner) relation(source string) relation.Table {
	all := projection.Describe(map[string]group.Type{typeName: r.programs[0].Type})
	return all[slices.IndexFunc(all, func(t relation.Table) bool { return t.Source == source })]
}

// scan records the states and rows of the named objects, or of all if there are no names.
func (r *runner) scan(ctx context.Context, n Node, at int64, names ...string) error {
	q := relation.Scan{Parts: []relation.Part{{Table: r.relation("")}, {Table: r.relation("rows")}}, AsOf: time.Unix(0, at)}
	for i := range q.Parts {
		q.Parts[i].Objects.Names = names
	}
	states, rows, began := make(map[string]state), make(map[string][]row), r.now()
	running := r.programs[0].build
	err := n.Scanner.Scan(ctx, q, func(b relation.Batch) (err error) {
		v, cells := make([]relation.Value, len(q.Parts[b.Part].Table.Columns)), b.Cells
		for range b.Rows {
			if cells, err = relation.ReadRow(v, cells); err != nil {
				return err
			}
			if b.Part == 0 {
				states[b.Object] = state{int(v[0].Int) / running.scale(migratedState), string(v[1].Bytes)}
			} else {
				rows[b.Object] = append(rows[b.Object], row{int(v[0].Int), int(v[1].Int), int(v[2].Int), int(v[3].Int) / running.scale(migratedRows), string(v[4].Bytes)})
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	scanned := slices.DeleteFunc(slices.Clone(r.objects), func(o *object) bool {
		return len(names) > 0 && !slices.Contains(names, o.name)
	})
	for _, o := range scanned {
		shown := picture{state: states[o.name], Rows: digest(rows[o.name])}
		o.readings = append(o.readings, &reading{picture: shown, at: at, real: span{began, r.now()}, how: "a scan", scanned: true, erased: o.erased})
	}
	r.Counts["scans"]++
	r.countSegments("scans", at, scanned...)
	return nil
}

// read reads all objects at some times. The list of an object's changes suggests those at which a cut would be torn.
func (r *runner) read(o *object) {
	var changes []int64
	r.Operate(func(ctx context.Context, n Node) {
		h, err := n.Undoer.History(ctx, o.name, view.HistoryFilter{Table: view.StateTable, Limit: 12}, func(string) error { return nil })
		r.checkListed(o, h, err)
		for _, c := range h.Changes {
			changes = append(changes, c.Time.UnixNano())
		}
	})
	times := []int64{r.anyTime(), pick(r.Rand, r.oldTime(), pick(r.Rand, r.times...))}
	for _, i := range r.Perm(len(changes))[:min(len(changes), 4)] {
		times = append(times, changes[i]-1, changes[i])
	}
	for _, at := range times {
		r.Operate(r.reads(at)...)
	}
	r.times = append(r.times, pick(r.Rand, times...))
}
