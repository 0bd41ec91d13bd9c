package model

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// This file specifies transaction functions: a function runs once, alone, at one moment. It has no trials, conflicts or holds.

// died is the outcome of a function whose caller has stopped before the commit.
const died Outcome = "the caller has died"

func (o Outcome) succeeded() bool { return strings.HasPrefix(string(o), "ok") }

// decide is the body of a function, for the application and for the specification. try makes the call of a part. The outcome has all answers,
// so it shows whether they are those of one moment, also if the function fails.
func (c *Call) decide(try func(position int) Outcome) Outcome {
	var answers []string
	fails := func(how Failure) Outcome { return Outcome(fmt.Sprintf("%s of the function: %v", how, answers)) }
	for i, p := range c.Parts {
		if !p.If.holds(answers) {
			continue
		}
		answer := try(i)
		switch answers = append(answers, "<"+string(answer)+">"); {
		case answer.succeeded():
		case !p.expects(answer):
			return answer
		case !p.Handles:
			return fails(ownError)
		}
	}
	if f := c.Function; f.Fails != "" && f.If.holds(answers) {
		return fails(f.Fails)
	}
	return succeeded(answers...)
}

// expects reports whether an error follows from the state alone. A function passes on all others, since a fault or a build may be their cause.
func (p Part) expects(failure Outcome) bool {
	if failure == notFound || failure == objectExists {
		return true
	}
	return failure == noGroup || p.Script != nil && failure == outcomes[p.Script.Fails] && failure != overloaded
}

// function carries out a call of group.Atomically. Its key stores only a value, and answers any function with the same request.
func (m *model) function(w *world, c *Call, at time.Duration) Outcome {
	if m.release5 {
		return unfit
	}
	n, caller := c.first(), words(" ", "a function with key", c.Key, c.Function.request())
	if k := w.groups[n].find(c.Key); k != nil && k.call == caller {
		return k.answer
	} else if k != nil {
		return keyReused
	}
	d := draft{world: w.clone()}
	outcome := c.decide(func(i int) Outcome { return m.try(&d, c.Parts[i], at) })
	switch {
	case !outcome.succeeded():
		return outcome
	case d.refusal != "":
		return d.refusal
	case m.lacksRoomForKey(w, c):
		return tooManyKeys
	}
	*w = *d.world
	for n := range Name(names) {
		m.commit(w, n, d.ends[n])
	}
	if c.Key != "" {
		w.groups[n].keep(key{c.Key, caller, outcome, at + keepKeys, false})
	}
	return outcome
}

func (m *model) lacksRoomForKey(w *world, c *Call) bool {
	o, most := &w.groups[c.first()], m.types[c.first().kind()].MaxKeys
	used := 0
	for _, k := range o.keys[:o.ownKeys()] {
		if k.apart == m.countsApart(c) {
			used++
		}
	}
	return c.key() != "" && o.find(c.key()) == nil && most > 0 && used >= most
}

// countsApart reports whether the key of a call counts for the quota of its command, and not for that of the type.
func (m *model) countsApart(c *Call) bool {
	if c.Function != nil || c.transaction() || !m.types[c.first().kind()].OwnKeys {
		return false
	}
	s := c.Parts[0].Script
	return s != nil && s.Needs != newOperation && s.Creator == ""
}

// A draft is a world with the changes of a function that has not returned yet.
type draft struct {
	*world
	ends    [names]bool
	refusal Outcome // that only the commit meets
}

// try carries out one call of a function.
func (m *model) try(d *draft, p Part, at time.Duration) Outcome {
	n, s := p.Name, p.Script
	obstacle := m.obstacle(d.world, n, p.needs())
	switch {
	case m.existence(d.world, n, s) == notFound:
		return notFound
	case obstacle != "" && obstacle != tooManyGroups:
		return obstacle
	case m.types[n.kind()].Machine || d.ends[n]:
		return unfit
	case p.Peek != nil:
		return succeeded(p.Peek.of(d.groups[n].stored().rows))
	case s == nil:
		return succeeded(d.groups[n].view())
	}
	failure, view, ends := m.apply(d.world, n, s, "", at)
	if failure != "" {
		return failure
	}
	if d.ends[n], d.refusal = ends, cmp.Or(d.refusal, obstacle); s.Result == huge {
		d.refusal = tooLarge
	}
	return succeeded(view)
}

func (p Part) needs() Need {
	if p.Script == nil {
		return ""
	}
	return p.Script.Needs
}

// of returns the answer to a peek.
func (p *Peek) of(rows []Row) string {
	rows = p.Span.of(rows)
	return brief(rows[:min(len(rows), p.Span.Limit)])
}

// mayRefuseFunction is mayRefuse for a function. It does not know which parts the function reaches.
func (m *model) mayRefuseFunction(w *world, c *Call) (all []Outcome) {
	parts := c.Parts
	if c.Key != "" {
		parts = append(slices.Clip(parts), Part{Name: c.first()})
	}
	for _, p := range parts {
		if m.upgrading || m.mayNotFit(w, p.Name, p.needs()) || m.mayRefusePuts(p.Name, p.Script) || m.types[p.Name.kind()].Machine {
			all = append(all, unfit)
		}
		// A commit also needs a group for an object that the function has read and that has ended since.
		if (c.creates(p.Name) || w.groups[p.Name].ended) && m.mayBeFull(w, p.Name) {
			all = append(all, tooManyGroups)
		}
	}
	if m.lacksRoomForKey(w, c) {
		all = append(all, tooManyKeys)
	}
	if c.returns(huge) {
		all = append(all, tooLarge)
	}
	return all
}

// sawStamp checks that everyone sees the same stamp of a command: what has committed is the run that its function has seen.
func (r *runner) sawStamp(stamp string) {
	var script int
	if _, err := fmt.Sscanf(stamp, "#%d", &script); err != nil {
		return
	}
	r.observe(func(time.Duration) {
		if first := r.stamps[script]; first != "" && first != stamp && r.began[script] == 1 {
			r.model.violate("a command has two stamps", "%s and %s", first, stamp)
		}
		r.stamps[script] = stamp
	})
}
