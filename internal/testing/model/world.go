package model

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"time"
)

// A request is a call in a world.
type request struct {
	number  int     // in model.calls
	outcome Outcome // empty until it is served
	lost    bool    // its caller does not know the outcome, and waits no longer
}

func (w *world) clone() *world {
	c := *w
	for n := range c.groups {
		o := &c.groups[n]
		o.timers, o.keys, o.watcher.unseen = slices.Clone(o.timers), slices.Clone(o.keys), slices.Clone(o.watcher.unseen)
		o.failed = slices.Clone(o.failed)
	}
	c.messages, c.effects, c.calls = slices.Clone(c.messages), slices.Clone(c.effects), slices.Clone(c.calls)
	return &c
}

// identity orders what has no order of its own, and returns the same text for equal worlds.
func (w *world) identity() string {
	slices.SortStableFunc(w.messages, func(a, b message) int { return cmp.Or(cmp.Compare(a.from, b.from), cmp.Compare(a.to, b.to)) })
	slices.SortStableFunc(w.effects, func(a, b effect) int { return cmp.Compare(a.script, b.script) })
	b := digest(make([]byte, 0, 512)).add(int64(w.latest), int64(len(w.messages)), int64(len(w.effects)), int64(len(w.calls)))
	b = b.text("", w.overtaken)
	for n := range w.groups {
		o := &w.groups[n]
		b = b.add(int64(o.quota), int64(o.shape), int64(o.used), int64(len(o.timers)), int64(len(o.keys)), int64(len(o.watcher.unseen)))
		b = b.text(o.log, o.exists, o.blocked, o.ended, o.visited).text(string(o.watcher.seen), o.watcher.on, o.watcher.attached)
		b = b.text(o.edits, o.hasState).add(int64(len(o.former)))
		for _, c := range o.former {
			b = b.add(int64(c.sum))
		}
		for _, t := range o.timers {
			b = b.add(int64(t.key), int64(t.script), int64(t.due)).text("", t.put, t.failed)
			b = b.add(int64(len(t.waitsFor)))
			for _, script := range t.waitsFor {
				b = b.add(int64(script))
			}
		}
		slices.SortFunc(o.failed, func(a, b timer) int { return cmp.Compare(a.key, b.key) })
		b = b.add(int64(len(o.failed)))
		for _, t := range o.failed {
			b = b.add(int64(t.key), int64(t.script), int64(t.due))
		}
		for _, k := range o.keys {
			b = b.add(int64(k.until)).text(k.call).text(string(k.answer))
		}
		for _, s := range o.watcher.unseen {
			b = b.text(string(s.sight), s.last)
		}
	}
	for _, g := range w.messages {
		b = b.add(int64(g.from), int64(g.to), int64(g.script), int64(g.sent)).text(g.reply, g.orphan)
	}
	for _, e := range w.effects {
		b = b.add(int64(e.script), int64(e.key), int64(e.since)).text("", e.canceled)
	}
	for _, r := range w.calls {
		b = b.add(int64(r.number)).text(string(r.outcome), r.lost)
	}
	return string(b)
}

type digest []byte

func (d digest) add(numbers ...int64) digest {
	for _, n := range numbers {
		d = binary.AppendVarint(d, n)
	}
	return d
}

func (d digest) text(text string, flags ...bool) digest {
	bits := int64(0)
	for i, set := range flags {
		if set {
			bits |= 1 << i
		}
	}
	return append(d.add(bits, int64(len(text))), text...)
}

// count returns how many groups a type has.
func (w *world) count(kind int) (n int) {
	for i := range namesOfType {
		if w.groups[kind*namesOfType+i].exists {
			n++
		}
	}
	return n
}

// cancel cancels an effect.
func (w *world) cancel(n Name, key int) {
	for i, e := range w.effects {
		if e.name == n && e.key == key {
			w.effects[i].canceled = true
		}
	}
}

// cancel cancels a timer, also a failed one.
func (o *object) cancel(key int) {
	o.timers = slices.DeleteFunc(o.timers, func(t timer) bool { return t.key == key })
	o.failed = slices.DeleteFunc(o.failed, func(t timer) bool { return t.key == key })
}

// timerKey tells timers apart. Each operation has its own keys.
func (a Act) timerKey() int {
	if a.Script.Needs == newOperation {
		return -1 - a.Key
	}
	return a.Key + 10*slices.Index([]Creator{"", creates, createsNew}, a.Script.Creator)
}

func (s *Script) has(v Verb) bool {
	return slices.ContainsFunc(s.Acts, func(a Act) bool { return a.Verb == v })
}

// byName returns the positions of the parts in the order of their groups' names.
func (c *Call) byName() []int {
	order := make([]int, len(c.Parts))
	for i := range order {
		order[i] = i
	}
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(c.Parts[a].Name, c.Parts[b].Name) })
	return order
}

// first returns the group that has the call's key.
func (c *Call) first() Name {
	if c.Function != nil {
		return c.Function.KeyIn
	}
	return c.Parts[c.byName()[0]].Name
}

// find returns what the object keeps under a key, or nil.
func (o *object) find(text string) *key {
	if i := slices.IndexFunc(o.keys, func(k key) bool { return k.key == text }); i >= 0 {
		return &o.keys[i]
	}
	return nil
}

// ownKeys returns how many keys count for the limit. Those of edits come last, and do not.
func (o *object) ownKeys() int {
	own := len(o.keys)
	for own > 0 && strings.HasPrefix(o.keys[own-1].key, editKey) {
		own--
	}
	return own
}

// keep stores a key that is not that of an edit.
func (o *object) keep(k key) {
	at := o.ownKeys()
	for at > 0 && k.sortsBefore(o.keys[at-1]) {
		at--
	}
	o.keys = slices.Insert(o.keys, at, k)
}

func (c *Call) returns(r Result) bool {
	return slices.ContainsFunc(c.Parts, func(p Part) bool { return p.Script != nil && p.Script.Result == r })
}

// creates reports whether a fleet needs a group of the name for the call, which may be nil.
func (c *Call) creates(n Name) bool {
	if c != nil && c.Function != nil {
		return c.Key != "" && c.first() == n || slices.ContainsFunc(c.Parts, func(p Part) bool { return p.Name == n && p.Script != nil })
	}
	return c != nil && slices.ContainsFunc(c.Parts, func(p Part) bool { return p.Name == n && (p.Script != nil && p.Script.creates() || c.transaction()) })
}

// A watcher gets the states of a name in their order. It may miss any but the newest, and the last one of a group of which it has seen another.
type watcher struct {
	on       bool
	seen     Outcome
	attached bool // seen is a state of a group, and not its last
	unseen   []shown
}

type shown struct {
	sight Outcome
	last  bool
}

func (w *watcher) show(sight Outcome, last bool) {
	newest := w.seen
	if len(w.unseen) > 0 {
		newest = w.unseen[len(w.unseen)-1].sight
	}
	if w.on && sight != newest {
		w.unseen = append(w.unseen, shown{sight, last})
	}
}

// see reports whether the watcher can get this next. Unless strict, it may miss a last state too.
func (w *watcher) see(sight Outcome, strict bool) bool {
	for i, s := range w.unseen {
		if s.sight == sight {
			w.seen, w.unseen = sight, w.unseen[i+1:]
			if w.attached = !s.last && sight != blank && sight != notFound; sight == noGroup {
				*w = watcher{}
			}
			return true
		}
		if s.last && w.attached && strict {
			break
		}
	}
	return false
}

// behind reports whether something has yet to arrive.
func (w *watcher) behind() bool {
	return len(w.unseen) > 0 && w.unseen[len(w.unseen)-1].sight != w.seen
}

var blank = succeeded(new(object).view())

// overdue returns what should have happened in a world by now.
func (m *model) overdue(w *world, now time.Duration) string {
	for _, e := range m.events(w) {
		if !e.optional && max(e.due, w.latest)+e.delay+patience < now {
			return e.what
		}
	}
	if w.latest+patience >= now {
		return ""
	}
	for _, e := range w.effects {
		waits := m.app.outage.Load() || m.isRetried(e, now) || m.mayNotFit(w, e.name, m.app.scripts[e.script].Needs)
		if m.owed(e) && !waits {
			return fmt.Sprintf("effect #%d does not run", e.script)
		}
	}
	for n := range Name(names) {
		if late := m.overdueItems(w, now, n); late != "" {
			return late
		}
		if w.groups[n].watcher.behind() && !m.mayNotFit(w, n, "") {
			return fmt.Sprintf("the watcher of %v does not get the newest state", n)
		}
	}
	return ""
}
