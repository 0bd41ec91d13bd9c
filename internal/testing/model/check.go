package model

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/testing/model/driver"
)

// A model follows a run. It keeps all worlds that explain what was observed so far. If none is left, the product is wrong.
type model struct {
	types  [2]Type
	app    *App
	slack  time.Duration // by which the clocks of the target differ
	worlds []*world
	saved  []*world // of which a backup has one
	err    error

	calls []*Call         // nil for one that adds a group
	names []Name          // that these add
	began []time.Duration // of each call
	calm  time.Duration   // since then nobody has called or disturbed the target

	release5  bool // some nodes run it
	upgrading bool // from release 5, until the next rest

	upgraded  int // nodes with the new build
	deploying bool
	deployed  time.Duration         // when the last deploy ended
	shaken    bool                  // there was a fault, and the fleet has not had the time to settle
	abandoned [names]bool           // a call or message may have come to the name while the fleet was shaken
	acted     map[int]time.Duration // when the effect of a script has last succeeded

	contents    map[string]*contents   // has those of a new object, under the empty log
	byLog       map[string][]*contents // see reached
	firstCalled map[int]time.Duration  // when the first call began that leads to a script
	receipts    map[receipt][]group.Position
	sightings   [names][streams]sightings

	owedRepeated bool // the case has used the allowance repeatedItem
}

// What a caller can be told after a fault, beside the outcomes of spec.go.
const (
	unknown Outcome = "unknown"
	notDone Outcome = "not done"
)

// mostWorlds limits the search. A run that needs more ends without a verdict.
const mostWorlds = 20_000

var errUndecided = errors.New("too many worlds explain the run")

func (m *model) violate(kind, format string, args ...any) {
	if m.err == nil {
		m.err = driver.Violationf(kind, format, args...)
	}
}

// owed reports whether an effect has yet to succeed.
func (m *model) owed(e effect) bool { return !e.canceled && !m.hasRun(e) || m.awaitsCommand(e) }

// hasRun reports whether the function of an effect has done its work. A call that is repeated after its key has expired
// starts the same script again.
func (m *model) hasRun(e effect) bool {
	at, acted := m.acted[e.script]
	return acted && at+m.slack >= e.since
}

// events returns all that can happen next in a world.
func (m *model) events(w *world) []event {
	all := append(m.deliveries(w), m.finishes(w)...)
	for n := range Name(names) {
		all = append(append(all, m.firings(w, n)...), m.expiries(w, n)...)
	}
	for i, r := range w.calls {
		if r.outcome != "" {
			continue
		}
		c, at := m.calls[r.number], m.began[r.number]
		served := func(outcome func(*world) Outcome) {
			all = append(all, event{optional: true, happen: func(w *world) {
				for n := range Name(names) {
					if m.mayCreate(c, n) && !m.types[n.kind()].Added {
						if c.Function != nil { // an attempt that it has repeated may have left a group that has ended
							w.visit(n)
						}
						defer w.visit(n)
					}
				}
				if o := outcome(w); r.lost {
					w.calls = slices.Delete(w.calls, i, i+1)
				} else {
					w.calls[i].outcome = o
				}
			}})
		}
		if c == nil {
			served(func(w *world) Outcome { return m.add(w, m.names[r.number]) })
			continue
		}
		served(func(w *world) Outcome { return m.serve(w, c, at) })
		if m.mayEditEmpty(w, c) {
			served(func(w *world) Outcome { return m.editEmpty(w, c, at) })
		}
		for _, refusal := range m.mayRefuse(w, c) {
			served(func(*world) Outcome { return refusal })
		}
	}
	return all
}

// explore adds the worlds that can follow until now.
func (m *model) explore(now time.Duration) {
	known, before := make(map[string]bool), m.worlds
	m.worlds = nil
	add := func(w *world) {
		w.latest = max(w.latest, m.calm)
		if id := w.identity(); !known[id] {
			known[id], m.worlds = true, append(m.worlds, w)
		}
	}
	for _, w := range before {
		add(w)
	}
	for i := 0; i < len(m.worlds) && m.err == nil; i++ {
		for _, e := range m.events(m.worlds[i]) {
			if e.due <= now+m.slack {
				next := m.worlds[i].clone()
				if e.happen(next); e.delay == 0 || len(next.messages) > 0 || e.delay == longestPause {
					next.latest = max(next.latest, min(now, max(e.due, m.calm)+e.delay))
				}
				add(next)
			}
		}
		if len(m.worlds) > mostWorlds {
			m.err = errUndecided
		}
	}
}

// keep keeps the worlds that fit an observation. Those that do not say what they would have fit. fits may change its world.
func (m *model) keep(now time.Duration, fits func(*world) (ok bool, instead string)) (instead string, any bool) {
	m.explore(now)
	others := make(map[string]bool)
	m.worlds = slices.DeleteFunc(m.worlds, func(w *world) bool {
		ok, other := fits(w)
		others[other] = true
		return !ok
	})
	delete(others, "")
	all := slices.Sorted(maps.Keys(others))
	return strings.Join(all[:min(len(all), 6)], ", or "), len(m.worlds) > 0
}

// change has a change of the circumstances take effect now.
func (m *model) change(now time.Duration, change func()) {
	m.explore(now)
	m.calm = now
	change()
}

// begin notes the beginning of a call, or with nil that a group is being added. It returns its number.
func (m *model) begin(now time.Duration, c *Call, added Name) int {
	number := len(m.calls)
	m.calls, m.names, m.began, m.calm = append(m.calls, c), append(m.names, added), append(m.began, now), now
	for _, w := range m.worlds {
		w.calls = append(w.calls, request{number: number})
	}
	for _, w := range m.saved {
		w.calls = append(w.calls, request{number: number, lost: true})
	}
	return number
}

// returned checks what a caller was told.
func (m *model) returned(now time.Duration, number int, told Outcome, noJSON bool) {
	c := m.calls[number]
	instead, explained := m.keep(now, func(w *world) (bool, string) {
		i := slices.IndexFunc(w.calls, func(r request) bool { return r.number == number })
		right := w.calls[i].outcome
		if told == unknown && m.shaken && right == "" {
			w.calls[i].lost = true
			return true, ""
		}
		w.calls = slices.Delete(w.calls, i, i+1)
		switch {
		case told == unknown:
			return m.shaken || noJSON && strings.HasPrefix(string(right), "ok"), string(right)
		case right == "":
			return told == died || m.shaken && (told == notDone || told == overloaded), ""
		}
		return right == told, string(right)
	})
	if !explained {
		what := when(c == nil, "add %v", m.names[number]) + when(c != nil, "%v", c)
		m.violate(fmt.Sprintf("%q instead of %q", class(string(told)), class(instead)), "%s returns %s, and the model has %s", what, told, instead)
	}
}

// class returns the first outcome of a text without its details.
func class(text string) string {
	if strings.HasPrefix(text, "ok") {
		return "ok"
	}
	text, _, _ = strings.Cut(text, ",")
	text, _, _ = strings.Cut(text, ":")
	text, _, _ = strings.Cut(text, " in step")
	return text
}

// effectRan checks that an effect which has succeeded was started.
func (m *model) effectRan(now time.Duration, script int) {
	if _, explained := m.keep(now, func(w *world) (bool, string) {
		return slices.ContainsFunc(w.effects, func(e effect) bool { return e.script == script }), ""
	}); !explained {
		m.violate("an effect runs that is not pending", "#%d", script)
	}
}

// watches notes that a watch begins, or begins anew.
func (m *model) watches(now time.Duration, n Name) {
	m.change(now, func() {})
	for _, w := range m.worlds {
		w.groups[n].watcher = watcher{on: true}
		w.groups[n].watcher.show(m.sight(w, n), false)
	}
}

// watched checks what a watcher gets.
func (m *model) watched(now time.Duration, n Name, sight Outcome) {
	if sight == noGroup { // the watch is over, and a restore does not bring it back
		for _, w := range m.saved {
			w.groups[n].watcher = watcher{}
		}
	}
	instead, explained := m.keep(now, func(w *world) (bool, string) {
		at := &w.groups[n].watcher
		if sight == unfit {
			at.seen, at.attached = sight, false
			at.unseen = append(at.unseen, shown{sight: m.sight(w, n)})
			return m.mayNotFit(w, n, ""), ""
		}
		next := fmt.Sprint(at.unseen)
		return at.see(sight, !m.shaken && !m.mayNotFit(w, n, "")), next
	})
	if !explained {
		m.violate("a watcher gets the wrong state", "%v shows %s, and the model has %s", n, sight, instead)
	}
}

// listed checks the names of all groups, after a rest.
func (m *model) listed(now time.Duration, listed []string) {
	instead, explained := m.keep(now, func(w *world) (bool, string) {
		var right []string
		ok := true
		for n := range Name(names) {
			o, is := &w.groups[n], slices.Contains(listed, n.String())
			if ok = ok && (is == o.exists || is && (o.ended || m.mayBeEmpty(w, n))); o.exists {
				right = append(right, n.String())
			}
		}
		return ok, fmt.Sprint(right)
	})
	if !explained {
		m.violate("the wrong groups are listed", "%v, and the model has %s", listed, instead)
	}
}

// rested checks that all has happened that was due, after the target was left alone for longer than the patience.
func (m *model) rested(now time.Duration) {
	for _, w := range m.worlds {
		m.settle(w, now)
	}
	m.explore(now)
	for _, w := range m.worlds { // a call that is not applied by now never will be
		w.calls = nil
	}
	if instead, explained := m.keep(now, func(w *world) (bool, string) { late := m.overdue(w, now); return late == "", late }); !explained {
		m.violate("something is overdue", "%s", instead)
	}
	m.shaken, m.upgrading = false, false
}
