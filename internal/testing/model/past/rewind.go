package past

import (
	"context"
	"errors"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/testing/model/rig"
)

// rewinds is what the model remembers of earlier ones.
type rewinds struct {
	began time.Time // of the last one
	undo  int64
}

// A rewinding is one rewind.
type rewinding struct {
	view.RewindOptions
	selected []*object
	targets  map[*object]*reading // nil for an object whose past cannot be read
	real     span
	beside   []*op // of a transaction that begins together with the rewind
}

// violates reports whether the rewind would give an object rows that violate a newer unique index.
func (r *runner) violates(w *rewinding, o *object) bool {
	return r.programs[0].Unique && w.targets[o] != nil && o.versions[w.targets[o].first].shares()
}

// prepare selects one object or more, reads what they had at a time, and checks the dry run.
func (r *runner) prepare(one *object, to int64) *rewinding {
	o := pick(r.Rand, view.RewindOptions{Name: one.name}, view.RewindOptions{Prefix: prefix}, view.RewindOptions{Type: typeName})
	if r.stranded != 0 {
		o = view.RewindOptions{Type: typeName}
	}
	return r.prepareFor(o, to)
}

func (r *runner) prepareFor(o view.RewindOptions, to int64) *rewinding {
	o.To, o.FireTimers = time.Unix(0, to), r.chance(30)
	w := &rewinding{RewindOptions: o, selected: r.withPrefix(o.Name + o.Prefix), targets: make(map[*object]*reading)}
	r.note("  %q to %s, firing timers: %t", o.Name+o.Prefix, r.clock(to), o.FireTimers)
	for _, o := range w.selected {
		w.targets[o] = r.asOf(o, to)
	}
	r.plan(w)
	return w
}

func (r *runner) rewind(one *object) {
	to := pick(r.Rand, r.anyTime(), r.oldTime())
	if r.rewinds.undo != 0 && r.chance(25) {
		to = r.rewinds.undo
	}
	r.leadByCanaries(30)
	r.perform(r.prepare(one, to))
}

// perform carries out a rewind, and checks what it has done.
func (r *runner) perform(w *rewinding) {
	if !r.GoesOn() {
		return
	}
	r.leadByCanaries(30)
	if r.stranded&renamedColumn != 0 || r.base.has(renamedColumn) && r.formsDiffer() {
		r.rebuilt = math.MaxInt64
		defer func() { r.rebuilt = r.now() }()
	}
	began := r.now()
	done, calls := r.carryOut(w)
	w.real = span{began, r.now()}
	r.rescue(done)
	r.call(calls...)
	canceled := done.Failure == "it was canceled"
	switch {
	case !r.GoesOn():
	case strings.HasPrefix(done.Failure, "it was canceled before all objects were released"):
		r.GiveUp("a canceled rewind has given up an object")
	case canceled && done.Undo.IsZero():
		r.Counts["rewinds that were canceled in time"]++
	case done.Failure != "" && done.Undo.IsZero():
		r.Counts["refused rewinds"]++
		r.refusedRewind(w, done.Failure, w.selected...)
	case done.Failure != "" && !canceled:
		r.Fail("a rewind stops halfway", "%s", done.Failure)
	case slices.Contains(slices.Collect(maps.Values(w.targets)), nil):
		r.GiveUp("a rewind has reached a time that could not be read")
	case slices.ContainsFunc(w.selected, func(o *object) bool { return r.violates(w, o) }):
		r.Fail("a rewind violates a unique index", "it has gone to %s", r.clock(w.To.UnixNano()))
	default:
		r.rewinds.undo = done.Undo.UnixNano()
		r.rewound(w, canceled)
		r.catchUp()
		r.Operate(r.reads(r.rewinds.undo)...)
		r.Operate(r.reads(r.rewinds.undo + 1)...)
		r.times = append(r.times, r.rewinds.undo+1)
		r.Counts["rewinds"]++
	}
	if done.Failure != "" && !done.Began.IsZero() { // all objects must take commands again
		r.catchUp()
		for _, o := range w.selected {
			if o.last().life == living || r.chance(30) {
				r.call(r.newCall(r.newOp(o, change{})))
			}
		}
	}
}

// refusedRewind checks why some objects cannot be rewound.
func (r *runner) refusedRewind(w *rewinding, why string, of ...*object) {
	err := errors.New(why)
	switch {
	case strings.Contains(why, "no object that was ever called") && !slices.ContainsFunc(of, func(o *object) bool { return !o.last().blank() }):
		return
	case strings.Contains(why, "newer unique index"):
		if !slices.ContainsFunc(of, func(o *object) bool { return w.targets[o] == nil || r.violates(w, o) }) {
			r.failOn(of[0], "a unique index refuses rows that fit it", "%s", why)
		}
		r.Counts["refusals for a unique index"]++
		return
	case r.settings.Canaries && isMismatch(err):
		if r.published(w.real) && !r.mayHinder(w, of...) {
			r.failOn(of[0], "a rewind is refused although all builds can do it", "%s", why)
		}
		r.Counts["rewinds that a build refuses"]++
		return
	case strings.Contains(why, group.ErrNoHistory.Error()):
		err = errors.Join(err, group.ErrNoHistory)
	}
	r.refused(err, w.real, w.To.UnixNano(), of...)
}

// carryOut begins a rewind, and makes queries, commands and faults until it is over. It returns the commands, whose outcomes may be unknown.
func (r *runner) carryOut(w *rewinding) (status view.Rewind, calls []*call) {
	o, selected, called := w.RewindOptions, w.selected, w.selected
	if r.stranded != 0 { // they take no commands if the rewind fails
		called = nil
	}
	meddle := r.planMeddling(selected)
	var waits []func()
	err, began := rig.ErrCrashed, r.now()
	var begun view.Rewind
	beginning := r.Start(func(ctx context.Context, n Node) { begun, err = n.Undoer.Begin(ctx, o, "model") })
	if w.beside != nil {
		r.Wait(time.Duration(r.Int64N((w.real.to-w.real.from)/2 + 1))) // to begin takes about half as long as the dry run did
		calls = append(calls, r.newCall(w.beside...))
		waits = append(waits, r.Start(r.jobOf(calls[0])))
	}
	beginning()
	if err != nil && !errors.Is(err, group.ErrNoHistory) && !errors.Is(err, group.ErrNoGroup) {
		r.Wait(20 * time.Second) // it may still begin
	}
	if r.chance(r.settings.Cancels) && err == nil {
		waits = append(waits, r.cancel(begun.Began))
	}
	if err == nil {
		meddle()
	}
	pause, faultAt := pick(r.Rand, 200*time.Microsecond, 3*time.Millisecond), r.IntN(12)
	for round := 0; r.GoesOn() && status.Stage != view.RewindOver; round++ {
		if len(called) > 0 && len(calls) < 4 && r.chance(30) {
			for _, c := range r.someCalls(called) {
				calls, waits = append(calls, c), append(waits, r.Start(r.jobOf(c)))
				if r.isFunction(c) {
					r.Counts["functions that run beside a rewind"]++
				}
			}
		}
		if r.settings.Faults && round == faultAt {
			r.note("  a fault while the rewind is %s", status.Stage)
			pick(r.Rand, r.disturb, r.disturb, r.disturb, r.fillDisks)()
		}
		if round < 30 && r.chance(20) {
			waits = append(waits, r.Start(r.reads(r.now())...))
		}
		asked := pick(r.Rand, selected[0], pick(r.Rand, selected...))
		waits = append(waits, r.Start(func(ctx context.Context, n Node) { _, _ = r.query(ctx, n, asked, 0, "leader", "") })) // a fault may fail it
		r.insist("status", func(ctx context.Context, n Node) (err error) {
			status, err = n.Undoer.Status(ctx)
			return err
		})
		if r.now() > began+int64(5*time.Minute) {
			r.Fail("a rewind does not end", "%+v", status)
		}
		r.Wait(pause)
		pause = min(pause*5/4, 5*time.Second)
	}
	for _, wait := range waits {
		wait()
	}
	if status.Began.Equal(r.rewinds.began) {
		status = view.Rewind{Failure: errors.Join(errors.New("it has not begun"), err).Error()}
	} else {
		r.rewinds.began = status.Began
	}
	r.note("  undo: %s; failure: %q", r.clock(max(0, status.Undo.UnixNano())), status.Failure)
	return status, calls
}

// cancel cancels a rewind that has just begun, mostly at the moment when it begins to apply. A paused node may keep some objects from hearing of that.
func (r *runner) cancel(began time.Time) (wait func()) {
	if r.chance(80) {
		r.AwaitApplying()
	}
	if r.chance(60) {
		r.shaken = r.now()
		r.Pause(r.IntN(Nodes), pick(r.Rand, 50*time.Millisecond, 4*time.Second))
	}
	return r.Start(func(ctx context.Context, n Node) { r.note("  cancel: %v", n.Undoer.Cancel(ctx, began)) }) // it may be too late
}

// rewound adds the versions of a rewind, and those of the commands around it. If it was canceled, it may have left objects untouched.
func (r *runner) rewound(w *rewinding, canceled bool) {
	var places []place
	real, undone := w.real, make(map[*call]bool)
	for _, o := range w.selected {
		got, target := r.present(o), w.targets[o]
		news := r.newsAround(w, o, got, canceled)
		// The state shows how many commands came after the rewind.
		later, kept := strings.CutPrefix(got.Trail, target.Trail)
		split := len(news) - len(later)/len(markOf(0))
		fits := kept && split >= 0 && later == marksOf(news[split:])
		mayBeUntouched := canceled && got.Trail == o.last().Trail+marksOf(news)
		if !fits && mayBeUntouched {
			r.follow(o, got.Log)
			r.Counts["objects that a canceled rewind has left"]++
			continue
		} else if !fits {
			r.failOn(o, "a rewind leaves another state", "%q, and not %q", got.Trail, target.Trail)
			return
		}
		for i, e := range news {
			c := r.ops[e.ID].call
			if other, met := undone[c]; met && c != nil && !canceled && other != (i < split) {
				r.failOn(o, "a rewind undoes half of a transaction", "%d", e.ID)
			}
			undone[c] = i < split
		}
		for _, e := range news[:split] {
			r.apply(o, e)
		}
		then := r.outcome(w, o, o.versions)
		if mayBeUntouched && !r.isRewound(o, then) {
			r.follow(o, got.Log)
			continue
		}
		r.countRewound(w, o, then, canceled)
		mayBeNew := o.last().blank() && then.blank() // it can be created once all others are frozen
		at := o.add(then, byRewind, real, 0)
		if o.last().timed = (span{r.rewinds.undo + 1, r.rewinds.undo + 1}); mayBeNew {
			o.last().timed.from = min(r.rewinds.undo+1, r.onClocks(real).from)
		}
		places = append(places, at)
		for _, e := range news[split:] {
			if r.apply(o, e); !canceled && !mayBeNew {
				real.to = min(real.to, o.last().real.to) // once one object takes a command, all are rewound
			}
			r.Counts["commands that a rewind has held up"]++
		}
	}
	for _, p := range places {
		p.version().real = real
	}
}

func marksOf(log []entry) (trail string) {
	for _, e := range log {
		trail += markOf(e.ID)
	}
	return trail
}

// outcome returns what a rewind makes of the last of an object's versions.
func (r *runner) outcome(w *rewinding, o *object, versions []*version) contents {
	target, during := w.targets[o], r.onClocks(w.real)
	then, other := rewound(versions[target.first:], w.FireTimers, during), rewound(versions[min(target.last, len(versions)-1):], w.FireTimers, during)
	if !maps.Equal(then.timers, other.timers) || then.recurring != other.recurring {
		r.GiveUp("the time of a rewind fits versions with different timers")
	}
	if r.base.Side.Table == dropped {
		then.notes = nil
	} else if !maps.Equal(then.notes, other.notes) {
		r.GiveUp("the time of a rewind fits versions with different side tables")
	}
	return then
}

// isRewound tells what a canceled rewind has done to an object whose state does not show it. The past only suggests this: the present must agree.
func (r *runner) isRewound(o *object, then contents) bool {
	now := o.last()
	if maps.Equal(then.rows, now.rows) {
		if !maps.Equal(then.timers, now.timers) || then.recurring != now.recurring || !maps.Equal(then.notes, now.notes) {
			r.GiveUp("a canceled rewind may have changed only timers or the side table")
		}
		return true
	}
	g := r.asOf(o, r.rewinds.undo+1)
	if g == nil {
		r.GiveUp("the time of a canceled rewind cannot be read")
	}
	return g != nil && g.Rows == then.picture().Rows
}

func (r *runner) countRewound(w *rewinding, o *object, then contents, canceled bool) {
	r.countSegments("rewinds", w.To.UnixNano(), o)
	r.countAcrossBuilds(w, o, then)
	if o.last().life == ended && !then.blank() {
		r.countRestricted("rewinds of ended objects")
	}
	if max(len(then.rows), len(o.last().rows)) > 1000 {
		r.Counts["rewinds of many rows"]++
	}
	if canceled && then.Trail != o.last().Trail {
		r.Counts["objects that a canceled rewind has changed"]++
	}
	if surely, _ := recurringFired(o.versions[w.targets[o].last:]); surely && w.FireTimers {
		r.Counts["recurring timers that fire again"]++
	} else if surely {
		r.Counts["recurring timers that go on"]++
	}
}
