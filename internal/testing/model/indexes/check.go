package indexes

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/testing/model/driver"
	"github.com/raftfleet/raftfleet/internal/testing/model/serial"
)

type event = serial.Event[world]

var (
	afterFault = driver.Allowance{
		Reason: "a call fails soon after a fault or an operator's action",
		Burst:  100, PerMille: 12, Focused: 60,
	}
	duringDeploy = driver.Allowance{
		Reason: "a call fails while builds differ, or before their indexes are ready",
		Burst:  450, PerMille: 75, Focused: 400,
	}
	ownDuplicate = driver.Allowance{
		Reason: "a call gets ErrDuplicate, and has put one key twice itself",
		Burst:  90, PerMille: 65, Focused: 80,
	}
	timerPutOff = driver.Allowance{
		Reason: "a timer is overtaken after a full disk or a build without its index has put it off",
		Burst:  20, PerMille: 1, Focused: 3,
	}
	rowMoved = driver.Allowance{
		Reason: "a page lacks a row that has changed its key meanwhile, or is read beside a rewind, a restore or a removal",
		Burst:  270, PerMille: 70, Focused: 180,
	}
	operatorRefused = driver.Allowance{
		Reason: "a rewind or a restore fails for another reason than a duplicate",
		Burst:  6, PerMille: 1, Focused: 2,
	}
	interrupted = driver.Allowance{
		Reason: "a fault makes a rewind fail before it changes anything",
		Burst:  9, PerMille: 1, Focused: 8,
	}
	finishedAgain = driver.Allowance{
		Reason: "a restored fleet makes a change of a transaction that its backup has caught in flight",
		Burst:  24, PerMille: 1, Focused: 2,
	}
)

// calmAfter is how long a fault may make calls fail.
const calmAfter = 30 * time.Second

// tally counts a call, and checks that it may fail.
func (r *runner) tally(began int64, kind string, err error) {
	r.Calls++
	switch {
	case isAnswer(err):
		r.Counts[kind+"s"]++
	case !r.ready && errors.Is(err, group.ErrStateMismatch):
		r.Allow(duringDeploy)
	case !group.IsTemporary(err) && !errors.Is(err, rpc.ErrClosed) && group.OutcomeOf(err) != group.Unknown:
		r.Fail("a call fails with an error that is not temporary", "%s: %v", kind, err)
	case !r.ready:
		r.Allow(duringDeploy)
	case began < r.shaken+int64(calmAfter):
		r.Allow(afterFault)
	default:
		r.Fail("a call fails in a healthy fleet", "%s: %v", kind, err)
	}
}

// expect adds an event that changes nothing, and has just ended.
func (r *runner) expect(began int64, kind, what string, holds func(*world) bool) {
	r.events = append(r.events, &event{From: began, To: r.now(), Kind: kind, What: what, Holds: holds})
}

// A promise is a span in which no row may get a key that another row has.
type promise struct {
	index
	from, to int64
}

// keepsPromises reports whether a change within a span may lead from one world to another.
func (r *runner) keepsPromises(from, to int64, before, after *world) bool {
	return !slices.ContainsFunc(r.promises, func(p *promise) bool {
		return p.from <= from && to <= p.to && len(after.duplicates(p.index, before)) > 0
	})
}

// committed returns the version that each change has made, if any.
func (r *runner) committed() map[*change]*version {
	made, again := make(map[*change]*version), make(map[*change]*version)
	for _, v := range r.versions[1:] {
		if v.seen == 0 {
			continue
		}
		inFleet := made
		if v.rerun {
			inFleet = again // a change may run once in the former fleet, and once in the restored one
		}
		if inFleet[v.change] != nil {
			r.Fail("a command is applied twice", "%v", v.change)
		}
		inFleet[v.change] = v
	}
	return made
}

// pending returns the timers and messages that have yet to run.
func (r *runner) pending() (all []*change) {
	made := r.committed()
	for _, f := range r.changes[1:] {
		cause := made[f.cause]
		if cause == nil || made[f] != nil {
			continue
		}
		ends := func(v *version) bool { return v.seen != 0 && v.change.ends && v.follows(cause) }
		if f.after == 0 || !slices.ContainsFunc(r.versions[1:], ends) {
			all = append(all, f)
		}
	}
	return all
}

// check looks for an order of all that has happened.
func (r *runner) check() {
	made := r.committed()
	for _, c := range r.calls {
		r.addCall(c, made)
	}
	for _, f := range r.changes[1:] {
		if f.cause != nil && made[f] != nil {
			r.checkFollowUp(f, made)
			r.addChange(new(call), f.began, f.String(), made[f])
		}
	}
	for _, g := range r.pages {
		r.addGaps(g)
	}
	switch stuck, w, decided := serial.Order(r.events); {
	case !decided:
		r.GiveUp("the calls have too many orders")
	case stuck != nil:
		r.Fail(stuck.Kind, "from %s to %s: %s; the search has ended where%v", clock(stuck.From), clock(stuck.To), stuck.What, w)
	}
}

func (r *runner) addCall(c *call, made map[*change]*version) {
	var versions []*version
	for _, ch := range c.changes {
		if made[ch] != nil {
			versions = append(versions, made[ch])
		}
	}
	switch {
	case len(versions) == 0 && c.applied != 0:
		r.Fail("an edit is lost", "%v", c)
	case len(versions) == 0:
	case c.refused:
		r.Fail("a call that has failed is applied", "%v", c)
	case c.script == nil && len(versions) < len(c.changes):
		r.Fail("a transaction is applied in part", "%v", c)
	default:
		r.addChange(c, c.began, c.String(), versions...)
	}
}

// addChange adds the event of some versions that were committed together.
func (r *runner) addChange(c *call, from int64, what string, versions ...*version) {
	to := cmp.Or(c.applied, versions[0].seen)
	for _, v := range versions {
		to = min(to, v.seen)
	}
	for _, v := range versions {
		for _, a := range v.refused {
			r.expectCollision(from, to, &call{changes: append(slices.Clip(c.changes), v.change)}, []attempt{a})
		}
	}
	r.events = append(r.events, &event{
		From: from, To: to, Kind: "a write takes a key that is taken, or has seen what never was", What: fmt.Sprint(what, " makes ", versions, " with ", c.answers),
		Change: func(w *world) bool {
			before := *w
			return c.explains(w, versions) && r.keepsPromises(from, to, &before, w)
		},
	})
}

// checkFollowUp checks that a timer or a message has a cause, and has not overtaken another one.
func (r *runner) checkFollowUp(f *change, made map[*change]*version) {
	cause := made[f.cause]
	if cause == nil {
		r.Fail("a timer or a message of a failed command runs", "%v", f)
		return
	}
	r.Counts["timers and messages"]++
	for _, e := range r.changes[1:] {
		if e == f || made[e] == nil || made[e.cause] == nil || e.object != f.object {
			continue
		}
		earlier := e.cause == f.cause && e.id < f.id || e.cause != f.cause && e.after+f.after == 0 && cause.follows(made[e.cause])
		if earlier && made[e].follows(made[f]) && !(e.after > 0 && e.putOff && r.Allow(timerPutOff)) {
			r.Fail("timers or messages run out of order", "%v runs before %v", f, e)
		}
	}
}

// addGaps adds an event for each row that a page should have had if it had existed.
func (r *runner) addGaps(g *page) {
	for object, name := range objectNames {
		for slot := 1; slot < slots && slices.Contains(g.complete, name); slot++ {
			listed := slices.ContainsFunc(g.hits, func(h hit) bool { return h.object == object && h.row.ID == slot })
			if listed || r.mayMove(g, object, slot) && r.Allow(rowMoved) {
				continue
			}
			r.events = append(r.events, &event{
				From: g.from, To: g.to, Kind: "a page lacks a row", What: fmt.Sprintf("%v lacks row %d of %s", g.index, slot, name),
				Holds: func(w *world) bool { return !g.selects(w[object].row(slot)) },
			})
		}
	}
}

// mayMove reports whether a row may have gone from one key of a page to another while it was read.
func (r *runner) mayMove(g *page, object, slot int) bool {
	if slices.ContainsFunc(r.resets, func(e *event) bool { return e.From < g.to && e.To > g.from }) {
		return true
	}
	return slices.ContainsFunc(r.versions[1:], func(v *version) bool {
		before := v.parent
		for before != nil && v.change.call != nil && before.change.call == v.change.call { // nobody sees the steps within a transaction
			before = before.parent
		}
		old, now := before.row(slot), v.rows[slot]
		meanwhile := v.change.object == object && v.seen > g.from && v.change.began < g.to
		return meanwhile && g.selects(old) && g.selects(now) && !slices.Equal(g.index.keysOf(old), g.index.keysOf(now))
	})
}
