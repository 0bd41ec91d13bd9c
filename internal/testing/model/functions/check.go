package functions

import (
	"errors"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/testing/model/driver"
	"github.com/raftfleet/raftfleet/internal/testing/model/serial"
)

var afterFault = driver.Allowance{
	Reason: "a call fails soon after a fault",
	Burst:  60, PerMille: 5, Focused: 30,
}

// check looks for a serial order of the round's calls.
func (r *runner) check() {
	if stuck, w := r.order(nil); stuck != nil {
		r.Fail("the calls have no serial order", "the longest order leads to%v, and cannot go on to\n    %s", w, stuck.What)
	} else if posts := r.knownPosts(); len(posts) > 0 {
		if stuck, w := r.order(posts); stuck != nil {
			r.Fail("an object's time or index goes backward", "the longest order leads to%v, and cannot go on to\n    %s",
				w, stuck.What)
		}
	}
	for _, rec := range r.records {
		r.Calls++
		r.checkError(rec)
		r.count(rec)
	}
}

func (r *runner) checkError(rec *record) {
	switch {
	case rec.err == nil:
	case !group.IsTemporary(rec.err) && !errors.Is(rec.err, rpc.ErrClosed) && group.OutcomeOf(rec.err) != group.Unknown:
		r.Fail("a call fails with an error that is not temporary", "%v", rec)
	case r.start.Add(time.Duration(rec.from)).Before(r.calmFrom):
		r.Allow(afterFault)
	default:
		r.Fail("a call fails in a healthy fleet", "%v", rec)
	}
}

// count notes what a transaction has reached.
func (r *runner) count(rec *record) {
	if rec.kind == plain || rec.err != nil {
		return
	}
	note := func(reached bool, what string) {
		if reached {
			r.Counts[string(rec.kind)+" "+what]++
		}
	}
	note(rec.rolledBack, "returns an error")
	note(len(rec.runs) > 2, "runs three times")
	var deletedFrom [maxKeys]object
	moves, ended := 0, false
	for _, s := range rec.seen {
		note(s.answer.Refusal != "" && rec.writes(), "commits after "+string(s.answer.Refusal))
		note(ended && s.op.verb == lookUp, "looks up after End")
		if !s.answer.yes(write) || rec.rolledBack {
			continue
		}
		ended = ended || s.op.End
		for _, k := range s.op.Delete {
			deletedFrom[k] = s.op.object
		}
		for _, k := range s.op.Insert {
			if deletedFrom[k] != 0 && deletedFrom[k] != s.op.object {
				moves++
			}
		}
	}
	note(moves == 1, "moves a key")
	note(moves > 1, "moves several keys")
}

// knownPosts returns the Meta of each post that somebody has seen, and checks that all have seen the same.
func (r *runner) knownPosts() map[int]post {
	posts := make(map[int]post)
	for _, rec := range r.records {
		if rec.err != nil || rec.rolledBack {
			continue
		}
		for _, s := range rec.seen {
			for _, p := range s.answer.Posts {
				if other, known := posts[p.ID]; known && other != p {
					r.Fail("a command stores another time or index than it returns", "%v and %v", other, p)
				}
				posts[p.ID] = p
			}
		}
	}
	return posts
}

// order returns a call that no serial order explains. The given posts must also be in the order of their Meta.
func (r *runner) order(posts map[int]post) (*serial.Event[world], world) {
	var events []*serial.Event[world]
	for _, rec := range r.records {
		e := &serial.Event[world]{From: rec.from, To: rec.to, What: rec.String()}
		replay := func(w *world) bool { return rec.replay(w, posts) }
		switch {
		case rec.err == nil && rec.writes():
			e.Change = replay
		case rec.err == nil:
			e.Holds = func(w *world) bool { scratch := *w; return replay(&scratch) }
		case rec.writes() && (group.OutcomeOf(rec.err) == group.Unknown || rec.ops[0].verb == create):
			e.Change, e.To = replay, serial.Never
		default:
			continue
		}
		events = append(events, e)
	}
	stuck, w, decided := serial.Order(events)
	if !decided {
		r.GiveUp("the calls have too many orders")
	}
	return stuck, w
}

func (o op) writes() bool { return o.verb == write || o.verb == create }

// writes reports whether the call may have changed anything.
func (rec *record) writes() bool {
	if rec.err != nil && rec.kind != function {
		return slices.ContainsFunc(rec.ops, op.writes)
	}
	return !rec.rolledBack && slices.ContainsFunc(rec.seen, func(s observation) bool {
		return s.op.writes() && s.answer.Refusal == ""
	})
}

// replay runs the whole call at one moment, and reports whether that gives the answers that its caller has seen.
func (rec *record) replay(w *world, posts map[int]post) bool {
	switch {
	case rec.refusal != "": // if several steps fail, the transaction may report any of them
		return slices.ContainsFunc(rec.ops, func(o op) bool { return w.apply(o).Refusal == rec.refusal })
	case rec.seen == nil && rec.kind != function: // the answers are lost
		return !slices.ContainsFunc(rec.ops, func(o op) bool { return !w.advance(o, posts) || w.apply(o).Refusal != "" })
	}
	return !slices.ContainsFunc(rec.seen, func(s observation) bool {
		return !w.advance(s.op, posts) || !w.apply(s.op).matches(s.answer)
	})
}

// advance makes the post of an operation the newest of its object. It returns false if the time or index goes backward.
func (w *world) advance(o op, posts map[int]post) bool {
	p, known := posts[o.Post]
	if !known {
		return true
	}
	s := &w.objects[o.object]
	previous := posts[int(s.newest)]
	s.newest = uint8(p.ID)
	return previous.ID == 0 || p.Time >= previous.Time && p.Index >= previous.Index
}
