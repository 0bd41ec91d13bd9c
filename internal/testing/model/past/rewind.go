package past

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
)

// rewinds is what the model remembers of earlier ones.
type rewinds struct {
	began time.Time // of the last one
	undo  int64
}

func (r *runner) rewind(one *object) {
	to := r.anyTime()
	if r.rewinds.undo != 0 && r.chance(30) {
		to = r.rewinds.undo
	}
	o := pick(r.Rand, view.RewindOptions{Name: one.name}, view.RewindOptions{Prefix: prefix}, view.RewindOptions{Type: typeName})
	o.To, o.FireTimers = time.Unix(0, to), r.chance(30)
	selected, targets := r.withPrefix(o.Name+o.Prefix), make(map[*object]*reading)
	r.note("  %q to %s, firing timers: %t", o.Name+o.Prefix, r.clock(to), o.FireTimers)
	for _, o := range selected {
		targets[o] = r.asOf(o, to)
	}
	r.catchUp()
	r.check()

	began := r.now()
	done, calls := r.carryOut(o, selected)
	real := span{began, r.now()}
	r.call(calls...)
	switch {
	case !r.goesOn():
	case done.Failure != "" && !done.Undo.IsZero():
		r.fail("a rewind stops halfway", "%s", done.Failure)
	case done.Failure != "":
		r.Counts["refused rewinds"]++
		r.refusedRewind(done.Failure, real, to, selected)
	case slices.Contains(slices.Collect(maps.Values(targets)), nil):
		r.giveUp("a rewind has reached a time that could not be read")
	default:
		r.rewinds.undo = done.Undo.UnixNano()
		r.rewound(selected, targets, o.FireTimers, real)
		r.catchUp()
		r.operate(r.reads(r.rewinds.undo)...)
		r.operate(r.reads(r.rewinds.undo + 1)...)
		r.times = append(r.times, r.rewinds.undo+1)
		r.Counts["rewinds"]++
	}
}

func (r *runner) refusedRewind(why string, real span, to int64, selected []*object) {
	err := errors.New(why)
	switch {
	case strings.Contains(why, "no object that was ever called") && !slices.ContainsFunc(selected, func(o *object) bool { return !o.last().blank() }):
		return
	case strings.Contains(why, group.ErrNoHistory.Error()):
		err = errors.Join(err, group.ErrNoHistory)
	}
	r.refused(err, real, to, selected...)
}

// carryOut begins a rewind, and makes queries, commands and faults until it is over. It returns the commands, whose outcomes may be unknown.
func (r *runner) carryOut(o view.RewindOptions, selected []*object) (status view.Rewind, calls []*call) {
	// A rewind leaves out an object that is created after it has begun.
	living := slices.DeleteFunc(slices.Clone(selected), func(o *object) bool { return o.last().blank() })
	err, began := errCrashed, r.now()
	r.operate(func(ctx context.Context, n Node) { _, err = n.Undoer.Begin(ctx, o, "model") })
	if err != nil && !errors.Is(err, group.ErrNoHistory) && !errors.Is(err, group.ErrNoGroup) {
		r.Wait(20 * time.Second) // it may still begin
	}
	var waits []func()
	pause, faultAt := pick(r.Rand, 200*time.Microsecond, 3*time.Millisecond), r.IntN(12)
	for round := 0; r.goesOn() && status.Stage != view.RewindOver; round++ {
		if len(living) > 0 && len(calls) < 4 && r.chance(30) {
			calls = append(calls, r.anyCall(living))
			waits = append(waits, r.Start(r.jobOf(calls[len(calls)-1])))
		}
		if r.settings.Faults && round == faultAt {
			r.note("  a fault while the rewind is %s", status.Stage)
			pick(r.Rand, r.disturb, r.disturb, r.disturb, r.fillDisks)()
		}
		if round < 30 && r.chance(20) {
			waits = append(waits, r.Start(r.reads(r.now())...))
		}
		asked := pick(r.Rand, selected[0], pick(r.Rand, selected...))
		waits = append(waits, r.Start(func(ctx context.Context, n Node) { _, _ = r.query(ctx, n, asked, 0, "leader", false) })) // a fault may fail it
		r.insist("status", func(ctx context.Context, n Node) (err error) {
			status, err = n.Undoer.Status(ctx)
			return err
		})
		if r.now() > began+int64(5*time.Minute) {
			r.fail("a rewind does not end", "%+v", status)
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

// rewound adds the versions of a rewind, and those of the commands around it. The state shows how many of these came after it.
func (r *runner) rewound(selected []*object, targets map[*object]*reading, fireTimers bool, real span) {
	var places []place
	for _, o := range selected {
		got, target := r.present(o), targets[o]
		news := r.news(o, got.Log)
		later, kept := strings.CutPrefix(got.Trail, target.Trail)
		split := len(news) - len(later)/len(markOf(0))
		if !kept || split < 0 {
			r.failOn(o, "a rewind leaves another state", "%q, and not %q", got.Trail, target.Trail)
			return
		}
		for _, e := range news[:split] {
			r.apply(o, e)
		}
		then := o.rewound(target.first, fireTimers)
		if !maps.Equal(then.timers, o.rewound(target.last, fireTimers).timers) {
			r.giveUp("the time of a rewind fits versions with different timers")
		}
		if max(len(then.rows), len(o.last().rows)) > 1000 {
			r.Counts["rewinds of many rows"]++
		}
		places = append(places, o.add(then, "a rewind", real, 0))
		o.last().timed = span{r.rewinds.undo + 1, r.rewinds.undo + 1}
		for _, e := range news[split:] {
			r.apply(o, e)
			real.to = min(real.to, o.last().real.to) // once one object takes a command, all are rewound
			r.Counts["commands that a rewind has held up"]++
		}
	}
	for _, p := range places {
		p.version().real = real
	}
}
