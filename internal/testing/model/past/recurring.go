package past

import (
	"slices"
	"time"
)

// All recurring timers have this key, so each replaces the one before it.
const recurringKey = "recurring"

// A recurring is the recurring timer of an object. The zero value stands for none.
type recurring struct {
	id    int // of the change that it makes
	first int64
	every time.Duration
	due   span // in which its next time is. Only after a rewind is that more than a moment
}

// mayRecur lets some commands set or cancel the recurring timer.
func (r *runner) mayRecur(p *op) {
	if p.Timer == 0 && r.chance(25) {
		p.Timer, p.At = r.newOp(p.object, change{Rings: true}).ID, r.now()+int64(pick(r.Rand, 50*time.Millisecond, time.Second, 5*time.Second, time.Hour))
		p.Every = pick(r.Rand, 2*time.Second, 7*time.Second, time.Hour)
	} else {
		p.Stops = r.chance(10)
	}
}

// following returns the first time of the schedule that is after now.
func (t recurring) following(now int64) int64 {
	if now < t.first {
		return t.first
	}
	return now + int64(t.every) - (now-t.first)%int64(t.every)
}

// mayPutOff reports whether a full disk may have refused the command of a timer, which is then set for a later time.
func (r *runner) mayPutOff(due int64) bool { return due != 0 && due < r.filled+int64(r.skew()) }

// explains reports whether a command has found the timer as it must be. The timer's own command finds its next time.
func (t recurring) explains(e entry, putOff bool) bool {
	switch {
	case t.id == 0 || e.Every != t.every:
		return e.Every == t.every
	case e.ID == t.id:
		return e.Time >= t.due.from && e.Next == t.following(e.Time)
	case putOff:
		return e.Next >= t.due.from
	}
	return t.due.from <= e.Next && e.Next <= t.due.to && e.Next == t.following(e.Next-1)
}

func (t recurring) after(ch change, e entry) recurring {
	switch {
	case ch.Every != 0:
		return recurring{ch.Timer, ch.At, ch.Every, span{ch.At, ch.At}}
	case ch.Stops:
		return recurring{}
	}
	t.due = span{e.Next, e.Next}
	return t
}

func hasRung(versions []*version) bool {
	return slices.ContainsFunc(versions, func(v *version) bool { return v.rang })
}

// recurringFired reports whether the timer of the first version has fired in the later ones. That is open if a rewind
// has brought it back or moved it, since it may then have another time. The firing of another timer never counts.
func recurringFired(since []*version) (surely, perhaps bool) {
	old := since[0].recurring
	if old.id == 0 {
		return false, false
	}
	perhaps = slices.ContainsFunc(since[1:], func(v *version) bool { return v.fired == old.id })
	for i, v := range since[1:] {
		moved := v.cause == byRewind && v.recurring != since[i].recurring
		if v.rang || moved || v.recurring.id != old.id {
			return v.rang, perhaps
		}
	}
	return false, false
}

// rewoundRecurring is the part of rewound for the recurring timer. One that has fired goes on with its old schedule, unless it is to fire again.
func rewoundRecurring(since []*version, fireTimers bool, during span) recurring {
	t := since[0].recurring
	surely, perhaps := recurringFired(since)
	if perhaps && !fireTimers {
		if t.due.to = max(t.due.to, t.following(during.to)); surely {
			t.due.from = max(t.due.from, t.following(during.from))
		}
	}
	return t
}
