package model

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"
)

// This file has effects that end with a command: their cases, and their specification as group.Operation.Finish
// describes it. The command is the Then of the act that starts the effect.

// addFinishes gives a third of the finished cases such effects. The rule leaves out the seeds that tests had pinned
// before. A compared case has none, because all its effects run at the same time, so their commands would race.
func (g *generator) addFinishes(seed uint64, allowed Features) {
	chosen := seed%60 >= 3 && seed%60 <= 20
	if g.Rand = rand.New(rand.NewPCG(seed, 0x66696e697368)); chosen && !g.focused && !g.Compared {
		g.on |= allowed & Finishes
	}
	if g.on&Finishes == 0 {
		return
	}
	left := 8 // each multiplies the worlds
	g.walkScripts(func(n Name, s *Script, by Verb) {
		if by == do || s.Edit != nil || left == 0 {
			return
		}
		if by == called && g.chance(15) {
			s.Acts = append(s.Acts, Act{Verb: do, Key: g.IntN(2), Script: g.newScript(n)})
		}
		for i, a := range s.Acts {
			if a.Verb == do && left > 0 && g.chance(70) {
				s.Acts[i].Then = g.finishingScript(n)
				left--
			}
		}
	})
}

func (g *generator) finishingScript(n Name) *Script {
	s := g.script(n, pick(g.Rand, 1, 2, 2))
	if s.Fails == floodsEffects || s.Fails == floodsMessages { // too slow to repeat until the case ends
		s.Fails = ownError
	}
	g.addWrites(n, s, make(map[*Script]bool))
	return s
}

// result returns what the function of an effect returns when it has succeeded. GiveUp has the rules of Finish.
func (a *App) result(kind, script int) error {
	then := a.thens[script]
	switch {
	case then == nil:
		return nil
	case script%4 == 0:
		return fmt.Errorf("#%d: %w", script, a.ops[kind].of(then).GiveUp(argOf(then)))
	}
	return a.ops[kind].of(then).Finish(argOf(then))
}

// awaitsCommand reports whether an effect stays pending until its command is applied. That never happens once the
// effect is canceled or replaced, or its group has ended.
func (m *model) awaitsCommand(e effect) bool {
	return m.app.thens[e.script] != nil && !e.canceled && e.key >= 0
}

// finishes are the events of effects that have run: the group removes one and applies its command, in one step. While
// the command would fail in an object, nothing happens.
func (m *model) finishes(w *world) (all []event) {
	for i, e := range w.effects {
		if !m.awaitsCommand(e) || !m.hasRun(e) {
			continue
		}
		n, s := e.name, m.app.thens[e.script]
		failure, _ := m.failure(w, n, s)
		if failure != "" && !m.types[n.kind()].Machine || m.obstacle(w, n, s.Needs) != "" {
			continue
		}
		waits := m.app.outage.Load() || m.mayNotFit(w, n, m.app.scripts[e.script].Needs) ||
			m.mayNotFit(w, n, s.Needs) || m.mayRefusePuts(n, s)
		all = append(all, event{
			what: "the command of an effect is not applied", due: e.since, optional: waits,
			happen: func(w *world) {
				w.effects[i].canceled = true
				_, _, ends := m.apply(w, n, s, "", e.since)
				m.commit(w, n, ends)
			},
		})
	}
	return all
}

// isRetried reports whether an effect with a command has run so recently that its next attempt may be yet to come.
func (m *model) isRetried(e effect, now time.Duration) bool {
	return m.app.thens[e.script] != nil && m.hasRun(e) && now < m.acted[e.script]+patience
}

// mayOutliveItsCommand reports whether an effect whose group has ended may need another run, because its command had
// failed before the end.
func (m *model) mayOutliveItsCommand(e effect, now time.Duration) bool {
	return m.app.thens[e.script] != nil && !e.canceled && (m.app.outage.Load() || m.isRetried(e, now))
}

// countFinish counts the circumstances in which an effect returns its command. All worlds must agree on them.
func (r *runner) countFinish(script int) {
	m := &r.model
	if r.app.thens[script] == nil || m.err != nil {
		return
	}
	always := func(holds func(effect) bool) bool {
		return !slices.ContainsFunc(m.worlds, func(w *world) bool {
			return !slices.ContainsFunc(w.effects, func(e effect) bool { return e.script == script && holds(e) })
		})
	}
	_, again := m.acted[script]
	for what, holds := range map[string]bool{
		"while it is pending": always(m.awaitsCommand), "again": again, "after a restore": r.restored,
		"after an end": always(func(e effect) bool { return e.key < 0 }), "after a fault": m.shaken,
		"in a state machine": m.types[r.app.owners[script].kind()].Machine, "with an old build": m.upgraded < Nodes,
	} {
		if holds {
			r.report.Counts["an effect finishes "+what]++
		}
	}
}
