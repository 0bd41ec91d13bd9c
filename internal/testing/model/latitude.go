package model

import (
	"cmp"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/internal/testing/model/driver"
)

// This file has the documented latitude of a fleet: what it may do beside that which spec.go says.

// patience is how long a healthy fleet may take for what is due. Messages, effects and refused timers are tried again after at most about a minute.
const patience = 150 * time.Second

var (
	afterFault = driver.Allowance{
		Reason: "a call fails soon after a fault",
		Burst:  30, PerMille: 25, Focused: 150,
	}
	oldBuild = driver.Allowance{
		Reason: "a call is refused while nodes run the old build",
		Burst:  170, PerMille: 160, Focused: 500,
	}
	overtakenTimer = driver.Allowance{
		Reason: "a timer that another one has set fires after a later one", Of: driver.Cases,
		Burst: 2, PerMille: 1, Focused: 5,
	}
)

// shape says which builds can read a stored state.
type shape uint8

const (
	oldShape shape = iota
	eitherShape
	newShape
)

// written returns the shape of a state after a command. A new shape is written only once a majority of the members can read it.
func (m *model) written(n Name, was shape) shape {
	switch {
	case !m.types[n.kind()].Renames || 2*m.upgraded < Nodes:
		return was
	case m.upgraded < Nodes || m.deploying:
		return max(was, eitherShape)
	}
	return newShape
}

// mayNotFit reports whether a node that gets the work may have a build that cannot carry it out.
func (m *model) mayNotFit(w *world, n Name, needs Need) bool {
	return (m.upgraded < Nodes || m.deploying) && (needs != "" || w.groups[n].shape != oldShape)
}

// visit notes that a command has come to a name without a group. A fleet creates the group first, and removes it again if the command fails.
func (w *world) visit(n Name) {
	w.groups[n].visited = w.groups[n].visited || !w.groups[n].exists
}

// mayBeEmpty reports whether a name may have a group in which no command has succeeded: for a moment, or for good if its first caller has died.
func (m *model) mayBeEmpty(w *world, n Name) bool {
	return !m.types[n.kind()].Added && (w.groups[n].visited || m.abandoned[n] ||
		slices.ContainsFunc(w.calls, func(r request) bool { return m.mayCreate(m.calls[r.number], n) }) ||
		slices.ContainsFunc(w.messages, func(g message) bool { return g.to == n && g.reply == "" }))
}

// mayMisdeliver reports whether a reply may reach a later group of the name that has asked. Only release 5 allows that.
func (m *model) mayMisdeliver(w *world, n Name) bool {
	return m.app.Release5 && (w.groups[n].exists || m.mayBeEmpty(w, n))
}

// mayBeFull reports whether a new group may be refused before MaxGroups exist. Empty groups count too, and those that have ended do for another minute,
// or until their effects have succeeded.
func (m *model) mayBeFull(w *world, n Name) bool {
	if w.groups[n].exists || m.types[n.kind()].MaxGroups == 0 {
		return false
	}
	for i := range Name(namesOfType) {
		other := Name(n.kind()*namesOfType) + i
		if o := &w.groups[other]; o.ended || o.visited || other != n && !o.exists && m.mayBeEmpty(w, other) {
			return true
		}
	}
	return w.count(n.kind()) >= m.types[n.kind()].MaxGroups || slices.ContainsFunc(w.effects, func(e effect) bool { return e.name.kind() == n.kind() && e.key < 0 })
}

// mayWait reports whether a message or timer may be refused.
func (m *model) mayWait(w *world, n Name, needs Need) bool {
	return m.mayNotFit(w, n, needs) || m.mayBeFull(w, n)
}

// mayRefuse returns the refusals that a call may get beside its outcome. If it has several obstacles, any of them may be named.
func (m *model) mayRefuse(w *world, c *Call) (all []Outcome) {
	if c.Function != nil {
		return m.mayRefuseFunction(w, c)
	}
	known := w.groups[c.first()].find(c.key()) != nil
	for _, p := range c.Parts {
		if m.mayNotFit(w, p.Name, p.needs()) || m.mayRefusePuts(p.Name, p.Script) || c.transaction() && m.types[p.Name.kind()].Machine {
			all = append(all, unfit)
		}
		if !known && m.mayCreate(c, p.Name) && m.mayBeFull(w, p.Name) {
			all = append(all, tooManyGroups)
		}
		if !known && m.sight(w, p.Name) == noGroup {
			all = append(all, cmp.Or(m.missingObject(w, c, p.Name), noGroup))
		}
	}
	if missing := m.missingObject(w, c, c.first()); !known && missing != "" { // even if the name has too many keys
		all = append(all, missing)
	}
	if s := c.Parts[0].Script; !known && c.edits() && !s.creates() && m.lacksObject(w, c.first()) {
		all = append(all, withoutObject(s.Edit)) // likewise
	}
	if !known && c.transaction() && c.returns(huge) {
		all = append(all, tooLarge)
	}
	return all
}

// missingObject returns the outcome of a call whose first operation on a name needs an object, if there is none.
func (m *model) missingObject(w *world, c *Call, n Name) Outcome {
	step := c.firstStepOf(n)
	switch {
	case c.edits() || m.existence(w, n, c.Parts[step].Script) != notFound:
		return ""
	case c.transaction():
		return notFound.inStep(step)
	}
	return notFound
}

// read counts a query as a use. It is recorded after the query has returned, so a node that fails can lose it.
func (m *model) read(w *world, n Name, at time.Duration) {
	if o := &w.groups[n]; o.exists && !m.shaken {
		o.used = max(o.used, at)
	}
}

// exchanges reports whether a group has messages under way. Each attempt to deliver one may count as a use.
func (w *world) exchanges(n Name) bool {
	return slices.ContainsFunc(w.messages, func(g message) bool { return g.from == n || g.to == n })
}

// settle forgets all latitude that lasts for less than the patience.
func (m *model) settle(w *world, now time.Duration) {
	for n := range w.groups {
		w.groups[n].ended, w.groups[n].visited = m.owesItems(Name(n), w.groups[n].former...), false
	}
	w.effects = slices.DeleteFunc(w.effects, func(e effect) bool { // one that is repeated after a restore can wait for a build like any other
		needs := m.app.scripts[e.script].Needs
		return !m.owed(e) && !m.mayOutliveItsCommand(e, now) && (e.canceled || needs == "" || !m.mayNotFit(w, e.name, needs))
	})
}
