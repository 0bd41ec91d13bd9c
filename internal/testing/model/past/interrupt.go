package past

import (
	"bytes"
	"context"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
)

// An interrupted rewind is one that a backup or the loss of the catalog cuts through. No commands run beside it, so an object can have only two contents.
type interrupted struct {
	*rewinding
	known  map[*object]int // how many versions each object had before
	number time.Time       // its Began, or zero if the fleet has not confirmed it
	trip   time.Duration   // how long it took to begin, which is the time of 10 to 20 steps
}

// makeMistake changes the objects, and plans a rewind that undoes that.
func (r *runner) makeMistake() *interrupted {
	r.Wait(2 * r.skew())
	to := r.now()
	r.Wait(2 * r.skew())
	if r.chance(40) { // so that the rewind takes enough steps to be caught between two
		r.call(r.newCall(r.newOp(r.objects[0], change{Fill: 3100})))
	}
	if r.write(); r.chance(30) {
		r.end(r.anyObject())
		r.catchUp()
	}
	r.rest(r.objects...)
	w := &interrupted{rewinding: r.prepare(r.objects[0], to), known: make(map[*object]int)}
	for _, o := range r.objects {
		w.known[o] = len(o.versions)
	}
	return w
}

func (r *runner) begin(w *interrupted) {
	w.real.from = r.now()
	r.Operate(func(ctx context.Context, n Node) {
		begun, err := n.Undoer.Begin(ctx, w.RewindOptions, "model")
		r.note("  begin: %v", err)
		w.number = begun.Began
	})
	w.trip = min(time.Duration(r.now()-w.real.from), 50*time.Millisecond)
}

// awaitAnyStage mostly returns while the objects take their steps.
func (r *runner) awaitAnyStage(w *interrupted) {
	if r.chance(80) {
		r.AwaitApplying()
	}
	r.Wait(time.Duration(r.Float64() * pick(r.Rand, 0.1, 0.1, 0.2, 1) * float64(w.trip)))
}

// awaitOver returns the status once no rewind runs.
func (r *runner) awaitOver() (status view.Rewind) {
	for began := r.now(); r.GoesOn(); r.Wait(time.Second) {
		r.insist("status", func(ctx context.Context, n Node) (err error) {
			status, err = n.Undoer.Status(ctx)
			return err
		})
		if status.Stage == view.RewindOver {
			break
		}
		if r.now() > began+int64(5*time.Minute) {
			r.Fail("a rewind does not end", "%+v", status)
		}
	}
	r.rewinds.began = status.Began
	return status
}

// conclude waits until the rewind is over, and finds out what it has done. The status must not contradict that.
func (r *runner) conclude(w *interrupted, what string) {
	if w.number.IsZero() {
		r.Wait(20 * time.Second) // it may still begin
	}
	status := r.awaitOver()
	r.note("  undo: %s; failure: %q", r.clock(max(0, status.Undo.UnixNano())), status.Failure)
	own := !w.number.IsZero() && status.Began.Equal(w.number)
	for _, o := range r.objects {
		switch before, after := r.resolve(w, o, w.real.from, what); {
		case !own || !slices.Contains(w.selected, o):
		case status.Failure == "" && !after:
			r.failOn(o, "a complete rewind has left an object", "%+v", status)
		case status.Undo.IsZero() && !before:
			r.failOn(o, "a rewind denies its changes", "%+v", status)
		}
	}
	r.catchUp()
	r.Operate(r.reads(w.To.UnixNano())...)
	r.Operate(r.reads(w.real.from + r.Int64N(int64(4*w.trip)+1))...)
	r.Operate(r.reads(r.now())...)
}

// resolve reports whether an object is wholly as before the rewind, and whether it is wholly as after it. It adds the versions that it has had since began.
func (r *runner) resolve(w *interrupted, o *object, began int64, what string) (before, after bool) {
	got := r.probe(o)
	if !r.GoesOn() {
		return true, true
	}
	w.real.to = r.now()
	known := o.versions[:w.known[o]]
	before = r.leadsTo(known[len(known)-1].contents, got)
	var then contents
	if w.targets[o] != nil {
		then = r.outcome(w.rewinding, o, known)
		// If the rewind empties the object, its whole old stream leads from there to the old contents.
		after = r.leadsTo(then, got) && !r.hasOldChanges(got.Log[len(then.log):], known[len(known)-1].log)
	}
	switch {
	case after:
		o.add(then, byRewind, span{began, r.now()}, r.skew())
		if !before {
			r.Counts["objects that are rewound after "+what]++
		}
	case slices.Contains(w.selected, o) && w.targets[o] == nil:
		if after = true; !before {
			r.GiveUp("a rewind has reached a time that could not be read")
		}
	case !before:
		r.failOn(o, "an object is neither before nor after its rewind", "after %s: %+v", what, got)
	case w.targets[o] != nil:
		r.Counts["objects that are not rewound after "+what]++
	}
	if r.GoesOn() {
		r.follow(o, got.Log)
	}
	return before, after
}

// hasOldChanges reports whether one of the entries was in the old stream already. A timer's entry without a time
// does not count, since the timer writes the same one if it fires again after the rewind.
func (r *runner) hasOldChanges(entries, old []entry) bool {
	return slices.ContainsFunc(entries, func(e entry) bool {
		return slices.Contains(old, e) && (!r.ops[e.ID].Rings || e.Time != 0)
	})
}

// probe returns an object after an empty command, which shows that it is not frozen. The command's entry has the timers, which no query shows.
func (r *runner) probe(o *object) picture {
	if r.chance(70) { // a query must not find it half rewound either
		r.present(o)
	}
	r.call(r.newCall(r.newOp(o, change{})))
	return r.present(o)
}

// leadsTo reports whether the commands in an answer's stream make that answer of some contents.
func (r *runner) leadsTo(c contents, got picture) bool {
	if len(got.Log) < len(c.log) {
		return false
	}
	for _, e := range got.Log[len(c.log):] {
		p := r.ops[e.ID]
		_, pending := c.timers[p.ID]
		switch {
		case p.Rings && !pending && p.ID != c.recurring.id, !p.Rings && e.Timers != c.timerKeys():
			return false
		case !c.recurring.explains(e, r.mayPutOff(c.recurring.due.from)):
			return false
		}
		c = c.after(p.change, e)
	}
	return (&reading{picture: got}).shows(&version{contents: c, shown: c.picture()})
}

// restoreRewind makes a backup during a rewind, and restores it in a new fleet or in this one.
func (r *runner) restoreRewind() {
	w := r.makeMistake()
	if !r.GoesOn() {
		return
	}
	r.begin(w)
	r.awaitAnyStage(w)
	file := new(bytes.Buffer)
	r.save(file, view.Selection{})
	r.conclude(w, "a backup")
	r.rest(r.objects...) // the rewind may have brought back timers, and no change may be lost unseen

	// A selection must name only objects that the backup surely has.
	restored := slices.DeleteFunc(slices.Clone(w.selected), func(o *object) bool { return o.versions[w.known[o]-1].blank() })
	var selection view.Selection
	if len(restored) == 0 || r.chance(50) {
		restored = r.objects
		r.replaceFleet()
	} else {
		for _, o := range restored {
			selection.Names = append(selection.Names, o.name)
			r.remove(o)
		}
	}
	began := r.now()
	r.load(file, selection)
	for _, o := range restored { // callers see this until the object has finished its steps
		o.add(o.versions[w.known[o]-1].contents, aRestore, span{began, r.now()}, r.skew())
		o.excused = max(o.excused, r.now())
	}
	for _, o := range restored {
		r.resolve(w, o, began, aRestore)
	}
	r.catchUp()
	r.Operate(r.reads(r.anyTime())...)
	r.Operate(r.reads(r.now())...)
}
