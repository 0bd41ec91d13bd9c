package indexes

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	"github.com/raftfleet/raftfleet/group"
)

// A call is a command, a transaction or a function.
type call struct {
	changes []*change
	// A function has a script, in which a lookup that finds a row may skip the next change.
	script []instruction
	frees  []place // the rows that a move deletes first, so they are no reason for ErrDuplicate

	began   int64
	applied int64    // when an edit has returned with success, or 0
	refused bool     // it has certainly changed nothing
	answers []lookup // of the function's last run, if the call has succeeded
}

type instruction struct {
	change *change
	lookup lookup
	guards bool
	pause  time.Duration // afterwards, in the first run
}

// A caller makes calls, one after another.
type caller struct {
	*runner
	*rand.Rand
	objects []int // that it may change
	direct  bool  // it makes no timers, messages or ends
}

func (c caller) chance(percent int) bool { return c.IntN(100) < percent }
func (c caller) anyKey() int             { return 1 + c.IntN(c.Keys) }

func (c caller) keyOrNone(percent int) int {
	if c.chance(percent) {
		return c.anyKey()
	}
	return 0
}

func (r *runner) newChange(object int, rows ...row) *change {
	c := &change{id: len(r.changes), object: object}
	for _, w := range rows {
		c.edits = append(c.edits, edit{row: w})
	}
	r.changes = append(r.changes, c)
	return c
}

// anyChange returns one that puts and deletes rows.
func (c caller) anyChange(object int) *change {
	ch := c.newChange(object)
	for range pick(c.Rand, 1, 1, 1, 2, 3) {
		w := row{ID: 1 + c.IntN(slots-1)}
		if c.chance(60) {
			w = row{ID: w.ID, Code: c.keyOrNone(80), Alias1: c.keyOrNone(15), Alias2: c.keyOrNone(15), Rank: c.keyOrNone(90), Made: ch.id}
		}
		ch.edits = append(ch.edits, edit{row: w})
	}
	return ch
}

// callersChange is anyChange with what only a caller can do, since it hears of a failure.
func (c caller) callersChange() *change {
	ch := c.anyChange(pick(c.Rand, c.objects...))
	if c.chance(12) {
		ch.edits[0].row = row{Code: c.keyOrNone(70), Made: ch.id}
	}
	ch.swallows, ch.fails = c.chance(30), c.chance(6)
	if c.direct || !c.chance(15) {
		return ch
	}
	to, after := pick(c.Rand, c.objects...), time.Duration(0)
	if c.chance(50) {
		to, after = ch.object, pick(c.Rand, time.Millisecond, 20*time.Millisecond, 300*time.Millisecond)
	}
	for i := range 1 + c.IntN(3) {
		f := c.anyChange(to)
		f.cause, f.after, f.swallows, f.edits[0].wanders = ch, after*time.Duration(i+1), true, f.edits[0].row.Made != 0 && c.chance(15)
		ch.followUps = append(ch.followUps, f)
	}
	return ch
}

// wanderingChange is callersChange, and may make another key in each run.
func (c caller) wanderingChange() *change {
	ch := c.callersChange()
	if w := ch.edits[0].row; w.ID != 0 && w.Made != 0 {
		ch.edits[0].wanders = c.chance(15)
	}
	return ch
}

func (c caller) anyCommand() *call {
	ch := c.wanderingChange()
	ch.ends = !c.direct && len(ch.followUps) == 0 && c.chance(5)
	return &call{changes: []*change{ch}}
}

func (c caller) anyTransaction() *call {
	t := new(call)
	for range 2 + c.IntN(2) {
		t.changes = append(t.changes, c.callersChange())
	}
	return t
}

func (c caller) anyFunction(p *program) *call {
	f := new(call)
	for range 1 + c.IntN(3) {
		if len(p.unique()) > 0 && c.chance(70) {
			pause := pick(c.Rand, 0, 0, 5*time.Millisecond, 100*time.Millisecond)
			f.script = append(f.script, instruction{lookup: c.anyLookup(p), guards: c.chance(50), pause: pause})
		}
		if len(f.script) == 0 || c.chance(70) {
			ch := c.wanderingChange()
			f.changes, f.script = append(f.changes, ch), append(f.script, instruction{change: ch, pause: pick(c.Rand, 0, 0, 20*time.Millisecond)})
		}
	}
	return f
}

// write makes a call. With idempotency keys, it repeats one that has failed for a passing reason.
func (r *runner) write(ctx context.Context, n Node, p *program, c *call) (err error) {
	c.began = r.now()
	for _, ch := range c.changes {
		ch.call, ch.began = c, c.began
		for _, f := range ch.followUps {
			f.began = c.began
		}
	}
	r.calls = append(r.calls, c)
	r.note("  %s begins", c)
	var made []int
	var answers []lookup
	unknown := false
	for range 2 {
		made, answers, err = r.send(ctx, n, p, c)
		if isAnswer(err) {
			break
		}
		if unknown = unknown || group.OutcomeOf(err) == group.Unknown; !r.Keyed || c.script != nil || ctx.Err() != nil {
			break
		}
	}
	r.note("  %s returns %v %v, %v", c.name(), made, answers, err)
	for _, number := range made {
		r.versions[number].confirm(r.now())
	}
	c.refused, c.answers = err != nil && !unknown, answers
	switch {
	case err == nil && len(made) == 0:
		r.expect(c.began, "a function sees what never was", c.String(), func(w *world) bool { return c.explains(w, nil) })
	case errors.Is(err, group.ErrDuplicate):
		r.expectDuplicate(c, err)
	}
	r.tally(c.began, c.kind(), err)
	return err
}

func isAnswer(err error) bool {
	return err == nil || errors.Is(err, errFails) || errors.Is(err, group.ErrDuplicate)
}

// send returns the numbers of the versions that a call has made, and what its lookups have found.
func (r *runner) send(ctx context.Context, n Node, p *program, c *call) (made []int, answers []lookup, err error) {
	switch {
	case c.script != nil:
		return r.runFunction(ctx, n, p, c)
	case c.changes[0].byOperator:
		return nil, nil, r.sendEdit(ctx, n, p, c)
	case len(c.changes) == 1:
		var opts []group.CallOption
		if r.Keyed {
			opts = append(opts, group.WithKey(c.name()))
		}
		number, err := p.change.Call(ctx, n, objectNames[c.changes[0].object], c.changes[0].id, opts...)
		if err != nil {
			return nil, nil, err
		}
		return []int{number}, nil, nil
	}
	var steps []group.Step
	for _, ch := range c.changes {
		steps = append(steps, p.change.On(objectNames[ch.object], ch.id))
	}
	if r.Keyed {
		err = group.TransactWithKey(ctx, n, c.name(), steps...)
	} else {
		err = group.Transact(ctx, n, steps...)
	}
	for i := 0; err == nil && i < len(steps); i++ {
		made = append(made, steps[i].(*group.StepOf[int]).Result())
	}
	return made, nil, err
}

// maxRuns is far more than the few callers of a step can cause.
const maxRuns = 200

func (r *runner) runFunction(ctx context.Context, n Node, p *program, c *call) (made []int, answers []lookup, err error) {
	runs := 0
	_, err = group.Atomically(ctx, n.Node, func(tx group.Caller) (_ group.None, err error) {
		made, answers, runs = nil, nil, runs+1
		if runs > maxRuns {
			r.Fail("a function keeps running again", "%v", c)
			return group.None{}, errFails
		}
		skips := false
		for _, in := range c.script {
			if l := in.lookup; in.change == nil {
				l.hit, l.found, err = p.readers[l.index].get(ctx, tx, l.key)
				l.after = len(made)
				answers, skips = append(answers, l), in.guards && l.found
			} else if !skips {
				made = append(made, 0)
				made[len(made)-1], err = p.change.Call(ctx, tx, objectNames[in.change.object], in.change.id)
			}
			if err != nil {
				break
			}
			if runs == 1 && in.pause > 0 {
				n.Undoer.Exec.Sleep(ctx, in.pause)
			}
		}
		return group.None{}, err
	})
	if err != nil {
		return nil, nil, err
	}
	if runs > 1 {
		r.Counts["functions that have run again"]++
	}
	return made, answers, nil
}

// expectDuplicate checks that a call which has failed with ErrDuplicate had a reason.
func (r *runner) expectDuplicate(c *call, err error) {
	var attempts []attempt
	for _, ch := range c.changes {
		attempts = append(attempts, slices.DeleteFunc(slices.Clone(ch.tried), func(a attempt) bool { return !blames(err, a.index) })...)
	}
	r.expectCollision(c.began, r.now(), c, attempts)
}

// expectCollision checks that one of some attempts has met another row. c is nil for a timer or a message.
func (r *runner) expectCollision(from, to int64, c *call, attempts []attempt) {
	if c != nil && slices.ContainsFunc(attempts, c.competesWith) && r.Allow(ownDuplicate) {
		return
	}
	var freed []place
	if c != nil {
		freed = c.frees
	}
	r.Counts["duplicates that were refused"]++
	r.events = append(r.events, &event{
		From: from, To: to, Kind: "a free key is refused", What: fmt.Sprint(attempts),
		Holds: func(w *world) bool {
			return slices.ContainsFunc(attempts, func(a attempt) bool { return a.collidesIn(w, freed...) })
		},
	})
}

// competesWith reports whether the call has tried to give another row a key of an attempt.
func (c *call) competesWith(a attempt) bool {
	return slices.ContainsFunc(c.changes, func(ch *change) bool {
		return slices.ContainsFunc(ch.tried, func(b attempt) bool { return a.meets(place{b.object, b.row.ID}, b.row) })
	})
}

// explains applies the versions that a call has made to a world, and reports whether they and its lookups fit it.
func (c *call) explains(w *world, made []*version) bool {
	for i := 0; ; i++ {
		if slices.ContainsFunc(c.answers, func(l lookup) bool { return l.after == i && !l.holdsIn(w) }) {
			return false
		}
		if i == len(made) {
			return true
		}
		v := made[i]
		if w[v.change.object] != v.parent {
			return false
		}
		if w[v.change.object] = v; v.change.ends {
			w[v.change.object] = nil
		}
	}
}

func (c *call) kind() string {
	switch {
	case c.script != nil:
		return "function"
	case len(c.changes) > 1:
		return "transaction"
	case c.changes[0].byOperator:
		return "edit"
	}
	return "command"
}

func (c *call) name() string { return c.kind() + " " + strconv.FormatInt(c.began, 36) }

func (c *call) String() string {
	if c.script == nil {
		return fmt.Sprint(c.name(), c.changes)
	}
	var parts []string
	for _, in := range c.script {
		if in.change != nil {
			parts = append(parts, in.change.String())
		} else {
			parts = append(parts, fmt.Sprintf("look up %v %d", in.lookup.index, in.lookup.key))
		}
	}
	return fmt.Sprint(c.name(), parts)
}
