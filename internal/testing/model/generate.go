package model

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"
)

type generator struct {
	*rand.Rand
	Case
	on      Features
	names   []Name
	scripts int
	keyed   []*Call
	focused bool
	thread  bool // in a compared case: the call may still start a timer or message
}

// generate returns the case of a seed, with no other features than those allowed. Every fourth one is compared. With a focus it has just those
// features, and often.
func generate(seed uint64, allowed, focus Features) *Case {
	g := &generator{Rand: rand.New(rand.NewPCG(seed, 0x6d6f64656c))}
	density := 40 + g.IntN(50)
	for f := Ending; f < All; f <<= 1 {
		if g.chance(density) {
			g.on |= f
		}
	}
	if g.on &= allowed; focus != 0 {
		g.on, g.focused = focus&allowed, true
	} else if seed%4 == 3 {
		g.Compared = true
		g.on = g.on&^(RemoveAfter|Watches|Limits|Results|Added|Together|Builds|Faults) | allowed&(Moves|Restores)
	}
	for i := range g.Types {
		g.Types[i] = g.newType(i)
	}
	for _, n := range g.Perm(names)[:2+g.IntN(3)] {
		g.names = append(g.names, Name(n))
	}
	if g.has(Limits, 50) {
		g.names = append(g.names, 0, 1, 2)
	}
	for _, n := range g.names {
		if g.Types[n.kind()].Added && g.chance(70) {
			g.add(&Step{Do: add, Name: n})
		}
	}
	if g.Compared || g.has(Effects, 50) {
		g.add(&Step{Do: outage})
	}
	if g.has(Builds, 70) {
		g.add(&Step{Do: deploy})
	}
	for range 8 + g.IntN(24) {
		if g.Compared {
			g.comparedStep()
		} else {
			g.step()
		}
	}
	if !g.Compared && g.has(Errors|Refusals, 80) {
		g.unblockAll()
	}
	g.addBursts(seed, allowed)
	if allowed&AllTables != 0 {
		g.addTables(seed)
		g.addScans(seed)
		g.addEdits(seed)
	}
	g.addFunctions(seed, allowed)
	g.addFinishes(seed, allowed)
	g.addCreation(seed, allowed)
	g.addDelays(seed, allowed)
	for i, t := range g.Types { // without a draw, so that pinned seeds keep their steps
		g.Types[i].OwnKeys = t.MaxKeys > 0 && !t.Machine && !g.Release5 && seed%3 == 0
	}
	return &g.Case
}

// unblockAll shows which messages and timers have waited, also for longer than a timer's tries last.
// Timers that have failed by then are retried.
func (g *generator) unblockAll() {
	waited := g.orLong(6 * time.Second)
	g.add(&Step{Do: wait, For: waited})
	for n := range Name(names) {
		if slices.Contains(g.names, n) {
			g.scripts++
			g.add(&Step{Do: call, Calls: []*Call{{Parts: []Part{{Name: n, Script: &Script{ID: g.scripts, Acts: []Act{{Verb: unblock}}}}}}}})
		}
	}
	if waited > allTries {
		g.Steps = append(g.Steps, &Step{Do: retry})
	}
}

func (g *generator) chance(percent int) bool { return g.IntN(100) < percent }
func (g *generator) add(s *Step)             { s.Seed = g.Uint64(); g.Steps = append(g.Steps, s) }
func (g *generator) name() Name              { return pick(g.Rand, g.names...) }

func (g *generator) has(f Features, percent int) bool {
	if g.focused {
		percent = max(percent, min(3*percent, 60))
	}
	return g.chance(percent) && g.on&f != 0
}

func (g *generator) orLong(d time.Duration) time.Duration {
	if g.has(LongWaits, 50) {
		return pick(g.Rand, 11*time.Minute, 20*time.Minute)
	}
	return d
}

func pick[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }

func (g *generator) newType(kind int) Type {
	t := Type{Machine: kind == 1 && g.has(Machines, 60), Added: kind == 1 && g.has(Added, 60), Hooks: g.has(Hooks, 30), Alone: g.has(Alone, 50) && g.on&Builds == 0}
	t.Renames = !t.Machine && g.has(Builds, 50)
	if !t.Added && g.has(RemoveAfter, 70) {
		t.RemoveAfter = 6 * time.Minute
	}
	if !t.Added && g.has(Limits, 50) {
		t.MaxGroups = 1 + g.IntN(2)
	}
	if g.has(Limits, 50) {
		t.MaxKeys = 1 + g.IntN(3)
	}
	return t
}

func (g *generator) step() {
	switch {
	case g.has(Faults, 20):
		g.add(&Step{Do: Fault})
		g.add(&Step{Do: call, Calls: g.calls()})
	case g.has(Moves, 8):
		g.add(&Step{Do: pick(g.Rand, Unload, Move, Transfer), Name: g.name()})
	case g.has(Builds, 8):
		g.add(&Step{Do: deploy, Nodes: pick(g.Rand, 0, 0, 1, 1, 2, Nodes, Nodes)})
	case g.has(Restores, 4):
		g.add(&Step{Do: restore, Calls: g.calls()})
	case g.has(Watches, 8):
		g.add(&Step{Do: watch, Name: g.name()})
	case g.has(Effects, 6):
		g.add(&Step{Do: pick(g.Rand, outage, repair)})
	case g.Types[1].Added && g.chance(10):
		g.add(&Step{Do: add, Name: namesOfType + g.name()%namesOfType})
	case g.chance(5):
		g.add(&Step{Do: wait, For: g.orLong(restTime)})
	case g.chance(15):
		g.add(&Step{Do: wait, For: pick(g.Rand, 10*time.Millisecond, 300*time.Millisecond, 2*time.Second, 6*time.Second, 15*time.Second)})
	case g.chance(15):
		g.add(&Step{Do: look})
	default:
		g.add(&Step{Do: call, Calls: g.calls()})
	}
}

func (g *generator) calls() []*Call {
	all := []*Call{g.call()}
	for len(all) < 3 && g.has(Together, 35) {
		all = append(all, g.call())
	}
	return all
}

func (g *generator) call() *Call {
	if len(g.keyed) > 0 && g.chance(25) {
		return pick(g.Rand, g.keyed...)
	}
	g.thread = true
	c := &Call{Transaction: g.has(Transactions, 35)}
	for len(c.Parts) == 0 || c.Transaction && len(c.Parts) < 3 && g.chance(70) {
		p := Part{Name: g.name()}
		if g.Types[p.Name.kind()].Machine && c.Transaction && g.chance(90) {
			p.Name %= namesOfType
		}
		if g.chance(85) {
			p.Script = g.script(p.Name, 0)
		}
		p.Scrawls = p.Script == nil && c.Transaction && g.has(Aliasing, 70)
		c.Parts = append(c.Parts, p)
	}
	if (c.Transaction || c.Parts[0].Script != nil) && g.has(Keys, 40) {
		if c.Key = fmt.Sprint("k", len(g.Steps), "-", g.scripts); len(g.keyed) > 0 && g.chance(10) {
			c.Key = pick(g.Rand, g.keyed...).Key
		}
		if !g.Compared { // there, the expiry of a key would race with what takes time in one form only
			g.keyed = append(g.keyed, c)
		}
	}
	return c
}

// script returns a script for a group. depth counts the timers and messages that lead to it.
func (g *generator) script(n Name, depth int) *Script {
	s, object := g.newScript(n), !g.Types[n.kind()].Machine
	if s.Needs == "" && object && g.has(Builds, 8) {
		s.Needs = newOperation
	}
	for range g.IntN(4 - min(depth, 2)) {
		a, ok := g.act(n, depth)
		if !ok && g.focused {
			a, ok = g.act(n, depth)
		}
		if ok {
			s.Acts = append(s.Acts, a)
		}
	}
	switch {
	case s.has(unblock) || g.Compared && depth > 0: // nothing may wait in a compared case
	case g.has(Errors, 15):
		s.Fails, s.Always = ownError, g.chance(50)
	case g.has(Refusals, 25):
		s.Fails, s.Always = pick(g.Rand, wrapsPending, wrapsMessages, wrapsKeys, wrapsGroups, wrapsOverload), g.chance(15)
		if object && g.chance(50) {
			s.Fails = pick(g.Rand, panics, grows, tangles)
		}
		if object && g.chance(4) {
			s.Fails = pick(g.Rand, floodsEffects, floodsMessages)
		}
	case object && g.has(Results, 8):
		s.Result = pick(g.Rand, large, huge, notNum)
	}
	return s
}

func (g *generator) newScript(n Name) *Script {
	g.scripts++
	s := &Script{ID: g.scripts}
	if !g.Types[n.kind()].Machine && g.has(Builds, 12) {
		s.Needs = newField
	}
	return s
}

var verbs = map[Verb]Features{
	end: Ending, schedule: Timers, cancelTimer: Timers, do: Effects, cancelEffect: Effects, send: Messages, ask: Asks,
	block: Errors | Refusals, unblock: Errors | Refusals, share: Aliasing, bump: Aliasing,
}

func (g *generator) act(n Name, depth int) (a Act, ok bool) {
	a = Act{Verb: pick(g.Rand, end, end, schedule, schedule, cancelTimer, do, do, cancelEffect, send, send, ask, block, block, unblock, share, bump), Key: g.IntN(2)}
	follows := a.Verb == schedule || a.Verb == send || a.Verb == ask
	if g.on&verbs[a.Verb] == 0 || follows && (depth > 1 || g.Compared && !g.thread) || a.Verb == share && g.Types[n.kind()].Machine {
		return a, false
	}
	g.thread = g.thread && !follows
	switch a.Verb {
	case schedule:
		a.After = pick(g.Rand, -time.Second, 200*time.Millisecond, 3*time.Second)
		if !g.Compared && g.chance(40) {
			a.After = pick(g.Rand, 10*time.Second, 100*time.Second, 10*time.Minute)
		}
		a.Script = g.script(n, depth+1)
	case do:
		a.Script = g.newScript(n)
	case send, ask:
		a.To = g.name()
		if a.Script = g.script(a.To, depth+1); a.Verb == ask {
			a.Then = g.script(n, depth+1)
			a.Then.Needs = ""
		}
	}
	return a, true
}

// comparedStep adds a call, in a form that may make no difference, and before it something that may make none.
func (g *generator) comparedStep() {
	extra := &Step{Do: call, Name: g.name(), Extra: true}
	object := !g.Types[extra.Name.kind()].Machine
	switch {
	case g.has(Moves, 25):
		extra.Do = pick(g.Rand, Unload, Move, Transfer)
	case g.has(Restores, 6):
		extra.Do = restore
	case object && g.has(Refusals, 25):
		g.thread = true
		refused := g.script(extra.Name, 0)
		refused.Fails, refused.Always = pick(g.Rand, panics, grows, tangles, wrapsPending, wrapsMessages), true
		extra.Calls = []*Call{{Parts: []Part{{Name: extra.Name, Script: refused}}, Fresh: g.has(Keys, 50)}}
	default:
		reads := &Call{Parts: []Part{{Name: extra.Name}}, Transaction: object && g.has(Transactions, 70)}
		if reads.Transaction {
			reads.Parts = append(reads.Parts, Part{Name: g.name() % namesOfType, Scrawls: g.has(Aliasing, 70)})
		}
		extra.Calls = []*Call{reads}
	}
	g.add(extra)
	c := g.call()
	if p := c.Parts[0]; !c.Transaction && c.Key == "" && p.Script != nil {
		c.Fresh, c.Wrapped = g.has(Keys, 50), !g.Types[p.Name.kind()].Machine && g.has(Transactions, 40)
	}
	if g.add(&Step{Do: call, Calls: []*Call{c}}); !g.thread {
		g.add(&Step{Do: wait, For: 6 * time.Second})
	}
}
