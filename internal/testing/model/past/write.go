package past

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/admin/dataedit"
	"github.com/raftfleet/raftfleet/internal/data/relation"
)

// An op is a change of one object.
type op struct {
	change
	object *object
	call   *call  // nil for a timer or a message
	sender *op    // of a message
	place  *place // once it is applied
}

// A call is a command, or a transaction if it has several ops. It has an idempotency key, and is repeated until its outcome is known.
type call struct {
	ops  []*op
	real span // to is 0 until then
	logs [][]entry
}

func (c *call) fails() bool { return slices.ContainsFunc(c.ops, func(p *op) bool { return p.Fails }) }

func (r *runner) newOp(o *object, c change) *op {
	c.ID = len(r.ops)
	r.ops = append(r.ops, &op{change: c, object: o})
	return r.ops[c.ID]
}

func (r *runner) newCall(ops ...*op) *call {
	c := &call{ops: ops, real: span{from: r.now()}}
	for _, p := range ops {
		p.call = c
		r.note("  call %d: %s %+v", ops[0].ID, p.object.name, p.change)
	}
	return c
}

// anyOp returns one that changes rows and timers.
func (r *runner) anyOp(o *object) *op {
	p := r.newOp(o, change{Fails: r.chance(4)})
	for range r.IntN(4) {
		p.Put = append(p.Put, r.anyRow(r.IntN(6), r.IntN(8), p.ID))
		if r.settings.Shares && !r.programs[0].Unique && r.chance(60) {
			p.Put[len(p.Put)-1].Tag = sharedTag
		}
	}
	if r.chance(30) {
		p.Delete = []int{r.IntN(6)}
	}
	if r.settings.RemoveAfter == 0 && r.chance(25) { // an object must not end before the model has seen that its timer has fired
		p.Timer, p.At = r.newOp(o, change{Rings: true}).ID, r.now()+int64(pick(r.Rand, 50*time.Millisecond, time.Second, 5*time.Second, time.Hour))
	}
	if r.settings.RemoveAfter == 0 && r.settings.Recurs {
		r.mayRecur(p)
	}
	if timers := slices.Sorted(maps.Keys(o.last().timers)); len(timers) > 0 && r.chance(30) {
		p.Cancel = pick(r.Rand, timers...)
	}
	return p
}

// anyCall returns a command on one of some objects, or a transfer between two or three.
func (r *runner) anyCall(among []*object) *call {
	var ops []*op
	for _, i := range r.Perm(len(among))[:min(len(among), pick(r.Rand, 1, 1, 2, 2, 3))] {
		p := r.anyOp(among[i])
		if ops = append(ops, p); len(ops) > 1 {
			p.Cents = 1 + r.IntN(100)
			ops[0].Cents -= p.Cents
		}
	}
	return r.newCall(ops...)
}

func (r *runner) attempt(ctx context.Context, n Node, c *call) (err error) {
	command, key, logs := r.programs[0].change, fmt.Sprint("call ", c.ops[0].ID), make([][]entry, len(c.ops))
	if r.isFunction(c) {
		logs, err = r.atomically(ctx, n, c, key)
	} else if len(c.ops) == 1 {
		logs[0], err = command.Call(ctx, n.Node, c.ops[0].object.name, c.ops[0].change, group.WithKey(key))
	} else {
		var steps []group.Step
		for _, p := range c.ops {
			steps = append(steps, command.On(p.object.name, p.change))
		}
		err = group.TransactWithKey(ctx, n.Node, key, steps...)
		for i, s := range steps {
			logs[i] = s.(*group.StepOf[[]entry]).Result()
		}
	}
	if err != nil && (!c.fails() || group.OutcomeOf(err) == group.Unknown) {
		return err
	}
	c.real.to, c.logs = r.now(), logs
	r.times = append(r.times, (c.real.from+c.real.to)/2, c.real.to)
	return nil
}

func (r *runner) jobOf(c *call) Job {
	r.Calls++
	return func(ctx context.Context, n Node) { _ = r.attempt(ctx, n, c) } // call repeats it
}

// call returns when the outcomes of calls are known.
func (r *runner) call(calls ...*call) {
	for _, c := range calls {
		if c.real.to == 0 {
			r.insist(fmt.Sprint("call ", c.ops[0].ID), func(ctx context.Context, n Node) error { return r.attempt(ctx, n, c) })
		}
	}
}

// write makes calls at once, and reads the times at which they commit.
func (r *runner) write() {
	var calls []*call
	var jobs []Job
	add := func(c *call) {
		if p := pick(r.Rand, c.ops...); !c.fails() && r.chance(35) {
			message := r.newOp(r.anyObject(), change{})
			p.Message, p.To, message.sender = message.ID, message.object.name, p
			r.note("  %d sends %d to %s", p.ID, p.Message, p.To)
		}
		calls, jobs = append(calls, c), append(jobs, r.jobOf(c))
	}
	if r.settings.Bursts {
		for _, c := range r.burst(r.objects) {
			add(c)
		}
	}
	for range 1 + r.IntN(4) {
		add(r.anyCall(r.objects))
	}
	var times []int64
	if slices.ContainsFunc(r.objects, func(o *object) bool { return o.last().life == unknownLife }) && r.chance(30) { // it may get a group during the read
		times = append(times, r.now()+int64(time.Second))
		jobs = append(jobs, r.reads(times[0])...)
	}
	wait := r.Start(jobs...)
	for range r.IntN(3) {
		r.Wait(time.Duration(r.Int64N(int64(pick(r.Rand, time.Millisecond, 30*time.Millisecond)))))
		times = append(times, r.now()+int64(pick(r.Rand, 0, 0, 0, time.Millisecond, 20*time.Millisecond, time.Second)))
		r.Operate(r.reads(times[len(times)-1])...)
	}
	wait()
	r.call(calls...)
	r.catchUp()
	for _, at := range times {
		r.Operate(r.reads(at)...)
	}
	r.times = append(r.times, times...)
}

// end ends an object, perhaps in a transaction. Its next life may begin at once.
func (r *runner) end(o *object) {
	ops := []*op{r.anyOp(o)}
	if other := r.anyObject(); other != o && r.chance(40) {
		ops = append(ops, r.anyOp(other))
	}
	last := ops[0]
	last.Ends, last.Timer, last.Every = true, 0, 0
	r.Shuffle(len(ops), func(i, k int) { ops[i], ops[k] = ops[k], ops[i] })
	c := r.newCall(ops...)
	if r.call(c); c.fails() || !r.GoesOn() {
		return
	}
	r.follow(o, c.logs[slices.Index(ops, last)])
	r.Counts["ends"]++
	wait := r.Start(r.reads(c.real.from)...)
	if r.chance(50) {
		r.call(r.newCall(r.anyOp(o)))
	}
	wait()
}

// catchUp adds the versions that the objects have reached. It waits for messages.
func (r *runner) catchUp() {
	for tries := 0; r.GoesOn() && r.stranded == 0; tries++ {
		began := r.now()
		for _, o := range r.objects {
			r.follow(o, r.present(o).Log)
		}
		r.synced = began
		i := slices.IndexFunc(r.ops[1:], func(p *op) bool { return p.place == nil && (p.sender != nil || p.call != nil && !p.call.fails()) })
		if i < 0 {
			return
		}
		if p := r.ops[i+1]; p.sender == nil || tries == 20 {
			r.failOn(p.object, "a change is lost", "%d", p.ID)
		}
		r.Wait(time.Duration(tries*tries+1) * 50 * time.Millisecond)
	}
}

// follow adds the versions for the new entries of an object's stream.
func (r *runner) follow(o *object, log []entry) {
	for _, e := range r.news(o, log) {
		r.apply(o, e)
	}
}

// news returns the entries that the model lacks. If the stream has begun anew, the object must have been unused.
func (r *runner) news(o *object, log []entry) []entry {
	known := o.last().log
	if startsWith(log, known) {
		return log[len(known):]
	}
	if r.mayHaveExpired() {
		r.GiveUp("an object may have ended in the middle of a step")
	}
	r.failOn(o, "a stream has lost items", "%v after %v", log, known)
	return nil
}

func (r *runner) mayHaveExpired() bool {
	after := r.settings.RemoveAfter
	return after != 0 && time.Duration(r.now()-r.synced)+2*r.skew() >= after
}

func (r *runner) apply(o *object, e entry) {
	p, now, real := r.ops[e.ID], o.last(), span{r.synced, r.now()}
	due, pending := now.timers[p.ID]
	rang := p.ID == now.recurring.id
	if rang {
		due, pending = now.recurring.due.from, true
	}
	switch {
	case p.Rings && !pending:
		r.failOn(o, "a timer fires that is not set", "%d", p.ID)
	case !p.Rings && e.Timers != now.timerKeys():
		r.failOn(o, "a command finds the wrong timers", "%d finds %s", p.ID, e.Timers)
	case !now.recurring.explains(e, r.mayPutOff(now.recurring.due.from)):
		r.failOn(o, "a recurring timer is off its schedule", "%d at %s finds it at %s, every %v", p.ID, r.clock(e.Time), r.clock(e.Next), e.Every)
	case !p.Rings && p.place != nil, p.call != nil && p.call.fails():
		r.failOn(o, "a change is applied again, or after its failure", "%d", p.ID)
	case p.call != nil:
		real = span{p.call.real.from, cmp.Or(p.call.real.to, r.now())}
	case p.Rings: // its entry may have had its time before the last query, which did not show it yet
		real.from = min(real.from, due)
	default:
		real.from = p.sender.call.real.from
	}
	r.checkSeen(p, e)
	p.place = new(o.add(r.stored(now.after(p.change, e)), fmt.Sprint("change ", p.ID), real, r.skew()))
	o.last().noted = e.Noted
	if p.Rings {
		o.last().fired, o.last().rang = p.ID, rang
		r.Counts["timers"]++
	}
	message := p
	if p.Message != 0 {
		message = r.ops[p.Message]
	}
	if message.sender != nil && message.place != nil && message.sender.place != nil {
		r.links = append(r.links, link{*message.sender.place, *message.place, "a message arrives before it is sent"})
	}
	if p.call == nil {
		return
	}
	for _, other := range p.call.ops {
		if other != p && other.place != nil {
			r.tie(*p.place, *other.place, "a time shows half of a transaction")
		}
	}
}

// tie says that two versions have the same time.
func (r *runner) tie(a, b place, broken string) {
	r.links = append(r.links, link{a, b, broken}, link{b, a, broken})
}

// awaitTimers waits until those have fired that are due soon. It cancels a recurring one that is then due soon again.
func (r *runner) awaitTimers(of ...*object) {
	soon := func(at int64) bool { return at != 0 && at < r.now()+int64(10*time.Minute) }
	for _, o := range of {
		known := len(o.versions)
		waits := func() bool {
			return slices.ContainsFunc(slices.Collect(maps.Values(o.last().timers)), soon) || soon(o.last().recurring.due.to) && !hasRung(o.versions[known:])
		}
		for tries := 0; r.GoesOn() && waits(); tries++ {
			if tries == 15 {
				r.failOn(o, "a timer does not fire", "%s or %d", o.last().timerKeys(), o.last().recurring.id)
			}
			r.Wait(time.Duration(tries+1) * time.Second)
			r.catchUp()
		}
		if r.GoesOn() && soon(o.last().recurring.due.from) {
			r.call(r.newCall(r.newOp(o, change{Stops: true})))
			r.catchUp()
		}
	}
}

// edit imports a row. That leaves no entry, so nothing else may change the object meanwhile.
func (r *runner) edit(o *object) {
	if r.formsDiffer() { // the model would not know which build takes the cells
		return
	}
	r.awaitTimers(o)
	p, id, began := r.programs[0], r.newOp(o, change{}).ID, r.now()
	put, table := r.anyRow(r.IntN(6), -id, id), r.relation("rows")
	var cells []byte
	for _, n := range []int{put.Key, put.Code, put.Tag, put.Value * p.scale(migratedRows)} {
		cells = relation.Value{Class: relation.IntegerClass, Int: int64(n)}.Append(cells)
	}
	cells = relation.Value{Class: relation.TextClass, Bytes: []byte(put.Text)}.Append(cells)
	r.note("  %s: %v", o.name, put)
	r.insist("import", func(ctx context.Context, n Node) error {
		editor := dataedit.Editor{Caller: n.Node, Type: p.Type, Each: func(_, _ int, f func(int) error) error { return f(0) }}
		changes := []relation.Change{{Object: o.name, Rows: 1, Cells: cells}}
		outcomes, err := editor.Edit(ctx, relation.Edit{Table: table, Mode: relation.Replace, Key: fmt.Sprint("import", id), Changes: changes})
		if err == nil && len(outcomes[0].Problems) > 0 {
			err = errors.New(outcomes[0].Problems[0].Message)
		}
		return err
	})
	o.add(r.stored(o.last().withRows(change{Put: []row{put}})), anImport, span{began, r.now()}, r.skew())
	r.Counts["imports"]++
}
