package model

import (
	"cmp"
	"slices"
	"strings"
	"time"
)

// This file is the specification: what a call does, and what happens by itself. latitude.go has what a fleet may do beside that.

// A world is all that can make a difference to a caller. It has no nodes, logs, locks or lingering groups.
type world struct {
	groups   [names]object
	messages []message // by sender and receiver, and then in the order in which they were sent
	effects  []effect
	calls    []request     // that have not returned, or whose outcome is unknown
	latest   time.Duration // since then, nothing has changed that could hold something up

	overtaken bool // a timer has fired before an earlier one, see applyTimer
}

// An object is what belongs to a name.
type object struct {
	exists  bool
	log     string // the commands that were applied
	edits   string // the edits, each after the log that it has found
	blocked bool
	quota   int
	shape   shape
	timers  []timer
	failed  []timer       // they have used up their tries, and do not keep the group alive
	used    time.Duration // at this time or later

	hasState bool      // a command or an edit has set the state, and no edit has deleted it since
	contents *contents // nil until a command has succeeded

	// These outlast the group.
	keys           []key
	watcher        watcher
	former         []*contents // of the groups that have ended, if the type has streams
	ended, visited bool        // see latitude.go
}

type timer struct {
	key, script int
	due         time.Duration
	put, failed bool  // it was put off; and that was for its own error
	waitsFor    []int // the scripts of later timers that may fire first, see applyTimer; worlds share it
}

type key struct {
	key, call string
	answer    Outcome
	until     time.Duration
	apart     bool // it counts for the quota of its command
}

type message struct {
	from, to Name
	script   int
	then     int    // the script for the reply, if it asks for one
	reply    string // what it says, if it is a reply
	needs    Need
	sent     time.Duration
	orphan   bool // the group that asked has ended
}

// An effect is owed until it has succeeded once. It may run again, and after it was canceled, for a short time.
type effect struct {
	script   int
	name     Name
	key      int           // -1 once its group has ended: nobody can replace or cancel it
	since    time.Duration // it was started then or later
	canceled bool
}

// An Outcome is what a caller is told.
type Outcome string

// The refusals. They leave nothing behind, are not stored under a key, leave a message waiting, and use none of a timer's tries.
const (
	noGroup        Outcome = "no group"
	keyReused      Outcome = "key reused"
	tooManyPending Outcome = "too many pending"
	tooManySent    Outcome = "too many messages"
	tooManyKeys    Outcome = "too many keys"
	tooManyGroups  Outcome = "too many groups"
	overloaded     Outcome = "overloaded"
	unfit          Outcome = "cannot be carried out" // unknown operation, invalid argument, or a state that does not fit
	panicked       Outcome = "panicked"
	tooLarge       Outcome = "too large"
	unencodable    Outcome = "cannot be encoded"
)

const (
	rejected Outcome = "error" // the command's own
	taken    Outcome = "exists"
)

var outcomes = map[Failure]Outcome{
	ownError: rejected, wrapsPending: tooManyPending, floodsEffects: tooManyPending, wrapsMessages: tooManySent, floodsMessages: tooManySent, wrapsKeys: tooManyKeys,
	wrapsGroups: tooManyGroups, wrapsOverload: overloaded, panics: panicked, grows: tooLarge, tangles: unencodable,
}

func succeeded(views ...string) Outcome { return Outcome("ok " + strings.Join(views, " ")) }
func rejectedIn(step int) Outcome       { return rejected.inStep(step) }

func (o *object) view() string { return viewOf(o.log, o.blocked, o.quota) + o.stored().view }

// obstacle returns why a command cannot even begin.
func (m *model) obstacle(w *world, n Name, needs Need) Outcome {
	t, o := m.types[n.kind()], &w.groups[n]
	switch {
	case !o.exists && t.Added:
		return noGroup
	case !o.exists && t.MaxGroups > 0 && w.count(n.kind()) >= t.MaxGroups:
		return tooManyGroups
	case m.upgraded == 0 && (needs != "" || o.shape == newShape):
		return unfit
	}
	return ""
}

// failure returns how a command fails, and whether that is a refusal. Whatever a state machine returns is an answer.
func (m *model) failure(w *world, n Name, s *Script) (failure Outcome, refusal bool) {
	if failure = m.existence(w, n, s); failure != "" {
		return failure, false
	}
	if s.Always || w.groups[n].blocked {
		failure = outcomes[s.Fails]
	}
	return failure, failure != "" && failure != rejected && !m.types[n.kind()].Machine
}

// apply carries out a command that is not refused. If it is that of an object and fails, nothing stays, not even a new group.
func (m *model) apply(w *world, n Name, s *Script, note string, at time.Duration) (failure Outcome, view string, ends bool) {
	o := &w.groups[n]
	if failure, _ = m.failure(w, n, s); failure != "" && !m.types[n.kind()].Machine {
		return failure, "", false
	}
	o.exists, o.used, o.shape, o.log = true, max(o.used, at), m.written(n, o.shape), entry(o.log, s.ID, note)
	o.hasState = true
	for i := range o.timers { // no other command runs between the timers of one entry
		o.timers[i].waitsFor = nil
	}
	m.write(o, m.types[n.kind()].Schema, s)
	if s.has(bump) && o.quota > 0 {
		o.quota++
	}
	for _, a := range s.Acts {
		switch a.Verb {
		case block, unblock:
			o.blocked = a.Verb == block
		case share:
			o.quota = sharedQuota
		case schedule:
			o.cancel(a.timerKey())
			o.timers = append(o.timers, timer{key: a.timerKey(), script: a.Script.ID, due: max(at, m.app.timeOf(a.Script))})
		case cancelTimer:
			o.cancel(a.Key)
		case do:
			w.cancel(n, a.Key)
			w.effects = append(w.effects, effect{script: a.Script.ID, name: n, key: a.Key, since: at})
		case cancelEffect:
			w.cancel(n, a.Key)
		case send:
			w.messages = append(w.messages, message{from: n, to: a.To, script: a.Script.ID, needs: a.Script.Needs, sent: at})
		case ask:
			w.messages = append(w.messages, message{from: n, to: a.To, script: a.Script.ID, then: a.Then.ID, needs: a.Script.Needs, sent: at})
		}
	}
	return failure, o.view(), s.has(end)
}

// commit shows the state of a group to its watcher, and ends the group if that was asked for. Then its timers are gone, and the name is free.
func (m *model) commit(w *world, n Name, ends bool) {
	o := &w.groups[n]
	if o.watcher.show(m.sight(w, n), ends); !ends {
		return
	}
	if m.types[n.kind()].Streams {
		o.former = o.lives()
	}
	*o = object{keys: o.keys, former: o.former, watcher: o.watcher, ended: true, visited: o.visited}
	o.watcher.show(m.sight(w, n), false)
	for i := range w.effects {
		if w.effects[i].name == n {
			w.effects[i].key = -1
		}
	}
	for i, g := range w.messages {
		if g.then != 0 && g.from == n || g.reply != "" && g.to == n {
			w.messages[i].orphan = true
		}
	}
}

// sight is what a watcher gets. It creates nothing.
func (m *model) sight(w *world, n Name) Outcome {
	if !w.groups[n].exists && m.types[n.kind()].Added {
		return noGroup
	}
	return cmp.Or(m.existence(w, n, nil), succeeded(w.groups[n].view()))
}

// serve carries out a call, at one moment between its beginning and its return.
func (m *model) serve(w *world, c *Call, at time.Duration) Outcome {
	if c.Function != nil {
		return m.function(w, c, at)
	}
	n := c.first()
	o := &w.groups[n]
	if k := o.find(c.key()); k != nil && k.call == c.String() {
		return k.answer
	} else if k != nil {
		return keyReused
	}
	if !c.edits() && m.lacksRoomForKey(w, c) {
		return tooManyKeys
	}
	carryOut := m.single
	if c.transaction() {
		carryOut = m.transact
	}
	outcome, answer := carryOut(w, c, at)
	if answer && c.key() != "" && c.edits() {
		o.keys = append(o.keys, key{c.key(), c.String(), outcome, at + 24*time.Hour, false})
	} else if answer && c.key() != "" {
		o.keep(key{c.key(), c.String(), outcome, at + keepKeys, m.countsApart(c)})
	}
	return outcome
}

func (m *model) single(w *world, c *Call, at time.Duration) (outcome Outcome, answer bool) {
	n, s := c.Parts[0].Name, c.Parts[0].Script
	if s == nil {
		if m.upgraded == 0 && w.groups[n].shape == newShape {
			return unfit, false
		}
		if !c.Parts[0].Scans {
			m.read(w, n, at)
		}
		return cmp.Or(m.existence(w, n, nil), m.sight(w, n)), false
	}
	if s.Edit != nil {
		return m.edit(w, n, s, at)
	}
	if m.existence(w, n, s) == notFound {
		return notFound, false
	}
	if refusal := m.refusal(w, n, s, s.Needs); refusal != "" {
		return refusal, false
	}
	if s.Result == huge && c.key() != "" && m.existence(w, n, s) == "" {
		return tooLarge, false
	}
	failure, view, ends := m.apply(w, n, s, "", at)
	m.commit(w, n, ends)
	return cmp.Or(failure, succeeded(view)), true
}

// refusal returns why a command is refused.
func (m *model) refusal(w *world, n Name, s *Script, needs Need) Outcome {
	if failure, refusal := m.failure(w, n, s); refusal {
		return cmp.Or(m.obstacle(w, n, needs), failure)
	}
	return m.obstacle(w, n, needs)
}

// transact applies all steps or none. The first failure, by the names of the groups, is that of the transaction.
func (m *model) transact(w *world, c *Call, at time.Duration) (outcome Outcome, answer bool) {
	trial, views := w.clone(), make([]string, len(c.Parts))
	var ends [names]bool
	for _, i := range c.byName() {
		n, s := c.Parts[i].Name, c.Parts[i].Script
		if m.types[n.kind()].Machine || ends[n] {
			return unfit, false
		}
		if m.existence(trial, n, s) == notFound {
			return notFound.inStep(i), false
		}
		if s == nil {
			if refusal := m.obstacle(trial, n, ""); refusal != "" && refusal != tooManyGroups {
				return refusal, false
			}
			views[i] = trial.groups[n].view()
			continue
		}
		if refusal := m.refusal(trial, n, s, s.Needs); refusal != "" {
			return refusal, false
		}
		var failure Outcome
		if failure, views[i], ends[n] = m.apply(trial, n, s, "", at); failure != "" {
			return failure.inStep(i), true
		}
	}
	if c.returns(huge) {
		return tooLarge, false
	}
	*w = *trial
	for n := range Name(names) {
		m.commit(w, n, ends[n])
	}
	return succeeded(views...), true
}

// add adds a group unless one has the name.
func (m *model) add(w *world, n Name) Outcome {
	if w.groups[n].exists {
		return taken
	}
	w.groups[n].exists = true
	w.groups[n].shape = min(m.written(n, oldShape), eitherShape) // a backup has the state from the constructor of the build that made it
	m.commit(w, n, false)
	return succeeded()
}

// An event is something that happens by itself. It does so not before its time. Unless it is optional, it must have happened when nothing has held it up for
// its delay and the patience.
type event struct {
	what       string
	due, delay time.Duration
	optional   bool
	happen     func(*world)
}

const (
	// allTries is when a timer has failed ten more times, and longestPause is the time between the last two.
	allTries, longestPause = 1023 * time.Second, 512 * time.Second
	keepKeys               = 7 * time.Minute
)

// deliveries are the events of messages. Only the first of a sender to a receiver can arrive. An answer uses it up.
func (m *model) deliveries(w *world) (all []event) {
	for i, g := range w.messages {
		if i > 0 && w.messages[i-1].from == g.from && w.messages[i-1].to == g.to {
			continue
		}
		s, e := m.app.scripts[g.script], event{what: "a message is not delivered", due: g.sent, optional: m.mayWait(w, g.to, g.needs)}
		e.optional = e.optional || m.mayRefusePuts(g.to, s)
		if g.reply != "" && (g.orphan || !w.groups[g.to].exists) { // the group that asked is gone
			e.optional, e.happen = e.optional || m.mayBeEmpty(w, g.to), func(w *world) { w.messages = slices.Delete(w.messages, i, i+1) }
			if all = append(all, e); !m.mayMisdeliver(w, g.to) {
				continue
			}
		}
		if m.refusal(w, g.to, s, g.needs) != "" {
			continue
		}
		e.happen = func(w *world) {
			w.messages = slices.Delete(w.messages, i, i+1)
			w.visit(g.to)
			failure, view, ends := tooLarge, "", false // an object does not apply a command whose result a reply cannot hold
			if g.then == 0 || s.Result != large && s.Result != huge || m.existence(w, g.to, s) != "" {
				failure, view, ends = m.apply(w, g.to, s, g.reply, g.sent)
			}
			if m.commit(w, g.to, ends); g.then != 0 {
				reply := message{from: g.to, to: g.from, script: g.then, reply: noteOf(view, failure != ""), sent: g.sent}
				reply.orphan = g.orphan || ends && g.from == g.to
				reply.reply += existenceNote(failure == notFound, failure == objectExists)
				if g.needs == newField { // a reply has the argument
					reply.needs = newField
				}
				w.messages = append(w.messages, reply)
			}
		}
		all = append(all, e)
	}
	return all
}

// firings are the events of a group's timers. They fire once, in the order of their times, unless they were put off.
func (m *model) firings(w *world, n Name) (all []event) {
	timers := w.groups[n].timers
	for i, t := range timers {
		s := m.app.scripts[t.script]
		precedes := func(u timer) bool {
			first := m.app.scripts[u.script]
			return !u.put && !m.mayWait(w, n, first.Needs) && m.app.timeOf(first) < m.app.timeOf(s)
		}
		holdsUp := func(u timer) bool { return precedes(u) && !slices.Contains(u.waitsFor, t.script) }
		if slices.ContainsFunc(timers, holdsUp) {
			continue
		}
		overtakes := slices.ContainsFunc(timers, precedes)
		e := event{what: "a timer does not fire", due: t.due, optional: m.mayWait(w, n, s.Needs)}
		if m.mayRefusePuts(n, s) {
			if e.optional = true; !t.put {
				all = append(all, event{due: t.due, optional: true, happen: func(w *world) { w.groups[n].timers[i].put = true }})
			}
		}
		if t.failed {
			e.delay = longestPause
		}
		failure, _ := m.failure(w, n, s)
		switch refused := m.refusal(w, n, s, s.Needs) != ""; {
		case refused && t.put:
			continue
		case refused:
			e.happen = func(w *world) { w.groups[n].timers[i].put = true }
		case failure == "" || m.types[n.kind()].Machine:
			e.happen = func(w *world) {
				w.overtaken = w.overtaken || overtakes
				m.commit(w, n, m.applyTimer(w, n, t))
			}
		case !t.failed:
			e.happen = func(w *world) { w.groups[n].timers[i].put, w.groups[n].timers[i].failed = true, true }
		default:
			e.what, e.due, e.delay = "a timer that fails does not stop", t.due+allTries, allTries
			e.happen = func(w *world) {
				o := &w.groups[n]
				o.cancel(t.key)
				o.failed = append(o.failed, t)
			}
		}
		all = append(all, e)
	}
	return all
}

// applyTimer runs the command of a timer. All timers that are due fire in one entry, and a timer that one of them sets
// waits for the next entry. So the timers that were pending before may overtake the new one.
func (m *model) applyTimer(w *world, n Name, t timer) (ends bool) {
	o := &w.groups[n]
	o.cancel(t.key)
	pending := slices.Clone(o.timers)
	_, _, ends = m.apply(w, n, m.app.scripts[t.script], "", t.due)
	timeOf := func(t timer) time.Duration { return m.app.timeOf(m.app.scripts[t.script]) }
	for i := range o.timers {
		u := &o.timers[i]
		if was := slices.IndexFunc(pending, func(p timer) bool { return p.script == u.script }); was >= 0 {
			u.waitsFor = pending[was].waitsFor
			continue
		}
		for _, p := range pending {
			if timeOf(p) > timeOf(*u) {
				u.waitsFor = append(u.waitsFor, p.script)
			}
		}
	}
	return ends
}

// retryTimers is what an operator's retry does: failed timers are pending again, and none waits for a long pause.
func (w *world) retryTimers() {
	for n := range w.groups {
		o := &w.groups[n]
		o.timers, o.failed = append(o.timers, o.failed...), nil
		for i := range o.timers {
			o.timers[i].failed = false
		}
	}
}

// expiries are the events of time alone: a key is forgotten, and a group ends that has no use, timer, effect or watcher.
func (m *model) expiries(w *world, n Name) (all []event) {
	o, after := &w.groups[n], m.types[n.kind()].RemoveAfter
	if len(o.keys) > 0 {
		all = append(all, event{what: "a key is not forgotten", due: o.keys[0].until, happen: func(w *world) { w.groups[n].keys = w.groups[n].keys[1:] }})
	}
	owes := slices.ContainsFunc(w.effects, func(e effect) bool { return e.name == n && e.key >= 0 && m.owed(e) })
	if after > 0 && o.exists && len(o.timers) == 0 && !owes && !m.owesItems(n, o.stored()) && !o.watcher.on {
		busy := w.exchanges(n) || m.followed(n)
		waits := !busy && m.app.outage.Load() && m.mayOweRepeated(n, o.stored(), o.former)
		m.owedRepeated = m.owedRepeated || waits
		all = append(all, event{what: "an unused group does not end", due: o.used + after, delay: after + after/4, optional: busy || waits,
			happen: func(w *world) { m.commit(w, n, true) }})
	}
	return all
}
