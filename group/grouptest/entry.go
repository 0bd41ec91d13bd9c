package grouptest

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/state/rsm/logentry"
	"github.com/raftfleet/raftfleet/internal/state/rsm/program"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// start makes the group a new one. machine is nil unless it begins with a state.
func (g *Group) start(id ident.GroupID, machine group.Machine) {
	g.live, g.taken, g.stateMachine = g.newReplica(id, machine), nil, false
}

func (g *Group) newReplica(id ident.GroupID, machine group.Machine) *rsm.State {
	r := new(rsm.State)
	identity := program.Identity{Group: id, Type: g.typ, KnownRules: feature.Newest}
	identity.Now = new(func() time.Time { return g.now })
	r.Init(identity, group.Config{}, 0, g.now.UnixNano())
	if machine == nil {
		r.Begin()
	} else {
		r.BeginWith(machine)
	}
	r.Rules, r.Behavior = feature.Newest, r.Build.KnownBehavior()-g.older
	return r
}

func (g *Group) ended() bool { return g.live.Sealed != 0 }

// isObject reports whether the next entry is one of an object.
func (g *Group) isObject() bool {
	if d := g.live.Build.Definition(); d != nil && !g.stateMachine {
		wanted, _ := d.Object()
		return wanted
	}
	return false
}

// propose does what a leader does with items, and returns their answers. Timers that are due fire first.
func (g *Group) propose(items ...protocol.Item) (answers []rsm.Output) {
	for len(answers) < len(items) {
		if rest := items[len(answers):]; g.isObject() {
			answers = append(answers, g.evaluate(rest)...)
		} else {
			answers = append(answers, g.replicate(rest)...)
		}
		if err := g.live.Build.Unencoded(); err != nil {
			g.fail("%s: %v", g.last, err)
		}
	}
	g.keepUp()
	for e, cancel := range g.running {
		if !g.isPending(e) {
			cancel()
		}
	}
	close(g.changed)
	g.changed = make(chan struct{})
	return answers
}

// replicate has a state machine apply one entry with the first items, and checks it.
func (g *Group) replicate(items []protocol.Item) []rsm.Output {
	entry := logentry.AppendHeader(nil, g.now.UnixNano())
	for i := 0; i < len(items) && i < mostItems && len(entry) < logentry.BatchBytes; i++ {
		entry = logentry.AppendItem(entry, &items[i])
	}
	var before *image
	checks := 0
	if items[0].Kind != protocol.ItemEffectDone {
		if checks = g.checks(g.last); checks > 0 {
			before = g.snapshot()
		}
	}
	mine := g.apply(entry)
	if before != nil && mine.err == nil {
		g.checkEntry(checks, before, entry, mine)
	}
	for mine.err != nil && len(mine.answers) < len(items) {
		mine.answers = append(mine.answers, rsm.Output{Refusal: mine.err})
	}
	return mine.answers
}

// mostItems is about how many commands share an entry in a fleet.
const mostItems = logentry.BatchBytes / logentry.ItemOverhead

// evaluate has an object run the first items, and applies their results.
func (g *Group) evaluate(items []protocol.Item) []rsm.Output {
	g.live.Object.Forget() // as after a change of the leader, so that the test sees what the encoding does not keep
	e, err := g.evaluateWithClaims(items[:min(len(items), mostItems)])
	if err != nil {
		g.stateMachine = true
		g.fail("%s: the group cannot become an object: %v", g.last, err)
		return nil
	}
	if e.Entry == nil {
		g.fail("%s: a transaction holds the object, and was not carried through", g.last)
		return slices.Repeat([]rsm.Output{{Refusal: group.ErrOverloaded}}, len(items))
	}
	for _, i := range slices.Sorted(maps.Keys(e.Runs)) {
		if p, ok := errors.AsType[*program.Panic](e.Runs[i].Err); ok {
			fmt.Fprintf(g.t.Output(), "command %q panicked: %s\n%s", p.Operation, p.Value, p.Stack)
		}
	}
	answers := g.apply(e.Entry).answers[e.Timers:]
	for i := range e.Timers {
		g.reportIfLost(e.Runs[i].Run)
	}
	return answers
}

func (g *Group) apply(entry []byte) outcome {
	g.taken = nil
	o, was := outcome{replica: g.live}, g.ended()
	if o.err = g.live.Apply(g.live.Index+1, entry, &o); o.err != nil {
		g.fail("%s: %v", g.last, o.err)
	}
	if g.ended() && !was {
		o.ends = append(o.ends, g.live)
	}
	for _, last := range o.ends {
		g.showLast(last)
	}
	g.used, g.vacant = g.now, g.vacant && len(o.ends) == 0 && (g.live.Object.Blank() || !g.live.IsObject() && len(o.runs) == 0)
	return o
}

// fire applies an entry without commands if timers are due. It returns false if none is.
func (g *Group) fire() bool {
	due := g.live.Timers.Due(g.now.UnixNano())
	if len(due) == 0 || g.ended() {
		return g.keepUp()
	}
	g.name("command", due[0].Command)
	g.propose(protocol.Item{Kind: protocol.ItemTime})
	return true
}
